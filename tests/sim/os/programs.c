/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Programs on the mounts, and what must be true of the answers they get.
 *
 * Either names come and go, and the oracle checks the whole history at the end. Or contents change, and each program
 * knows at once what it must find: what another has announced outside of the filesystem, after its system call returned.
 */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/os/oracle.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/syscalls.h"

enum { FILES = 4, GROW_MAX = 16000, HURRY_US = 4000 };

struct programs {
	uint64_t announced[FILES]; /* what was written to file I */
	uint64_t grown[FILES];	   /* how long growing file I is */
	unsigned nr_running, nr_users;
};

static bool is_in_a_hurry(const struct machine *m)
{
	const struct run *r = m->run;

	return r->sim.world.now < r->hurry_until && (!r->learning || r->looker == m);
}

static bool only_looks(const struct machine *m)
{
	return is_in_a_hurry(m) && m->run->looker == m;
}

/* Between two calls. */
static void rest(struct machine *m)
{
	const struct scenario *sc = &m->run->scenario;
	struct world *w = m->p.w;
	uint64_t until = w->now + world_between(w, 10, is_in_a_hurry(m) ? HURRY_US : sc->pause_us);

	m->run->nr_calls++;
	while (sc->ambush && until > w->now + HURRY_US && !is_in_a_hurry(m))
		task_sleep(HURRY_US);
	if (until > w->now)
		task_sleep(is_in_a_hurry(m) && until > w->now + HURRY_US ? world_between(w, 10, HURRY_US) : until - w->now);
}

/* ---- names ---- */

/* Makes the call that OP says. */
static int call(struct kernel *k, struct check_op *op)
{
	struct fuse_attr attr = { 0 };
	char name[8], to[8];
	uint64_t same;
	int r;

	snprintf(name, sizeof(name), "n%u", op->name);
	snprintf(to, sizeof(to), "n%u", op->to);
	switch ((int)op->kind) {
	case OP_LOOKUP:
		r = sys_stat(k, SYS_ROOT, name, &attr);
		op->ret_ino = attr.ino;
		return r;
	case OP_CREATE:
		r = sys_open(k, SYS_ROOT, name, O_RDWR | O_CREAT | O_EXCL);
		if (r >= 0)
			op->ret_ino = sys_ino(k, r);
		return r;
	case OP_UNLINK:
		return sys_unlink(k, SYS_ROOT, name);
	default:
		do
			r = sys_rename(k, SYS_ROOT, name, SYS_ROOT, to, &same);
		while (same);
		return r;
	}
}

static void change_names(void *arg)
{
	static const enum op_kind kinds[] = { OP_LOOKUP, OP_LOOKUP, OP_CREATE, OP_UNLINK, OP_RENAME };
	struct machine *m = arg;
	struct world *w = m->p.w;

	while (!m->run->over) {
		struct check_op *op = oracle_call(m->daemon.proc, kinds[world_between(w, 0, only_looks(m) ? 1 : 4)]);
		int r;

		op->name = (uint32_t)world_between(w, 0, CHECK_NAMES - 1);
		op->to = (op->name + 1 + (uint32_t)world_between(w, 0, CHECK_NAMES - 2)) % CHECK_NAMES;
		r = call(m->p.kernel, op);
		op->status = r < 0 ? r : 0;
		/* A name that comes and goes can meet stat(2) twice between its two requests, and the kernel asks again
		   only once: known, and over when the kernel keeps names. */
		if (op->kind != OP_LOOKUP || r != -ESTALE)
			oracle_answer(op);
		if (op->kind == OP_CREATE && r >= 0)
			sys_close(m->p.kernel, r);
		rest(m);
	}
	m->run->programs->nr_running--;
}

/* ---- contents ---- */

static int open_patiently(struct machine *m, const char *name, int flags)
{
	int fd;

	while ((fd = sys_open(m->p.kernel, SYS_ROOT, name, flags)) < 0)
		rest(m);
	return fd;
}

/* Each file has one machine that changes it. */
static bool is_writer(const struct machine *m, unsigned file)
{
	return file % m->run->scenario.nr_machines == m->number;
}

/* For reading alone now and then: those never need a token for stores. */
static void open_files(struct machine *m, const char *kind, int fd[FILES])
{
	for (unsigned i = 0; i < FILES; i++) {
		char name[16];

		snprintf(name, sizeof(name), "%s%u", kind, i);
		fd[i] = open_patiently(m, name, (is_writer(m, i) || world_chance(m->p.w, 500000) ? O_RDWR : O_RDONLY) | O_CREAT);
	}
}

/*
 * By read(2) or from a mapping. A mapping asks nobody: while its mount daemon stands still or is cut off it keeps what it
 * has, so it is tried only where neither happens.
 */
static int look(struct machine *m, int fd, void *buf, unsigned len, unsigned off, const char **ret_how)
{
	const struct scenario *sc = &m->run->scenario;
	bool mapped = !sc->cuts && !sc->freezes && !sc->kills && !sc->ambush && world_chance(m->p.w, 500000);

	*ret_how = mapped ? "loads" : "reads";
	return mapped ? sys_peek(m->p.kernel, fd, buf, len, off) : sys_read(m->p.kernel, fd, buf, len, off);
}

/* Files overwritten in place, looked at through descriptors held open. */
static void use_held_files(void *arg)
{
	struct machine *m = arg;
	struct run *r = m->run;
	int fd[FILES];

	open_files(m, "held", fd);
	while (!r->over) {
		unsigned i = (unsigned)world_between(m->p.w, 0, FILES - 1);
		uint64_t announced = r->programs->announced[i], v = announced + 1, got = 0;
		const char *how;

		if (is_writer(m, i) && !only_looks(m)) {
			sys_write(m->p.kernel, fd[i], &v, sizeof(v), 0);
			r->programs->announced[i] = v;
			if (r->scenario.disks && world_chance(m->p.w, 100000))
				sys_fsync(m->p.kernel, fd[i]);
		} else if (announced && (look(m, fd[i], &got, sizeof(got), 0, &how) < 0 || got < announced)) {
			sim_fail(&r->sim, "%s %s %" PRIu64 " from held%u, %" PRIu64 " was announced", m->name, how, got, i,
				 announced);
		}
		rest(m);
	}
	r->programs->nr_running--;
}

/* Files that grow by a few bytes at a time, looked at where they end. */
static void use_growing_files(void *arg)
{
	struct machine *m = arg;
	struct run *r = m->run;
	int fd[FILES];

	open_files(m, "growing", fd);
	while (!r->over) {
		unsigned i = (unsigned)world_between(m->p.w, 0, FILES - 1);
		uint64_t end = r->programs->grown[i], word = end + 1, got = 0;
		const char *how;

		if (is_writer(m, i) && !only_looks(m) && end < GROW_MAX) {
			sys_write(m->p.kernel, fd[i], &word, sizeof(word), (unsigned)end);
			r->programs->grown[i] = end + sizeof(word);
		} else if (end && !is_writer(m, i) &&
			   (look(m, fd[i], &got, sizeof(got), (unsigned)(end - sizeof(got)), &how) != sizeof(got) ||
			    got != end - sizeof(got) + 1)) {
			sim_fail(&r->sim, "%s %s %" PRIu64 " at the end of growing%u, which has %" PRIu64 " bytes", m->name, how,
				 got, i, end);
		}
		rest(m);
	}
	r->programs->nr_running--;
}

/* ---- files of users who have limits (quotas.c): errors are looked at there ---- */

static void use_quota(void *arg)
{
	static const uint8_t page[4096];
	struct machine *m = arg;
	struct run *r = m->run;
	struct kernel *k = m->p.kernel;
	unsigned user = r->programs->nr_users++ % QUOTA_USERS;

	task_set_user(QUOTA_FIRST_USER + user);
	while (!r->over) {
		char name[16];
		int fd = -1;

		snprintf(name, sizeof(name), "user%u.%u", user, (unsigned)world_between(m->p.w, 0, FILES + 1));
		if (r->quotas_are_set && world_chance(m->p.w, 300000))
			sys_unlink(k, SYS_ROOT, name);
		else if (r->quotas_are_set)
			fd = sys_open(k, SYS_ROOT, name, O_RDWR | O_CREAT);
		if (fd >= 0) {
			sys_write(k, fd, page, sizeof(page), (unsigned)world_between(m->p.w, 0, 3) * sizeof(page));
			sys_close(k, fd);
		}
		rest(m);
	}
	r->programs->nr_running--;
}

/* ---- all ---- */

void programs_init(struct run *r)
{
	r->programs = calloc(1, sizeof(*r->programs));
	assert(r->programs);
}

bool programs_are_over(const struct run *r)
{
	return !r->programs->nr_running;
}

void programs_start(struct machine *m)
{
	m->run->programs->nr_running += 2;
	if (m->run->scenario.names) {
		task_start(&m->p, change_names, m);
		task_start(&m->p, change_names, m);
	} else if (m->run->scenario.quotas) {
		quotas_start(m);
		task_start(&m->p, use_quota, m);
		task_start(&m->p, use_quota, m);
	} else {
		task_start(&m->p, use_held_files, m);
		task_start(&m->p, use_growing_files, m);
	}
}
