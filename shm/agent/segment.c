/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/agent/segment.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>

#include "cluster/config/junction.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/mounts.h"
#include "common/proc.h"
#include "common/unix.h"
#include "shm/inbox.h"

/* ---- admission ---- */

/* A user's own FUSE mount can have any type, and could claim another segment's inode number. */
static int check_filesystem(int fd)
{
	_cleanup_mounts_ struct mounts mounts = { 0 };
	struct statx st;
	int r;

	if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) < 0)
		return -errno;
	r = mounts_read(&mounts, 0);
	for (size_t i = 0; !r && i < mounts.nr; i++) {
		const struct mounts_entry *e = &mounts.v[i];

		if (e->dev == makedev(st.stx_dev_major, st.stx_dev_minor) &&
		    mounts_is_files(e->type, e->source) &&
		    mounts_has_option(e->options, "user_id=0"))
			return 0;
	}
	return r ?: -EXDEV;
}

/* The descriptor proves the process's rights. Reading the header fails unless it is readable. */
static int identify(int fd, struct shm_segment *s)
{
	struct shm_header header;
	char inode[24] = "";
	int r = check_filesystem(fd);

	r = r ?: shm_header_read(fd, &header);
	if (r)
		return r;
	if (fgetxattr(fd, JUNCTION_INO_XATTR, inode, sizeof(inode) - 1) < 0)
		return errno == ENODATA || errno == EOPNOTSUPP ? -EPROTONOSUPPORT : -errno;
	s->file.inode = strtoull(inode, NULL, 10);
	s->file.size = header.size;
	s->is_writable = (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDWR;
	return 0;
}

/* Keeps two new processes from both becoming the agent. Closing the result unlocks. */
static int lock_inboxes(void)
{
	_cleanup_close_ int fd = -1;

	mkdir(SHM_INBOX_DIR, 0700);
	fd = open(SHM_INBOX_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return fd < 0 || flock(fd, LOCK_EX) < 0 ? -errno : TAKE_FD(fd);
}

/* 0: s->inbox leads to a running agent; 1: it is a new inbox. */
static int open_inbox(struct shm_segment *s)
{
	_cleanup_close_ int lock = lock_inboxes();

	s->inbox = lock < 0 ? lock : shm_inbox_connect(&s->inbox_address, 0);
	if (s->inbox != -ESRCH)
		return s->inbox < 0 ? s->inbox : 0;
	unlink(s->inbox_address.sun_path);
	s->inbox = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (s->inbox < 0 ||
	    bind(s->inbox, (struct sockaddr *)&s->inbox_address, sizeof(s->inbox_address)) < 0)
		return -errno;
	return 1;
}

/* The locks need an open file of their own, and a reader's agent can become the manager too. */
static int reopen(int fd, struct shm_segment *s)
{
	const char *link = FD_PATH(fd);
	struct stat st;
	int slot;

	s->file.fd = open(link, O_RDWR | O_DIRECT | O_CLOEXEC);
	if (s->file.fd < 0 || fstat(s->file.fd, &st) < 0 ||
	    readlink(link, s->path, sizeof(s->path) - 1) < 0)
		return -errno;
	/* Root's writes would not clear these bits. */
	if (st.st_mode & (S_ISUID | S_ISGID))
		return -EMEDIUMTYPE;
	slot = shm_file_take_slot(s->file.fd);
	s->slot = (uint32_t)slot;
	return slot < 0 ? slot : 0;
}

int shm_segment_admit(int connection, uint32_t uid, struct shm_segment *ret_segment)
{
	struct shm_segment s = { 0 };
	struct shm_request request;
	_cleanup_close_ int fd = -1;
	char role[32] = "writers";
	int r;

	if (unix_recv_fds(connection, &request, sizeof(request), 0, &fd, 1) != sizeof(request) ||
	    request.op != SHM_OP_OPEN || fd < 0)
		return -EPROTONOSUPPORT;
	r = identify(fd, &s);
	if (r < 0)
		return r;
	/* Every process can change its memfd, so a reader must not share one with other users. */
	if (!s.is_writable)
		snprintf(role, sizeof(role), "reader-%u", uid);
	s.inbox_address = shm_inbox_address(s.file.inode, role);
	r = open_inbox(&s);
	if (r < 0)
		return r;
	if (!r)
		return shm_inbox_send(s.inbox, SHM_INBOX_PROCESS, connection) ? -ECONNRESET : 0;
	r = reopen(fd, &s);
	if (r < 0) {
		unlink(s.inbox_address.sun_path);
		return r;
	}
	*ret_segment = s;
	return 1;
}

/* ---- the running agent ---- */

int shm_segment_claim_members(const struct shm_segment *s)
{
	struct sockaddr_un manager = shm_inbox_address(s->file.inode, SHM_INBOX_MANAGER);

	unlink(manager.sun_path);
	return link(s->inbox_address.sun_path, manager.sun_path) < 0 ? -errno : 0;
}

void shm_segment_exit(const struct shm_segment *s, int status)
{
	struct sockaddr_un manager = shm_inbox_address(s->file.inode, SHM_INBOX_MANAGER);
	struct stat st;

	if (!stat(s->inbox_address.sun_path, &st) && st.st_nlink > 1)
		unlink(manager.sun_path);
	unlink(s->inbox_address.sun_path);
	_exit(status);
}

void shm_segment_require(const struct shm_segment *s, int r, const char *action)
{
	if (r >= 0)
		return;
	if (r == SHM_OVERWRITTEN)
		log_error(
			"shm",
			"%s: its file was truncated or overwritten while in use. This node's "
			"processes lose the segment; restore or recreate it, and start them again",
			ESCAPED_PATH(s->path));
	else
		log_error("shm",
			  "%s: cannot %s: %s. This node's processes lose the segment; start them "
			  "again",
			  ESCAPED_PATH(s->path), action, strerror(-r));
	shm_segment_exit(s, 1);
}
