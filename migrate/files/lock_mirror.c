/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/lock_mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "common/process/proc_maps.h"
#include "common/unix.h"
#include "common/text_file.h"
#include "migrate/process/held_locks.h"
#include "migrate/process/tell_user.h"
#include "migrate/process/tree.h"

#define MS UINT64_C(1000000)
#define PAUSE_MIN_NS (100 * MS)
#define PAUSE_MAX_NS (1000 * MS)
#define PAUSE_PER_SCAN 100 /* A job with many descriptors is polled less often. */
#define RENEW_NS (1000 * MS) /* Home loses the locks with the connection. */
#define RELEASE_WAIT_MS 2000
#define LOCK_FILE_MAX 4096 /* A larger file holds data, and must not appear empty at home. */
/* A job that has just released the lock on another node may still have it at home. */
#define REFUSALS_TO_REPORT 3
#define CHECK_NS (2000 * MS)
#define WARNINGS_MAX 16
#define ONLY_ONE "home-mirror" /* in the layers; the job's mirror has its lock */

struct mirrored {
	uint32_t id; /* 0: the slot is free */
	struct held fd; /* a descriptor or a mapping that holds the lock */
	struct held_lock lock;
	bool is_seen; /* in the current scan */
	bool is_reported;
	unsigned refusals;
	uint64_t due_ns;
	int pin; /* While home has the lock, the job's file: so the plan refuses a move. Else -1. */
};

struct mirror {
	uint64_t homefs; /* the device of the job's data directories */
	struct home_link *link;
	const struct mirror_checks *checks;
	struct tree tree; /* of the last scan */
	uint64_t run_ns; /* tree_run_ns() before that scan */
	uint32_t last_id;
	bool is_full;
	uint64_t warned[WARNINGS_MAX]; /* inode numbers */
	size_t nr_warned;
	struct mirrored v[HOME_LOCKS_MAX];
};

#define FOREACH_LOCK(m, l) for (struct mirrored *l = (m)->v; l < (m)->v + HOME_LOCKS_MAX; l++)

bool mirror_has_warned(const struct mirror_check *check, uint64_t ino)
{
	const struct mirror *m = check->mirror;

	for (size_t i = 0; i < m->nr_warned; i++)
		if (m->warned[i] == ino)
			return true;
	return m->nr_warned == WARNINGS_MAX;
}

void mirror_warn(const struct mirror_check *check, pid_t pid, uint64_t ino, const char *text)
{
	struct mirror *m = check->mirror;

	if (mirror_has_warned(check, ino))
		return;
	m->warned[m->nr_warned++] = ino;
	tell_user("home", pid, "%s", text);
}

/* Returns when the next check is due. Both nodes read much of /proc for it. */
static uint64_t check_job(struct mirror *m, pid_t job)
{
	const struct mirror_check check = { m, m->homefs, m->link };
	const uint64_t start_ns = clock_ns(CLOCK_MONOTONIC);
	_cleanup_tree_ struct tree t = { 0 };

	for (size_t i = 1, nr = tree_read(&t, job) ? 0 : t.nr; i < nr; i++)
		m->checks->process(&check, t.procs[i].pid);
	return start_ns + MIN(CHECK_NS + PAUSE_PER_SCAN * (clock_ns(CLOCK_MONOTONIC) - start_ns),
			      15 * CHECK_NS);
}

/* ---- the job's locks ---- */

static bool is_same_lock(const struct mirrored *l, const struct held *fd,
			 const struct held_lock *lock)
{
	return l->fd.ino == fd->ino && !strcmp(l->fd.link, fd->link) &&
	       l->lock.is_flock == lock->is_flock && l->lock.is_exclusive == lock->is_exclusive &&
	       l->lock.start == lock->start && l->lock.len == lock->len;
}

static int note_lock(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	struct mirror *m = ctx;
	struct mirrored *spare = NULL;

	if (m->checks->guards_contents(fd->link, lock->start, lock->len))
		return 0;
	FOREACH_LOCK(m, l) {
		if (!l->id) {
			spare = l;
		} else if (is_same_lock(l, fd, lock)) {
			if (!l->is_seen || l->fd.kind == HELD_MAP)
				l->fd = *fd;
			l->is_seen = true;
			return 0;
		}
	}
	if (spare)
		*spare = (struct mirrored){
			.id = ++m->last_id, .fd = *fd, .lock = *lock, .is_seen = true, .pin = -1
		};
	else if (!m->is_full)
		tell_user(
			"home", fd->pid,
			"the lock on %s does not exclude processes on the home node, because only "
			"%d such locks of a job do; keep the lock files on /cluster",
			ESCAPED_PATH(fd->link), HOME_LOCKS_MAX);
	m->is_full |= !spare;
	return 0;
}

/* The server of a network filesystem has the lock already, and would refuse home's. */
static bool is_kept_by_this_node(const struct mirror *m, const struct held *fd)
{
	static const uint32_t types[] = {
		TMPFS_MAGIC,	   EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC,
		BTRFS_SUPER_MAGIC, F2FS_SUPER_MAGIC, OVERLAYFS_SUPER_MAGIC
	};
	bool is_local = false;
	uint32_t type;

	if (fd->dev == m->homefs || S_ISDIR(fd->mode))
		return true;
	type = S_ISREG(fd->mode) ? (uint32_t)held_fs_type(fd) : 0;
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		is_local |= type == types[i];
	return is_local;
}

/* The names come first, since a stat(2) of other files could wait for a server. */
static void scan_process(struct mirror *m, pid_t pid)
{
	_cleanup_dir_ DIR *d = opendir(PROC_PATH("%d/fd", pid));
	char path[PATH_MAX];

	DIR_FOREACH(d, e) {
		ssize_t n = readlinkat(dirfd(d), e->d_name, path, sizeof(path) - 1);
		struct held fd;

		path[MAX(n, 0)] = 0;
		if (path[0] == '/' &&
		    held_locks(&(struct held){ .pid = pid, .fd = atoi(e->d_name) }, NULL, NULL) &&
		    held_fd(pid, atoi(e->d_name), &fd) && fd.has_advisory_lock && fd.nlink &&
		    !strcmp(fd.link, path) && is_kept_by_this_node(m, &fd))
			held_locks(&fd, note_lock, m);
	}
}

static void scan_job(struct mirror *m, pid_t job)
{
	for (size_t i = 1, nr = tree_read(&m->tree, job) ? 0 : m->tree.nr; i < nr; i++)
		scan_process(m, m->tree.procs[i].pid);
}

/* A scan misses a lock that passes from one process or descriptor to another just then. */
static void scan(struct mirror *m, pid_t job)
{
	const uint64_t run_ns = tree_run_ns(&m->tree);
	bool has_lost = false;

	if (m->tree.nr && run_ns == m->run_ns)
		return;
	m->run_ns = run_ns;
	FOREACH_LOCK(m, l)
		l->is_seen &= l->fd.kind == HELD_MAP;
	scan_job(m, job);
	FOREACH_LOCK(m, l)
		has_lost |= l->id && !l->is_seen;
	if (has_lost)
		scan_job(m, job);
	if (m->tree.nr)
		m->checks->job(&(struct mirror_check){ m, m->homefs, m->link }, &m->tree);
}

/* A mapping keeps the locks of a closed descriptor. Only the job can lock files in its /dev/shm. */
static void scan_mappings(struct mirror *m)
{
	_cleanup_free_ char *all = NULL;
	struct held h = { .kind = HELD_MAP };

	FOREACH_LOCK(m, l)
		l->is_seen &= l->fd.kind != HELD_MAP;
	for (size_t i = 1; i < m->tree.nr; i++) {
		h.pid = m->tree.procs[i].pid;
		PROC_MAPS_FOREACH(h.pid, map) {
			if (!path_is_within(map.name, "/dev/shm") ||
			    !(all = all ?: held_locks_load()))
				continue;
			h.dev = map.dev;
			h.ino = map.ino;
			snprintf(h.link, sizeof(h.link), "%s", map.name);
			held_locks_of_file(&h, all, note_lock, m);
		}
	}
}

static bool is_still_held(const struct mirrored *l)
{
	struct held now;

	if (l->fd.kind == HELD_MAP)
		return true;
	return held_fd(l->fd.pid, l->fd.fd, &now) && now.has_advisory_lock &&
	       now.ino == l->fd.ino && !strcmp(now.link, l->fd.link);
}

/* ---- home's locks ---- */

static void report(struct mirrored *l, int error)
{
	char text[ESCAPE_SIZE(PATH_MAX) + 256];

	snprintf(text, sizeof(text),
		 "the lock on %s does not exclude processes on the home node: %s; "
		 "keep the lock file on /cluster",
		 ESCAPED_PATH(l->fd.link),
		 error == -EAGAIN ? "another process holds it there" :
		 error == -ENOSYS ? "that node runs an older version" :
				    strerror(-error));
	if (error != -EHOSTUNREACH)
		tell_user("home", l->fd.pid, "%s", text);
	else
		log_warn("home", "process %d: %s", l->fd.pid, text);
	l->is_reported = true;
}

static int ask_home(struct mirror *m, const struct mirrored *l)
{
	const struct msg_home_lock_req req = {
		.id = l->id,
		.path = l->fd.link + 1,
		.flags = (l->lock.is_flock ? HOME_LOCK_FLOCK : 0) |
			 (l->lock.is_exclusive ? HOME_LOCK_EXCLUSIVE : 0),
		.len = l->lock.len,
	};
	const struct msg_home_lock_range_req range = { req.id, req.path, req.flags, req.len,
						       l->lock.start };
	struct wire_reader rd;

	if (range.start)
		return home_link_call(m->link, MSG_home_lock_range, &range, &rd);
	return home_link_call(m->link, MSG_home_lock, &req, &rd);
}

static void take(struct mirror *m, struct mirrored *l)
{
	int r = ask_home(m, l);

	if (!r && l->pin < 0 && !held_shares_directory_lock(&l->fd) && l->fd.dev == m->homefs)
		l->pin = open(HELD_PATH(&l->fd), O_PATH | O_CLOEXEC);
	if (r && l->pin >= 0)
		close(TAKE_FD(l->pin));
	l->due_ns = r == -EAGAIN ? 0 : clock_ns(CLOCK_MONOTONIC) + RENEW_NS;
	/* Nobody at home can lock a file that is not there. */
	l->refusals = r && r != -ENOENT && r != -ENOTDIR ? l->refusals + 1 : 0;
	if (l->refusals >= REFUSALS_TO_REPORT && !l->is_reported && is_still_held(l))
		report(l, r);
}

static void drop(struct mirror *m, struct mirrored *l)
{
	struct wire_reader rd;

	home_link_call(m->link, MSG_home_unlock, &(struct msg_home_unlock_req){ l->id }, &rd);
	cleanup_close_p(&l->pin);
	l->id = 0;
}

/* BUSY is the layers' directory, which is locked for as long as home may hold a lock. */
static void update_home(struct mirror *m, int busy)
{
	bool has_locks = false;

	FOREACH_LOCK(m, l) {
		if (l->id && !l->is_seen)
			drop(m, l);
		has_locks |= l->id != 0;
	}
	flock(busy, has_locks ? LOCK_SH : LOCK_UN);
	FOREACH_LOCK(m, l)
		if (l->id && l->due_ns <= clock_ns(CLOCK_MONOTONIC))
			take(m, l);
}

static void take_first_locks(struct mirror *m, pid_t job, int busy, int answer)
{
	bool has_all;

	scan_job(m, job);
	update_home(m, busy);
	has_all = !m->is_full;
	FOREACH_LOCK(m, l)
		has_all &= !l->id || !l->refusals;
	if (has_all && write(answer, "", 1) < 0)
		log_warn("home", "the move has not waited for the job's locks: %s",
			 strerror(errno));
	close(answer);
}

int lock_mirror_serve(pid_t job, uint64_t homefs, int layers, struct home_link *link,
		      const struct mirror_checks *checks, int answer)
{
	_cleanup_close_ int pidfd = unix_pidfd_open(job);
	_cleanup_close_ int busy = openat(layers, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_cleanup_close_ int only = openat(layers, ONLY_ONE, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
	_cleanup_close_ int timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
	_cleanup_free_ struct mirror *m = calloc(1, sizeof(*m));
	uint64_t check_ns = clock_ns(CLOCK_MONOTONIC) + CHECK_NS;

	if (pidfd < 0)
		return 0; /* The job has ended. */
	if (busy < 0 || timer < 0 || !m)
		return -errno;
	if (flock(only, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK)
		return 0;
	m->homefs = homefs;
	m->link = link;
	m->checks = checks;
	if (answer >= 0)
		take_first_locks(m, job, busy, answer);
	/* After the job's end, home releases the locks with the connection. */
	while (poll(&(struct pollfd){ .fd = pidfd, .events = POLLIN }, 1, 0) <= 0) {
		uint64_t start_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID), pause_ns;
		struct itimerspec pause = { 0 };

		scan(m, job);
		pause_ns = PAUSE_PER_SCAN * (clock_ns(CLOCK_THREAD_CPUTIME_ID) - start_ns);
		pause_ns = MIN(MAX(pause_ns, PAUSE_MIN_NS), PAUSE_MAX_NS);
		update_home(m, busy);
		if (clock_ns(CLOCK_MONOTONIC) >= check_ns) {
			scan_mappings(m);
			check_ns = check_job(m, job);
		}
		pause.it_value = nsec_to_timespec(pause_ns);
		timerfd_settime(timer, 0, &pause, NULL);
		home_link_wait(link, timer);
	}
	tree_release(&m->tree);
	return 0;
}

void lock_mirror_await_release(int layers)
{
	_cleanup_close_ int busy = openat(layers, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	/* Children that outlive the first process may keep their locks. */
	for (int ms = 0; busy >= 0 && ms < RELEASE_WAIT_MS; ms += 10) {
		if (!flock(busy, LOCK_EX | LOCK_NB))
			return;
		usleep(10000);
	}
}
