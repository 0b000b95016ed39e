/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/homefs/unshared.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/proc.h"
#include "common/process/proc_maps.h"
#include "migrate/files/homefs/file_server.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/sharing.h"
#include "migrate/process/tree.h"

/* 0: none, or home does not know. */
static uint64_t sharer_at_home(struct home_link *link, const char *path, bool writes)
{
	const struct msg_home_file_req hello = { .op = FILE_HELLO, .path = "", .name = "" };
	const struct msg_home_file_req req = {
		.op = FILE_SHARER, .path = path + 1, .name = "", .flags = writes
	};
	struct wire_hattr attr;
	struct wire_reader rd;
	uint64_t pid;
	int r = home_link_call(link, MSG_home_file, &req, &rd);

	if (r == -ENOTCONN && !home_link_call(link, MSG_home_file, &hello, &rd))
		r = home_link_call(link, MSG_home_file, &req, &rd);
	return r || wire_get_hattr(&rd, &attr) || wire_get_u64(&rd, &pid) ? 0 : pid;
}

static void warn(const struct mirror_check *check, pid_t pid, uint64_t ino, const char *kind,
		 const char *path, uint64_t sharer)
{
	char text[ESCAPE_SIZE(PATH_MAX) + 256];

	snprintf(text, sizeof(text),
		 "the %s %s is not shared with process %" PRIu64
		 " on the home node, which uses it too: run both on one node",
		 kind, ESCAPED_PATH(path), sharer);
	mirror_warn(check, pid, ino, text);
}

/* LINK leads to a file of the process. */
static void check_fifo(const struct mirror_check *check, pid_t pid, const char *link)
{
	char path[PATH_MAX];
	struct statx st;
	uint64_t sharer;

	if (statx(AT_FDCWD, link, AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO, &st) ||
	    !S_ISFIFO(st.stx_mode) ||
	    makedev(st.stx_dev_major, st.stx_dev_minor) != check->homefs ||
	    mirror_has_warned(check, st.stx_ino) || !text_file_read_link(link, path, sizeof(path)))
		return;
	sharer = sharer_at_home(check->link, path, true);
	if (sharer)
		warn(check, pid, st.stx_ino, "FIFO", path, sharer);
}

/* The locks of these databases keep their mappings right. */
static bool is_database(const char *link, const char *path)
{
	_cleanup_close_ int fd = -1;

	if (sqlite_is_index(path) || lmdb_is_lock_file(path))
		return true;
	fd = open(link, O_RDONLY | O_CLOEXEC);
	return private_has(fd, 0, "SQLite format 3", 16);
}

static void check_mapping(const struct mirror_check *check, pid_t pid, const struct proc_map *map)
{
	const char *link = PROC_PATH("%d/map_files/%" PRIx64 "-%" PRIx64, pid, map->start,
				     map->end);
	char path[PATH_MAX];
	uint64_t sharer;

	if (mirror_has_warned(check, map->ino) || !text_file_read_link(link, path, sizeof(path)))
		return;
	sharer = sharer_at_home(check->link, path, map->mode[1] == 'w');
	if (sharer && !is_database(link, path))
		warn(check, pid, map->ino, "mapping of", path, sharer);
}

void unshared_check(const struct mirror_check *check, pid_t pid)
{
	_cleanup_dir_ DIR *fds = opendir(PROC_PATH("%d/fd", pid)), *threads = tree_threads(pid);
	uint64_t previous = 0;

	DIR_FOREACH_NUMBER(fds, fd)
		check_fifo(check, pid, PROC_PATH("%d/fd/%d", pid, fd));
	DIR_FOREACH_NUMBER(threads, tid) {
		_cleanup_close_ int at = sharing_awaited_fifo(pid, tid);

		if (at >= 0)
			check_fifo(check, pid, FD_PATH(at));
	}
	PROC_MAPS_FOREACH(pid, map) {
		if (map.dev != check->homefs || map.mode[3] != 's' || map.ino == previous)
			continue;
		previous = map.ino;
		check_mapping(check, pid, &map);
	}
}
