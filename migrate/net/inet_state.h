/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What CRIU loses of a TCP or UDP socket: its owner, many options, queued datagrams, a pending
 * error, the segment size, and the time that passes on its TCP clock during the move.
 *
 * Both nodes count the time from the start of the move, so they need no common clock. The target
 * must count from an earlier moment than the source: the copy's clock may be ahead, but a peer
 * drops segments whose timestamps are behind those of the original.
 */
#ifndef CFS_MIGRATE_INET_STATE_H
#define CFS_MIGRATE_INET_STATE_H

#include "migrate/net/inet_sockets.h"

/*
 * Appends the state of SOCKETS, which CRIU has dumped and which are in the namespace NS (netns.h).
 * The sockets keep their state. WITH_DATAGRAMS is false if those travel otherwise. 0 or -errno.
 */
int inet_state_save(const struct inet_sockets *sockets, int ns, uint32_t elapsed_ms,
		    bool with_datagrams, struct wire_writer *w);
/*
 * Gives the STATE to the suspended copy, whose cfs-job is JOB. Its connections then send no new
 * data, and nothing at all when they are closed. 0 or -errno. *RET_OPTION is the name of an option
 * that this node cannot set, or NULL.
 */
int inet_state_restore(const struct wire_blob *state, pid_t job, const char **ret_option);
/* Unlocks the copy's sockets and lets them send. May be repeated. 0 or the first -errno. */
int inet_state_resume(const struct wire_blob *state, pid_t job, uint32_t elapsed_ms);

#endif
