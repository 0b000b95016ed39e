/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/snapshot/ranges.h"

#include <errno.h>
#include <sys/param.h>

#include "fs/objects/map.h"

/* So many runs take a few milliseconds. They are 64 MiB of a file that has not changed. */
enum { RUNS_MAX = 256 };

/* Cuts RUN off where its bytes begin or cease to be in objects. Returns its kind, 0 or -errno. */
static int classify(const struct fs_view *live, unsigned kinds, struct snapshot_run *run)
{
	uint64_t end = run->off + run->len;
	int r = 0;

	if (run->kind != RUN_STORED)
		return 0;
	if (kinds & SNAPSHOT_SHARED)
		r = map_stretch(live, run->ino, run->off, end, &end);
	if (r >= 0 && end > run->off)
		run->len = MIN(run->len, end - run->off);
	if (r)
		return r < 0 ? r : SNAPSHOT_SHARED;
	end = run->off + run->len;
	return kinds & SNAPSHOT_BLANK && map_blank_end(live, run->ino, run->off, end) == end ?
		       SNAPSHOT_BLANK :
		       0;
}

static bool continues(const struct snapshot_range *found, int kind, const struct snapshot_run *run)
{
	return kind == (int)found->kind && run->ino == found->run.ino &&
	       run->off == found->run.off + found->run.len;
}

static int skip_hole(const struct snapshot_view *sv, const struct inode *in, uint64_t *off,
		     uint64_t end)
{
	int r = blocks_seek(&sv->view, in, *off, false, off);

	*off = r == -ENXIO ? end : MIN(*off, end);
	return r == -ENXIO ? 0 : r;
}

int snapshot_find_range(const struct snapshot_view *sv, const struct inode *in, unsigned kinds,
			uint64_t off, uint64_t end, struct snapshot_range *ret_range)
{
	struct snapshot_range found = { 0 };
	struct snapshot_run run;
	int r = 0;

	if (!sv->all.live->has_maps)
		kinds &= ~(unsigned)SNAPSHOT_SHARED;
	if (!kinds || !snapshot_has_blocks(in))
		off = end;
	for (unsigned i = 0; r >= 0 && i < RUNS_MAX && off < MIN(end, in->size); i++) {
		r = snapshot_locate(sv, in, off, MIN(end, in->size) - off, &run) ?:
			    classify(sv->all.live, kinds, &run);
		if (r < 0 || (found.run.len && !continues(&found, r, &run)))
			break;
		if (found.run.len)
			found.run.len += run.len;
		else if (r)
			found = (struct snapshot_range){ off, run, (enum snapshot_range_kind)r };
		off += run.len;
		if (run.kind == RUN_ZEROS && off < in->size)
			r = skip_hole(sv, in, &off, end);
	}
	if (!found.run.len)
		found.off = off < in->size ? off : end;
	*ret_range = found;
	return MIN(r, 0);
}
