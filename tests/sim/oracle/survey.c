/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/survey.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "cfsd/store/damage.h"
#include "fs/ops/content.h"
#include "fs/inode/dentry.h"
#include "fs/inode/inode.h"
#include "fs/ops/recount.h"
#include "tests/sim/oracle/objects.h"

static bool has_entries_of(const struct fs_view *view, const struct model_inode *dir)
{
	for (unsigned name = 0; name < name_count(); name++) {
		struct dentry de = { 0 };
		int r = dentry_load(view, dir->ino, name_text(name), &de);

		if ((r < 0 && r != -ENOENT) || de.ino != dir->entries[name])
			return false;
	}
	return true;
}

/* A block that has rotted keeps the model's cells, which a repair must bring back. */
static bool read_cells(const struct fs_view *view, const struct inode *in, struct model_inode *found, bool may_rot)
{
	struct op_env env = { .view = view };
	uint8_t buf[PAGE_CELLS * CELL_BYTES];

	for (unsigned at = 0; at < found->size; at += PAGE_CELLS) {
		unsigned nr = found->size - at < PAGE_CELLS ? found->size - at : PAGE_CELLS;
		ssize_t n = content_read(&env, in, buf, nr * CELL_BYTES, at * CELL_BYTES);

		if (n >= 0)
			cells_parse(buf, nr, found->cells + at);
		else if (n != -EIO || !may_rot)
			return false;
	}
	return true;
}

/* Reads the cells of FOUND from the store, and compares the rest. Returns what is wrong, or NULL. */
static const char *read_inode(const struct fs_view *view, struct model_inode *found, bool may_rot)
{
	struct inode in;

	if (inode_load(view, found->ino, &in) < 0)
		return "is missing";
	if (in.mode != (found->mode | (found->is_dir ? S_IFDIR : S_IFREG)) || in.nlink != found->nlink || in.uid != found->uid)
		return "has another mode, owner or count of links";
	if (found->is_dir)
		return has_entries_of(view, found) ? NULL : "has other entries";
	if (in.size != found->size * CELL_BYTES || in.blocks != (unsigned)__builtin_popcount(found->blocks))
		return "has another size or count of blocks";
	return read_cells(view, &in, found, may_rot) ? NULL : "cannot be read";
}

static int miscounted(void *sim, enum quota_type type, uint32_t id, const struct quota *row, const struct quota *counted)
{
	sim_fail(sim, "quota %d of %u: %" PRIu64 " blocks, %" PRIu64 " inodes; there are %" PRIu64 ", %" PRIu64, type, id,
		 row->blocks.used, row->inodes.used, counted->blocks.used, counted->inodes.used);
	return -EBADMSG;
}

/* No program can read an undecided block, so rot in it counts only if the primary keeps the block. */
static void hide_undecided_rot(struct store *s, struct model_inode *found, const struct model_inode *before)
{
	for (unsigned i = 0; i < found->size; i++) {
		const unsigned block = i / PAGE_CELLS;
		const struct damaged_chunk *c = damage_find(store_damage(s), (struct chunk_id){ found->ino, block / CHUNK_BLOCKS });

		if (found->cells[i] == CELL_GARBAGE && c && c->undecided >> block % CHUNK_BLOCKS & 1)
			found->cells[i] = before->cells[i];
	}
}

const struct model *survey_recovered(struct sim *sim, uint32_t node, struct store *s, const struct model *m, bool may_rot)
{
	const struct fs_view view = objects_view(s);
	struct model *found = model_copy(m);

	for (size_t i = 0; i < m->nr; i++) {
		const struct model_inode *in = m->inodes[i];
		const char *wrong = in->freed && !in->nlink ? NULL : read_inode(&view, model_edit(found, in->ino), may_rot);

		if (wrong)
			sim_fail(sim, "inode %" PRIu64 " %s on node%u", in->ino, wrong, node);
		else if (may_rot && !in->is_dir)
			hide_undecided_rot(s, model_edit(found, in->ino), in);
	}
	if (recount(store_view(s), miscounted, sim) < 0)
		sim_fail(sim, "the quotas of node%u cannot be checked", node);
	return found;
}

void survey_whole(struct sim *sim, uint32_t node, struct store *s, const struct model *m)
{
	const struct model *found = survey_recovered(sim, node, s, m, false);

	for (size_t i = 0; i < m->nr; i++)
		if (memcmp(found->inodes[i]->cells, m->inodes[i]->cells, sizeof(m->inodes[i]->cells)))
			sim_fail(sim, "inode %" PRIu64 " has other contents on node%u", m->inodes[i]->ino, node);
}

const char *survey_snapshot(const struct fs_view *view, const struct model *m, bool with_contents, bool may_fail, uint64_t *ret_ino)
{
	for (size_t i = 0; i < m->nr; i++) {
		struct model_inode found = *m->inodes[i];
		const char *wrong = found.nlink ? read_inode(view, &found, may_fail) : NULL;

		if (!wrong && with_contents && memcmp(found.cells, m->inodes[i]->cells, sizeof(found.cells)))
			wrong = "has other contents";
		*ret_ino = found.ino;
		if (wrong)
			return wrong;
	}
	return NULL;
}
