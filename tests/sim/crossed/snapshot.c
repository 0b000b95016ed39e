/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One snapshot, taken and read through the primary before the faults, and read again after them.
 * It must give the same bytes. Where something can be lost it may also give EIO, be marked as in
 * doubt, or be gone with the metadata.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "fs/inode/inode.h"
#include "fs/snapshot/table.h"
#include "fs/stream/calls.h"
#include "tests/sim/crossed/stage.h"
#include "tests/sim/oracle/warnings.h"
#include "tests/sim/os/console.h"
#include "wire/snapshot.h"

enum { BLOCK_BYTES = BLOCK_PIECES * PIECE_BYTES, AGAIN_MS = 200, TRIES_MAX = 50, EIO_TRIES = 3 };

static const char name[] = "before";

/* Each seed runs in a process of its own. */
static struct {
	uint32_t id; /* 0: there is no snapshot */
	struct wire_attr files[TALLY_SLOTS];
	uint8_t bytes[TALLY_SLOTS][FILE_BLOCKS][BLOCK_BYTES];
} taken;

/* ---- calls ---- */

struct kept_reply {
	enum msg_type type;
	struct wire_writer *bytes;
};

static void keep_reply(void *ctx, const void *rep)
{
	const struct kept_reply *k = ctx;

	msg_info((uint16_t)k->type)->encode_rep(k->bytes, rep);
}

/* A read may be the first to meet some damage, and fail before the repair. */
static int call_primary(void *stage, enum msg_type type, void *req, struct wire_writer *reply)
{
	struct stage *s = stage;

	for (unsigned nr_tries = 1;; nr_tries++) {
		const uint64_t epoch = s->run->config->fs[0].epoch;
		int r;

		if (type == MSG_snapshot_control)
			((struct msg_snapshot_control_req *)req)->epoch = epoch;
		else
			*(struct wire_ophdr *)req = (struct wire_ophdr){ SIM_FS, epoch };
		r = console_call(s->run, stage_primary(s), type, req, keep_reply,
				 &(struct kept_reply){ type, reply });
		if (!r || s->run->sim.failed || nr_tries >= (r == -EIO ? EIO_TRIES : TRIES_MAX))
			return r;
		stage_pass(s, AGAIN_MS);
	}
}

static int control(struct stage *s, enum snapshot_action action, struct snapshot_table *ret_table)
{
	struct msg_snapshot_control_req req = {
		.fs = SIM_FS, .action = (uint8_t)action, .name = name, .guid = 1
	};
	struct msg_snapshot_control_rep rep;
	REPLY_SCOPE(bytes);
	int r = fs_call(&(struct fs_calls){ call_primary, s }, SNAPSHOT_LIVE, MSG_snapshot_control,
			&req, &rep, &bytes);

	return r < 0 ? r : snapshot_table_decode(rep.table, ret_table);
}

static int look_up(struct stage *s, unsigned slot, struct wire_attr *ret_attr)
{
	const struct fs_calls calls = { call_primary, s };
	int r = 0;

	*ret_attr = (struct wire_attr){ .ino = INODE_ROOT };
	if (slot >= DIR_SLOTS)
		r = fs_call_lookup(&calls, taken.id, INODE_ROOT,
				   workload_dir_name(slot / DIR_SLOTS), ret_attr);
	if (r < 0 || !ret_attr->ino)
		return r;
	return fs_call_lookup(&calls, taken.id, ret_attr->ino, workload_name(slot), ret_attr);
}

static int read_block(struct stage *s, uint64_t ino, unsigned block, uint8_t ret_bytes[BLOCK_BYTES])
{
	struct msg_read_req req = { .ino = ino, .off = block * BLOCK_BYTES, .len = BLOCK_BYTES };
	struct msg_read_rep rep;
	REPLY_SCOPE(bytes);
	int r = fs_call(&(struct fs_calls){ call_primary, s }, taken.id, MSG_read, &req, &rep,
			&bytes);

	memset(ret_bytes, 0, BLOCK_BYTES);
	if (!r && rep.data.len)
		memcpy(ret_bytes, rep.data.p, rep.data.len);
	return r;
}

/* ---- before and after ---- */

void snapshot_take(struct stage *s)
{
	struct snapshot_table t;
	int r;

	if (!s->run->scenario.snapshots || s->plan->event == EVENT_UPGRADE)
		return;
	r = control(s, SNAPSHOT_CREATE, &t);
	taken.id = r < 0 ? 0 : snapshot_by_name(&t, name)->id;
	for (unsigned slot = 0; !r && slot < TALLY_SLOTS; slot++) {
		const struct wire_attr *file = &taken.files[slot];

		r = look_up(s, slot, &taken.files[slot]);
		for (unsigned block = 0; !r && block * BLOCK_BYTES < file->size; block++)
			r = read_block(s, file->ino, block, taken.bytes[slot][block]);
	}
	if (r < 0)
		sim_fail(&s->run->sim, "a snapshot cannot be taken and read: %s", strerror(-r));
}

/* Returns what is wrong, or NULL. */
static const char *compare_slot(struct stage *s, unsigned slot, bool may_lose)
{
	const struct wire_attr *was = &taken.files[slot];
	struct wire_attr file;
	int r = look_up(s, slot, &file);

	if (!r && (file.ino != was->ino || file.size != was->size))
		return "has another inode or size";
	for (unsigned block = 0; !r && block * BLOCK_BYTES < was->size; block++) {
		uint8_t bytes[BLOCK_BYTES];

		r = read_block(s, was->ino, block, bytes);
		/* Damage can pass for an unsynced write, as in the live file (readback.h). */
		if (!r && memcmp(bytes, taken.bytes[slot][block], BLOCK_BYTES) != 0 &&
		    !(may_lose && warnings_name(was->ino)))
			return "has wrong bytes";
		if (r == -EIO && may_lose)
			r = 0;
	}
	return !r || (r == -EIO && may_lose) ? NULL : strerror(-r);
}

void snapshot_check(struct stage *s, bool may_lose)
{
	const struct snapshot *found;
	struct snapshot_table t;
	int r;

	if (!taken.id || s->run->sim.failed)
		return;
	r = control(s, SNAPSHOT_LIST, &t);
	found = r < 0 ? NULL : snapshot_by_name(&t, name);
	if (!found || found->flags & SNAPSHOT_IN_DOUBT) {
		if (!may_lose)
			sim_fail(&s->run->sim, "the snapshot is %s, and nothing was lost",
				 found ? "in doubt" : "gone");
		return;
	}
	for (unsigned slot = 0; slot < TALLY_SLOTS && !s->run->sim.failed; slot++) {
		const char *wrong = compare_slot(s, slot, may_lose);

		if (wrong)
			sim_fail(&s->run->sim, "slot %u of the snapshot, inode %" PRIu64 ": %s",
				 slot, taken.files[slot].ino, wrong);
	}
}
