/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The steps of cfs up, in their order. Each does only what is missing, and says on standard output
 * how things stand afterwards. Each returns the command's exit status, and explains a failure on
 * standard error.
 */
#ifndef CFS_CLI_UP_STEPS_H
#define CFS_CLI_UP_STEPS_H

#include <stdbool.h>

#include "cli/cluster/new_node.h"
#include "cli/lib/node.h"

#define UP_AGAIN "then run cfs up again"

/* mount.c. Changes nothing: can the cluster be mounted on /cluster? */
int up_check_mount(bool is_member, bool has_systemd);
/* member.c. Creates or joins the cluster. TOKEN is that of A, or NULL. */
int up_become_member(const struct new_node *a, const struct join_token *token);
/* member.c. In its place for a node: do the arguments agree with what the node is? */
int up_check_member(const struct new_node *a, const struct join_token *token);
/* address.c. A part of that: carries out --address and --peer, for which it stops cfsd. */
int up_change_address(struct cli_node *n, bool has_quorum, const struct new_node *a);
/* service.c. Starts cfsd, now and at boot. */
int up_start_service(bool has_systemd);
/* address.c. Checks that the machine has the node's address, and waits until the cluster has it. */
int up_wait_for_address(void);
/* mount.c. Mounts /cluster, now and at boot. */
int up_mount(bool has_systemd);
/*
 * invite.c. Waits until the cluster has this node up, and prints the line for the next machine.
 * ONE_OF_MANY: its token is for several machines, so it waits longer, and makes no new token.
 */
int up_invite(bool one_of_many);

/* service.c. These are no steps. The first returns a descriptor that holds cfsd's lock, or -1. */
int up_stop_service(void);
bool up_has_systemd(void);

#endif
