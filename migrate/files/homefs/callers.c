/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The rights of the process behind a request. Home serves a job with the rights of one user, but
 * its processes can belong to others, as after su(1) or sudo(8).
 *
 * In root's job the kernel checks the caller against the modes that it has cached. The path may
 * lead to another file by then, so home also executes the request with the caller's rights.
 * In another user's job home cannot do that, and other users must not get that user's rights.
 */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cluster/local/authors.h"
#include "common/bytes.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/process/tree.h"

static bool is_stranger(fuse_req_t req)
{
	uid_t caller = fuse_req_ctx(req)->uid, user = homefs_of(req)->origin->uid;

	return user && caller && caller != user;
}

static bool mode_allows(const struct node *n, uid_t uid, unsigned want)
{
	return ((n->attr.uid == uid ? n->attr.mode >> 6 : n->attr.mode) & want) == want;
}

int callers_may_open(fuse_req_t req, const struct node *n, unsigned want)
{
	uid_t uid = fuse_req_ctx(req)->uid;
	char above[PATH_MAX];

	if (!is_stranger(req))
		return 0;
	if (!mode_allows(n, uid, want))
		return -EACCES;
	for (const char *path = n->path; path && private_parent(path, above); path = above) {
		const struct node *dir = node_at(homefs_of(req), above);

		if (!dir || !mode_allows(dir, uid, X_OK))
			return -EACCES;
	}
	return 0;
}

int callers_may_change(fuse_req_t req)
{
	return is_stranger(req) ? -EACCES : 0;
}

int callers_may_create(fuse_req_t req)
{
	uid_t user = homefs_of(req)->origin->uid;

	return user && fuse_req_ctx(req)->uid != user && !callers_is_restore(req) ? -EACCES : 0;
}

bool callers_is_restore(fuse_req_t req)
{
	return homefs_of(req)->is_restoring && !fuse_req_ctx(req)->uid;
}

bool callers_is_outsider(const struct homefs *fs)
{
	const struct request *rq = &fs->request;
	char own[64], theirs[64];

	if (!rq->pid || rq->is_write_back)
		return !rq->is_write_back;
	text_file_read(PROC_PATH("%d/comm", rq->pid), theirs, sizeof(theirs));
	if (rq->pid == fs->job || (!rq->uid && !strcmp(theirs, "criu\n")))
		return true;
	text_file_read_link("/proc/self/ns/pid", own, sizeof(own));
	text_file_read_link(PROC_PATH("%d/ns/pid", rq->pid), theirs, sizeof(theirs));
	return !strcmp(own, theirs);
}

/* The kernel names no caller when it writes a mapping back. */
static uint32_t author_of_job(const struct homefs *fs)
{
	_cleanup_tree_ struct tree t = { 0 };
	uint32_t author = AUTHOR_NONE;

	for (size_t i = 1, nr = tree_read(&t, fs->job) ? 0 : t.nr; i < nr && author < AUTHOR_FIRST;
	     i++)
		author = authors_find(t.procs[i].pid);
	return author;
}

uint32_t callers_author(struct homefs *fs)
{
	const pid_t thread = fs->request.is_write_back ? 0 : fs->request.pid;
	struct known_author *known = &fs->authors[(size_t)thread % ARRAY_LEN(fs->authors)];
	struct stat dir;

	if (stat(AUTHORS_DIR, &dir))
		return AUTHOR_NONE;
	if (known->thread != thread || known->dir_ns != nsec_of(dir.st_mtim)) {
		const uint32_t author = thread ? authors_find(thread) : author_of_job(fs);

		*known = (struct known_author){ thread, author, nsec_of(dir.st_mtim) };
	}
	return known->author;
}

bool callers_is_killed(pid_t thread)
{
	struct homefs_signals s = { 0 };
	bool exists = false;

	TEXT_FILE_FOREACH(PROC_PATH("%d/status", thread), '\n', f) {
		uint64_t *mask = !strncmp(f.line, "SigPnd:", 7) ? &s.pending :
				 !strncmp(f.line, "ShdPnd:", 7) ? &s.pending :
				 !strncmp(f.line, "SigBlk:", 7) ? &s.blocked :
				 !strncmp(f.line, "SigIgn:", 7) ? &s.ignored :
				 !strncmp(f.line, "SigCgt:", 7) ? &s.caught :
								  NULL;

		if (mask)
			*mask |= strtoull(f.line + 7, NULL, 16);
		exists = true;
	}
	return exists ? homefs_signals_are_fatal(&s) : kill(thread, 0) && errno == ESRCH;
}

int callers_attach(fuse_req_t req, struct msg_home_file_req *call)
{
	const struct fuse_ctx *caller = fuse_req_ctx(req);
	struct wire_writer *w = &homefs_of(req)->caller;
	struct wire_u32s groups = { 0 };
	int nr;

	if (homefs_of(req)->origin->uid)
		return 0;
	nr = caller->uid ? fuse_req_getgroups(req, WIRE_U32S_MAX, groups.v) : 0;
	groups.n = MIN((uint32_t)MAX(nr, 0), WIRE_U32S_MAX);
	w->len = 0;
	wire_put_u32(w, &caller->uid);
	wire_put_u32(w, &caller->gid);
	wire_put_u32s(w, &groups);
	if (call->data.len)
		wire_put_bytes(w, call->data.p, call->data.len);
	call->again |= FILE_AS_CALLER;
	call->data = (struct wire_blob){ w->buf, (uint32_t)w->len };
	return w->err;
}
