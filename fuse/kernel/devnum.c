/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/kernel/devnum.h"

#include <inttypes.h>
#include <linux/major.h>
#include <stdio.h>
#include <sys/sysmacros.h>

#include "common/hash.h"

/*
 * The step leaves room for the partitions of loop.max_part=63. The end keeps st_dev below 2^31, for
 * programs that store it in an int.
 */
enum { LOOP_FIRST = 1 << 16, LOOP_END = 1 << 19, LOOP_STEP = 64 };
/* Above what a machine has in use at boot. A higher number takes longer to get (anondev.h). */
enum { PROC_FIRST = 512, ANONYMOUS_FIRST = 1024, ANONYMOUS_END = 3072 };

static unsigned pick(uint64_t hash, unsigned first, unsigned end, unsigned step)
{
	return first + (unsigned)((hash ^ hash >> 32) % ((end - first) / step)) * step;
}

struct devnum devnum_of(const struct devnum_key *key)
{
	char head[48];
	uint64_t hash;

	snprintf(head, sizeof(head), "%" PRIx64 " %" PRIu32 " %d ", key->cluster_id, key->fs,
		 key->inode32);
	hash = fnv_add_text(fnv_add_text(FNV_START, head), key->dir);
	return (struct devnum){
		.loop = makedev(LOOP_MAJOR, pick(hash, LOOP_FIRST, LOOP_END, LOOP_STEP)),
		.anonymous = makedev(0, pick(hash, ANONYMOUS_FIRST, ANONYMOUS_END, 1)),
		.proc = makedev(0, pick(hash, PROC_FIRST, ANONYMOUS_FIRST, 1)),
	};
}

bool devnum_is_loop(dev_t dev)
{
	return major(dev) == LOOP_MAJOR && minor(dev) >= LOOP_FIRST && minor(dev) < LOOP_END &&
	       minor(dev) % LOOP_STEP == 0;
}
