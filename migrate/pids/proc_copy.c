/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/proc_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/process/detached_mount.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/proc.h"

#define NEW_NAME ".new"

enum { FILE_MAX = 128 << 10, PTS_MAJOR = 136 };

/* Wire format: the pid, the owner's user and group, and a blob for each of these. */
enum { PART_STAT, PART_STATUS, PART_FIRST_LINK = 6, PARTS = 9 };
static const char *const parts[PARTS] = { "stat",   "status", "statm", "comm", "cmdline",
					  "cgroup", "exe",    "cwd",   "root" };
/* Tools expect these to exist, and to be refused for some processes. */
static const char *const refused[] = { "environ", "io", "maps", "smaps" };

int proc_copies_new(void)
{
	/* Without a size, df(1) does not list it. */
	return detached_mount("tmpfs", "source=cfs-pids,mode=700,size=0",
			      MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC);
}

static const char *name_of(char buf[PROC_PATH_SIZE], uint32_t pid)
{
	return proc_path(buf, "%u", pid);
}

#define NAME_OF(pid) name_of((char[PROC_PATH_SIZE]){ 0 }, pid)

/* ---- packing ---- */

/* 0 on failure. */
static size_t read_part(int dir, size_t part, char *buf, size_t size)
{
	_cleanup_close_ int fd = part >= PART_FIRST_LINK ?
					 -1 :
					 openat(dir, parts[part], O_RDONLY | O_CLOEXEC);
	const ssize_t n = part >= PART_FIRST_LINK ?
				  readlinkat(dir, parts[part], buf, PATH_MAX - 1) :
				  read(fd, buf, size);

	return n > 0 ? (size_t)n : 0;
}

/*
 * The job has its own pseudo-terminals, and its session is 1. `pkill -t` and `pkill -s` must not
 * take a process at home for a member. Returns the new length; 0 if TEXT is malformed.
 */
static size_t clear_session(char *text, size_t len)
{
	struct text pid, name, rest, word;
	struct proc_stat stat;
	char *out;

	if (proc_stat_parse(text_of(text, len), &stat) ||
	    proc_stat_split(text_of(text, len), &pid, &name, &rest))
		return 0;
	out = text + (rest.p - text);
	for (int field = 3; field <= 7 && text_word(&rest, &word); field++) {
		if ((field == 6 && stat.session == 1) ||
		    (field == 7 && major(stat.tty) == PTS_MAJOR))
			word = text_of("0", 1);
		*out++ = ' ';
		out = (char *)memmove(out, word.p, text_len(word)) + text_len(word);
	}
	memmove(out, rest.p, text_len(rest));
	return (size_t)(out - text) + text_len(rest);
}

void proc_copy_pack(int dir, uint32_t pid, struct wire_writer *w)
{
	_cleanup_close_ int process = openat(dir, NAME_OF(pid), O_PATH | O_DIRECTORY | O_CLOEXEC);
	_cleanup_free_ char *buf = malloc(FILE_MAX);
	const size_t begin = w->len;
	bool is_whole = true;
	struct stat st;

	if (!buf || fstat(process, &st))
		return;
	wire_put_u32(w, &pid);
	wire_put_u32(w, &st.st_uid);
	wire_put_u32(w, &st.st_gid);
	for (size_t i = 0; i < PARTS && is_whole; i++) {
		/* Long arguments must leave room for the other processes. */
		size_t len = read_part(process, i, buf,
				       begin < PROC_COPIES_MAX / 4 ? FILE_MAX : PATH_MAX);

		if (i == PART_STAT)
			len = clear_session(buf, len);
		is_whole = len || i > PART_STATUS;
		wire_put_blob(w, &(struct wire_blob){ buf, (uint32_t)len });
	}
	if (!is_whole || w->len > PROC_COPIES_MAX || faccessat(process, "stat", F_OK, AT_EACCESS))
		w->len = begin;
}

/* ---- unpacking ---- */

static int write_file(int dir, const char *name, const struct wire_blob *text, mode_t mode)
{
	_cleanup_close_ int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);

	if (fd < 0 || fchmod(fd, mode))
		return -errno;
	return file_write_all(fd, text->p, text->len, 0);
}

/* The job may be reading, so the new version takes the old one's place at once. */
static int write_part(int dir, size_t part, const struct wire_blob *text)
{
	char target[PATH_MAX];
	int r;

	if (part < PART_FIRST_LINK) {
		r = write_file(dir, NEW_NAME, text, 0444);
	} else if (!text->len) {
		return unlinkat(dir, parts[part], 0) && errno != ENOENT ? -errno : 0;
	} else {
		snprintf(target, sizeof(target), "%.*s", (int)text->len, (const char *)text->p);
		r = symlinkat(target, dir, NEW_NAME) ? -errno : 0;
	}
	if (!r && renameat(dir, NEW_NAME, dir, parts[part]))
		r = -errno;
	if (r)
		unlinkat(dir, NEW_NAME, 0);
	return r;
}

/* The process's first thread stands for all. */
static int furnish(int process, uint32_t pid)
{
	char task[PROC_PATH_SIZE];
	int r = write_file(process, refused[0], &(struct wire_blob){ 0 }, 0);

	for (size_t i = 1; i < ARRAY_LEN(refused) && !r; i++)
		r = linkat(process, refused[0], process, refused[i], 0) ? -errno : 0;
	if (!r && (fchmod(process, 0555) || mkdirat(process, "fd", 0) ||
		   mkdirat(process, "task", 0) || fchmodat(process, "task", 0555, 0) ||
		   symlinkat("..", process, proc_path(task, "task/%u", pid))))
		r = -errno;
	return r;
}

static int write_copy(int dir, uint32_t pid, uint32_t uid, uint32_t gid,
		      const struct wire_blob texts[PARTS])
{
	const bool is_new = !mkdirat(dir, NAME_OF(pid), 0700);
	_cleanup_close_ int process = openat(dir, NAME_OF(pid), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int r = process < 0 || fchown(process, uid, gid) ? -errno : 0;

	if (!r && is_new)
		r = furnish(process, pid);
	for (size_t i = 0; i < PARTS && !r; i++)
		r = write_part(process, i, &texts[i]);
	return r;
}

int proc_copies_unpack(int dir, const struct pid_table *table, const struct wire_blob *packed)
{
	struct wire_reader rd = wire_reader_of(packed);
	int r = 0;

	while (!r && rd.p < rd.end) {
		struct wire_blob texts[PARTS];
		uint32_t pid, uid, gid;

		if (wire_get_u32(&rd, &pid) || wire_get_u32(&rd, &uid) || wire_get_u32(&rd, &gid))
			return -EBADMSG;
		for (size_t i = 0; i < PARTS; i++)
			if (wire_get_blob(&rd, &texts[i]) || texts[i].len > FILE_MAX)
				return -EBADMSG;
		if (pid_table_find(table, pid))
			r = write_copy(dir, pid, uid, gid, texts);
	}
	return r;
}

uint32_t proc_copy_group(int dir, uint32_t pid)
{
	_cleanup_free_ char *text = NULL;
	char path[PROC_PATH_SIZE];
	struct proc_stat stat;

	if (proc_load(dir, proc_path(path, "%u/stat", pid), &text) ||
	    proc_stat_parse(text_of(text, strlen(text)), &stat))
		return 0;
	return (uint32_t)stat.pgrp;
}

void proc_copies_prune(int dir, const struct pid_table *old, const struct pid_table *table)
{
	for (const struct pid_entry *e = old->v; e < old->v + old->nr; e++) {
		const struct pid_entry *now = pid_table_find(table, e->pid);

		if (!(e->flags & PID_AHEAD) && (!now || now->start_ticks != e->start_ticks))
			file_remove_tree(PROC_PATH("self/fd/%d/%u", dir, e->pid));
	}
}
