/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The nftables rules of one network namespace. */
#ifndef CFS_COMMON_RULESET_H
#define CFS_COMMON_RULESET_H

struct ruleset;

/* NS is a namespace's descriptor, which the caller keeps. 0 or -errno. */
int ruleset_new(int ns, struct ruleset **ret_ruleset);
/* The rules stay. After a deletion this waits for an RCU grace period: not while a tree is stopped.
 */
void ruleset_free(struct ruleset *ruleset);
/* Runs commands of nft(8) as one transaction. 0, or -errno with the reason in ruleset_error(). */
int ruleset_apply(struct ruleset *ruleset, const char *commands);
const char *ruleset_error(const struct ruleset *ruleset);

#endif
