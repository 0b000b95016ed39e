/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * When a removed file may be freed. A kernel can refer to a file that it does not have open, as a
 * bind mount or an O_PATH descriptor does, and tells nobody. So the file stays until each mount
 * that may know it has answered that its kernel does not. That answer is final, because no name
 * leads there any more.
 *
 * Pure core. It asks about many files in one round, and asks again about those that a kernel still
 * has, less and less often. Nothing is stored: the next server asks anew. A mount that is absent
 * or silent is waited for as long as its open files are kept.
 */
#ifndef CFS_CFSD_ORPHANS_H
#define CFS_CFSD_ORPHANS_H

#include "cfsd/core/session.h"

enum {
	ORPHANS_ROUND_MAX = 1024, /* files in one round */
	ORPHANS_ROUND_MS = 1000, /* A round ends without the mounts that have not answered then. */
	ORPHANS_FIRST_MS = 10, /* The kernel that has removed a file forgets it in this time. */
	ORPHANS_PAUSE_MAX_MS = 2000,
};

struct orphans;

struct orphan_id {
	uint64_t ino;
	uint64_t parent; /* a directory that has had it, which helps a mount to find its name */
};

/* Sends the question. 0: orphans_answered() follows. */
typedef int (*orphans_ask)(void *ctx, uint64_t session, uint64_t round, const struct orphan_id *ids,
			   size_t nr);

/* SESSIONS is borrowed. SILENCE_MS: so long a silent mount is waited for. 0 or -ENOMEM. */
int orphans_new(struct sessions *sessions, uint32_t silence_ms, orphans_ask ask, void *ctx,
		struct orphans **ret_o);
void orphans_free(struct orphans *o);

/* It has no name, and nobody has it open. Earlier answers about it are void. 0 or -ENOMEM. */
int orphans_add(struct orphans *o, struct orphan_id id, uint64_t now_ms);
void orphans_tick(struct orphans *o, uint64_t now_ms);
bool orphans_need_tick(const struct orphans *o);
/* The session's kernel refers to INO. This comes before orphans_answered(). */
void orphans_referred(struct orphans *o, uint64_t session, uint64_t round, uint64_t ino);
/* Not IS_VALID: the mount could not tell. */
void orphans_answered(struct orphans *o, uint64_t session, uint64_t round, bool is_valid,
		      uint64_t now_ms);
/* Takes a file to which no kernel refers; 0: there is none. */
uint64_t orphans_take_unused(struct orphans *o);

enum orphan_outlook {
	ORPHAN_STAYS, /* It is in use, or was not added. */
	ORPHAN_LEAVING, /* As far as is known, it goes in a moment. */
	ORPHAN_AWAITS_MOUNT,
};

enum orphan_outlook orphans_outlook(const struct orphans *o, uint64_t ino);
/* Is a file ORPHAN_LEAVING that was added at or before BY_MS? */
bool orphans_are_leaving(const struct orphans *o, uint64_t by_ms);
bool orphans_await_mount(const struct orphans *o);

#endif
