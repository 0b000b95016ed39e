/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Everything runs on the loop: a tmpfs does not block. */
#include "migrate/move/file_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/process/detached_mount.h"
#include "common/file.h"
#include "common/proc.h"
#include "migrate/dump/image_edit.h"
#include "migrate/images.pb-c.h"
#include "migrate/move/file_offer.h"
#include "migrate/move/target_internal.h"
#include "migrate/plan/replaced.h"

struct copy {
	uint32_t nr;
	char *key;
	char criu_key[32];
	int fd; /* read-only, as the kernel demands of a program */
	int writer; /* -1: the copy is complete */
	int criu_fd; /* its number in CRIU */
	uint64_t size, received;
	struct copy *next;
};

struct copies {
	int mount; /* -1: none yet */
	uint64_t bytes;
	struct copy *list;
	struct copy *passing; /* on its way to cfs-job */
};

static struct copies *copies_of(const struct target *t)
{
	return t->transfers.state[TRANSFER_file_copy];
}

static void copy_free(struct copy *c)
{
	cleanup_close_p(&c->fd);
	cleanup_close_p(&c->writer);
	free(c->key);
	free(c);
}

static void release(struct target *t)
{
	struct copies *all = copies_of(t);
	struct copy *c, *tmp;

	if (!all)
		return;
	LL_FOREACH_SAFE(all->list, c, tmp)
		copy_free(c);
	cleanup_close_p(&all->mount);
	free(all);
}

static struct copy *by_key(const struct copies *all, const char *key)
{
	struct copy *c;

	LL_FOREACH(all ? all->list : NULL, c)
		if (!strcmp(c->key, key))
			return c;
	return NULL;
}

int file_copy_find(const struct target *t, const char *key)
{
	const struct copy *c = by_key(copies_of(t), key);

	return c ? c->fd : -ENOENT;
}

/* ---- making a copy ---- */

static int mount_new(void)
{
	return detached_mount("tmpfs", "mode=700", MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV);
}

/* The file has PATH for a moment, so that /proc shows it as "PATH (deleted)". */
static int create_unlinked(int mount, const char *path)
{
	char name[PATH_MAX];
	int fd;

	snprintf(name, sizeof(name), "%s", path + strspn(path, "/"));
	if (path[0] != '/' || strstr(path, "/../"))
		return -EINVAL;
	for (char *slash = name; (slash = strchr(slash, '/')); *slash++ = '/') {
		*slash = 0;
		if (mkdirat(mount, name, 0700) && errno != EEXIST)
			return -errno;
	}
	fd = openat(mount, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	unlinkat(mount, name, 0);
	return fd;
}

static int reopen(int fd)
{
	fd = open(FD_PATH(fd), O_RDONLY | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

static int create(struct copies *all, struct copy *c, const struct msg_move_file_offer_req *offer)
{
	int r;

	c->size = offer->how & OFFER_STAND_IN ? 0 : offer->size;
	if (c->size > REPLACED_MAX - all->bytes)
		return -EFBIG;
	if (all->mount < 0)
		all->mount = mount_new();
	c->writer = all->mount < 0 ? all->mount : create_unlinked(all->mount, offer->path);
	if (c->writer < 0)
		return c->writer;
	if (fchown(c->writer, offer->owner.uid, offer->owner.gid) ||
	    fchmod(c->writer, offer->mode & 07777) || ftruncate(c->writer, (off_t)offer->size))
		return -errno;
	r = file_write_all(c->writer, offer->head.p, offer->head.len, 0);
	c->fd = r ? r : reopen(c->writer);
	if (c->fd < 0)
		return c->fd;
	all->bytes += c->size;
	if (!c->size)
		close(TAKE_FD(c->writer));
	return 0;
}

int file_copy_add(struct target *t, const struct msg_move_file_offer_req *offer, int fd)
{
	struct copies *all = copies_of(t);
	struct copy *c;
	int r = 0;

	if (!all) {
		all = t->transfers.state[TRANSFER_file_copy] = calloc(1, sizeof(*all));
		if (!all)
			return -ENOMEM;
		all->mount = -1;
	}
	c = malloc(sizeof(*c));
	if (!c)
		return -ENOMEM;
	*c = (struct copy){ .nr = offer->nr, .key = strdup(offer->key), .fd = -1, .writer = -1 };
	snprintf(c->criu_key, sizeof(c->criu_key), "cfs-copy[%u]", c->nr);
	if (!c->key)
		r = -ENOMEM;
	else if (fd < 0)
		r = create(all, c, offer);
	else if ((c->fd = reopen(fd)) < 0)
		r = c->fd;
	if (r) {
		copy_free(c);
		return r;
	}
	LL_PREPEND(all->list, c);
	return c->fd;
}

int file_copy_write(struct target *t, const struct msg_move_file_data_req *req)
{
	const struct copies *all = copies_of(t);
	struct copy *c;
	int r;

	LL_SEARCH_SCALAR(all ? all->list : NULL, c, nr, req->nr);
	if (!c || c->writer < 0 || req->off != c->received || req->data.len > c->size - c->received)
		return -EINVAL;
	r = file_write_all(c->writer, req->data.p, req->data.len, req->off);
	if (r)
		return r;
	c->received += req->data.len;
	if (c->received == c->size)
		close(TAKE_FD(c->writer));
	return 0;
}

/* ---- the restore ---- */

/* CRIU opens an external file again through /proc/self/fd, which is a symbolic link. */
static int make_external(void *ctx, ProtobufCMessage *msg)
{
	RegFileEntry *reg = ((FileEntry *)msg)->reg;
	const struct copy *c = reg ? by_key(ctx, reg->name) : NULL;
	char *name;

	if (!c)
		return 0;
	name = strdup(c->criu_key);
	if (!name)
		return -ENOMEM;
	free(reg->name);
	reg->name = name;
	reg->has_ext = reg->ext = true;
	reg->flags &= ~(uint32_t)O_NOFOLLOW;
	return 1;
}

/* A copy that its user owns must not become a place to write to. */
static int seal(const struct copies *all)
{
	struct mount_attr attr = { .attr_set = MOUNT_ATTR_RDONLY };
	const struct copy *c;

	LL_FOREACH(all->list, c)
		if (c->writer >= 0)
			return -ENODATA;
	if (all->mount >= 0 && mount_setattr(all->mount, "", AT_EMPTY_PATH, &attr, sizeof(attr)))
		return -errno;
	return 0;
}

static void finish(struct target *t, int error)
{
	if (error && !t->reason[0])
		snprintf(t->reason, sizeof(t->reason),
			 "cannot give the job the copies of its libraries: %s", strerror(-error));
	target_stage_release(t);
}

static void pass_next(struct target *t);

static void passed(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct target *t = ctx;
	struct copies *all = copies_of(t);

	(void)fd;
	if (status) {
		finish(t, status);
		return;
	}
	all->passing->criu_fd = (int)rep->args.criu_fd;
	all->passing = all->passing->next;
	pass_next(t);
}

/* One after the other, because the socket of cfs-job has little room. */
static void pass_next(struct target *t)
{
	const struct copy *c = copies_of(t)->passing;

	if (c && t->guest)
		guest_ask(t->guest, JOB_CRIU_FILE, NULL, c->fd, passed, t);
	else
		finish(t, c ? -ECANCELED : 0);
}

static void prepare_restore(struct target *t)
{
	struct copies *all = copies_of(t);
	int r;

	if (!all)
		return;
	target_stage_hold(t);
	r = seal(all);
	if (!r)
		r = image_edit(t->images_path, "files.img", &file_entry__descriptor, make_external,
			       all);
	all->passing = all->list;
	if (r)
		finish(t, r);
	else
		pass_next(t);
}

static int restore_options(struct target *t, struct criu_options *o)
{
	const struct copies *all = copies_of(t);
	const struct copy *c;

	LL_FOREACH(all ? all->list : NULL, c)
		criu_options_inherit(o, c->criu_key, c->criu_fd);
	return 0;
}

const struct transfer file_copy_transfer = {
	.skips = SKIP_VMS,
	.target_stage[TARGET_STAGE_RESTORE] = prepare_restore,
	.restore_options = restore_options,
	.target_release = release,
};
