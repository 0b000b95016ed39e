/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Jobs that live on this node in a pid namespace of their own: made by cfs run, or moved here.
 *
 * Life of a guest: spawned (an empty cfs-job) -> received or started -> running -> left (serves its last output) or
 * ended -> cfs-job goes down -> freed. The registry's file exists while its processes are here.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/nsfs.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/config/tree_shape.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/log.h"
#include "common/net/netns.h"
#include "common/proc.h"
#include "migrate/guest/context.h"
#include "migrate/guest/jobctl.h"
#include "migrate/guest/guest.h"
#include "migrate/job/file_report.h"
#include "migrate/net/job_link.h"
#include "migrate/process/cgroup.h"
#include "migrate/guest/confinement.h"
#include "migrate/process/held.h"
#include "migrate/process/rights.h"
#include "migrate/process/limits_v1.h"
#include "migrate/process/limits.h"
#include "migrate/process/tree.h"

static void guest_free(struct guest *g)
{
	g->svc->guest_events->gone(g);
	LL_DELETE(g->svc->guests, g);
	jobctl_free(g->jc);
	cleanup_close_p(&g->layers);
	cleanup_close_p(&g->caller_lock);
	job_release(&g->job);
	free(g);
}

static void announce_end(struct guest *g)
{
	guest_announce(g->svc, g->job.id, g->job.home, 0, NULL, 0);
	away_remove(g->svc->conf.state_dir, g->job.id);
}

/* cfs-job ended, and with it everything in the job. */
static void guest_down(void *ctx)
{
	struct guest *g = ctx;

	unlink(g->sock);
	if (g->target) {
		g->svc->guest_events->down_while_received(g->target);
	} else if (!g->went_to && g->running) {
		log_info("migrate", "job %s ended", g->job.id);
		job_remove(g->svc->conf.state_dir, g->job.id);
		announce_end(g);
		g->svc->guest_events->ended(g);
	}
	guest_free(g);
}

/* A job may come back while its former stay here still owes output: each stay has a socket of its own. */
static struct guest *guest_new(struct service *svc, const char *id, uint32_t moves)
{
	struct guest *g = calloc(1, sizeof(*g));

	if (!g)
		return NULL;
	g->svc = svc;
	g->layers = g->caller_lock = -1;
	g->job.moves = moves;
	snprintf(g->job.id, sizeof(g->job.id), "%s", id);
	snprintf(g->sock, sizeof(g->sock), "%s/%s@%u.sock", svc->jobs_dir, id, moves);
	LL_PREPEND(svc->guests, g);
	return g;
}

/* What it starts, or restores, is born there, and so is its memory counted. */
static void give_cgroup(struct guest *g, pid_t job)
{
	char jobs[CGROUP_PATH_MAX];
	int r = cgroup_jobs(jobs);

	if (!r) {
		snprintf(g->cgroup, sizeof(g->cgroup), "%.*s/%s@%u", CGROUP_PATH_MAX - 80, jobs, g->job.id, g->job.moves);
		r = cgroup_make(g->cgroup, job);
	}
	if (r)
		g->cgroup[0] = 0;
	if (r && r != -ENOENT)
		log_warn("migrate", "cannot create a cgroup for job %s: %s", g->job.id, strerror(-r));
}

bool guest_has_lost_caller(const struct guest *g)
{
	struct tree_proc now;

	return g->caller.pid && (tree_proc_read(g->caller.pid, &now) || now.start != g->caller.start || now.state == 'Z');
}

/* Root must not keep a file that can block, or write to a socket that leads to somebody else. */
int guest_caller_socket(const struct guest *g, int fd)
{
	const pid_t stub = g->caller.pid;
	_cleanup_close_ int sock = stub ? held_dup(&(struct held){ .pid = stub, .fd = fd }) : -1;
	struct ucred peer;

	/* The supervisor has made the socket for reports, and the stub that for the lock. */
	if (getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){ sizeof(peer) }) ||
	    peer.pid != (fd == FILE_REPORT_FD ? tree_parent(stub) : stub) || peer.uid != rights_owner(stub))
		return -1;
	return TAKE_FD(sock);
}

bool guest_bind(struct guest *g, struct tree_proc caller, char ret_reason[REASON_MAX])
{
	int r = caller.pid ? confinement_copy(caller.pid, g->job.root) : 0;

	g->caller = caller;
	if (caller.pid)
		g->caller_lock = guest_caller_socket(g, FILE_REPORT_LOCK_FD);
	/* Another process may have got that pid. */
	if (!r && guest_has_lost_caller(g))
		r = -ESRCH;
	if (r)
		snprintf(ret_reason, REASON_MAX, "the job cannot join the cgroups of process %d: %s", caller.pid, strerror(-r));
	return !r;
}

bool guest_check_limits(const struct guest *g, const char *limits, char ret_reason[REASON_MAX])
{
	char name[LIMIT_NAME_LEN] = "";

	if (!*limits || (g->cgroup[0] && limits_prepare(g->cgroup, g->job.root, limits, name) == 0))
		return true;
	snprintf(ret_reason, REASON_MAX, "the cgroup limit %.*s cannot be applied on the target: %s",
		 (int)strcspn(name[0] ? name : limits, " "),
		 name[0] ? name : limits, g->cgroup[0] ? "its cgroup controller is not available there" : "start cfs-jobs.service on that node");
	return false;
}

int guest_limit(struct guest *g, const char *limits, char ret_name[LIMIT_NAME_LEN])
{
	/* The images of a checkpoint must not count as the caller's memory. */
	int r = g->caller.pid ? confinement_copy(getpid(), g->job.root) : 0;

	snprintf(ret_name, LIMIT_NAME_LEN, "cgroup.procs");
	if (r || !g->cgroup[0])
		return r;
	r = cgroup_join_daemons(g->cgroup, g->job.root);
	if (*limits)
		limits_v1_leave(g->cgroup, g->job.root);
	return r ? r : limits_write(g->cgroup, limits, ret_name);
}

/*
 * The mounts of CALLER if they are not ours, as with Slurm's private /tmp; else -1. Programs run there as root, so root must have made them.
 */
static int open_other_mounts(pid_t caller)
{
	_cleanup_close_ int mounts = open(PROC_PATH("%d/ns/mnt", caller), O_RDONLY | O_CLOEXEC), owner = ioctl(mounts, NS_GET_USERNS);
	struct stat st;

	if (fstat(owner, &st) || st.st_ino != tree_namespace(getpid(), "user") || tree_namespace(caller, "pid") != tree_namespace(getpid(), "pid") ||
	    tree_namespace(caller, "mnt") == tree_namespace(getpid(), "mnt"))
		return -1;
	return TAKE_FD(mounts);
}

static int spawn(struct service *svc, const char *id, uint32_t home, uint32_t moves, int mounts, const struct guest *checked,
		 struct guest **ret_guest)
{
	enum jobctl_stay restored = home == svc->conf.node_id ? JOBCTL_HOME : JOBCTL_AWAY;
	char program[4096];
	struct guest *g;
	pid_t pid;
	int r;

	/* It may come from another node, and is a part of paths from here on. */
	if (!job_id_is_valid(id))
		return -EINVAL;
	if (guest_by_id(svc, id))
		return -EEXIST;
	g = guest_new(svc, id, moves);
	if (!g)
		return -ENOMEM;
	g->job.home = home;
	snprintf(program, sizeof(program), "%s/cfs-job", svc->conf.programs);
	if (checked)
		r = jobctl_spawn_check(program, g->sock, checked->jc, &pid);
	else
		r = jobctl_spawn(program, g->sock, moves ? restored : JOBCTL_STARTED, svc->conf.pid_bits, mounts, &pid);
	if (!r) {
		give_cgroup(g, pid);
		r = jobctl_connect(svc->loop, g->sock, pid, guest_down, g, &g->jc);
		if (r && kill(pid, SIGKILL) == 0)
			waitpid(pid, NULL, __WALL);
	}
	if (r) {
		guest_free(g);
		return r;
	}
	g->job.root = pid;
	if (svc->guest_events->spawned)
		svc->guest_events->spawned(g);
	*ret_guest = g;
	return 0;
}

int guest_spawn(struct service *svc, const char *id, uint32_t home, uint32_t moves, pid_t caller, struct guest **ret_guest)
{
	_cleanup_close_ int mounts = caller ? open_other_mounts(caller) : -1;

	return spawn(svc, id, home, moves, mounts, NULL, ret_guest);
}

int guest_spawn_check(const struct guest *checked, const char *id, struct guest **ret_guest)
{
	return spawn(checked->svc, id, checked->svc->conf.node_id, 0, -1, checked, ret_guest);
}

void guest_kill(struct guest *g)
{
	jobctl_kill(g->jc);
}

struct guest *guest_by_id(struct service *svc, const char *id)
{
	struct guest *g;

	LL_FOREACH(svc->guests, g)
	{
		if (!g->went_to && !strcmp(g->job.id, id))
			return g;
	}
	return NULL;
}

struct guest *guest_to_read(struct service *svc, const char *id)
{
	struct guest *g, *found = guest_by_id(svc, id);

	LL_FOREACH(svc->guests, g)
	{
		if (g->went_to && !g->served && !strcmp(g->job.id, id) && (!found || g->job.moves < found->job.moves))
			found = g;
	}
	return found;
}

/* The id of a process that has moved begins with its node's number. */
bool guest_is_of_run(const struct guest *g)
{
	return g->job.id[0] < '0' || g->job.id[0] > '9';
}

uint32_t guest_went_to(struct service *svc, const char *id)
{
	struct away a;
	uint32_t node;

	if (away_read(svc->conf.state_dir, id, &a))
		return 0;
	node = a.node;
	away_release(&a);
	return node;
}

struct guest *guest_by_pidns(struct service *svc, uint64_t pidns)
{
	struct guest *g;

	LL_FOREACH(svc->guests, g)
	{
		if (g->running && g->job.pidns == pidns)
			return g;
	}
	return NULL;
}

/* The process came with the job, or else it was born on this node. */
static bool may_have(const struct guest *g, uint32_t cpid)
{
	const struct service_conf *conf = &g->svc->conf;
	uint64_t ns;

	for (size_t i = 0; i < g->job.nr_pids; i++)
		if (g->job.pids[i].cpid == cpid)
			return true;
	/* A stub, or the zombie that reserves the pid, is in the node's own namespace. */
	ns = cpid_node(conf->pid_bits, cpid) == conf->node_id ? tree_namespace((pid_t)cpid_pid(conf->pid_bits, cpid), "pid") : 0;
	return ns && ns != tree_namespace(getpid(), "pid");
}

static pid_t find_in_guest(struct guest *g, uint32_t cpid)
{
	_cleanup_tree_ struct tree t = { 0 };
	pid_t found = 0;

	if (tree_read(&t, g->job.root) == 0)
		for (size_t i = 1; i < t.nr && !found; i++)
			if (!job_is_parent(&g->job, (uint32_t)t.procs[i].nspid) &&
			    job_cpid(&g->job, g->svc->conf.pid_bits, g->svc->conf.node_id, (uint32_t)t.procs[i].nspid, (uint32_t)t.procs[i].pid) == cpid)
				found = t.procs[i].pid;
	/* A member that has left the job has the same cluster pid as its stub. */
	return found && tree_is_stub(found) ? 0 : found;
}

pid_t guest_find_cpid(struct service *svc, uint32_t cpid, struct guest **ret_guest)
{
	struct guest *g;

	LL_FOREACH(svc->guests, g)
	{
		pid_t pid = g->running && !g->went_to && may_have(g, cpid) ? find_in_guest(g, cpid) : 0;

		if (pid) {
			*ret_guest = g;
			return pid;
		}
	}
	return 0;
}

pid_t guest_first_process(const struct guest *g)
{
	_cleanup_tree_ struct tree tree = { 0 };
	pid_t pid = 0;

	if (tree_read(&tree, g->job.root) == 0)
		for (size_t i = 1; i < tree.nr && !pid; i++)
			if (tree.procs[i].nspid == g->root)
				pid = tree.procs[i].pid;
	return pid;
}

uint32_t guest_cpid(const struct service *svc, const struct guest *g, pid_t nspid, pid_t pid)
{
	return g ? job_cpid(&g->job, svc->conf.pid_bits, svc->conf.node_id, (uint32_t)nspid, (uint32_t)pid) :
		   cpid_make(svc->conf.pid_bits, svc->conf.node_id, (uint32_t)pid);
}

int guest_publish(struct guest *g)
{
	int r = job_identify(&g->job);

	return r ? r : job_write(g->svc->conf.state_dir, &g->job);
}

int guest_set_pids(struct guest *g, const struct wire_blob *packed)
{
	const uint8_t *p = packed->p;
	size_t nr = packed->len / 8;
	struct job_pid *pids;

	if (packed->len % 8 || nr > JOB_PIDS_MAX)
		return -EBADMSG;
	pids = calloc(nr + 1, sizeof(*pids));
	if (!pids)
		return -ENOMEM;
	for (size_t i = 0; i < nr; i++) {
		pids[i].nspid = get_le32(p + 8 * i);
		pids[i].cpid = get_le32(p + 8 * i + 4);
	}
	free(g->job.pids);
	g->job.pids = pids;
	g->job.nr_pids = nr;
	return 0;
}

void guest_ask(const struct guest *g, enum job_op op, const union job_args *args, int fd, jobctl_done done, void *ctx)
{
	int r = g ? jobctl_ask(g->jc, op, args, fd, done, ctx) : -ESRCH;

	if (r && done)
		done(ctx, r, NULL, -1);
}

void guest_keep(struct guest *g, uint64_t move, uint32_t source, jobctl_done done, void *ctx)
{
	_cleanup_free_ struct job_packet *rq = calloc(1, sizeof(*rq));
	int r = -ENOMEM;

	if (rq) {
		rq->op = JOB_KEEP;
		rq->len[0] = (uint32_t)snprintf((char *)rq->data, sizeof(rq->data), "%s %u %u %u %d %016" PRIx64 " %u", g->job.id,
						g->job.home, g->job.moves, g->cpid, g->waited + 2 * g->goes_on, move, source);
		r = jobctl_call(g->jc, rq, -1, done, ctx);
	}
	if (r && done)
		done(ctx, r, NULL, -1);
}

void guest_warn_if_not_kept(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)ctx;
	(void)rep;
	(void)fd;
	if (status)
		log_warn("migrate", "cannot store the state of a job in its cfs-job process: %s", strerror(-status));
}

/* ---- restart ---- */

void guest_load_record(struct guest *g)
{
	struct job old;

	if (job_read(g->svc->conf.state_dir, g->job.id, &old) == 0) {
		free(g->job.pids);
		g->job.pids = old.pids;
		g->job.nr_pids = old.nr_pids;
		g->job.parent = old.parent;
		old.pids = NULL;
		job_take_times(&g->job, &old);
		job_release(&old);
	}
}

/* A dying namespace loses its rules before its link, so a muted link would answer for a moment. */
static void delete_link(const struct guest *g)
{
	_cleanup_close_ int ns = netns_is_other(g->job.root) ? netns_of(g->job.root) : -1;
	struct job_link *link;

	if (ns < 0 || job_link_open(ns, &link))
		return;
	if (link->is_muted)
		job_link_delete(link);
	else
		job_link_close(link);
}

static void take_up(struct guest *g, int status, const struct job_packet *rep, int fd)
{
	char id[JOB_ID_MAX] = "", text[512];
	uint64_t move = 0;
	uint32_t source = 0;
	int waited = 0, n = 0;

	if (!status && rep->args.hello.version > JOB_VERSION) {
		log_warn("migrate", "job %s was started by a newer version of CFS: it keeps running, but cannot be "
			 "managed until that version is installed again", g->job.id);
		cleanup_close_p(&fd);
		return;
	}
	if (!status && rep->args.hello.version >= JOB_VERSION_OLDEST && rep->len[0] < sizeof(text)) {
		memcpy(text, rep->data, rep->len[0]);
		text[rep->len[0]] = 0;
		n = sscanf(text, "%63s %u %u %u %d %" SCNx64 " %u", id, &g->job.home, &g->job.moves, &g->cpid, &waited, &move, &source);
	}
	if (n != 7 || rep->args.hello.state == JOB_EMPTY || strcmp(id, g->job.id)) {
		log_warn("migrate", "job %s is discarded: it was not complete when cfs-migrated ended", g->job.id);
		delete_link(g);
		guest_kill(g);
		if (fd >= 0)
			close(fd);
		return;
	}
	g->waited = waited & 1;
	g->goes_on = waited & 2;
	g->last_move = move;
	g->root = (pid_t)rep->args.hello.root;
	g->is_vm = rep->args.hello.is_vm;
	if (rep->args.hello.state == JOB_HELD) {
		/* cfs-job only knows the move when the copy was complete: else it was killed above. */
		g->svc->guest_events->adopted_while_received(g, move, source, fd);
		return;
	}
	if (fd >= 0)
		close(fd);
	if (rep->args.hello.state == JOB_AWAY) {
		g->went_to = guest_went_to(g->svc, g->job.id) ?: g->svc->conf.node_id;
		return;
	}
	g->leaving = rep->args.hello.state == JOB_LEAVING;
	guest_load_record(g);
	g->running = true;
	guest_publish(g);
	log_info("migrate", "job %s runs here", g->job.id);
}

static void adopted(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct guest *g = ctx;
	struct service *svc = g->svc;

	take_up(g, status, rep, fd);
	if (--svc->adopting == 0)
		svc->guest_events->all_adopted(svc);
}

static void got_layers(void *ctx, int status, const struct job_packet *rep, int fd)
{
	(void)rep;
	if (!status)
		((struct guest *)ctx)->layers = fd;
}

static void adopt(struct service *svc, const char *id, uint32_t moves)
{
	struct guest *g = guest_new(svc, id, moves);

	if (!g)
		return;
	if (jobctl_connect(svc->loop, g->sock, 0, guest_down, g, &g->jc)) {
		unlink(g->sock); /* of a job that died with nobody watching */
		job_remove(svc->conf.state_dir, id);
		guest_free(g);
		return;
	}
	g->job.root = jobctl_pid(g->jc);
	if (jobctl_ask(g->jc, JOB_LAYERS, NULL, -1, got_layers, g) || jobctl_ask(g->jc, JOB_HELLO, JOB_ARGS(.hello.version = JOB_VERSION), -1, adopted, g))
		guest_kill(g);
	else
		svc->adopting++;
}

void guests_adopt(struct service *svc)
{
	_cleanup_dir_ DIR *d = opendir(svc->jobs_dir);

	DIR_FOREACH(d, e) {
		char id[JOB_ID_MAX], ext[8];
		unsigned moves;

		if (sscanf(e->d_name, "%63[^@]@%u%7s", id, &moves, ext) == 3 && !strcmp(ext, ".sock"))
			adopt(svc, id, moves);
	}
	if (svc->adopting == 0)
		svc->guest_events->all_adopted(svc);
}

/* ---- news of jobs for other nodes: best effort, a reader who is misled follows the next hint ---- */

void guest_announce(struct service *svc, const char *id, uint32_t home, uint32_t node, const uint32_t *cpids, size_t nr)
{
	/* In a large cluster the job's earlier nodes learn of its end by asking (away_check.h). */
	bool tells_all = node == 0 && !config_is_large(svc->config);
	_cleanup_free_ uint8_t *packed = malloc(4 * nr + 1);
	const struct msg_job_moved_req req = { .job = id, .node = node, .cpids = { packed, (uint32_t)(4 * nr) } };

	for (size_t i = 0; packed && i < nr; i++)
		put_le32(packed + 4 * i, cpids[i]);
	for (size_t i = 0; packed && i < svc->config->nr_nodes; i++) {
		const struct config_node *n = &svc->config->nodes[i];

		if (n->id == svc->conf.node_id || n->id == node || n->state != NODE_UP)
			continue;
		if (tells_all || n->id == home)
			service_call(svc, n->id, MSG_job_moved, &req, 5000, NULL, NULL);
	}
}
