/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Sends each operation to the home node, or executes it on the copies if that is removed.
 * The home node forgets open files and locks with the connection, so a new one gets them again.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/nsec.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/process/rights.h"

enum { SOCKETS_RETURN_MS = 30000, SOCKETS_LOOK_US = 100000 };

#define RECOVERIES_MAX 3
/* By then home's kernel has written a change to its disk. */
#define WRITE_BACK_MS 120000

static void fill_strings(struct msg_home_file_req *req)
{
	req->path = req->path ? req->path : "";
	req->name = req->name ? req->name : "";
}

int backend_ask_home(struct homefs *fs, struct msg_home_file_req req, struct answer *ret)
{
	int r;

	if (!fs->is_greeted && req.op != FILE_HELLO)
		return -ENOTCONN;
	fill_strings(&req);
	if (file_op_changes(&req))
		file_op_set_author(&req, callers_author(fs));
	r = home_link_call(fs->link, MSG_home_file, &req, &ret->data);
	/* The home node has gone back to an older version. */
	if (r == -ENOSYS) {
		fs->is_abandoned = true;
		r = -EHOSTUNREACH;
	}
	if (is_disconnected(r))
		fs->is_greeted = false;
	else if (req.op != FILE_HELLO)
		fs->heard_ms = monotonic_ms();
	return r ? r : wire_get_hattr(&ret->data, &ret->attr);
}

struct local_call {
	struct homefs *fs;
	const struct msg_home_file_req *req;
};

static int answer_locally(void *ctx)
{
	const struct local_call *c = ctx;

	return file_server_answer(&c->fs->local, c->fs->layers, c->req, &c->fs->local_answer);
}

int backend_ask_copies(struct homefs *fs, struct msg_home_file_req req, struct answer *ret)
{
	const struct wire_origin *o = fs->origin;
	const struct wire_writer *w = &fs->local_answer;
	int r;

	fill_strings(&req);
	req.again &= FILE_AS_CALLER;
	r = rights_use(&(struct rights){ o->uid, o->gid, o->groups }, answer_locally,
		       &(struct local_call){ fs, &req });
	if (r)
		return r;
	ret->data = (struct wire_reader){ w->buf, w->buf + w->len };
	return wire_get_hattr(&ret->data, &ret->attr);
}

/* ---- a new connection ---- */

struct msg_home_file_req backend_opening(const struct homefs *fs, const struct node *n,
					 const struct open_file *f, bool is_again)
{
	int access = f->flags & O_ACCMODE;
	bool is_granted = data_dirs_is_granted(&fs->dirs, n->key.ino, n->key.btime, access);

	return (struct msg_home_file_req){
		.op = FILE_OPEN,
		.path = n->path,
		.off = f->handle,
		.flags = (uint32_t)(is_again ? access : f->flags),
		.mode = !is_again  ? 0 :
			is_granted ? FILE_REOPEN_GRANTED :
				     FILE_REOPEN,
		.len = n->key.ino,
		.atime = n->key.btime,
	};
}

/*
 * A copy is root's until it gets its name (offline.c), which that of a removed file never does. Its
 * user could then not change its mode or open it again, as CRIU does for the next move.
 */
static void set_attributes_of_removed(const struct node *n)
{
	const struct timespec times[2] = { nsec_to_timespec(n->attr.atime),
					   nsec_to_timespec(n->attr.mtime) };

	if (fchown(n->copy.fd, n->attr.uid, n->attr.gid) ||
	    fchmod(n->copy.fd, n->attr.mode & 07777) || futimens(n->copy.fd, times))
		log_warn("home", "cannot set the attributes of the copy of a removed file: %s",
			 strerror(errno));
}

static void reopen_on_copy(struct homefs *fs, struct open_file *f)
{
	const struct node *n = f->node;
	const bool is_removed = !n->path && n->copy.is_complete;
	_cleanup_close_ int at = n->path ? private_open(fs->layers, n->path, O_PATH) : -1;
	int fd = private_reopen(is_removed ? n->copy.fd : at, f->flags & O_ACCMODE);

	if (is_removed)
		set_attributes_of_removed(n);
	f->where = fd < 0 || file_server_adopt(&fs->local, f->handle, fd) ? OPEN_NOWHERE :
									    OPEN_ON_COPY;
}

/* Without a copy, the job must not go on writing behind a gap. */
static void check_size(struct homefs *fs, struct node *n, const struct wire_hattr *found)
{
	if (!n->may_lack_writes || n->is_lost || found->size >= n->attr.size)
		return;
	n->is_lost = true;
	notify_user(fs,
		    "/%s has lost its end in a crash of the home node, and gives I/O errors "
		    "until it is closed",
		    ESCAPED_PATH(n->path));
}

/* Sets *HAS_CHANGED if the file is not as the job last saw it. */
static int reopen_at_home(struct homefs *fs, struct open_file *f, bool *has_changed)
{
	struct node *n = f->node;
	struct msg_home_file_req req = backend_opening(fs, n, f, true);
	struct answer a;
	int r = n->path ? backend_ask_home(fs, req, &a) : -ENOENT;

	if (is_disconnected(r))
		return r;
	/* Device numbers can change with a reboot. */
	if (!r && a.attr.btime && a.attr.btime == n->key.btime && a.attr.ino == n->key.ino)
		node_rekey(fs, n, &a.attr);
	if (!r)
		node_follow_reboot(fs, n, &a.attr);
	if (!r && node_is(n, &a.attr)) {
		check_size(fs, n, &a.attr);
		*has_changed |= !attr_is_same_version(&n->attr, &a.attr);
		backend_close(fs, f);
		f->where = OPEN_AT_HOME;
		return 0;
	}
	if (!r)
		backend_ask_home(fs,
				 (struct msg_home_file_req){ .op = FILE_CLOSE,
							     .handle = f->handle },
				 &a);
	*has_changed = true;
	/* A reboot may have emptied /tmp. The merge puts the file back. */
	if (n->path && n->attr.nlink && n->copy.is_complete && !n->is_database)
		return -EUCLEAN;
	/* What is written to a copy of a file that still has a name would be lost in silence. */
	if (n->attr.nlink && (f->flags & O_ACCMODE) != O_RDONLY)
		backend_close(fs, f);
	else if (f->where != OPEN_ON_COPY)
		reopen_on_copy(fs, f);
	return 0;
}

int backend_reopen(struct homefs *fs)
{
	struct open_file *f;
	struct node *n;
	int r = 0;

	DL_FOREACH(fs->nodes, n) {
		bool has_changed = false;

		n->lock_handles[0] = n->lock_handles[1] = 0;
		DL_FOREACH(n->files, f) {
			if (f->where == OPEN_AT_HOME)
				f->where = OPEN_NOWHERE;
			if (!fs->is_offline)
				r = r ? r : reopen_at_home(fs, f, &has_changed);
			else if (f->where != OPEN_ON_COPY)
				reopen_on_copy(fs, f);
		}
		if (!r && !fs->is_offline)
			r = fs->recovery->retake_locks(fs, n, has_changed);
	}
	return r;
}

int backend_greet(struct homefs *fs)
{
	const struct msg_home_file_req hello = { .op = FILE_HELLO, .flags = 1, .off = fs->feed };
	struct answer a;
	struct node *n;
	int r = backend_ask_home(fs, hello, &a);
	size_t len = r ? 0 : (size_t)(a.data.end - a.data.p);

	fs->is_greeted = !r;
	fs->is_abandoned &= r != 0;
	if (len < BOOT_ID_LEN || !memcmp(fs->boot, a.data.p, BOOT_ID_LEN))
		return r;
	fs->has_rebooted = *fs->boot || fs->is_offline;
	fs->may_have_lost |= fs->has_rebooted;
	if (fs->has_rebooted)
		fs->sockets_due_ms = monotonic_ms() + SOCKETS_RETURN_MS;
	fs->was_shut_down = *fs->boot && len == (size_t)2 * BOOT_ID_LEN &&
			    !memcmp(fs->boot, a.data.p + BOOT_ID_LEN, BOOT_ID_LEN);
	/* A job that came here without its home node does not know what home had. */
	DL_FOREACH(fs->nodes, n) {
		n->is_unsynced &= !fs->was_shut_down &&
				  n->written_ms + WRITE_BACK_MS > fs->heard_ms;
		n->may_lack_writes |= *fs->boot ? n->is_unsynced : node_is_written(n);
	}
	memcpy(fs->boot, a.data.p, BOOT_ID_LEN);
	return 0;
}

/* -EUCLEAN: home may need one of the copies. backend_reopen() looks for the open files. */
static int find_losses(struct homefs *fs)
{
	bool has_lost = false;
	struct answer a;
	struct node *n;

	DL_FOREACH(fs->nodes, n) {
		const struct msg_home_file_req look = { .op = FILE_STAT, .path = n->path };
		int r;

		if (!n->path || !(n->is_wanted || n->files))
			continue;
		r = backend_ask_home(fs, look, &a);
		if (is_disconnected(r))
			return r;
		if (!r)
			node_follow_reboot(fs, n, &a.attr);
		if (node_may_be_lost(fs, n) && (!S_ISREG(n->attr.mode) || n->copy.is_complete))
			has_lost |= n->may_lack_writes || (r == -ENOENT && !n->files) ||
				    (!r && node_is_newer_than(n, &a.attr));
	}
	return has_lost ? -EUCLEAN : 0;
}

static void set_away(struct homefs *fs, bool is_away)
{
	if (is_away && !fs->is_away)
		log_warn("home",
			 "the home node of the job of cfs-job %d does not answer: the job waits "
			 "if it needs its local files",
			 fs->job);
	else if (!is_away && fs->is_away)
		log_info("home", "the home node of the job of cfs-job %d is back", fs->job);
	fs->is_away = fs->may_have_lost = is_away;
	fs->is_greeted &= !is_away;
}

bool backend_recover(struct homefs *fs)
{
	const struct msg_home_file_req reclaimed = { .op = FILE_RECLAIMED, .len = fs->key };
	struct answer a;
	int r = -ENOTCONN;

	for (int i = 0; i < RECOVERIES_MAX && r == -ENOTCONN; i++) {
		r = backend_greet(fs);
		r = r || !fs->may_have_lost ? r : find_losses(fs);
		r = r ? r : backend_reopen(fs);
	}
	/* A job that is being restored has no copies yet, and its move must fail. */
	if (r && fs->is_restoring)
		return false;
	if (!r && !fs->is_restoring)
		backend_ask_home(fs, reclaimed, &a);
	if (!r)
		fs->has_rebooted = fs->was_shut_down = false;
	if (!r || (r != -EUCLEAN && !fs->is_abandoned)) {
		set_away(fs, r != 0);
		return !r;
	}
	fs->recovery->enter_offline(fs);
	if (r == -EUCLEAN)
		fs->recovery->try_leave_offline(fs);
	return !fs->is_offline && !fs->is_away;
}

/* ---- operations ---- */

/* F may be NULL. */
static int attempt(struct homefs *fs, const struct open_file *f, struct msg_home_file_req req,
		   struct answer *ret)
{
	if (!fs->is_offline && !fs->is_greeted)
		return -ENOTCONN;
	if (f && f->where == OPEN_NOWHERE)
		return -EIO;
	if (f ? f->where == OPEN_ON_COPY : fs->is_offline)
		return backend_ask_copies(fs, req, ret);
	return backend_ask_home(fs, req, ret);
}

/* A journal must not change once the locks on its database are lost. */
static bool is_barred(const struct homefs *fs, const struct node *n,
		      const struct msg_home_file_req *req)
{
	if (!n && req->path)
		n = node_at(fs, req->path);
	return n && n->is_lost && req->op != FILE_STAT;
}

static int call(struct homefs *fs, const struct node *n, const struct open_file *f,
		struct msg_home_file_req req, struct answer *ret)
{
	for (int i = 0; i <= RECOVERIES_MAX; i++) {
		bool was_greeted = fs->is_greeted;
		int r;

		/* Others never wait. Offline they get the copies, so that CRIU can dump the job. */
		if (home_is_awaited(fs) && !callers_is_outsider(fs))
			return -ERESTART;
		if (home_is_awaited(fs) && !fs->is_offline)
			return -EIO;
		req.again |= fs->request.is_again ? FILE_AGAIN : 0;
		r = is_barred(fs, n, &req) ? -EIO : attempt(fs, f, req, ret);
		if (!is_disconnected(r))
			return r;
		fs->request.is_again |= was_greeted && home_link_was_cut(fs->link);
		if (!backend_recover(fs) && !fs->is_offline && fs->is_restoring)
			return -EIO;
	}
	/* The connection keeps breaking. */
	if (fs->is_restoring || callers_is_outsider(fs))
		return -EIO;
	set_away(fs, true);
	return -ERESTART;
}

int backend_call(struct homefs *fs, struct msg_home_file_req req, struct answer *ret)
{
	return call(fs, NULL, NULL, req, ret);
}

int backend_call_on(struct homefs *fs, struct node *n, struct open_file *f,
		    struct msg_home_file_req req, struct answer *ret)
{
	int r;

	if (!f)
		DL_FOREACH(n->files, f)
			if (f->where != OPEN_NOWHERE)
				break;
	if (!f && !n->path)
		return -ESTALE;
	req.handle = f ? f->handle : 0;
	req.path = f ? NULL : n->path;
	r = call(fs, n, f, req, ret);
	if (r)
		return r == -ENOENT && fs->is_offline && !f ? -EIO : r;
	if (!f && !fs->is_offline && !n->is_bound && !node_is(n, &ret->attr))
		return -ESTALE;
	n->has_news |= (req.op == FILE_STAT || req.op == FILE_READ) && n->files &&
		       !attr_is_same_version(&n->attr, &ret->attr);
	n->attr = ret->attr;
	return 0;
}

/* After a reboot, home serves files before the relays have bound the job's sockets again. */
static bool is_returning_socket(const struct homefs *fs, const char *path)
{
	const struct node *n = monotonic_ms() < fs->sockets_due_ms ? node_at(fs, path) : NULL;

	return n && S_ISSOCK(n->attr.mode) && !fs->is_offline && !callers_is_outsider(fs);
}

int backend_find(struct homefs *fs, const char *path, struct node **ret_node)
{
	const struct msg_home_file_req look = { .op = FILE_STAT, .path = path };
	struct answer a;
	int r;

	while ((r = backend_call(fs, look, &a)) == -ENOENT && is_returning_socket(fs, path))
		usleep(SOCKETS_LOOK_US);
	/* A file that stayed at home exists, and cannot be read. */
	if ((r == -ENOENT && fs->is_offline) || (r == -EIO && fs->is_away) ||
	    (r == -ERESTART && node_leads_to_run(node_at(fs, path)))) {
		*ret_node = node_at(fs, path);
		return *ret_node ? 0 : r;
	}
	if (r == -ENOENT)
		nodes_remove(fs, path);
	if (r)
		return r;
	*ret_node = node_enter(fs, path, &a.attr);
	return *ret_node ? 0 : -ENOMEM;
}

void backend_close(struct homefs *fs, struct open_file *f)
{
	const struct msg_home_file_req req = { .op = FILE_CLOSE, .handle = f->handle };
	struct answer a;

	if (f->where == OPEN_ON_COPY)
		backend_ask_copies(fs, req, &a);
	else if (f->where == OPEN_AT_HOME)
		backend_ask_home(fs, req, &a);
	f->where = OPEN_NOWHERE;
}
