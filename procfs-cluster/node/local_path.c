/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Serves the files of this node's /proc by path: those of the node, and those of a process that
 * extra.def names. cfsd reads as root, so it checks the modes for other readers itself.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/dir.h"
#include "common/file.h"
#include "procfs-cluster/node/local_internal.h"
#include "procfs-cluster/procdir.h"

struct reader {
	struct local *local;
	uint32_t uid;
	unsigned flags; /* PF_* of the row in extra.def; 0 for a file of the node */
	bool is_of_process;
};

static bool is_one_of(const char *name, const char *const *names, size_t nr)
{
	for (size_t i = 0; i < nr; i++)
		if (!strcmp(name, names[i]))
			return true;
	return false;
}

/* These names at the top belong to processes, hold the node's memory, or lose data when read. */
static bool is_withheld(const char *path)
{
	static const char *const top[] = { "self",	  "thread-self", "kcore",      "kmsg",
					   "kpagecgroup", "kpagecount",	 "kpageflags", "vmcore" };
	const char *last = strrchr(path, '/');

	if (last)
		return !strcmp(last, "/channel") && strstr(path, "net/rpc/");
	return (*path >= '0' && *path <= '9') || is_one_of(path, top, ARRAY_LEN(top));
}

/* Returns the kind of PATH, or -errno. The reader may enter the directory that holds it. */
static int kind_of(const struct reader *rd, const char *path)
{
	struct stat st;
	bool is_public;

	if (is_withheld(path))
		return -ENOENT;
	/* The links of the node, such as net, lead to other files of the kernel. */
	if (fstatat(rd->local->proc_fd, path, &st, rd->is_of_process ? AT_SYMLINK_NOFOLLOW : 0) < 0)
		return -errno;
	if (S_ISLNK(st.st_mode))
		return rd->flags & PF_LINK ? PATH_LINK : -ENOENT;
	if (!(st.st_mode & S_IRUSR) || (!S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode)))
		return -ENOENT;
	/* Everybody may open keys, but it lists the keys of the user who does. */
	is_public = rd->flags & PF_OWNER || (st.st_mode & S_IROTH && strcmp(path, "keys") != 0);
	if (S_ISDIR(st.st_mode))
		return is_public ? PATH_DIR : PATH_ROOT_DIR;
	return is_public ? PATH_FILE : PATH_ROOT_FILE;
}

/* Checks each name of PATH from offset START on. Returns the kind of the last, or -errno. */
static int walk(const struct reader *rd, char *path, size_t start)
{
	for (char *name = path + start;;) {
		char *slash = strchr(name, '/');
		int kind;

		if (slash)
			*slash = 0;
		kind = !*name || *name == '.' ? -ENOENT : kind_of(rd, path);
		if (slash)
			*slash = '/';
		if (kind < 0 || !slash)
			return kind;
		if (kind != PATH_DIR && kind != PATH_ROOT_DIR)
			return -ENOTDIR;
		if (kind == PATH_ROOT_DIR && rd->uid)
			return -EACCES;
		name = slash + 1;
	}
}

static int list(const struct reader *rd, const char *path, struct wire_writer *out)
{
	int fd = openat(rd->local->proc_fd, *path ? path : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_cleanup_dir_ DIR *dir = dir_from_fd(fd);
	const struct dirent *d;
	int r = dir ? 0 : -errno;

	while (!r && (r = file_next_entry(dir, &d)) > 0) {
		char child[2 * PROC_PATH_MAX + 32];
		int kind;

		snprintf(child, sizeof(child), "%s%s%s", path, *path ? "/" : "", d->d_name);
		kind = d->d_name[0] == '.' ? -ENOENT : kind_of(rd, child);
		r = kind > 0 ? path_put_entry(out, (enum path_kind)kind, d->d_name) : 0;
	}
	return r;
}

static int put_contents(const struct reader *rd, const char *path, int kind,
			struct wire_writer *out)
{
	int proc_fd = rd->local->proc_fd;

	if ((kind == PATH_ROOT_DIR || kind == PATH_ROOT_FILE) && rd->uid)
		return -EACCES;
	if (kind == PATH_DIR || kind == PATH_ROOT_DIR)
		return list(rd, path, out);
	if (kind == PATH_LINK)
		return procdir_readlink(proc_fd, path, out);
	return procdir_read_for(proc_fd, path, rd->flags & PF_OWNER ? 0 : rd->uid, LOCAL_FILE_MAX,
				out);
}

static int serve(const struct reader *rd, char *path, size_t start, struct wire_writer *out)
{
	int kind = *path ? walk(rd, path, start) : PATH_DIR;
	int r = kind > 0 && out ? put_contents(rd, path, kind, out) : 0;

	return r < 0 ? r : kind;
}

/* Returns the flags of the row of extra.def with which PATH begins, or -ENOENT. */
static int extra_flags(const char *path)
{
	static const struct proc_file_info rows[] = {
#define EXTRA(name_, flags_) { .name = #name_, .flags = (flags_) },
#include "procfs-cluster/extra.def"
#undef EXTRA
	};
	struct text first = text_of(path, strcspn(path, "/"));

	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		if (text_is(first, rows[i].name))
			return (int)rows[i].flags;
	return -ENOENT;
}

static int serve_process(struct reader *rd, const struct local_request *rq, struct wire_writer *out)
{
	int flags = extra_flags(rq->path), kind, r, start;
	unsigned needed = out && flags > 0 ? (unsigned)flags : 0;
	char path[PROC_PATH_MAX + 16];
	uint32_t pid = 0;

	r = flags < 0 ? flags : local_find_for(rd->local, rq, needed, &pid);
	if (r < 0)
		return r;
	rd->flags = (unsigned)flags;
	rd->is_of_process = true;
	start = snprintf(path, sizeof(path), "%u/", pid);
	snprintf(path + start, sizeof(path) - (size_t)start, "%s", rq->path);
	kind = serve(rd, path, (size_t)start, out);
	/* The process may have executed a set-user-ID program meanwhile. */
	r = local_check_reader(rd->local, pid, rq, needed);
	return r < 0 ? r : kind;
}

int local_path(struct local *l, const struct local_request *rq, struct wire_writer *out)
{
	struct reader rd = { .local = l, .uid = rq->uid };
	char path[PROC_PATH_MAX];

	if ((size_t)snprintf(path, sizeof(path), "%s", rq->path) >= sizeof(path))
		return -ENAMETOOLONG;
	return rq->cpid ? serve_process(&rd, rq, out) : serve(&rd, path, 0, out);
}
