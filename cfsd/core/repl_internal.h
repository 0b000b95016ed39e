/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Shared by repl.c (roles), repl_server.c and repl_member.c only. */
#ifndef CFS_CFSD_REPL_INTERNAL_H
#define CFS_CFSD_REPL_INTERNAL_H

#include "cfsd/core/repl.h"

/* How the server stands with another member. From FOLLOWING on records are sent to it, from JOINING on commits wait for it. */
enum repl_peer_state {
	PEER_AWAY,	/* it has not attached */
	PEER_DROPPED,	/* it counts as in sync, but is lost, late or diverged: it is to be taken out of the set */
	PEER_FOLLOWING, /* it is in sync, or catches up */
	PEER_JOINING,	/* it is nearly level, and is to be added to the set */
	PEER_SYNCING,	/* it has all that is committed, and was asked to make that durable */
	PEER_DURABLE,	/* it has done so, and is proposed */
};

struct repl_peer {
	uint32_t node;
	enum repl_peer_state state;
	/* A proposal that expected this epoch added it to the set; 0: none did. That may have succeeded unheard of, so the member
	   counts as in sync until the next epoch, whatever its state. */
	uint64_t proposed_at;
	uint64_t acked;
	uint64_t answered_ms; /* when it last attached or acknowledged a record */
	uint64_t deadline_ms; /* to make progress by; 0: nothing is expected of it */
	uint64_t slow_until_ms; /* the deadline can be put off until then */
};

enum repl_source_state { SOURCE_NONE, SOURCE_ASKED, SOURCE_FOLLOWING };

struct repl {
	struct repl_conf conf;
	const struct repl_log *log;

	struct config_fs fs; /* newest configuration; epoch 0 before the first */
	enum repl_role role;
	bool lease, broken, recovering;
	bool left_over; /* broken: it was fit to be served from until then, and nothing was copied over it */
	/* Another one shall serve. Whether a proposal of that has succeeded is known only by the next epoch, so nothing else ends
	   it: to give up we propose ourselves, and one of the two wins. */
	bool yields, yield_stays;
	uint32_t yield_to;
	uint64_t recover_at_ms; /* not before */
	uint64_t fence_epoch; /* refused by this epoch: no serving below it */
	struct wire_logpos last;
	uint64_t committed;
	uint32_t flags; /* REPL_ATTACH_* that apply to our store */
	bool unconfirmed, restored;
	struct wire_logpos known; /* committed, in this process or an earlier one; never goes back */

	/* server */
	bool served; /* nobody else served since we did, at served_epoch */
	uint64_t served_epoch;
	uint64_t began_lsn; /* when serving began; an earlier server may have committed all of that */
	struct repl_peer peers[CONFIG_MEMBERS_MAX];
	size_t nr_peers;
	bool changing; /* a proposal expecting changing_epoch is under way */
	uint64_t changing_epoch;
	uint64_t change_at_ms; /* not before */

	/* member */
	uint32_t source; /* who we follow, or want to */
	enum repl_source_state source_state;
	uint64_t attach_at_ms;
	uint32_t attach_wait_ms; /* after the last attempt of this epoch; 0: there was none */
	bool copying;
	struct wire_logpos spooled; /* end of what is kept for after the copy */
};

struct repl_action *repl_emit(struct repl_actions *out, enum repl_action_type type);
bool repl_same_pos(struct wire_logpos a, struct wire_logpos b);
/* Everything up to LSN of this log is committed. */
void repl_note_committed(struct repl *r, uint64_t lsn);

/* repl_server.c */
/* Serving again after a moment without a lease. */
void repl_server_resume(struct repl *r, uint64_t now_ms);
/* Lets every follower go. */
void repl_server_stop(struct repl *r, struct repl_actions *out);
/* The configuration moved on, or serving begins: peers as recorded. */
void repl_server_adopt(struct repl *r, uint64_t now_ms, struct repl_actions *out);
void repl_server_event(struct repl *r, const struct repl_event *ev, struct repl_actions *out);
/* Commits what may be committed, proposes what must change. */
void repl_server_settle(struct repl *r, uint64_t now_ms, struct repl_actions *out);
/* The store broke while serving: another member shall serve. */
void repl_server_hand_over(struct repl *r, uint64_t now_ms, struct repl_actions *out);

/* repl_member.c */
void repl_member_source(struct repl *r, uint32_t source, uint64_t now_ms, struct repl_actions *out);
/* A new epoch: whoever refused may be ready now. */
void repl_member_news(struct repl *r, uint64_t now_ms);
/* Ends following for now. */
void repl_member_leave(struct repl *r, uint64_t now_ms, struct repl_actions *out);
void repl_member_event(struct repl *r, const struct repl_event *ev, struct repl_actions *out);
void repl_member_settle(struct repl *r, uint64_t now_ms, struct repl_actions *out);

#endif
