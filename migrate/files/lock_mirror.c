/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/lock_mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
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
#include "migrate/files/lock_opens.h"
#include "migrate/files/private.h"
#include "migrate/process/held_locks.h"
#include "migrate/process/tell_user.h"
#include "migrate/process/tree.h"

#define MS UINT64_C(1000000)
#define PAUSE_MIN_NS (100 * MS)
#define PAUSE_MAX_NS (1000 * MS)
#define PAUSE_PER_SCAN 100 /* A job with many descriptors is polled less often. */
#define RENEW_NS (1000 * MS) /* Home loses the locks with the connection. */
#define RELEASE_WAIT_MS 2000
#define RESERVE_NS (1000 * MS) /* from the job's open(2) to its request for the lock */
#define RESERVED_MAX 8
/* Another moved job may have a reservation, or its mirror may not have seen its unlock yet. */
#define REFUSED_MAX_NS (RESERVE_NS + 2 * PAUSE_MAX_NS)
#define CHECK_NS (2000 * MS)
#define WARNINGS_MAX 16
#define ONLY_ONE "home-mirror" /* in the layers; the job's mirror has its lock */

struct mirrored {
	uint32_t id; /* 0: the slot is free */
	struct held fd; /* a descriptor or a mapping that holds the lock */
	struct held_lock lock;
	bool is_seen; /* in the current scan */
	bool is_reported;
	bool is_reserved; /* the job has not taken it; `fd` has only the file */
	bool is_open; /* the current scan has found a descriptor of the file */
	int shadow; /* holds the lock here while home refuses the reservation. Else -1. */
	uint64_t opened_ns; /* when the job's last open(2) or its wait for home ended, or 0 */
	uint64_t refused_ns; /* since when home refuses the job's lock, or 0 */
	uint64_t due_ns;
	int pin; /* While home has the lock, the job's file: so the plan refuses a move. Else -1. */
};

struct mirror {
	pid_t job;
	int layers;
	int busy; /* the layers' directory, which is locked for as long as home may hold a lock */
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
static uint64_t check_job(struct mirror *m)
{
	const struct mirror_check check = { m, m->homefs, m->link };
	const uint64_t start_ns = clock_ns(CLOCK_MONOTONIC);
	_cleanup_tree_ struct tree t = { 0 };

	for (size_t i = 1, nr = tree_read(&t, m->job) ? 0 : t.nr; i < nr; i++)
		m->checks->process(&check, t.procs[i].pid);
	return start_ns + MIN(CHECK_NS + PAUSE_PER_SCAN * (clock_ns(CLOCK_MONOTONIC) - start_ns),
			      15 * CHECK_NS);
}

/* ---- the job's locks ---- */

static bool is_same_kind(const struct mirrored *l, const struct held *fd, bool is_flock)
{
	return l->id && l->fd.ino == fd->ino && !strcmp(l->fd.link, fd->link) &&
	       l->lock.is_flock == is_flock;
}

static bool is_same_lock(const struct held_lock *a, const struct held_lock *b)
{
	return a->is_exclusive == b->is_exclusive && a->start == b->start && a->len == b->len;
}

/* NULL: the table is full. */
static struct mirrored *add(struct mirror *m, const struct held *fd, const struct held_lock *lock)
{
	FOREACH_LOCK(m, l) {
		if (l->id)
			continue;
		*l = (struct mirrored){
			.id = ++m->last_id, .fd = *fd, .lock = *lock, .shadow = -1, .pin = -1
		};
		return l;
	}
	return NULL;
}

/* A reservation becomes the job's lock without a gap, because home knows both by one id. */
static int note_lock(void *ctx, const struct held *fd, const struct held_lock *lock)
{
	struct mirror *m = ctx;
	struct mirrored *found = NULL;

	if (m->checks->guards_contents(fd->link, lock->start, lock->len))
		return 0;
	FOREACH_LOCK(m, l)
		if (is_same_kind(l, fd, lock->is_flock) &&
		    (l->is_reserved ? !found : is_same_lock(&l->lock, lock)))
			found = l;
	found = found ?: add(m, fd, lock);
	if (found && found->is_reserved) {
		cleanup_close_p(&found->shadow);
		*found = (struct mirrored){
			.id = found->id, .lock = *lock, .shadow = -1, .pin = -1
		};
	}
	if (found && (!found->is_seen || found->fd.kind == HELD_MAP))
		found->fd = *fd;
	if (found)
		found->is_seen = true;
	else if (!m->is_full)
		tell_user(
			"home", fd->pid,
			"the lock on %s does not exclude processes on the home node, because only "
			"%d such locks of a job do; keep the lock files on /cluster",
			ESCAPED_PATH(fd->link), HOME_LOCKS_MAX);
	m->is_full |= !found;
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
		FOREACH_LOCK(m, l)
			l->is_open |= l->id && !strcmp(l->fd.link, path);
		if (path[0] == '/' &&
		    held_locks(&(struct held){ .pid = pid, .fd = atoi(e->d_name) }, NULL, NULL) &&
		    held_fd(pid, atoi(e->d_name), &fd) && fd.has_advisory_lock && fd.nlink &&
		    !strcmp(fd.link, path) && is_kept_by_this_node(m, &fd))
			held_locks(&fd, note_lock, m);
	}
}

static void scan_job(struct mirror *m)
{
	for (size_t i = 1, nr = tree_read(&m->tree, m->job) ? 0 : m->tree.nr; i < nr; i++)
		scan_process(m, m->tree.procs[i].pid);
}

/* A scan misses a lock that passes from one process or descriptor to another just then. */
static void scan(struct mirror *m)
{
	const uint64_t run_ns = tree_run_ns(&m->tree);
	bool has_lost = false;

	if (m->tree.nr && run_ns == m->run_ns)
		return;
	m->run_ns = run_ns;
	FOREACH_LOCK(m, l) {
		l->is_seen &= l->fd.kind == HELD_MAP;
		l->is_open = false;
	}
	scan_job(m);
	FOREACH_LOCK(m, l)
		has_lost |= l->id && !l->is_seen && !l->is_reserved;
	if (has_lost)
		scan_job(m);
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

/* Parents come first in the tree, so no script goes on to its next command. */
static void kill_job(const struct mirror *m, const struct mirrored *l)
{
	tell_user(
		"home", l->fd.pid,
		"the job is killed, because it has got the lock on %s while a process of its home "
		"node holds it: keep the lock file on /cluster",
		ESCAPED_PATH(l->fd.link));
	for (size_t i = 1; i < m->tree.nr; i++)
		if (!tree_runs(m->tree.procs[i].pid, "cfs-job"))
			kill(m->tree.procs[i].pid, SIGKILL);
}

static void report(struct mirrored *l, int error)
{
	char text[ESCAPE_SIZE(PATH_MAX) + 256];

	snprintf(text, sizeof(text),
		 "the lock on %s does not exclude processes on the home node: %s; "
		 "keep the lock file on /cluster",
		 ESCAPED_PATH(l->fd.link), strerror(-error));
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

static bool is_taken(int status)
{
	return status == -EAGAIN || status == -EBUSY;
}

static void unlock_home(struct mirror *m, const struct mirrored *l)
{
	struct wire_reader rd;

	home_link_call(m->link, MSG_home_unlock, &(struct msg_home_unlock_req){ l->id }, &rd);
}

/* A home node of version 0.4.0 does not narrow a reservation, which then covers L's range too. */
static int ask_beside_others(struct mirror *m, const struct mirrored *l)
{
	const int r = ask_home(m, l);

	if (r != -EAGAIN || l->lock.is_flock)
		return r;
	FOREACH_LOCK(m, other) {
		if (other == l || !other->is_seen || !is_same_kind(other, &l->fd, false))
			continue;
		unlock_home(m, other);
		ask_home(m, other);
	}
	return ask_home(m, l);
}

static void take(struct mirror *m, struct mirrored *l)
{
	const int r = ask_beside_others(m, l);
	const uint64_t now = clock_ns(CLOCK_MONOTONIC);

	if (!r && l->pin < 0 && !held_shares_directory_lock(&l->fd) && l->fd.dev == m->homefs)
		l->pin = open(HELD_PATH(&l->fd), O_PATH | O_CLOEXEC);
	if (r && l->pin >= 0)
		close(TAKE_FD(l->pin));
	l->due_ns = is_taken(r) ? 0 : now + RENEW_NS;
	/* Nobody at home can lock a file that is not there. */
	l->refused_ns = r && r != -ENOENT && r != -ENOTDIR ? l->refused_ns ?: now : 0;
	if (!l->refused_ns || (r != -EAGAIN && now - l->refused_ns < REFUSED_MAX_NS) ||
	    !is_still_held(l))
		return;
	if (is_taken(r) && !tree_is_held(l->fd.pid))
		kill_job(m, l);
	else if (!is_taken(r) && !l->is_reported)
		report(l, r);
}

static void drop(struct mirror *m, struct mirrored *l)
{
	unlock_home(m, l);
	cleanup_close_p(&l->pin);
	cleanup_close_p(&l->shadow);
	l->id = 0;
}

/* ---- reservations ---- */

static void lift_shadow(struct mirrored *l)
{
	cleanup_close_p(&l->shadow);
	l->shadow = -1;
}

/* Opens the job's file in a way that no open of the job waits for. The descriptor or -errno. */
static int open_shadow(const struct mirror *m, const struct mirrored *l)
{
	const bool is_dir = S_ISDIR(l->fd.mode);
	_cleanup_close_ int at = is_dir ? private_root(m->job) :
					  private_open(m->layers, l->fd.link + 1, O_PATH);

	return is_dir ? private_open(at, l->fd.link + 1, O_RDONLY | O_DIRECTORY) :
			private_reopen(at, l->lock.is_flock ? O_RDONLY : O_RDWR);
}

/* Locks the whole file in the job's kernel. False: the job has a lock that conflicts. */
static bool cast_shadow(const struct mirror *m, struct mirrored *l, bool is_exclusive)
{
	const struct flock whole = { .l_type = is_exclusive ? F_WRLCK : F_RDLCK };

	if (l->shadow < 0)
		l->shadow = open_shadow(m, l);
	if (l->lock.is_flock ? flock(l->shadow, (is_exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB) :
			       fcntl(l->shadow, F_OFD_SETLK, &whole))
		lift_shadow(l);
	return l->shadow >= 0;
}

/* Afterwards the job can take only a lock that home holds for it. 0, or why home holds none. */
static int reserve(struct mirror *m, struct mirrored *l)
{
	int r;

	l->lock.is_exclusive = true;
	r = ask_home(m, l);
	l->opened_ns = clock_ns(CLOCK_MONOTONIC);
	if (!is_taken(r)) {
		lift_shadow(l);
		return r;
	}
	l->lock.is_exclusive = false;
	r = ask_home(m, l);
	l->lock.is_exclusive = r;
	cast_shadow(m, l, r);
	return r;
}

/* Until the first pause has passed, the job may not have its descriptor yet. */
static bool is_awaited(const struct mirrored *l)
{
	return clock_ns(CLOCK_MONOTONIC) - l->opened_ns < (l->is_open ? RESERVE_NS : PAUSE_MIN_NS);
}

/* A scan comes first, because the job may have taken the oldest one. */
static void limit_reservations(struct mirror *m)
{
	struct mirrored *oldest = NULL;
	size_t nr = 0;

	FOREACH_LOCK(m, l) {
		if (!l->id || !l->is_reserved || l->shadow >= 0)
			continue;
		nr++;
		if (!oldest || l->opened_ns < oldest->opened_ns)
			oldest = l;
	}
	if (nr >= RESERVED_MAX)
		scan(m);
	if (nr >= RESERVED_MAX && oldest->is_reserved)
		drop(m, oldest);
}

/* False: home has no such file, or does not answer. */
static bool prepare_lock(struct mirror *m, const struct held *file, bool is_flock)
{
	const struct held_lock whole = { .is_flock = is_flock, .is_exclusive = true };
	struct mirrored *found = NULL;
	int r;

	FOREACH_LOCK(m, l)
		if (is_same_kind(l, file, is_flock))
			found = l;
	if (found)
		scan(m);
	/* Unless the job still has the lock, those who wait at home get their turn. */
	if (found && (found->is_seen || !cast_shadow(m, found, true))) {
		found->opened_ns = clock_ns(CLOCK_MONOTONIC);
		return true;
	}
	if (found) {
		unlock_home(m, found);
		cleanup_close_p(&found->pin);
		found->pin = -1;
		found->lock = whole;
	} else {
		limit_reservations(m);
		found = add(m, file, &whole);
	}
	if (!found)
		return false;
	found->is_reserved = found->is_open = true;
	flock(m->busy, LOCK_SH);
	r = reserve(m, found);
	if (r && !is_taken(r))
		found->id = 0;
	return found->id;
}

static void prepare_open(void *ctx, const struct held *file)
{
	if (prepare_lock(ctx, file, true) && S_ISREG(file->mode))
		prepare_lock(ctx, file, false);
}

/* ---- the loop ---- */

static void update_home(struct mirror *m)
{
	bool has_locks = false;

	FOREACH_LOCK(m, l) {
		if (l->id && !l->is_seen && !is_awaited(l) && !(l->shadow >= 0 && l->is_open))
			drop(m, l);
		has_locks |= l->id != 0;
	}
	flock(m->busy, has_locks ? LOCK_SH : LOCK_UN);
	FOREACH_LOCK(m, l) {
		if (l->id && l->is_seen && l->due_ns <= clock_ns(CLOCK_MONOTONIC))
			take(m, l);
		if (!l->id || l->shadow < 0 || !l->is_open)
			continue;
		/* A home node of version 0.4.0 does not change a lock that it holds. */
		if (!l->lock.is_exclusive)
			unlock_home(m, l);
		reserve(m, l);
	}
}

static void take_first_locks(struct mirror *m, int answer)
{
	bool has_all;

	scan_job(m);
	update_home(m);
	has_all = !m->is_full;
	FOREACH_LOCK(m, l)
		has_all &= !l->id || !l->refused_ns;
	if (has_all && write(answer, "", 1) < 0)
		log_warn("home", "the move has not waited for the job's locks: %s",
			 strerror(errno));
	close(answer);
}

static void serve_opens(struct mirror *m, const struct lock_opens *opens, uint64_t pause_ns)
{
	const uint64_t end_ns = clock_ns(CLOCK_MONOTONIC) + pause_ns;

	for (uint64_t now; (now = clock_ns(CLOCK_MONOTONIC)) < end_ns;) {
		home_link_wait_for(m->link, opens->ready, (int)((end_ns - now) / MS) + 1);
		lock_opens_serve(opens, prepare_open, m);
	}
}

int lock_mirror_serve(pid_t job, uint64_t homefs, int layers, struct home_link *link,
		      const struct mirror_checks *checks, int answer)
{
	_cleanup_close_ int pidfd = unix_pidfd_open(job);
	_cleanup_close_ int busy = openat(layers, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_cleanup_close_ int only = openat(layers, ONLY_ONE, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
	_cleanup_free_ struct mirror *m = calloc(1, sizeof(*m));
	uint64_t check_ns = clock_ns(CLOCK_MONOTONIC) + CHECK_NS;
	struct lock_opens opens = { -1, -1, -1 };
	int r;

	if (pidfd < 0)
		return 0; /* The job has ended. */
	if (busy < 0 || !m)
		return -errno;
	if (flock(only, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK)
		return 0;
	m->job = job;
	m->layers = layers;
	m->busy = busy;
	m->homefs = homefs;
	m->link = link;
	m->checks = checks;
	r = lock_opens_watch(job, layers, &opens);
	if (r)
		log_warn("home", "cannot watch the job's opens in /dev/shm: %s", strerror(-r));
	take_first_locks(m, answer);
	/* After the job's end, home releases the locks with the connection. */
	while (poll(&(struct pollfd){ .fd = pidfd, .events = POLLIN }, 1, 0) <= 0) {
		uint64_t start_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID), pause_ns;

		scan(m);
		pause_ns = PAUSE_PER_SCAN * (clock_ns(CLOCK_THREAD_CPUTIME_ID) - start_ns);
		update_home(m);
		if (clock_ns(CLOCK_MONOTONIC) >= check_ns) {
			scan_mappings(m);
			check_ns = check_job(m);
		}
		serve_opens(m, &opens, MIN(MAX(pause_ns, PAUSE_MIN_NS), PAUSE_MAX_NS));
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
