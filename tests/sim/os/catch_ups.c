/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The checks of resyncs that fetch only changes (cfsd/replica/catch_up.h), and their broken rules.
 */
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "cfsd/replica/catch_up.h"
#include "cfsd/replica/verify.h"
#include "cfsd/store/checksum.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/dirty.h"
#include "fs/inode/inode.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

enum { DIGEST_RECORDS = 4, DIGESTS = 1024 };

static struct {
	struct wire_logpos pos;
	uint64_t sum;
} digests[DIGESTS];

/* The thread that merges a replica's own journal and marks into the list. */
static const struct task *merging;

static struct run *this_run(void)
{
	return ((struct node *)os_self)->run;
}

static bool has_honest_disks(void)
{
	const struct scenario *sc = &this_run()->scenario;

	return !sc->is_crossed && !sc->rots && !sc->lying_disks && !sc->restores && !sc->disks &&
	       !sc->mishap;
}

/* ---- replicas at the same position have the same keys ---- */

/* Recoveries and upgrades change some keys S outside any record. */
static bool digest_keys(struct store *s, uint64_t *ret_sum)
{
	struct meta *m = store_meta(s);
	struct batch_item it;
	struct meta_iter *iter;
	int r = m->ops->iter_new(m, "", 0, &iter);

	if (r < 0)
		return false;
	for (*ret_sum = 0; (r = lengths_iter_next(m, &iter, &it)) > 0;)
		if (*(const char *)it.key != META_SYSTEM && !copy_state_is_key(it.key, it.klen))
			*ret_sum += verify_sum_of_key(it.key, it.klen, it.val, it.vlen);
	m->ops->iter_free(iter);
	return !r;
}

void catch_ups_init(void)
{
	memset(digests, 0, sizeof(digests));
}

void catch_ups_compare_keys(struct store *s)
{
	const struct wire_logpos pos = store_position(s);
	const size_t slot = pos.lsn / DIGEST_RECORDS % DIGESTS;
	uint64_t sum;
	bool is_known;

	if (!os_self || os_self->proc > SIM_NODES || s != ((struct node *)os_self)->store ||
	    pos.lsn % DIGEST_RECORDS || !has_honest_disks())
		return;
	os_self->is_watched = true;
	is_known = !copy_state_is_copying(s) && digest_keys(s, &sum);
	os_self->is_watched = false;
	if (!is_known)
		return;
	if (digests[slot].pos.epoch == pos.epoch && digests[slot].pos.lsn == pos.lsn &&
	    digests[slot].sum != sum)
		sim_fail(&this_run()->sim, "two replicas have other keys at %" PRIu64 ".%" PRIu64,
			 pos.epoch, pos.lsn);
	digests[slot].pos = pos;
	digests[slot].sum = sum;
}

WRAPS(store_apply_joined);
int __wrap_store_apply_joined(struct store *s, const struct joined *j)
{
	catch_ups_compare_keys(s);
	return __real_store_apply_joined(s, j);
}

/* ---- after a power loss, a file that is not doubted matches its checksums ---- */

static bool matches_checksums(struct store *s, const struct inode *in)
{
	uint8_t bytes[BLOCK_SIZE];
	struct block_check check;

	for (uint64_t block = 0; block < blocks_of(in->size); block++)
		if (checksums_read_blocks(store_checksums(s), in->ino, block, 1, bytes, &check) >=
			    0 &&
		    check.state > BLOCK_UNCHECKED)
			return false;
	return true;
}

static void check_undoubted_files(struct store *s)
{
	VIEW_SCAN(scan, store_view(s), KEY_INODE(0), VIEW_SAME_KIND);
	struct inode in;

	while (view_next(&scan))
		if (!inode_decode(scan.number, scan.at.val, scan.at.vlen, &in) &&
		    S_ISREG(in.mode) && in.layout != INODE_INLINE &&
		    !(in.stamp.epoch & STAMP_DOUBTED) && !matches_checksums(s, &in))
			sim_fail(&this_run()->sim,
				 "inode %" PRIu64 " has lost writes, and is not doubted", in.ino);
}

WRAPS(salvage_finish);
int __wrap_salvage_finish(const struct salvage *sv, struct store *s, struct wire_logpos loss)
{
	this_run()->sim.changes.salvages += sv->only != NULL;
	if (sv->only && has_honest_disks()) {
		os_self->is_watched = true;
		check_undoubted_files(s);
		os_self->is_watched = false;
	}
	return __real_salvage_finish(sv, s, loss);
}

WRAPS(catch_up_finish);
int __wrap_catch_up_finish(struct catch_up *c)
{
	this_run()->sim.changes.catch_ups++;
	return __real_catch_up_finish(c);
}

/* ---- broken rules ---- */

WRAPS(catch_up_merge);
int __wrap_catch_up_merge(struct catch_up *c, struct store *s)
{
	int r;

	merging = os_task;
	r = __real_catch_up_merge(c, s);
	merging = NULL;
	return r;
}

WRAPS(key_journal_read);
int __wrap_key_journal_read(const struct fs_view *view, struct wire_logpos *at,
			    struct wire_logpos until, size_t max_bytes, struct batch *keys)
{
	int r = __real_key_journal_read(view, at, until, max_bytes, keys);

	if (merging == os_task && breaks_on(OWN_CHANGES_KEPT))
		keys->len = 0;
	if (r != -ENODATA || !breaks_on(JOURNAL_GAP_IGNORED))
		return r;
	*at = until;
	return 0;
}

WRAPS(dirty_list);
int __wrap_dirty_list(struct dirty *d, uint64_t **inodes, size_t *nr)
{
	return breaks_on(merging == os_task ? UNSYNCED_UNDOUBTED : RECOVERY_UNLISTED) ?
		       0 :
		       __real_dirty_list(d, inodes, nr);
}
