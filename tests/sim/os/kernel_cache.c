/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the simulated kernel remembers between system calls, and until when. */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "tests/sim/os/kernel_impl.h"

/* ---- time and attributes ---- */

static uint64_t jiffies(const struct kernel *k)
{
	return k->p->w->now * JIFFIES / 1000000 + 1;
}

/* K1: rounded up, and good including that jiffy. */
uint64_t valid_until(const struct kernel *k, uint64_t s, uint32_t ns)
{
	return s || ns ? jiffies(k) + s * JIFFIES + ((uint64_t)ns * JIFFIES + 999999999) / 1000000000 : 0;
}

void cached_pages_drop(struct inode *in, uint64_t first, uint64_t last)
{
	for (uint64_t i = first; i <= last && i < PAGES; i++) {
		while (in->pages[i] && in->pages[i]->locked)
			waiters_wait(&in->unlocked);
		if (in->pages[i])
			in->pages[i]->valid = false;
	}
}

void attr_set(struct kernel *k, struct inode *in, const struct fuse_attr *a, uint64_t until)
{
	in->version = ++k->version;
	in->attr = *a;
	in->attr_until = until;
	in->old_times = false;
}

/* K2: what was asked before something newer was known is thrown away. */
static void take_attr(struct kernel *k, struct inode *in, const struct fuse_attr *a, uint64_t until, uint64_t asked)
{
	bool changed = in->attr.size != a->size ||
		       (k->auto_inval && (in->attr.mtime != a->mtime || in->attr.mtimensec != a->mtimensec));

	if (in->version > asked || in->resizing) {
		world_log(k->p->w, k->daemon, "kernel: attributes of inode %" PRIu64 " are ignored", in->nodeid);
		return;
	}
	attr_set(k, in, a, until);
	if (changed)
		cached_pages_drop(in, 0, PAGES); /* K6 */
}

void attr_invalidate(struct kernel *k, struct inode *in)
{
	in->attr_until = 0;
	in->version = ++k->version;
}

/* K5: a reply that is under way is still believed. */
void dir_changed(struct inode *dir)
{
	dir->old_times = true;
	if (dir->k->old)
		dir->attr_until = 0;
}

static int ask_attr(struct kernel *k, struct inode *in, struct fuse_getattr_in arg, struct fuse_attr *ret_attr)
{
	struct fuse_attr_out out = { .attr = in->attr };
	uint64_t asked = k->version;

	if (in->attr_until < jiffies(k) || in->old_times) {
		int r = ASK(k, FUSE_GETATTR, in->nodeid, &out, sizeof(out), PART(arg));

		if (r < 0)
			return r;
		take_attr(k, in, &out.attr, valid_until(k, out.attr_valid, out.attr_valid_nsec), asked);
	}
	*ret_attr = out.attr;
	return 0;
}

int attr_get(struct kernel *k, struct inode *in, struct fuse_attr *ret_attr)
{
	return ask_attr(k, in, (struct fuse_getattr_in){ 0 }, ret_attr);
}

int attr_refresh_open(struct kernel *k, const struct open_file *f)
{
	const struct fuse_getattr_in arg = { .getattr_flags = FUSE_GETATTR_FH, .fh = f->fh };
	struct fuse_attr attr;

	return f->inode->attr_until < jiffies(k) ? ask_attr(k, f->inode, arg, &attr) : 0;
}

int attr_refresh(struct kernel *k, struct inode *in)
{
	struct fuse_attr attr;

	return in->attr_until < jiffies(k) ? attr_get(k, in, &attr) : 0;
}

/* ---- inodes ---- */

struct inode *cached_inode(struct kernel *k, uint64_t nodeid)
{
	struct inode *in;

	DL_SEARCH_SCALAR(k->inodes, in, nodeid, nodeid);
	return in;
}

struct inode *inode_ref(struct inode *in)
{
	if (in)
		in->refs++;
	return in;
}

/* FUSE keeps no inode that nothing refers to. */
void inode_unref(struct inode *in)
{
	struct fuse_forget_in arg;

	if (!in || --in->refs)
		return;
	DL_DELETE(in->k->inodes, in);
	while (in->names)
		name_drop(in, in->names->name);
	arg.nlookup = in->nlookup;
	if (!in->k->aborted)
		kernel_queue(in->k, FUSE_FORGET, in->nodeid, (struct part[]){ PART(arg), { 0 } }, NULL);
	for (unsigned i = 0; i < PAGES; i++)
		free(in->pages[i]);
	free(in);
}

struct inode *inode_of_entry(struct kernel *k, const struct fuse_entry_out *e, uint64_t asked)
{
	struct inode *in = cached_inode(k, e->nodeid);

	if (!in) {
		in = calloc(1, sizeof(*in));
		assert(in);
		in->k = k;
		in->nodeid = e->nodeid;
		DL_APPEND(k->inodes, in);
	}
	in->nlookup++;
	take_attr(k, inode_ref(in), &e->attr, valid_until(k, e->attr_valid, e->attr_valid_nsec), asked);
	return in;
}

/* ---- names ---- */

static struct dentry *find_name(struct inode *dir, const char *name)
{
	struct dentry *d = dir->names;

	while (d && strcmp(d->name, name))
		d = d->next;
	return d;
}

void name_drop(struct inode *dir, const char *name)
{
	struct dentry *d = find_name(dir, name);

	if (!d)
		return;
	DL_DELETE(dir->names, d);
	inode_unref(d->inode);
	free(d);
}

void name_set(struct inode *dir, const char *name, struct inode *in, uint64_t until)
{
	struct dentry *d = malloc(sizeof(*d));

	assert(d);
	*d = (struct dentry){ .inode = inode_ref(in), .until = until, .number = ++dir->k->last_name };
	snprintf(d->name, sizeof(d->name), "%s", name);
	name_drop(dir, name);
	DL_APPEND(dir->names, d);
}

void name_move(struct inode *dir, const char *name, struct inode *to_dir, const char *to)
{
	const struct dentry *d;

	name_drop(to_dir, to); /* which may be the same name */
	d = find_name(dir, name);
	if (!d)
		return;
	name_set(to_dir, to, d->inode, d->until);
	find_name(to_dir, to)->number = d->number;
	name_drop(dir, name);
}

int name_expire(struct inode *dir, const char *name)
{
	struct dentry *d;

	rwsem_write(&dir->sem);
	d = find_name(dir, name);
	if (d) {
		d->until = 0;
		dir_changed(dir);
	}
	rwsem_up(&dir->sem);
	return d ? 0 : -ENOENT;
}

static bool is_good(const struct kernel *k, const struct dentry *d)
{
	return d && d->until >= jiffies(k);
}

int name_look_up(struct kernel *k, struct inode *dir, const char *name, bool fresh, struct inode **ret_in)
{
	uint64_t asked = k->version;
	struct dentry *d = find_name(dir, name);
	struct fuse_entry_out out;
	int r;

	if (!fresh && is_good(k, d)) {
		*ret_in = inode_ref(d->inode);
		return d->inode ? 0 : -ENOENT;
	}
	r = ASK(k, FUSE_LOOKUP, dir->nodeid, &out, sizeof(out), PART_NAME(name));
	if (r < 0 && r != -ENOENT)
		return r;
	*ret_in = r < 0 || !out.nodeid ? NULL : inode_of_entry(k, &out, asked);
	name_set(dir, name, *ret_in, r < 0 ? 0 : valid_until(k, out.entry_valid, out.entry_valid_nsec));
	return *ret_in ? 0 : -ENOENT;
}

/* K3: without the directory's lock, so the name may have been moved when the reply is taken. Gives a reference, or NULL. */
static struct inode *revalidate(struct kernel *k, struct inode *dir, const struct dentry *known)
{
	_cleanup_inode_ struct inode *was = inode_ref(known->inode), *in = NULL;
	uint64_t asked = k->version, number = known->number;
	struct fuse_entry_out out;
	struct dentry *d = NULL;

	if (ASK(k, FUSE_LOOKUP, dir->nodeid, &out, sizeof(out), PART_NAME(known->name)) >= 0 && out.nodeid) {
		struct fuse_forget_in forget = { 1 };

		if (out.nodeid == was->nodeid)
			in = inode_of_entry(k, &out, asked);
		else if (!k->aborted)
			kernel_queue(k, FUSE_FORGET, out.nodeid, (struct part[]){ PART(forget), { 0 } }, NULL);
	}
	DL_FOREACH(k->inodes, dir) {
		DL_SEARCH_SCALAR(dir->names, d, number, number);
		if (d)
			break;
	}
	if (d && in)
		d->until = valid_until(k, out.entry_valid, out.entry_valid_nsec);
	else if (d)
		name_drop(dir, d->name);
	return inode_ref(in);
}

/* default_permissions: the directory's mode must be known (K5). A name that is known needs no lock. */
int path_walk(struct kernel *k, struct inode *dir, const char *name, bool fresh, struct inode **ret_in)
{
	int r = attr_refresh(k, dir);
	const struct dentry *d = find_name(dir, name);

	if (r < 0)
		return r;
	if (!fresh && is_good(k, d))
		return name_look_up(k, dir, name, false, ret_in);
	if (d && d->inode && (*ret_in = revalidate(k, dir, d)))
		return 0;
	rwsem_read(&dir->sem);
	r = name_look_up(k, dir, name, fresh, ret_in);
	rwsem_up(&dir->sem);
	return r;
}

void kernel_shrink(struct kernel *k)
{
	struct dentry *d, *next;
	struct inode *dir;

	DL_FOREACH(k->inodes, dir)
		DL_FOREACH_SAFE(dir->names, d, next)
			if ((!d->inode || (d->inode->refs == 1 && !d->inode->names)) && world_chance(k->p->w, 700000))
				name_drop(dir, d->name);
}

bool kernel_look(struct kernel *k, uint64_t nodeid, bool anew, struct fuse_attr *ret_attr)
{
	_cleanup_inode_ struct inode *in = inode_ref(cached_inode(k, nodeid));
	struct fuse_attr told;
	bool was_told = false;

	*ret_attr = (struct fuse_attr){ 0 };
	if (!in || attr_refresh(k, k->root) < 0)
		return true;
	if (anew) {
		in->old_times = true; /* AT_STATX_FORCE_SYNC */
		was_told = attr_get(k, in, &told) == 0;
	}
	*ret_attr = in->attr;
	return !was_told || told.size == in->attr.size;
}

void kernel_prune(struct kernel *k, uint64_t nodeid)
{
	_cleanup_inode_ struct inode *in = inode_ref(cached_inode(k, nodeid)), *held_dir = NULL, *found = NULL;
	const struct dentry *d = NULL;
	char name[sizeof(d->name)];
	struct inode *dir;

	if (!in || attr_refresh(k, k->root) < 0)
		return;
	DL_FOREACH(k->inodes, dir) {
		DL_SEARCH_SCALAR(dir->names, d, inode, in);
		if (d)
			break;
	}
	if (!d)
		return;
	held_dir = inode_ref(dir);
	memcpy(name, d->name, sizeof(name));
	path_walk(k, held_dir, name, false, &found);
}
