/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/inventory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/encoding/json.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/guest/guest_lease.h"
#include "migrate/process/detached.h"
#include "migrate/process/mobility.h"
#include "migrate/process/own_programs.h"
#include "migrate/process/tree.h"
#include "migrate/route.h"
#include "migrate/run.h"

#define FIRST_USER_UID 1000

/* The first line of /proc/PID/NAME; NULL if the process is gone. The caller frees it. */
static char *load_line(pid_t pid, const char *name)
{
	char path[64], *text;

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	if (proc_load(AT_FDCWD, path, &text))
		return NULL;
	text[strcspn(text, "\n")] = 0;
	return text;
}

/* False for zombies, kernel threads, stubs and the other programs of CFS. */
static bool is_workload(pid_t pid)
{
	char exe[PATH_MAX];
	struct proc_stat stat;

	/* A process whose main thread has exited shows no executable, but its other threads run. */
	if (proc_exe(pid, exe, sizeof(exe)))
		return !proc_stat_read(pid, &stat) && stat.state == 'Z' && !tree_has_ended(pid);
	return !own_programs_have(basename(exe)) && strcmp(exe, CFS_CRIU_PATH) != 0;
}

/* Root's processes count if they come from a login, unlike the system's services. */
static bool belongs_to_person(pid_t pid, const struct proc_status *st)
{
	_cleanup_free_ char *login = load_line(pid, "loginuid");

	return st->uid[PROC_ID_REAL] >= FIRST_USER_UID ||
	       (login && strtoul(login, NULL, 10) != PROC_NO_ID);
}

/* Without a terminal, ssh is a tunnel or a shared connection as a rule. */
static bool is_agent(pid_t pid, const char *command)
{
	return !strcmp(command, "ssh-agent") || !strcmp(command, "gpg-agent") ||
	       !strcmp(command, "gnome-keyring-d") ||
	       (!strcmp(command, "ssh") && !tree_terminal(pid));
}

static json_t *home_of(pid_t pid)
{
	TEXT_FILE_FOREACH(PROC_PATH("%d/environ", pid), 0, f)
		if (!strncmp(f.line, "HOME=", strlen("HOME=")))
			return json_string(ESCAPED_PATH(f.line + strlen("HOME=")));
	return json_string("");
}

struct children {
	json_int_t oldest_start;
	bool are_busy;
};

/* A loop that polls stays below these: 1 s of processor time, and 1 % of its age. */
static bool is_busy(const struct tree_proc *p)
{
	const uint64_t run_ns = tree_process_run_ns(p->pid);

	return run_ns >= NSEC_PER_SEC && run_ns >= proc_age_ns(p->start) / 100;
}

static struct children children_of(pid_t pid)
{
	_cleanup_tree_ struct tree tree = { 0 };
	struct children all = { 0 };

	tree_read(&tree, pid);
	for (size_t i = 1; i < tree.nr; i++) {
		const struct tree_proc *p = &tree.procs[i];

		if (p->state == 'Z')
			continue;
		if (!all.oldest_start || (json_int_t)p->start < all.oldest_start)
			all.oldest_start = (json_int_t)p->start;
		all.are_busy |= is_busy(p);
	}
	return all;
}

static void add(struct service *svc, json_t *list, const struct location *at,
		const struct proc_status *st, const char *kind)
{
	_cleanup_free_ char *command = load_line(at->pid, "comm");
	const struct children children = children_of(at->pid);
	const struct guest *g = at->guest;
	const json_int_t parent = g ? 0 : route_cpid(svc, &(struct location){ st->ppid });
	const char *restart = !g || !guest_is_supervised(g) ? "no" :
			      g->goes_on		    ? "standby" :
							      "tied";

	if (command)
		json_array_append_new(list,
				      json_pack("{sI sI sI ss ss ss sb sb so sI sb}", "pid",
						(json_int_t)route_cpid(svc, at), "parent", parent,
						"uid", (json_int_t)st->uid[PROC_ID_REAL], "command",
						ESCAPED_PATH(command), "kind", kind, "restart",
						restart, "detached", !g && detached_is_job(at->pid),
						"agent", is_agent(at->pid, command), "home",
						home_of(at->pid), "child_start",
						children.oldest_start, "busy_child",
						children.are_busy));
}

/* A job has more than one root if a process has outlived its parent. It stays if the job leaves. */
static void add_job(json_t *list, struct guest *g)
{
	struct proc_status st;
	_cleanup_tree_ struct tree tree = { 0 };

	tree_read(&tree, g->job.root);
	for (size_t i = 1; i < tree.nr; i++) {
		const pid_t pid = tree.procs[i].pid;

		if (!proc_status_read(pid, &st) &&
		    (st.nspid == g->root ? !g->went_to : st.ppid == g->job.root) &&
		    is_workload(pid))
			add(g->svc, list, &(struct location){ pid, g }, &st, "job");
	}
}

/* A job's container has a pid namespace of its own. */
static bool is_of_job(struct service *svc, pid_t pid)
{
	const uint64_t own = tree_namespace(getpid(), "pid");

	for (; pid > 1 && tree_namespace(pid, "pid") != own; pid = tree_parent(pid))
		if (guest_by_pidns(svc, tree_namespace(pid, "pid")))
			return true;
	return false;
}

static int add_ordinary_processes(struct service *svc, json_t *list)
{
	DIR *proc = file_open_dir("/proc");
	const struct dirent *e;
	struct proc_status st;
	int r;

	if (!proc)
		return -errno;
	while ((r = file_next_entry(proc, &e)) > 0) {
		const struct location at = { (pid_t)strtol(e->d_name, NULL, 10) };

		if (at.pid <= 1 || !is_workload(at.pid) || proc_status_read(at.pid, &st) ||
		    is_of_job(svc, at.pid))
			continue;
		if (mobility_of(at.pid).balance == MOBILITY_BALANCED)
			add(svc, list, &at, &st, "balanced");
		else if (belongs_to_person(at.pid, &st))
			add(svc, list, &at, &st, "other");
	}
	closedir(proc);
	return r;
}

/* A job that has never moved needs only the node of its cfs run. */
static bool may_need(const struct guest *g, uint32_t node)
{
	return g->job.moves || (g->reader && rpc_conn_peer(g->reader)->node_id == node);
}

static void on_inventory(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_drain_inventory_req *req = msg;
	struct service *svc = ctx;
	const bool is_drained = req->node == svc->conf.node_id;
	json_auto_t *list = json_array();
	_cleanup_free_ char *text = NULL;
	struct guest *g;
	int r;

	(void)conn;
	LL_FOREACH(svc->guests, g) {
		/* The node may be turned off before the next tick. */
		if (req->is_final)
			run_outlive_node(g, req->node);
		/* A declared job leaves by itself, and restarts if it misses a former node. */
		if (g->running && !guest_is_declared(g) && (is_drained || may_need(g, req->node)))
			add_job(list, g);
	}
	r = svc->adopting ? -EAGAIN : is_drained ? add_ordinary_processes(svc, list) : 0;
	text = r ? NULL : json_dumps(list, JSON_COMPACT);
	if (text)
		rpc_reply(rq, 0,
			  &(struct msg_drain_inventory_rep){ { text, (uint32_t)strlen(text) } });
	else
		rpc_reply(rq, r ? r : -ENOMEM, NULL);
}

void inventory_handlers(struct service *svc)
{
	rpc_handle(svc->rpc, MSG_drain_inventory, on_inventory, svc);
}
