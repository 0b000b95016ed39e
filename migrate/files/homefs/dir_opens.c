/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The opens of directories that wait for the lock mirror (lock_opens.h). */
#include <fcntl.h>
#include <poll.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/files/lock_opens.h"

struct dir_open {
	fuse_req_t req;
	struct fuse_file_info fi;
	int answer;
	struct dir_open *next;
};

/* Each listing uses O_DIRECTORY, and must not get in the way of a lock at home. */
void dir_opens_reply(fuse_req_t req, const struct node *n, const struct fuse_file_info *fi)
{
	struct homefs *fs = homefs_of(req);
	const bool may_lock = !(fi->flags & O_DIRECTORY) && n->path && !callers_is_outsider(fs);
	_cleanup_close_ int answer = may_lock ? lock_opens_announce(fs->layers, n->path, n->ino) :
						-1;
	struct dir_open *o = answer < 0 ? NULL : malloc(sizeof(*o));

	if (!o) {
		fuse_reply_open(req, fi);
		return;
	}
	*o = (struct dir_open){ .req = req, .fi = *fi, .answer = TAKE_FD(answer) };
	LL_APPEND(fs->dir_opens, o);
}

/* The mirror answers them in their order. */
void dir_opens_resume(struct homefs *fs)
{
	while (fs->dir_opens &&
	       poll(&(struct pollfd){ .fd = fs->dir_opens->answer, .events = POLLIN }, 1, 0) > 0) {
		_cleanup_free_ struct dir_open *o = fs->dir_opens;

		fs->dir_opens = o->next;
		fuse_reply_open(o->req, &o->fi);
		close(o->answer);
	}
}
