/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/sim/oracle/model.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"

struct model_usage model_limits[QUOTA_USERS] = { { 6, 6 }, { 3, 4 } };

/* ---- inodes ---- */

/* Where INO is, or would be. */
static size_t index_of(const struct model *m, uint64_t ino)
{
	size_t lo = 0, hi = m->nr;

	while (lo < hi) {
		size_t mid = (lo + hi) / 2;

		if (m->inodes[mid]->ino < ino)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

const struct model_inode *model_find(const struct model *m, uint64_t ino)
{
	size_t i = index_of(m, ino);

	return i < m->nr && m->inodes[i]->ino == ino ? m->inodes[i] : NULL;
}

/* It has room for one more inode. */
struct model *model_copy(const struct model *m)
{
	size_t len = sizeof(*m) + m->nr * sizeof(m->inodes[0]);
	struct model *copy = malloc(len + sizeof(m->inodes[0]));

	assert(copy);
	return memcpy(copy, m, len);
}

static struct model_inode *inode_copy(const struct model_inode *in)
{
	struct model_inode *copy = malloc(sizeof(*copy));

	assert(in && copy);
	*copy = *in;
	return copy;
}

struct model_inode *model_edit(struct model *m, uint64_t ino)
{
	struct model_inode *in = inode_copy(model_find(m, ino));

	m->inodes[index_of(m, ino)] = in;
	return in;
}

static void insert(struct model *m, const struct model_inode *in)
{
	size_t i = index_of(m, in->ino);

	memmove(m->inodes + i + 1, m->inodes + i, (m->nr++ - i) * sizeof(m->inodes[0]));
	m->inodes[i] = in;
}

const struct model *model_with(const struct model *m, uint64_t ino, const struct model_inode *in)
{
	struct model *copy = model_copy(m);
	size_t i = index_of(m, ino);

	if (model_find(m, ino))
		memmove(copy->inodes + i, copy->inodes + i + 1, (--copy->nr - i) * sizeof(m->inodes[0]));
	if (in)
		insert(copy, in);
	return copy;
}

const struct model *model_without_charge(const struct model *m, uint64_t ino)
{
	struct model *copy;

	if (!model_find(m, ino))
		return m;
	copy = model_copy(m);
	model_edit(copy, ino)->freed = true;
	return copy;
}

size_t model_touched(const struct model *before, const struct model *after, uint64_t *ret_inos, size_t max)
{
	size_t n = 0;

	for (size_t i = 0, j = 0; before != after && j < after->nr; j++) {
		const struct model_inode *old = i < before->nr && before->inodes[i]->ino == after->inodes[j]->ino ? before->inodes[i++] : NULL;

		if (old == after->inodes[j])
			continue;
		assert(n < max);
		ret_inos[n++] = after->inodes[j]->ino;
	}
	return n;
}

const struct model *model_new(void)
{
	static const struct model_inode root = { .ino = MODEL_ROOT, .mode = 0755, .nlink = 2, .is_dir = true };
	static const struct model empty;
	struct model *m = model_copy(&empty);

	m->inodes[m->nr++] = &root;
	return m;
}

/* ---- what is refused ---- */

static bool makes_inode(const struct call *c)
{
	return c->kind == CALL_CREATE || c->kind == CALL_OPEN || c->kind == CALL_MKDIR;
}

static bool makes_name(const struct call *c)
{
	return makes_inode(c) || c->kind == CALL_LINK;
}

static bool needs_name(const struct call *c)
{
	return c->kind == CALL_LOOKUP || c->kind == CALL_UNLINK || c->kind == CALL_RMDIR || c->kind == CALL_RENAME;
}

static bool is_nameless(const struct model *m, uint64_t ino)
{
	const struct model_inode *in = model_find(m, ino);

	return !in || !in->nlink;
}

/* A file stays for whoever has it open. A directory that is removed need not. */
static bool is_stale(const struct model *m, uint64_t ino)
{
	const struct model_inode *in = model_find(m, ino);

	return !in || (in->is_dir && !in->nlink);
}

static uint64_t entry(const struct model *m, uint64_t dir, unsigned name)
{
	const struct model_inode *in = model_find(m, dir);

	return in ? in->entries[name] : 0;
}

static bool has_entries(const struct model *m, uint64_t dir)
{
	for (unsigned name = 0; name < name_count(); name++)
		if (entry(m, dir, name))
			return true;
	return false;
}

static bool is_at_or_above(const struct model *m, uint64_t ino, uint64_t dir)
{
	while (dir != ino && !is_nameless(m, dir))
		dir = model_find(m, dir)->parent;
	return ino && dir == ino;
}

/* The bits of the pages that begin before cell END. */
static unsigned blocks_before(unsigned end)
{
	return (1u << (end + PAGE_CELLS - 1) / PAGE_CELLS) - 1;
}

static unsigned first_written(const struct model_inode *in, const struct call *c)
{
	return c->kind == CALL_APPEND ? in->size : c->first;
}

static unsigned blocks_written(const struct model_inode *in, const struct call *c)
{
	unsigned first = first_written(in, c);

	return blocks_before(first + c->count) & ~blocks_before(first - first % PAGE_CELLS);
}

/* Blocks are charged to a file's owner, whoever writes them. */
static bool exceeds_quota(const struct model *m, const struct call *c)
{
	const struct model_inode *file = call_writes(c) ? model_find(m, c->ino) : NULL;
	struct model_usage used = { .inodes = makes_inode(c) }, added;
	uint32_t uid = file ? file->uid : c->uid;

	/* A repetition was promised its quota before, and can leave its user above a limit. */
	if (!uid || c->repeats)
		return false;
	if (file)
		used.blocks = (unsigned)__builtin_popcount(blocks_written(file, c) & ~file->blocks);
	added = used;
	for (size_t i = 0; i < m->nr; i++)
		if (m->inodes[i]->uid == uid && !m->inodes[i]->freed) {
			used.blocks += (unsigned)__builtin_popcount(m->inodes[i]->blocks);
			used.inodes++;
		}
	return (added.blocks && used.blocks > model_limits[uid - QUOTA_FIRST_USER].blocks) ||
	       (added.inodes && used.inodes > model_limits[uid - QUOTA_FIRST_USER].inodes);
}

/* Is ERR a true reason to refuse C? Of several true ones POSIX lets any be given. */
static bool is_reason(const struct model *m, const struct call *c, int err)
{
	uint64_t named = entry(m, c->ino, c->name), target = c->kind == CALL_RENAME ? entry(m, c->other, c->to) : 0;

	switch (err) {
	case ESTALE:
		return is_stale(m, c->ino) || (c->other && is_stale(m, c->other));
	case ENOENT:
		return (needs_name(c) && !named) || (makes_name(c) && is_nameless(m, c->ino)) || (c->other && is_nameless(m, c->other));
	case EEXIST:
		return makes_name(c) && named;
	case ENOTEMPTY:
		return c->kind == CALL_RMDIR ? has_entries(m, named) : target != named && has_entries(m, target);
	case EINVAL:
		return c->kind == CALL_RENAME && is_at_or_above(m, named, c->other);
	case EDQUOT:
		return exceeds_quota(m, c);
	default:
		return false;
	}
}

/* ---- changes ---- */

/* Returns the inode that had the name. */
static struct model_inode *remove_name(struct model *m, uint64_t dir_ino, unsigned name)
{
	struct model_inode *dir = model_edit(m, dir_ino), *in = model_edit(m, dir->entries[name]);

	dir->entries[name] = 0;
	dir->nlink -= in->is_dir;
	in->nlink -= in->is_dir ? 2 : 1;
	return in;
}

static void add_name(struct model *m, uint64_t dir_ino, unsigned name, struct model_inode *in)
{
	struct model_inode *dir = model_edit(m, dir_ino);

	dir->entries[name] = in->ino;
	dir->nlink += in->is_dir;
	in->nlink += in->is_dir ? 2 : 1;
	in->parent = dir_ino;
}

static void make_inode(struct model *m, const struct call *c, uint64_t ino)
{
	bool is_dir = c->kind == CALL_MKDIR;
	struct model_inode *in = inode_copy(&(struct model_inode){ .ino = ino, .uid = c->uid, .mode = is_dir ? 0777 : 0666, .is_dir = is_dir });

	if (c->repeats)
		in->mode = c->mode;
	insert(m, in);
	add_name(m, c->ino, c->name, in);
}

static void write_cells(struct model_inode *in, const struct call *c)
{
	unsigned first = first_written(in, c), end = first + c->count;

	assert(end <= FILE_CELLS);
	in->blocks |= blocks_written(in, c);
	for (unsigned i = first; i < end; i++)
		in->cells[i] = call_stamp(c);
	if (in->size < end)
		in->size = end;
}

static void resize(struct model_inode *in, unsigned size)
{
	memset(in->cells + size, 0, (FILE_CELLS - size) * sizeof(in->cells[0]));
	in->blocks &= blocks_before(size);
	in->size = size;
}

static void change(struct model *m, const struct call *c, uint64_t made)
{
	if (makes_inode(c)) {
		make_inode(m, c, made);
	} else if (c->kind == CALL_LINK) {
		add_name(m, c->ino, c->name, model_edit(m, c->other));
	} else if (c->kind == CALL_RENAME) {
		if (entry(m, c->other, c->to))
			remove_name(m, c->other, c->to);
		add_name(m, c->other, c->to, remove_name(m, c->ino, c->name));
	} else if (needs_name(c)) {
		remove_name(m, c->ino, c->name);
	} else if (call_writes(c)) {
		write_cells(model_edit(m, c->ino), c);
	} else if (c->kind == CALL_TRUNCATE) {
		resize(model_edit(m, c->ino), c->count);
	} else {
		model_edit(m, c->ino)->mode = c->mode;
	}
}

/* rename(2) leaves two names of one inode as they are. */
static bool renames_nothing(const struct model *m, const struct call *c)
{
	return c->kind == CALL_RENAME && entry(m, c->ino, c->name) && entry(m, c->ino, c->name) == entry(m, c->other, c->to);
}

const struct model *model_apply(const struct model *m, const struct call *c, uint64_t made)
{
	static const int errors[] = { ESTALE, ENOENT, EEXIST, ENOTEMPTY, EINVAL, EDQUOT };
	struct model *next;

	if (c->kind < CALL_CREATE || renames_nothing(m, c) || (makes_inode(c) && model_find(m, made)))
		return NULL;
	for (size_t i = 0; i < ARRAY_LEN(errors); i++)
		if (is_reason(m, c, errors[i]))
			return NULL;
	next = model_copy(m);
	change(next, c, made);
	return next;
}

/* ---- looks ---- */

bool model_fits(const struct model *m, const struct call *c)
{
	/* A directory that went with a loss of power is like a removed one. */
	static const struct model_inode lost_dir = { .is_dir = true, .mode = 0777 };
	const struct model_inode *in = model_find(m, c->ino);

	if (c->status)
		return is_reason(m, c, -c->status) && !(c->kind == CALL_OPEN && c->status == -EEXIST);
	if (!in)
		in = &lost_dir;
	switch (c->kind) {
	case CALL_LOOKUP:
	case CALL_OPEN:
		return in->entries[c->name] == c->ret_ino;
	case CALL_LIST:
		return !memcmp(in->entries, c->ret_entries, sizeof(c->ret_entries));
	case CALL_STAT:
		return in->mode == c->mode && in->nlink == c->ret_nlink && in->size == c->count;
	case CALL_READ:
		return !in->is_dir && !memcmp(in->cells + c->first, c->ret_cells, c->count * sizeof(in->cells[0]));
	case CALL_SIZE:
		return !in->is_dir && in->size >= c->first && in->size <= c->first + c->count;
	case CALL_FSYNC:
		return in != &lost_dir;
	case CALL_SYNCFS:
		return true;
	default:
		return renames_nothing(m, c);
	}
}
