/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Life of an open directory: its names are collected (the root's by a scan of all nodes, a process's fd and task by
 * asking its node) -> opened -> read, from what was collected -> released.
 *
 * Offsets: 1 "." 2 ".." then the fixed names, then those of mirror.h, then the numbers.
 */
#include "procfs-cluster/mount/dir.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/config/config_service.h"
#include "cluster/config/config_spread.h"
#include "cluster/local/cpid.h"
#include "common/hash.h"

struct dir {
	struct procfs *fs;
	struct tree_node node;
	fuse_req_t req; /* of the open, or lookup */
	struct fuse_file_info fi;
	struct ident id;   /* of the process it belongs to */
	struct show show;  /* fd, task */
	struct scan *scan; /* the root */
	struct snapshot *snapshot;
	size_t nr_fixed; /* fixed names below it */
	const char **names; /* of mirror.h, each after its kind; they point into show.out */
	size_t nr_names;
	uint32_t *numbers;
	size_t nr_numbers;
	struct reading {
		size_t size; /* 0: nobody reads yet */
		off_t off;
		bool plus;
	} reading;
	UT_hash_handle hh; /* by fi.fh */
};

static bool is_file_of_process(const struct tree_node *node)
{
	mode_t mode = tree_entry(node->id)->mode;

	return !S_ISDIR(mode) || (mode & 0077) == 0;
}

void dir_entry_param(const struct tree_node *node, const struct ident *id, struct fuse_entry_param *ret)
{
	const struct tree_entry *e = tree_entry(node->id);
	bool process = tree_is_process(node->id), private = is_file_of_process(node);
	struct timespec now;

	clock_gettime(CLOCK_REALTIME_COARSE, &now);
	*ret = (struct fuse_entry_param){ .ino = tree_ino(node), .generation = 1 };
	ret->attr.st_ino = ret->ino;
	ret->attr.st_mode = e->mode;
	ret->attr.st_nlink = S_ISDIR(e->mode) ? 2 : 1;
	ret->attr.st_blksize = 4096;
	ret->attr.st_atim = ret->attr.st_mtim = ret->attr.st_ctim = now;
	if (process) {
		/* Who may signal it, its user, may move it, dumpable or not. */
		bool control = tree_is_control(node->id) && e->mode != (S_IFREG | 0444);

		ret->attr.st_uid = private && !control ? id->file_uid : id->uid;
		ret->attr.st_gid = private && !control ? id->file_gid : id->gid;
	}
	ret->attr_timeout = process ? TREE_PROCESS_TIMEOUT : TREE_FIXED_TIMEOUT;
	/* The kernel looks at mode and owner at each open. For what everybody may read the owner is for show: a question less
	   for each file of a process when top looks again. */
	if (process && (S_ISLNK(e->mode) || e->mode == (S_IFREG | 0444)))
		ret->attr_timeout = TREE_PUBLIC_TIMEOUT;
	/* ps opens environ too. The kernel asks again before it refuses a reader, and show_process() checks those that it admits. */
	if (node->id == TREE_P_environ)
		ret->attr_timeout = TREE_PUBLIC_TIMEOUT;
	ret->entry_timeout = process ? TREE_PROCESS_TIMEOUT : TREE_FIXED_TIMEOUT;
	/* Another node, filesystem or service can take such a name at any time. */
	if (node->id == TREE_NODE || node->id == TREE_FS || node->id == TREE_SERVICE)
		ret->entry_timeout = 0;
	else if (tree_is_mirrored(node->id))
		ret->entry_timeout = TREE_PROCESS_TIMEOUT;
	/* Fixed names below a process stay what they are: its own name is looked at again anyway. */
	else if (process && node->id != TREE_PID && !node->number)
		ret->entry_timeout = TREE_FIXED_TIMEOUT;
	/* What a plain pid means depends on who asks, and so does whether a process can be seen. */
	if ((node->plain && node->id == TREE_PID) || node->id == TREE_TOP || node->id == TREE_NODE_PID || (process && id->hide))
		ret->entry_timeout = 0;
}

static void dir_free(struct dir *d)
{
	if (d->scan)
		scans_close(d->scan);
	snapshot_unref(d->snapshot);
	show_release(&d->show);
	free(d->names);
	free(d->numbers);
	free(d);
}

static struct dir *dir_new(struct procfs *fs, fuse_req_t req, const struct tree_node *node)
{
	struct dir *d = calloc(1, sizeof(*d));

	if (!d)
		return NULL;
	d->fs = fs;
	d->node = *node;
	d->req = req;
	while (tree_child_at(node->id, d->nr_fixed))
		d->nr_fixed++;
	wire_writer_init(&d->show.out);
	return d;
}

static void read_dir(fuse_req_t req, const struct reading *r, const struct dir *d);

/* What is in it is known: the open is answered, or, when an earlier daemon opened it, the read. */
static void reply_opened(struct dir *d)
{
	struct procfs *fs = d->fs;

	if (!d->reading.size)
		d->fi.fh = ++fs->last_fh;
	HASH_ADD(hh, fs->dirs, fi.fh, sizeof(d->fi.fh), d);
	if (d->reading.size) {
		read_dir(d->req, &d->reading, d);
		return;
	}
	d->fi.cache_readdir = 0;
	d->fi.keep_cache = 0;
	if (fuse_reply_open(d->req, &d->fi) == -ENOENT) {
		HASH_DEL(fs->dirs, d);
		dir_free(d);
	}
}

static void reply_failed(struct dir *d, int status)
{
	subtree_reply_err(d->req, -status);
	dir_free(d);
}

/* ---- collecting ---- */

bool dir_hides(struct procfs *fs, const struct fuse_ctx *who, const struct ident *id)
{
	const enum sandbox_reach reach = sandbox_recent_reach(fs->sandboxes, who, id->cpid);

	if (reach == REACH_ALL)
		return proc_is_hidden(id->hide, PROC_HIDE_ALL, who->uid, who->gid, id->file_uid, id->file_gid);
	return reach == REACH_NOTHING || id->hide >= PROC_HIDE_ALL;
}

static void scanned(void *ctx, struct scan *scan, struct snapshot *snapshot)
{
	struct dir *d = ctx;
	const struct fuse_ctx *who = fuse_req_ctx(d->req);
	size_t i = 0;

	d->scan = scan;
	d->snapshot = snapshot_ref(snapshot);
	d->numbers = calloc(snapshot_count(snapshot) + 2, sizeof(*d->numbers));
	if (!d->numbers) {
		reply_failed(d, -ENOMEM);
		return;
	}
	if (d->node.id == TREE_ROOT && scans_wants_root(d->fs->scans, (uint32_t)who->pid))
		d->numbers[i++] = 1;
	for (struct snapshot_proc *p = NULL; (p = snapshot_next(snapshot, p));)
		if (!dir_hides(d->fs, who, &p->id))
			d->numbers[i++] = p->id.cpid;
	d->nr_numbers = i;
	reply_opened(d);
}

/* The names in the show's output, as numbers. */
static int take_numbers(struct dir *d)
{
	const char *p = (const char *)d->show.out.buf, *end = p + d->show.out.len;

	d->numbers = calloc(d->show.out.len / 2 + 1, sizeof(*d->numbers));
	if (!d->numbers)
		return -ENOMEM;
	while (p < end && memchr(p, 0, (size_t)(end - p))) {
		if (!tree_number(p, &d->numbers[d->nr_numbers]))
			d->nr_numbers++;
		p += strlen(p) + 1;
	}
	return 0;
}

static void listed(void *ctx, int status)
{
	struct dir *d = ctx;

	d->id = d->show.id;
	if (!status)
		status = take_numbers(d);
	if (status)
		reply_failed(d, status);
	else
		reply_opened(d);
}

static void list(struct dir *d, const struct tree_node *node, void (*done)(void *ctx, int status))
{
	d->show.node = *node;
	show_init(&d->show, d->fs, d->req, done, d);
	show_start(&d->show);
}

/* The entries in the show's output that have no row. */
static int take_names(struct dir *d)
{
	const char *p = (const char *)d->show.out.buf, *end = p + d->show.out.len;

	d->names = calloc(d->show.out.len / 3 + 1, sizeof(*d->names));
	if (!d->names)
		return -ENOMEM;
	for (; p < end && memchr(p, 0, (size_t)(end - p)); p += strlen(p) + 1)
		if (p[0] && p[1] && !tree_child(d->node.id, p + 1))
			d->names[d->nr_names++] = p;
	return 0;
}

static void names_listed(void *ctx, int status)
{
	struct dir *d = ctx;

	/* The rows are there even if the node does not answer. */
	status = !status ? take_names(d) : d->nr_fixed && status != -ECANCELED ? 0 : status;
	if (!status && (d->node.id == TREE_ROOT || d->node.id == TREE_NODE)) {
		status = scans_open(d->fs->scans, d->show.caller, d->node.cpid, scanned, d);
		if (!status)
			return;
	}
	if (status)
		reply_failed(d, status);
	else
		reply_opened(d);
}

/* What has names in the configuration: nodes, filesystems or services. Data volumes have the last ids, and are left out. */
static int collect_named(struct dir *d, enum tree_id id)
{
	const struct config *c = d->fs->host->config(d->fs->host->ctx);

	d->nr_numbers = id == TREE_NODES ? c->nr_nodes : id == TREE_SERVICES ? c->nr_services : c->nr_fs - config_nr_volumes(c, 0);
	d->numbers = calloc(d->nr_numbers + 1, sizeof(*d->numbers));
	if (!d->numbers)
		return -ENOMEM;
	for (size_t i = 0; i < d->nr_numbers; i++)
		d->numbers[i] = id == TREE_NODES ? c->nodes[i].id : id == TREE_SERVICES ? c->services[i].id : c->fs[i].id;
	return 0;
}

static void collect(struct procfs *fs, fuse_req_t req, fuse_ino_t ino, const struct fuse_file_info *fi, struct reading reading)
{
	struct tree_node node;
	struct dir *d;
	int r = tree_node_of(ino, &node);

	d = r ? NULL : dir_new(fs, req, &node);
	if (!d) {
		fuse_reply_err(req, r ? ESTALE : ENOMEM);
		return;
	}
	d->fi = *fi;
	d->reading = reading;
	if (!mirror_place_of(&fs->mirror, &node, &d->show.place)) {
		show_init(&d->show, fs, req, names_listed, d);
		show_place(&d->show);
		return;
	}
	if (tree_entry(node.id)->show) {
		list(d, &node, listed);
		return;
	}
	if (node.id == TREE_NODES || node.id == TREE_FILESYSTEMS_DIR || node.id == TREE_SERVICES)
		r = collect_named(d, node.id);
	if (r)
		reply_failed(d, r);
	else
		reply_opened(d);
}

void dir_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	collect(subtree_ctx(req), req, ino, fi, (struct reading){ 0 });
}

/* ---- a name in fd or task ---- */

static void looked_up(void *ctx, int status)
{
	struct dir *d = ctx;
	struct fuse_entry_param e;

	d->id = d->show.id;
	if (!status)
		status = take_numbers(d);
	for (size_t i = 0; i < d->nr_numbers && !status; i++) {
		uint32_t n = d->node.id == TREE_TID ? cpid_pid(d->fs->host->pid_bits, d->numbers[i]) : d->numbers[i];

		if (n == d->node.number) {
			dir_entry_param(&d->node, &d->id, &e);
			fuse_reply_entry(d->req, &e);
			dir_free(d);
			return;
		}
	}
	reply_failed(d, status ? status : -ENOENT);
}

void dir_lookup_below(struct procfs *fs, fuse_req_t req, const struct tree_node *node)
{
	struct tree_node parent = { .id = tree_entry(node->id)->parent, .plain = node->plain, .cpid = node->cpid };
	struct dir *d = dir_new(fs, req, node);

	if (!d)
		fuse_reply_err(req, ENOMEM);
	else
		list(d, &parent, looked_up);
}

/* ---- listing ---- */

struct listed_entry {
	struct tree_node node;
	char name[PROC_PATH_MAX];
};

/* One of many: the name that NUMBER stands for. */
static void name_of(const struct procfs *fs, enum tree_id id, uint32_t number, char ret[CONFIG_NAME_MAX])
{
	const struct config_fs *named = id == TREE_FS ? config_fs_by_id(fs->host->config(fs->host->ctx), number) : NULL;
	const struct config_service *service =
		id == TREE_SERVICE ? config_service_by_id(fs->host->config(fs->host->ctx), number) : NULL;
	char buf[16];

	if (id == TREE_NODE)
		snprintf(ret, CONFIG_NAME_MAX, "%s", show_node_name(fs, number, buf));
	else if (named || service)
		snprintf(ret, CONFIG_NAME_MAX, "%s", named ? named->name : service->name);
	else
		snprintf(ret, CONFIG_NAME_MAX, "%u", number);
}

static void name_at(const struct dir *d, size_t index, struct listed_entry *ret)
{
	struct mirror_place place = d->show.place;

	snprintf(ret->name, sizeof(ret->name), "%s", d->names[index] + 1);
	/* The lookup will say what is wrong with such an entry. */
	if (mirror_descend(&place, ret->name) < 0 || mirror_node(&place, d->names[index][0], &ret->node) < 0)
		ret->node = (struct tree_node){ .id = TREE_MIRROR_FILE };
}

/* The entry at an index; false after the last. */
static bool entry_at(const struct dir *d, size_t index, struct listed_entry *ret)
{
	const struct tree_entry *self = tree_entry(d->node.id), *e;
	struct tree_node node = d->node;

	if (index < 2) {
		node.id = index ? self->parent : self->id;
		*ret = (struct listed_entry){ node, "" };
		strcpy(ret->name, index ? ".." : ".");
		return true;
	}
	index -= 2;
	if (index < d->nr_fixed) {
		e = tree_child_at(self->id, index);
		node.id = e->id;
		*ret = (struct listed_entry){ node, "" };
		snprintf(ret->name, sizeof(ret->name), "%s", e->name);
		return true;
	}
	index -= d->nr_fixed;
	if (index < d->nr_names) {
		name_at(d, index, ret);
		return true;
	}
	index -= d->nr_names;
	if (index >= d->nr_numbers)
		return false;
	e = tree_child_of_many(self->id);
	node.id = e->id;
	if (e->id == TREE_PID && d->numbers[index] == 1)
		node.id = TREE_TOP;
	else if (e->id == TREE_PID || e->id == TREE_NODE_PID || e->id == TREE_NODE || e->id == TREE_FS || e->id == TREE_SERVICE)
		node.cpid = d->numbers[index];
	else
		node.number = e->id == TREE_TID ? cpid_pid(d->fs->host->pid_bits, d->numbers[index]) : d->numbers[index];
	*ret = (struct listed_entry){ node, "" };
	name_of(d->fs, e->id, d->numbers[index], ret->name);
	return true;
}

/* Attributes for readdirplus; without them (ino 0) the kernel looks the name up itself. */
static void entry_param(const struct dir *d, const struct listed_entry *e, struct fuse_entry_param *ret)
{
	const struct snapshot_proc *p;
	static const struct ident nobody;

	if (e->name[0] == '.') {
		*ret = (struct fuse_entry_param){ .attr.st_mode = S_IFDIR };
	} else if (e->node.id == TREE_PID) {
		p = snapshot_find(d->snapshot, e->node.cpid);
		dir_entry_param(&e->node, p ? &p->id : &nobody, ret);
	} else if (!tree_is_mirrored(e->node.id) && e->node.id != TREE_FD_LINK && (!tree_is_process(e->node.id) || d->id.cpid)) {
		dir_entry_param(&e->node, &d->id, ret);
	} else {
		*ret = (struct fuse_entry_param){ .attr.st_mode = tree_entry(e->node.id)->mode };
	}
}

static void read_dir(fuse_req_t req, const struct reading *r, const struct dir *d)
{
	size_t used = 0, len, size = r->size;
	char *buf = malloc(size);
	struct listed_entry e;

	if (!buf) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	for (size_t i = (size_t)r->off; entry_at(d, i, &e); i++) {
		struct fuse_entry_param param;

		entry_param(d, &e, &param);
		param.attr.st_ino = tree_ino(&e.node);
		len = r->plus ? fuse_add_direntry_plus(req, buf + used, size - used, e.name, &param, (off_t)i + 1) :
			     fuse_add_direntry(req, buf + used, size - used, e.name, &param.attr, (off_t)i + 1);
		if (len > size - used)
			break;
		used += len;
	}
	fuse_reply_buf(req, buf, used);
	free(buf);
}

static void read_or_collect(struct procfs *fs, fuse_req_t req, fuse_ino_t ino, const struct fuse_file_info *fi,
			    struct reading reading)
{
	struct dir *d = HASH_LOOKUP(fs->dirs, fi.fh, fi->fh);

	if (d)
		read_dir(req, &reading, d);
	else
		collect(fs, req, ino, fi, reading);
}

void dir_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	read_or_collect(subtree_ctx(req), req, ino, fi, (struct reading){ size, off, false });
}

void dir_readplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	read_or_collect(subtree_ctx(req), req, ino, fi, (struct reading){ size, off, true });
}

void dir_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct procfs *fs = subtree_ctx(req);
	struct dir *d = HASH_LOOKUP(fs->dirs, fi.fh, fi->fh);

	(void)ino;
	if (d) {
		HASH_DEL(fs->dirs, d);
		dir_free(d);
	}
	fuse_reply_err(req, 0);
}
