/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-deputy: for each process that went to another node one at home, for as long as it runs. Puts the stub (stub_main.c) into its place, and
 * is then the line between the two (deputy.h). Or the same for a command that a user starts elsewhere.
 *
 * Started by cfs-migrated, which it outlives; ends with status 0 when the stub is there, and goes on as a child of nobody's.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/proc.h"
#include "common/unix.h"
#include "migrate/deputy/deputy.h"
#include "migrate/deputy/inject.h"
#include "migrate/dump/saved_signals.h"
#include "migrate/plan/record.h"
#include "migrate/plan/plan.h"
#include "migrate/process/rights.h"
#include "migrate/deputy/stub.h"
#include "migrate/deputy/takeover.h"

#define WATCHER_MS 3000 /* so does the group watcher's start, unless the stub cannot fork */
#define ASKED_FD 3    /* with nothing but the state directory as argument: the socket of a user who asks */
#define RECORD_FD 3   /* with a node as second argument: the record of a supervisor there */
#define OTHER_MS 5000 /* another one of us is at it, since before a restart of cfs-migrated */

/* A process that has moved. */
struct moved {
	const char *job, *cgroup;
	const char *images; /* NULL from an older cfs-migrated */
	uint32_t node; /* where it is */
	uint64_t start; /* of the original: names it for good */
	int pipes[3];	/* for each stream, its descriptor of a pipe that leads to processes that stay; -1: none */
	uint8_t *pids; /* as of record_get_pids() */
	uint32_t pids_len;
	char stub[4096];
	int report; /* written to when all is in place; -1 afterwards */
	uv_timer_t timeout;
};

static bool runs(pid_t pid, const char *program)
{
	char exe[4096];

	return !proc_exe(pid, exe, sizeof(exe)) && !strcmp(exe, program);
}

/*
 * After a restart of cfs-migrated: a CRIU that lost it wants to put the original back, which the freezer does not let it do, and would
 * hold it for good. Or another one of us is at work.
 */
static void wait_for_others(const struct deputy *d, const struct moved *m)
{
	pid_t tracer;

	for (int ms = 0; ms < OTHER_MS && !runs(d->root, m->stub) && (tracer = tree_tracer(d->root)); ms++) {
		if (runs(tracer, CFS_CRIU_PATH))
			kill(tracer, SIGKILL);
		usleep(1000);
	}
}

/* A virtual machine has no such image. */
static void count_saved_signals(const struct moved *m, const struct tree_proc *root, unsigned counts[NSIG])
{
	int r = m->images ? saved_signals_count(m->images, root->nspid, counts) : 0;

	if (r && r != -ENOENT)
		log_warn("deputy", "cannot read the saved signals of process %d, so they may arrive twice: %s", root->pid, strerror(-r));
}

static int take_pids(void *ctx, struct record *rec)
{
	struct moved *m = ctx;

	return rec->decided && !m->pids && !strcmp(rec->cgroup, m->cgroup) && !strcmp(rec->job, m->job) ? record_get_pids(rec, &m->pids, &m->pids_len) : 0;
}

static int add_descendant(struct deputy *d, const struct moved *m, const struct tree_proc *p)
{
	struct descendant one = { p->pid, p->nspid, .user = rights_owner(p->pid), .is_in_group = getpgid(p->pid) == getpgid(d->root) };

	for (uint32_t at = 0; at < m->pids_len && !one.cpid; at += 8)
		if (get_le32(m->pids + at) == (uint32_t)p->nspid)
			one.cpid = get_le32(m->pids + at + 4);
	return one.cpid ? ARRAY_ADD(d->descendants.v, d->descendants.nr, one) : -ENOENT;
}

static int replace_tree(struct deputy *d, struct moved *m, const struct tree *tree, struct injected *ret)
{
	struct inject_conf conf = { .program = m->stub, .variable = STUB_VARIABLE, .cgroup = m->cgroup, .trace_options = DEPUTY_TRACE_OPTIONS };
	_cleanup_free_ void *discard = conf.discard = calloc(tree->nr, sizeof(*conf.discard));
	_cleanup_free_ bool *is_replaced = ret->is_replaced = calloc(tree->nr, sizeof(bool));
	int r;

	if (!discard || !is_replaced)
		return -ENOMEM;
	memcpy(conf.take, m->pipes, sizeof(conf.take));
	for (size_t i = 0; i < tree->nr; i++)
		if (tree->procs[i].state != 'Z')
			count_saved_signals(m, &tree->procs[i], conf.discard[i]);
	deputy_signals_note_pending(d, tree, conf.discard[0]);
	/* The root's stub passes these on for the whole group. */
	for (size_t i = 1; i < tree->nr; i++)
		for (int signo = 1; signo < NSIG; signo++)
			conf.discard[i][signo] += d->signals.during_move >> (signo - 1) & 1 && getpgid(tree->procs[i].pid) == getpgid(d->root);
	record_each(d->client.state_dir, take_pids, m);
	r = inject(tree, &conf, ret);
	for (size_t i = 1; i < tree->nr && !r; i++)
		if (is_replaced[i] && add_descendant(d, m, &tree->procs[i]))
			kill(tree->procs[i].pid, SIGKILL);
	return r;
}

/* 1: the stub is there; 0: nothing is to be done, or -errno. */
static int place_stub(struct deputy *d, struct moved *m)
{
	struct injected in;
	_cleanup_tree_ struct tree tree = { 0 };
	int r;

	wait_for_others(d, m);
	r = tree_read(&tree, d->root);
	if (r == -ESRCH || (!r && (tree.procs[0].start != m->start || runs(d->root, m->stub))))
		return 0;
	d->tty = plan_tty_streams(d->root);
	d->had_foreground = !r && tree_foreground_job(&tree);
	d->user = rights_owner(d->root);
	if (!r)
		r = replace_tree(d, m, &tree, &in);
	if (r)
		return r;
	d->traces = true;
	d->sock = in.sock;
	d->pidfd = unix_pidfd_open(d->root);
	memcpy(d->fd, in.fd, sizeof(d->fd));
	return 1;
}

static void report_placed(struct deputy *d)
{
	struct moved *m = d->ctx;

	if (m->report < 0)
		return;
	if (write(m->report, "0", 1) != 1)
		log_warn("deputy", "cfs-migrated ended while process %d was being replaced by its stub", d->root);
	close(TAKE_FD(m->report));
}

static void on_no_watcher(uv_timer_t *t)
{
	report_placed(t->data);
}

/* The move is reported when the watcher is there, because a signal to the group may follow at once. */
static int serve(struct deputy *d, struct moved *m)
{
	if (deputy_open(d) || descendants_start(d))
		return 1;
	d->signals.watching = report_placed;
	deputy_signals_watch_group(d);
	uv_timer_init(&d->loop, &m->timeout);
	m->timeout.data = d;
	uv_timer_start(&m->timeout, on_no_watcher, WATCHER_MS, 0);
	ptrace(PTRACE_CONT, d->root, 0, 0);
	follow_job(d->follow, m->node, m->job);
	deputy_watch_parent(d);
	deputy_serve(d);
	return 0;
}

static int stand_for(struct deputy *d, struct moved *m)
{
	int r = deputy_load(d);

	if (!r)
		r = place_stub(d, m);
	if (r < 0) {
		log_error("deputy", "cannot replace moved process %d by a stub: %s", d->root, strerror(-r));
		return 1;
	}
	if (r)
		r = serve(d, m);
	report_placed(d);
	return r;
}

/* ---- start ---- */

static int parse(char **argv, struct deputy *d, struct moved *m)
{
	int r = deputy_find_stub(m->stub, sizeof(m->stub));

	if (r)
		return r;
	m->node = (uint32_t)strtoul(argv[2], NULL, 10);
	m->job = argv[3];
	d->root = (pid_t)strtol(argv[4], NULL, 10);
	m->start = strtoull(argv[5], NULL, 10);
	m->cgroup = argv[6];
	m->images = argv[8];
	m->pipes[0] = m->pipes[1] = m->pipes[2] = -1;
	/* As `pipes` of struct record. */
	for (char *p = argv[7]; *p >= '0' && *p <= '2'; p += *p == ',') {
		const int stream = *p++ - '0';

		m->pipes[stream] = *p == '=' ? (int)strtol(p + 1, &p, 10) : stream;
	}
	return 0;
}

/* The one who started us waits for its child only: that one ends when the stub is there. */
static int be_second(char **argv, struct deputy *d, int first)
{
	static struct moved m;

	setsid();
	m.report = first;
	d->ctx = &m;
	return parse(argv, d, &m) ? 1 : stand_for(d, &m);
}

int main(int argc, char **argv)
{
	static struct deputy d = { .fd = { -1, -1, -1 } };
	int pipe[2];
	pid_t pid;
	char c;

	if (argc != 9 && argc != 8 && argc != 2 && argc != 3) {
		fprintf(stderr, "cfs-deputy: only cfs-migrated starts this program; see cfs-migrated(8)\n");
		return 2;
	}
	setpriority(PRIO_PROCESS, 0, 0);
	signal(SIGPIPE, SIG_IGN);
	d.client.state_dir = argv[1];
	if (argc == 2)
		return deputy_run(&d, ASKED_FD);
	if (argc == 3)
		return takeover_run(&d, (uint32_t)strtoul(argv[2], NULL, 10), RECORD_FD);
	if (pipe2(pipe, O_CLOEXEC))
		return 1;
	pid = fork();
	if (pid == 0) {
		close(pipe[0]);
		return be_second(argv, &d, pipe[1]);
	}
	close(pipe[1]);
	return pid > 0 && read(pipe[0], &c, 1) == 1 ? 0 : 1;
}
