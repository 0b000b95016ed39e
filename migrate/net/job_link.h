/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The link of a job with an address: eth0 in its namespace, a macvlan on the node's uplink. A
 * macvlan cannot talk to its own node, so the node gets a second one, with a route to the job.
 * All state is in the kernel, and outlives cfs-migrated. See docs/design/addresses.md.
 */
#ifndef CFS_MIGRATE_JOB_LINK_H
#define CFS_MIGRATE_JOB_LINK_H

#include "common/net/rtnl.h"

#define JOB_SIDE "eth0"
#define JOB_IPS_MAX 2 /* one of each family */

struct job_ips {
	struct ip v[JOB_IPS_MAX];
	size_t nr;
};

#define JOB_IPS_TEXT_MAX (JOB_IPS_MAX * IP_TEXT_MAX)
/* Addresses without prefixes, separated by blanks. -EINVAL: not that, or two of one family. */
int job_ips_parse(const char *text, struct job_ips *ret_ips);
const char *job_ips_format(const struct job_ips *ips, char ret_text[JOB_IPS_TEXT_MAX]);
#define JOB_IPS_TEXT(ips) job_ips_format((ips), (char[JOB_IPS_TEXT_MAX]){ 0 })

struct job_link {
	int ns;
	struct job_ips ips;
	uint8_t mac[MAC_LEN];
	int index; /* in NS */
	int uplink, node_side; /* in the node's namespace */
	struct ruleset *rules;
	bool is_muted;
	int sender; /* a packet socket in NS */
};

/*
 * Makes it in the empty namespace NS, muted. MAC NULL: a new one. 0, or -errno and the step that
 * failed. Either way *RET_LINK is set unless memory is short, and must be deleted.
 */
int job_link_create(int ns, const struct job_ips *ips, const uint8_t *mac,
		    struct job_link **ret_link, const char **ret_step);
/* Finds the one that an earlier cfs-migrated made. -ENODEV: NS has none. */
int job_link_open(int ns, struct job_link **ret_link);
/* Frees LINK. The links stay. */
void job_link_close(struct job_link *link);
/* Deletes both links and frees LINK. It takes up to 100 ms; any thread may call it. */
void job_link_delete(struct job_link *link);
/* Deletes both links of each job, except those for which KEEP says true. */
void job_links_sweep(bool (*keep)(void *ctx, int node_side), void *ctx);

/* Nothing passes it any more, in either direction. 0 or -errno. */
int job_link_mute(struct job_link *link);
/* The node and the LAN reach the job here. 0 or -errno. */
int job_link_unmute(struct job_link *link);
int job_link_announce(const struct job_link *link);
/* The job has moved: the node reaches it over the LAN. */
void job_link_leave(const struct job_link *link);
bool job_link_is_up(const struct job_link *link);
/* How many connections that the job has closed have data that is not acknowledged; or -errno. */
int job_link_undelivered(const struct job_link *link);

#endif
