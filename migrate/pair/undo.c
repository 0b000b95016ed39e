/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each call does its work through every mount. All steps are repeatable, so two mounts do no harm.
 */
#include "migrate/pair/undo.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/config/junction.h"
#include "cluster/local/barrier.h"
#include "cluster/local/pidns.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "migrate/pair/open_files.h"
#include "migrate/pair/undo_mounts.h"

struct call {
	const struct undo_log *log;
	uint64_t epoch;
	struct undo_state state; /* as it was before the call */
	const struct mounts *all;
	const struct mounts_entry *mount; /* the one whose turn it is */
	bool has_mount, has_log;
	char cause[UNDO_REASON_MAX]; /* empty: the error number says it */
};

static const char *cause_of(int err)
{
	switch (err) {
	case -ENOENT:
		return "its undo log has ended or is lost";
	case -ESRCH:
		return "the job has ended";
	case -EEXIST:
		return "the job has an undo log already";
	case -ERANGE:
		return "its undo log is past that epoch";
	case -EAGAIN:
		return "one of its changes still waits for a server; see cfs status";
	case -EOPNOTSUPP:
		return "the cluster or a mount is of an earlier release; run cfs upgrade";
	case UNDO_FENCED:
		return "another node has taken the job over";
	default:
		return strerror(-err);
	}
}

static int finish(const struct call *c, int r, const char *what, char *ret_reason)
{
	if (r < 0)
		format_line(ret_reason, UNDO_REASON_MAX, "cannot %s: %s", what,
			    *c->cause ? c->cause : cause_of(r));
	return r;
}

/* A mount whose daemon has ended for good can change nothing. */
static int for_each_mount(struct call *c, int (*fn)(struct call *c))
{
	_cleanup_mounts_ struct mounts all = { 0 };
	int r = mounts_read(&all, 0);

	c->all = &all;
	for (size_t i = 0; !r && i < all.nr; i++) {
		c->mount = &all.v[i];
		if (!undo_mounts_selects(&all, c->mount, c->log->cfs_type))
			continue;
		c->has_mount = true;
		r = fn(c);
		r = r == -ENOTCONN ? 0 : r;
	}
	c->all = NULL;
	return r;
}

static int ask(const struct call *c, enum undo_verb verb, uint32_t fs,
	       struct undo_answer *ret_answer)
{
	return undo_mounts_ask(c->mount->dir,
			       (struct undo_command){ verb, c->log->id, fs, c->epoch }, ret_answer);
}

static int report_conflict(struct call *c, uint32_t fs, uint64_t ino)
{
	struct undo_answer a;

	if (undo_mounts_ask(c->mount->dir, (struct undo_command){ UNDO_PATH, c->log->id, fs, ino },
			    &a) < 0)
		snprintf(a.path, sizeof(a.path), "or removed inode %" PRIu64 " below %s",
			 junction_st_ino(fs, ino), c->mount->dir);
	snprintf(c->cause, sizeof(c->cause), "another program has changed %s since the job did",
		 a.path);
	return -EBUSY;
}

/* ESTALE: the filesystem has been destroyed, and its part of the log with it. */
static int ask_each(struct call *c, enum undo_verb verb, const struct wire_u32s *filesystems)
{
	for (size_t i = 0; i < filesystems->n; i++) {
		struct undo_answer a = { 0 };
		int r = ask(c, verb, filesystems->v[i], &a);

		if (a.conflict)
			return report_conflict(c, filesystems->v[i], a.conflict);
		if (r < 0 && r != -ESTALE)
			return r;
	}
	return 0;
}

static int refuse_external(struct call *c)
{
	const struct mounts_entry *e = undo_mounts_external(c->all, c->log->cfs_type);

	if (e)
		snprintf(c->cause, sizeof(c->cause),
			 "%s is an external filesystem, where changes cannot be undone; give it "
			 "the option ro",
			 e->dir);
	return e ? -EXDEV : 0;
}

/* ---- beginning ---- */

/* The file is written before the mounts are listed, so that no new daemon misses the job. */
static int create_state(uint64_t log, pid_t job)
{
	_cleanup_close_ int fd = -1;
	struct undo_state state;
	struct pidns ns;
	int r = log ? pidns_open((uint32_t)job, &ns) : -EINVAL;

	if (r < 0)
		return r == -ENOENT ? -ESRCH : r;
	state = (struct undo_state){ .pid = (uint64_t)job, .pidns = ns.ino };
	close(ns.fd);
	/* The open reports what goes wrong here. */
	mkdir("/run/cfs", 0755);
	mkdir(UNDO_DIR, 0700);
	fd = undo_state_open(log, O_WRONLY | O_CREAT | O_EXCL);
	return fd < 0 ? fd : file_write_all(fd, &state, sizeof(state), 0);
}

static int begin_mount(struct call *c)
{
	int r = refuse_external(c);

	if (!r)
		r = ask(c, UNDO_ATTACH, 0, NULL);
	return r < 0 ? r : ask(c, UNDO_OPEN, JUNCTION_ROOT_FS, NULL);
}

static int detach_mount(struct call *c)
{
	ask(c, UNDO_DETACH, 0, NULL);
	return 0;
}

static int detach(struct call *c)
{
	undo_state_remove(c->log->id);
	return for_each_mount(c, detach_mount);
}

int undo_begin(const struct undo_log *log, pid_t job, char ret_reason[UNDO_REASON_MAX])
{
	struct call c = { .log = log };
	int r = create_state(log->id, job);

	if (!r) {
		r = for_each_mount(&c, begin_mount);
		if (r < 0)
			detach(&c);
	}
	return finish(&c, r, "record the job's changes of files", ret_reason);
}

/* ---- epochs ---- */

static int advance_state(struct call *c)
{
	_cleanup_close_ int fd = undo_state_open(c->log->id, O_RDWR);

	if (fd < 0)
		return fd;
	if (read(fd, &c->state, sizeof(c->state)) != sizeof(c->state))
		return -EIO;
	if (c->epoch <= c->state.mark)
		return -ERANGE;
	return file_write_all(fd, &c->epoch, sizeof(c->epoch), offsetof(struct undo_state, mark));
}

static int mark_mount(struct call *c)
{
	int r = refuse_external(c);

	if (!r && !c->state.mark)
		r = open_files_adopt(c->log->id, (uint32_t)c->state.pid, c->mount->dev);
	if (r < 0)
		return r;
	for (int ms = 0; (r = ask(c, UNDO_MARK, 0, NULL)) == -EAGAIN && ms < BARRIER_MS; ms++)
		usleep(1000);
	return r;
}

int undo_mark(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX])
{
	struct call c = { .log = log, .epoch = epoch };
	int r = advance_state(&c);

	if (!r)
		r = for_each_mount(&c, mark_mount);
	return finish(&c, r, "record the job's changes of files", ret_reason);
}

static int forget_mount(struct call *c)
{
	struct undo_answer a;
	int r = ask(c, UNDO_LIST, 0, &a);

	return r < 0 ? r : ask_each(c, UNDO_FORGET, &a.filesystems);
}

int undo_forget(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX])
{
	struct call c = { .log = log, .epoch = epoch };

	return finish(&c, for_each_mount(&c, forget_mount), "drop the job's old undo records",
		      ret_reason);
}

static int finish_check(const struct call *c, int r, char *ret_reason)
{
	if (r == -EBUSY)
		format_line(ret_reason, UNDO_REASON_MAX,
			    "%s, so a takeover cannot undo the job's change: give the job files "
			    "that only it writes",
			    c->cause);
	return r;
}

static int check_own_mount(struct call *c)
{
	struct call whole = *c;
	struct undo_answer a;
	int r = ask(c, UNDO_LIST, 0, &a);

	whole.epoch = 0;
	r = r < 0 ? r : ask_each(&whole, UNDO_CHECK, &a.filesystems);
	memcpy(c->cause, whole.cause, sizeof(c->cause));
	return r;
}

int undo_check_own(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX])
{
	struct call c = { .log = log, .epoch = epoch };

	return finish_check(&c, for_each_mount(&c, check_own_mount), ret_reason);
}

/* ---- takeover and end ---- */

/* To forget nothing is the way to read the root's list. */
static int check_mount(struct call *c)
{
	struct undo_answer root;
	int r = undo_mounts_ask(c->mount->dir,
				(struct undo_command){ UNDO_FORGET, c->log->id, JUNCTION_ROOT_FS },
				&root);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	return ask_each(c, UNDO_CHECK, &root.filesystems);
}

int undo_check(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX])
{
	struct call c = { .log = log, .epoch = epoch };

	return finish_check(&c, for_each_mount(&c, check_mount), ret_reason);
}

/* The root's fence makes its list final. A mount that has no such log is of another cluster. */
static int roll_back_mount(struct call *c)
{
	struct undo_answer root;
	int r = ask(c, UNDO_FENCE, JUNCTION_ROOT_FS, &root);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	r = ask_each(c, UNDO_FENCE, &root.filesystems);
	if (!r)
		r = ask_each(c, UNDO_CHECK, &root.filesystems);
	if (!r)
		r = ask_each(c, UNDO_REVERT, &root.filesystems);
	c->has_log |= !r;
	return r;
}

int undo_roll_back(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX])
{
	struct call c = { .log = log, .epoch = epoch };
	int r = for_each_mount(&c, roll_back_mount);

	if (!r && c.has_mount && !c.has_log)
		r = -ENOENT;
	return finish(&c, r, "roll the job's files back", ret_reason);
}

static int remove_part(const struct call *c, uint32_t fs)
{
	int r = ask(c, UNDO_REMOVE, fs, NULL);

	return r == -ENOENT || r == -ESTALE ? 0 : r;
}

/* The root's part goes last, because a repeated call needs its list. */
static int end_mount(struct call *c)
{
	struct undo_answer root;
	int r = ask(c, UNDO_CLOSE, JUNCTION_ROOT_FS, &root);

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	for (size_t i = 0; !r && i < root.filesystems.n; i++)
		if (root.filesystems.v[i] != JUNCTION_ROOT_FS)
			r = remove_part(c, root.filesystems.v[i]);
	return r < 0 ? r : remove_part(c, JUNCTION_ROOT_FS);
}

int undo_end(const struct undo_log *log, char ret_reason[UNDO_REASON_MAX])
{
	struct call c = { .log = log };
	int r = detach(&c);

	if (!r)
		r = for_each_mount(&c, end_mount);
	return finish(&c, r, "remove the job's undo log", ret_reason);
}

void undo_stop(const struct undo_log *log)
{
	detach(&(struct call){ .log = log });
}
