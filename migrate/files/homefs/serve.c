/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/homefs/serve.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/hash.h"
#include "migrate/files/cache_paths.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/files/homefs/mappings.h"
#include "migrate/files/homefs/watching.h"

enum { TICK_MS = 500, LOCK_RETRY_MS = 20, RESTORE_POLL_MS = 10, WRITE_BACK_POLL_MS = 1 };
enum { WATCHED_PER_TICK = 64, TICKS_PER_SURVEY = 4 };
/* Reads ahead that wait for home must not hold up the writes and closes of a killed process. */
enum { BACKGROUND_MAX = 4096 };

static void op_init(void *fs, struct fuse_conn_info *conn)
{
	(void)fs;
	/* Home applies the umask, or the directory's default ACL in its place. */
	conn->want |= conn->capable & FUSE_CAP_DONT_MASK;
	conn->want &= ~(unsigned)(FUSE_CAP_HANDLE_KILLPRIV | FUSE_CAP_SPLICE_READ);
	conn->max_write = FILE_DATA_MAX;
	conn->max_background = BACKGROUND_MAX;
}

static void check_restored(struct homefs *fs)
{
	if (!fs->is_restoring || homefs_has(fs->layers, HOMEFS_RESTORING))
		return;
	fs->is_restoring = false;
	watching_resume(fs);
	fs->move = 0;
	home_link_be_impatient(fs->link);
	copies_set_limit(fs, home_link_standing(fs->link) == HOME_DRAINED);
	copies_load_wanted(fs);
	locks_guard_databases(fs);
}

static void probe(struct homefs *fs)
{
	struct answer a;

	if (fs->is_offline)
		offline_try_leave(fs);
	else if (fs->is_away)
		backend_recover(fs);
	else
		backend_call(fs, (struct msg_home_file_req){ .op = FILE_STAT, .path = "tmp" }, &a);
}

/* Asks home about the directory, because another program may have removed it there. */
static void tell_made_directory(fuse_req_t req)
{
	struct homefs *fs = homefs_of(req);
	char path[PATH_MAX] = "";
	struct node *n;

	do {
		DL_FOREACH(fs->nodes, n)
			if (n->is_made && n->path && !path_is_cache(n->path))
				break;
		if (!n) {
			fuse_reply_err(req, ENODATA);
			return;
		}
		snprintf(path, sizeof(path), "/%s", n->path);
	} while (backend_find(fs, path + 1, &n) == -ENOENT && !node_at(fs, path + 1));
	fuse_reply_ioctl(req, 0, path, sizeof(path));
}

static void op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg,
		     struct fuse_file_info *fi, unsigned flags, const void *in, size_t in_size,
		     size_t out_size)
{
	struct homefs *fs = homefs_of(req);
	struct homefs_lock_query q;
	struct homefs_offer offer;
	int r = 0;

	(void)ino;
	(void)arg;
	(void)flags;
	switch (fuse_req_ctx(req)->uid ? 0 : cmd) {
	case HOMEFS_IOCTL_PROBE:
		probe(fs);
		if (fs->is_away && !fs->is_offline)
			offline_enter(fs);
		break;
	case HOMEFS_IOCTL_WAITS:
		r = fs->waiting ? -EHOSTDOWN : 0;
		break;
	case HOMEFS_IOCTL_WANTED:
		r = copies_store_wanted(fs);
		break;
	case HOMEFS_IOCTL_RETURN:
		r = offline_return_shm(fs);
		break;
	case HOMEFS_IOCTL_COPIED:
		if (fs->copied_req)
			fuse_reply_ioctl(fs->copied_req, 0, NULL, 0);
		fs->copied_req = req;
		return;
	case HOMEFS_IOCTL_LOCK:
		r = in_size == sizeof(q) && fi->fh ? 0 : -EINVAL;
		r = r ? r : locks_query(open_file_of(fi), memcpy(&q, in, sizeof(q)));
		break;
	case HOMEFS_IOCTL_COUNT:
		r = fi->fh ? (int)open_file_of(fi)->node->locks.nr : 0;
		break;
	case HOMEFS_IOCTL_OFFER:
		r = in_size == sizeof(offer) && fi->fh ? 0 : -EINVAL;
		r = r ? r :
			locks_offer(fs, open_file_of(fi)->node, memcpy(&offer, in, sizeof(offer)));
		break;
	case HOMEFS_IOCTL_NEXT_FEED:
		r = in_size == sizeof(offer) ? 0 : -EINVAL;
		r = r ? r : watching_hand_over(fs, memcpy(&offer, in, sizeof(offer)));
		break;
	case HOMEFS_IOCTL_WATCHED:
		watching_tell_path(req, in, in_size);
		return;
	case HOMEFS_IOCTL_MADE:
		tell_made_directory(req);
		return;
	case HOMEFS_IOCTL_KEPT:
		r = fi->fh ? locks_are_kept(fs, open_file_of(fi)) : -EINVAL;
		break;
	case HOMEFS_IOCTL_OPENED:
		r = fi->fh ? locks_database_opened(fs, open_file_of(fi)) : -ENODATA;
		break;
	default:
		r = -ENOTTY;
	}
	if (r < 0)
		fuse_reply_err(req, -r);
	else
		fuse_reply_ioctl(req, r, &q, cmd == HOMEFS_IOCTL_LOCK ? out_size : 0);
}

/*
 * The open files are polled in turn: for their copies, to notice a lost connection while the job
 * holds locks, and for `tail -f` if home is too old to report changes.
 */
static void poll_open_files(struct homefs *fs)
{
	unsigned seen = 0, polled = 0;
	struct answer a;
	struct node *n;

	DL_FOREACH(fs->nodes, n) {
		if (n->files && !fs->is_offline && seen++ >= fs->poll_from &&
		    polled < WATCHED_PER_TICK) {
			polled++;
			backend_call_on(fs, n, NULL, (struct msg_home_file_req){ .op = FILE_STAT },
					&a);
		}
		if (n->files && n->old_path && !fs->is_offline)
			names_recover(fs, n);
		if (n->has_news)
			watching_note_change(fs, n);
		n->has_news = false;
	}
	fs->poll_from = fs->poll_from + polled < seen ? fs->poll_from + polled : 0;
}

/* The probe lets an idle job notice a reboot of its home node. */
static void survey(struct homefs *fs)
{
	enum home_standing standing = home_link_standing(fs->link);

	copies_set_limit(fs, standing == HOME_DRAINED);
	if (standing == HOME_REMOVED && home_is_awaited(fs)) {
		notify_user(fs, "its home node was removed from the cluster: the job continues on "
				"its copies of local files, and other local files give I/O errors");
		fs->is_abandoned = true;
	}
	if (!fs->is_offline)
		probe(fs);
}

static void tick(struct homefs *fs)
{
	if (fs->is_restoring)
		return;
	fs->may_fetch = true;
	waiting_end_killed(fs);
	holes_end_killed(fs);
	if (fs->ticks++ % TICKS_PER_SURVEY == 0)
		survey(fs);
	if (!fs->is_offline && !fs->is_away)
		poll_open_files(fs);
	else if (monotonic_ms() >= fs->merge_due_ms)
		probe(fs);
}

/* Returns how long the loop may sleep. */
static int work(struct homefs *fs, uint64_t *tick_ms)
{
	bool writes_back;
	int sleep_ms;

	check_restored(fs);
	writes_back = locks_retry(fs);
	mappings_trim(fs, monotonic_ms() >= *tick_ms);
	if (monotonic_ms() >= *tick_ms) {
		tick(fs);
		*tick_ms = monotonic_ms() + TICK_MS;
	}
	/* Lost watches come back first, or they would take the job's next changes for missed ones.
	 */
	if (fs->waiting)
		watching_work(fs);
	waiting_resume(fs);
	holes_resume(fs);
	names_resume_opens(fs);
	sleep_ms = watching_work(fs);
	if (copies_step(fs))
		return 0;
	if (fs->copied_req)
		fuse_reply_ioctl(TAKE_PTR(fs->copied_req), 0, NULL, 0);
	if (fs->dir_opens || ((fs->seeks || writes_back) && !home_is_awaited(fs)))
		return WRITE_BACK_POLL_MS;
	if (fs->is_restoring)
		return RESTORE_POLL_MS;
	return MIN(sleep_ms, fs->waiters ? LOCK_RETRY_MS : TICK_MS);
}

static void run(struct homefs *fs)
{
	struct fuse_buf buf = { 0 };
	uint64_t tick_ms = 0;
	int r;

	/* The job is not stopped yet, so the handshake costs it nothing. */
	if (!fs->is_offline)
		backend_recover(fs);
	do {
		home_link_wait_for(fs->link, fuse_session_fd(fs->session), work(fs, &tick_ms));
		r = fuse_session_receive_buf(fs->session, &buf);
		check_restored(fs);
		if (r > 0 && !watching_handle(fs, &buf))
			waiting_handle(fs, &buf);
	} while (r > 0 || r == -EINTR || r == -EAGAIN);
	free(buf.mem);
	/* The job has ended, but its last stores are not at home yet. */
	while (fs->write_behind)
		home_link_wait_for(fs->link, -1, work(fs, &tick_ms));
}

static int mount_and_run(struct homefs *fs, int fuse)
{
	struct fuse_lowlevel_ops ops = { .init = op_init, .ioctl = op_ioctl };
	char name[] = "cfs-home", *argv[] = { name, NULL }, path[32];
	struct fuse_args args = FUSE_ARGS_INIT(1, argv);
	int r;

	names_add_ops(&ops);
	files_add_ops(&ops);
	holes_add_ops(&ops);
	locks_add_ops(&ops);
	fs->session = fuse_session_new(&args, &ops, sizeof(ops), fs);
	fuse_opt_free_args(&args);
	if (!fs->session)
		return -ENOMEM;
	snprintf(path, sizeof(path), "/dev/fd/%d", fuse);
	r = fuse_session_mount(fs->session, path) ? -EBADF : notify_start(fs);
	if (!r) {
		r = watching_start(fs);
		if (!r)
			run(fs);
		watching_stop(fs);
		notify_stop(fs);
	}
	fuse_session_destroy(fs->session);
	return r;
}

int homefs_serve(const struct homefs_conf *conf)
{
	static const struct recovery_ops recovery = {
		.retake_locks = locks_retake,
		.enter_offline = offline_enter,
		.try_leave_offline = offline_try_leave,
	};
	struct homefs fs = {
		.recovery = &recovery,
		.origin = conf->origin,
		.link = conf->link,
		.node_name = conf->node_name,
		.job = conf->job,
		.layers = conf->layers,
		.is_restoring = true,
		.clean.keeps_all = true,
		.copy_max = PRIVATE_MAX,
		.is_offline = homefs_has(conf->layers, HOMEFS_OFFLINE),
	};
	_cleanup_free_ char *move = NULL, *id = NULL;
	struct answer a;
	int r = data_dirs_load(fs.layers, &fs.dirs);

	if (homefs_load(fs.layers, HOMEFS_RESTORING, &move) == sizeof(fs.move))
		memcpy(&fs.move, move, sizeof(fs.move));
	if (homefs_load(fs.layers, HOMEFS_JOB, &id) > 0)
		fs.key = fnv_add_text(FNV_START, id);
	wire_writer_init(&fs.local_answer);
	wire_writer_init(&fs.caller);
	if (fs.is_offline)
		home_link_give_up(fs.link);
	r = r ? r : backend_ask_copies(&fs, (struct msg_home_file_req){ .op = FILE_HELLO }, &a);
	r = r ? r : nodes_init(&fs);
	r = r ? r : mount_and_run(&fs, conf->fuse);
	nodes_release(&fs);
	file_server_release(&fs.local);
	wire_writer_release(&fs.local_answer);
	wire_writer_release(&fs.caller);
	free(fs.wanted);
	return r;
}
