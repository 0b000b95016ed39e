/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/files.h"

#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/bytes.h"
#include "common/hash.h"
#include "migrate/plan/nscd.h"
#include "migrate/process/goto_file.h"
#include "migrate/process/segment.h"

static bool is_of_kernel(const struct held *h)
{
	long type = held_fs_type(h);

	/* cfs-job covers some files of /proc (job_stat.h). */
	if (type == FUSE_SUPER_MAGIC)
		return !strncmp(h->link, "/proc/", 6);
	return type == PROC_SUPER_MAGIC || type == SYSFS_MAGIC || type == CGROUP2_SUPER_MAGIC;
}

enum file_class file_class_of(const struct held *h, const struct plan_devs *cfs)
{
	/* The names that the kernel gives to memory; nobody can make a file look so. */
	if (h->link[0] != '/' || !strncmp(h->link, "/memfd:", 7) || !strcmp(h->link, "/dev/zero (deleted)") ||
	    (h->kind == HELD_MAP && segment_is_name(h->link)))
		return FILE_NAMELESS;
	if (nscd_is_cache(h))
		return FILE_COMPARED;
	if (plan_devs_has(cfs, h->dev))
		return h->nlink ? FILE_CLUSTER : FILE_GONE;
	if (plan_place_of(cfs, h) && !S_ISCHR(h->mode))
		return h->nlink ? FILE_FOREIGN : FILE_GONE;
	if (plan_is_private(cfs, h))
		return h->nlink ? FILE_PRIVATE : FILE_GONE;
	/* These are made anew, in the job's own /dev/pts. */
	if (held_is_slave(h) || held_is_master(h))
		return FILE_NAMELESS;
	if (S_ISCHR(h->mode))
		return FILE_DEVICE;
	if (goto_file_is(h->link))
		return FILE_GOTO;
	return S_ISREG(h->mode) && is_of_kernel(h) ? FILE_KERNEL : FILE_COMPARED;
}

/* FNV-1a: it only tells names of the kernel's own files apart. */
uint64_t file_name_hash(const char *path)
{
	return fnv_add_text(FNV_START, path);
}

static uint64_t owner_hash(const struct held *h)
{
	return ((uint64_t)h->uid << 32 | h->gid) ^ h->mode * 0x9e3779b97f4a7c15;
}

uint64_t file_linked_hash(const struct held *h)
{
	return owner_hash(h) ^ (h->size + 1) * 0xc2b2ae3d27d4eb4f;
}

uint64_t file_private_hash(const struct held *h)
{
	/* CRIU opens a file under this name if another file has taken its own. */
	const char *mark = strstr(h->link, ".cr_link (deleted)");
	char name[sizeof(h->link) + 16];

	snprintf(name, sizeof(name), "%.*s%s", mark ? (int)(mark - h->link) : (int)strlen(h->link),
		 h->link, mark ? " (deleted)" : "");
	return file_name_hash(name) ^ owner_hash(h);
}

uint64_t file_foreign_hash(const struct held *h)
{
	return file_private_hash(h) ^ h->ino * 0xc2b2ae3d27d4eb4f;
}

struct file_use file_use_of(const struct held *h, uint32_t pid, enum file_class class, uint64_t what)
{
	return (struct file_use){
		.pid = pid,
		.kind = h->kind,
		.class = class,
		.start = h->kind == HELD_FD ? (uint64_t)h->fd : h->start,
		.end = h->end,
		.what = held_is_master(h) ? h->pty + 1 : held_is_hung_up(h) ? minor(h->rdev) + 1 : what,
	};
}

/* Layout: le32 pid, le16 kind, le16 class, le64 start, end, what. */
static void put(uint8_t *p, const struct file_use *u)
{
	put_le32(p, u->pid);
	put_le16(p + 4, (uint16_t)u->kind);
	put_le16(p + 6, (uint16_t)u->class);
	put_le64(p + 8, u->start);
	put_le64(p + 16, u->end);
	put_le64(p + 24, u->what);
}

static struct file_use get(const uint8_t *p)
{
	return (struct file_use){
		.pid = get_le32(p),
		.kind = (enum held_kind)get_le16(p + 4),
		.class = (enum file_class)get_le16(p + 6),
		.start = get_le64(p + 8),
		.end = get_le64(p + 16),
		.what = get_le64(p + 24),
	};
}

static bool goes_on(const struct file_use *before, const struct file_use *u)
{
	return u->kind == HELD_MAP && before->kind == HELD_MAP && before->pid == u->pid && before->end == u->start &&
	       before->class == u->class && before->what == u->what;
}

int file_use_put(struct wire_writer *w, const struct file_use *u)
{
	uint8_t *p;

	if (w->len >= FILE_USE_LEN) {
		struct file_use before = get(w->buf + w->len - FILE_USE_LEN);

		if (goes_on(&before, u)) {
			before.end = u->end;
			put(w->buf + w->len - FILE_USE_LEN, &before);
			return 0;
		}
	}
	p = wire_reserve(w, FILE_USE_LEN);
	if (!p)
		return w->err;
	put(p, u);
	return 0;
}

bool file_use_get(const struct wire_blob *uses, size_t nr, struct file_use *ret_use)
{
	if (nr >= uses->len / FILE_USE_LEN)
		return false;
	*ret_use = get((const uint8_t *)uses->p + nr * FILE_USE_LEN);
	return true;
}

struct wire_blob file_uses_of(const struct wire_blob *uses, uint32_t pid)
{
	size_t nr = uses->len / FILE_USE_LEN, from = 0, to;
	const uint8_t *p = uses->p;

	while (from < nr && get_le32(p + from * FILE_USE_LEN) != pid)
		from++;
	for (to = from; to < nr && get_le32(p + to * FILE_USE_LEN) == pid;)
		to++;
	return (struct wire_blob){ p ? p + from * FILE_USE_LEN : NULL, (uint32_t)((to - from) * FILE_USE_LEN) };
}

bool file_use_find(const struct wire_blob *uses, const struct held *h, struct file_use *ret_use)
{
	struct file_use want = file_use_of(h, 0, FILE_NAMELESS, 0), u;

	for (size_t i = 0; file_use_get(uses, i, &u); i++) {
		if (u.kind != h->kind)
			continue;
		if (h->kind == HELD_MAP ? u.start <= want.start && want.end <= u.end : u.start == want.start) {
			*ret_use = u;
			return true;
		}
	}
	return false;
}

static bool has_pty(const struct wire_blob *uses, unsigned number)
{
	struct file_use u;

	for (size_t i = 0; file_use_get(uses, i, &u); i++)
		if (u.class == FILE_NAMELESS && u.what == number + 1)
			return true;
	return false;
}

unsigned file_uses_free_pty(const struct wire_blob *uses)
{
	unsigned number = 0;

	while (has_pty(uses, number))
		number++;
	return number;
}

void file_use_set_inode(const struct wire_blob *uses, size_t nr, uint64_t ino)
{
	uint8_t *p = (uint8_t *)(uintptr_t)uses->p + nr * FILE_USE_LEN;

	put_le16(p + 6, FILE_CLUSTER);
	put_le64(p + 24, ino);
}

void file_uses_replace(const struct wire_blob *uses, uint64_t old, uint64_t new)
{
	struct file_use u;

	for (size_t i = 0; old != new && file_use_get(uses, i, &u); i++)
		if (u.class == FILE_PRIVATE && u.what == old)
			put_le64((uint8_t *)(uintptr_t)uses->p + i * FILE_USE_LEN + 24, new);
}
