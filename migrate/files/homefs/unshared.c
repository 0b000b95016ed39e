/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/homefs/unshared.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/proc.h"
#include "common/process/proc_maps.h"
#include "common/text_file.h"
#include "migrate/files/homefs/file_server.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/sharing.h"
#include "migrate/process/held.h"
#include "migrate/process/tree.h"
#include "migrate/process/unix_diag.h"

enum { SERVERS_KNOWN = 256, AUTOBIND_DIGITS = 5 };

/* ---- mappings and FIFOs ---- */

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

	/* In a move to or from home, the sharer may be the job's own copy. */
	if (tree_is_held(pid))
		return;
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

static void check_process(const struct mirror_check *check, pid_t pid)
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

/* ---- sockets ---- */

/* Each is looked at once, because a copy of its descriptor could delay the job's close(2). */
static bool is_news(const struct unix_server *server)
{
	static uint64_t known[SERVERS_KNOWN];
	static size_t nr;

	for (size_t i = 0; i < SERVERS_KNOWN; i++)
		if (known[i] == server->ino)
			return false;
	known[nr++ % SERVERS_KNOWN] = server->ino;
	return true;
}

/* Nobody expects a socket at a name that the kernel has made up. */
static bool is_autobound(const char *name)
{
	return name[0] == '@' && strspn(name + 1, "0123456789abcdef") == AUTOBIND_DIGITS &&
	       !name[1 + AUTOBIND_DIGITS];
}

/* CRIU binds these in the processes while it dumps or restores them. */
static bool is_of_criu(const char *name)
{
	return !fnmatch("@/crtools-*", name, 0) || !fnmatch("@/criu-*", name, 0);
}

/* It replaces a socket that the job had before its move. */
static bool is_stand_in(int sock)
{
	struct ucred maker;

	return !getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &maker, &(socklen_t){ sizeof(maker) }) &&
	       tree_runs(maker.pid, "cfs-unix");
}

/* Such a datagram socket takes nothing from others. */
static bool is_connected(int sock)
{
	return !getpeername(sock, &(struct sockaddr){ 0 }, &(socklen_t){ sizeof(struct sockaddr) });
}

/* sockets.c has seen the bind(2) of those in the data directories. */
static bool has_file_elsewhere(const struct mirror_check *check, int sock)
{
	_cleanup_close_ int at = unix_sock_open_file(sock);
	struct statx st;

	return at >= 0 && !statx(at, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE, &st) &&
	       makedev(st.stx_dev_major, st.stx_dev_minor) != check->homefs;
}

static bool is_unreached(const struct mirror_check *check, const struct unix_server *server,
			 const struct held *fd)
{
	_cleanup_close_ int sock = held_dup(fd);

	return sock >= 0 && !is_connected(sock) && !is_stand_in(sock) &&
	       (server->name[0] == '@' || has_file_elsewhere(check, sock));
}

static void check_sockets(const struct mirror_check *check, const struct tree *tree)
{
	const struct tree programs = { tree->nr - 1, tree->procs + 1 };
	struct unix_server server;
	char text[ESCAPE_SIZE(sizeof(server.name)) + 256];
	struct held fd;

	TEXT_FILE_FOREACH(PROC_PATH("%d/net/unix", tree->procs[0].pid), '\n', f) {
		if (!unix_server_parse(f.line, &server) || is_autobound(server.name) ||
		    is_of_criu(server.name) || !is_news(&server) ||
		    !unix_server_find(&server, &programs, &fd) ||
		    !is_unreached(check, &server, &fd))
			continue;
		snprintf(text, sizeof(text),
			 "the processes on the home node cannot reach the new socket %s (it is not "
			 "in a data directory): bind it in /tmp, or before the move",
			 ESCAPED_PATH(server.name));
		mirror_warn(check, fd.pid, server.ino, text);
	}
}

const struct mirror_checks unshared_checks = { .guards_contents = sqlite_is_lock,
					       .job = check_sockets,
					       .process = check_process };
