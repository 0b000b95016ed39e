/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/homefs/data_dirs.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/text_file.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/private.h"

#define GRANT_SIZE 48
/* Levels of /opt and /usr/local that are searched, as for /opt/app/data. */
#define WRITABLE_DEPTH 2

/* cfs-move(7) lists these for users. */
static const char *const system_names[] = {
	"bin", "boot", "cluster", "dev", "efi",	 "etc",	 "lib", "lib32", "lib64",      "libx32",
	"nix", "opt",  "proc",	  "run", "sbin", "snap", "sys", "usr",	 "lost+found", NULL,
};
static const char *const work_places[] = { "opt", "usr/src", "usr/local/src", NULL };
/* Servers keep their sockets in the last ones. */
static const char *const run_places[] = {
	"run/lock",  "run/user",    "run/postgresql", "run/mysqld",
	"run/redis", "run/mongodb", "run/memcached",  NULL,
};
static const char *const writable_places[] = { "opt", "usr/local", "usr/src", NULL };
/* These hold the running node's software, also where the group staff may write to them. */
static const char *const software[] = {
	"usr/local/bin",
	"usr/local/sbin",
	"usr/local/lib",
	"usr/local/libexec",
	"usr/local/etc",
	"usr/local/include",
	NULL,
};
/* Other nodes may mount any other type too, as /home over NFS. */
static const char *const local_types[] = {
	"ext2", "ext3",	    "ext4", "xfs",   "btrfs", "f2fs",	 "zfs",
	"jfs",	"bcachefs", "vfat", "exfat", "tmpfs", "overlay", NULL,
};

static bool is_among(const char *const *words, const char *word)
{
	while (*words && strcmp(*words, word) != 0)
		words++;
	return *words;
}

void data_dirs_add(struct data_dirs *d, enum data_dir_kind kind, const char *path)
{
	size_t size = strlen(path) + 1;

	if (size >= sizeof(d->text) - d->len) {
		d->is_full = true;
		return;
	}
	d->text[d->len] = (char)kind;
	memcpy(d->text + d->len + 1, path, size);
	d->len += size + 1;
}

const char *data_dirs_next(const struct data_dirs *d, enum data_dir_kind kind, const char *previous)
{
	const char *p = previous ? previous + strlen(previous) + 1 : d->text;

	for (; p < d->text + d->len; p += strlen(p) + 1)
		if (*p == (char)kind)
			return p + 1;
	return NULL;
}

static void format_grant(uint64_t ino, uint64_t btime, int access, char ret_text[GRANT_SIZE])
{
	snprintf(ret_text, GRANT_SIZE, "%" PRIx64 ".%" PRIx64 ".%d", ino, btime, access);
}

bool data_dirs_is_granted(const struct data_dirs *d, uint64_t ino, uint64_t btime, int access)
{
	char wanted[GRANT_SIZE];

	format_grant(ino, btime, access, wanted);
	DATA_DIRS_FOREACH(d, DATA_GRANT, grant)
		if (!strcmp(grant, wanted))
			return true;
	return false;
}

void data_dirs_grant(struct data_dirs *d, uint64_t ino, uint64_t btime, int access)
{
	char text[GRANT_SIZE];

	format_grant(ino, btime, access, text);
	if (!data_dirs_is_granted(d, ino, btime, access))
		data_dirs_add(d, DATA_GRANT, text);
}

bool data_dirs_contain(const struct data_dirs *d, const char *path)
{
	DATA_DIRS_FOREACH(d, DATA_DIR, dir)
		if (path_is_within(path, dir))
			return true;
	return false;
}

bool data_dirs_is_local_type(const char *type)
{
	return is_among(local_types, type);
}

/* The mount table decides, since a call to a network filesystem can hang. */
static void scan_entry(struct data_dirs *d, int root, const struct mounts *m, const char *name)
{
	const struct mounts_entry *mount;
	char path[PATH_MAX];
	struct stat st;
	size_t len;
	ssize_t n;

	snprintf(path, sizeof(path), "/%s", name);
	mount = mounts_at(m, path);
	if (mount && !is_among(local_types, mount->type) && strcmp(name, "tmp") != 0)
		return;
	if (fstatat(root, name, &st, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT))
		return;
	if (S_ISDIR(st.st_mode))
		data_dirs_add(d, DATA_DIR, name);
	/* Links to files, such as /vmlinuz, belong to the system. */
	if (!S_ISLNK(st.st_mode) || fstatat(root, name, &st, 0) || !S_ISDIR(st.st_mode))
		return;
	len = (size_t)snprintf(path, sizeof(path), "%s/", name);
	n = readlinkat(root, name, path + len, sizeof(path) - len - 1);
	if (n > 0) {
		path[len + (size_t)n] = 0;
		data_dirs_add(d, DATA_LINK, path);
	}
}

void data_dirs_scan(struct data_dirs *d, int root, const struct mounts *m)
{
	_cleanup_dir_ DIR *dir = dir_from_fd(openat(root, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	struct stat st;

	DIR_FOREACH(dir, e)
		if (private_top_len(e->d_name) && !is_among(system_names, e->d_name))
			scan_entry(d, root, m, e->d_name);
	for (const char *const *place = run_places; *place; place++)
		if (!fstatat(root, *place, &st, AT_SYMLINK_NOFOLLOW) && S_ISDIR(st.st_mode))
			data_dirs_add(d, DATA_DIR, *place);
}

static bool may_write(const struct rights *user, const struct stat *st)
{
	bool is_member = st->st_gid == user->gid;

	for (uint32_t i = 0; i < user->groups.n; i++)
		is_member |= st->st_gid == user->groups.v[i];
	return st->st_mode & (st->st_uid == user->uid ? S_IWUSR : is_member ? S_IWGRP : S_IWOTH);
}

struct search {
	struct data_dirs *dirs;
	int root;
	const struct mounts *mounts;
	const struct rights *user;
	unsigned depth;
};

static int search_entry(void *ctx, int dir, const char *name, const char *path)
{
	struct search s = *(const struct search *)ctx;
	const struct mounts_entry *mount = mounts_at(s.mounts, PATH_JOIN("", path));
	struct stat st;

	if ((mount && !data_dirs_is_local_type(mount->type)) || is_among(software, path) ||
	    fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT) || !S_ISDIR(st.st_mode))
		return 0;
	if (may_write(s.user, &st) && strcmp(path, "usr/local") != 0)
		data_dirs_add(s.dirs, DATA_DIR, path);
	else if (s.depth++ < WRITABLE_DEPTH)
		private_each(s.root, path, search_entry, &s);
	return 0;
}

void data_dirs_add_writable(struct data_dirs *d, int root, const struct mounts *m,
			    const struct rights *user)
{
	struct search s = { d, root, m, user, 0 };

	for (const char *const *place = writable_places; *place && user->uid; place++)
		search_entry(&s, root, *place, *place);
}

void data_dirs_add_cwd(struct data_dirs *d, const char *path)
{
	for (const char *const *place = work_places; *place; place++)
		if (path_is_within(path, *place) && strcmp(path, *place) != 0 &&
		    !data_dirs_contain(d, path))
			data_dirs_add(d, DATA_DIR, path);
}

static bool is_valid(const char *entry)
{
	size_t len = strcspn(entry + 1, "/");
	char name[NAME_MAX + 1];

	if (*entry == DATA_GRANT)
		return true;
	if (*entry != DATA_LINK)
		return (*entry == DATA_DIR || *entry == DATA_EXCEPT) && private_top_len(entry + 1);
	snprintf(name, sizeof(name), "%.*s", (int)len, entry + 1);
	return len <= NAME_MAX && entry[1 + len] && private_top_len(name);
}

int data_dirs_parse(struct data_dirs *ret_d, const void *text, size_t len)
{
	if (!len || len >= sizeof(ret_d->text) || ((const char *)text)[len - 1])
		return -EBADMSG;
	*ret_d = (struct data_dirs){ .len = len };
	memcpy(ret_d->text, text, len);
	for (const char *p = ret_d->text; p < ret_d->text + len; p += strlen(p) + 1)
		if (!*p || !is_valid(p))
			return -EBADMSG;
	return 0;
}

int data_dirs_load(int layers, struct data_dirs *ret_d)
{
	_cleanup_free_ char *text = NULL;
	ssize_t len = homefs_load(layers, HOMEFS_DIRS, &text);

	return len < 0 ? (int)len : data_dirs_parse(ret_d, text, (size_t)len);
}
