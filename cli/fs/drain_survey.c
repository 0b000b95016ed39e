/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the processes that a drain concerns, whether they can move, and what they depend on. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/fs/drain.h"
#include "cli/lib/ask.h"
#include "cluster/local/cpid.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "migrate/deputy/order.h"
#include "migrate/deputy/restart.h"
#include "migrate/process/tree.h"
#include "wire/errors.h"

enum {
	ASK_TIMEOUT_MS = 10000,
	INSPECT_TIMEOUT_MS = 60000, /* a node reads the files of all its processes for these */
	TARGETS_MAX = 4, /* that are asked whether they can take a process */
};

static int ask(const struct drain *d, const struct config_node *node, enum msg_type type,
	       const void *req, void *ret_rep)
{
	const bool inspects = type == MSG_goto_flags || type == MSG_depends || type == MSG_tmp_room;

	return cli_ask_node(d->cli, node, PORT_MIGRATE, type, req,
			    inspects ? INSPECT_TIMEOUT_MS : ASK_TIMEOUT_MS, ret_rep);
}

bool drain_is_overdue(const struct drain *d)
{
	return d->deadline_ms && monotonic_ms() >= d->deadline_ms;
}

void drain_set_state(json_t *process, const char *state, const char *node, const char *reasons)
{
	_cleanup_free_ char *copy = strdup(reasons);
	json_t *list = json_array();
	char *rest = copy, *line;

	while ((line = strsep(&rest, "\n")))
		if (*line)
			json_array_append_new(list, json_string(ESCAPED_PATH(line)));
	json_object_set_new(process, "state", json_string(state));
	json_object_set_new(process, "node", json_string(node));
	json_object_set_new(process, "reasons", list);
}

/* Keeps those LINES of the message depends that name the drained node, and returns their number. */
static size_t set_depends(const struct drain *d, json_t *process, const struct wire_blob *lines)
{
	_cleanup_free_ char *copy = lines->len ? strndup(lines->p, lines->len) : NULL;
	json_auto_t *list = json_array();
	char *rest = copy, *line;

	while ((line = strsep(&rest, "\n"))) {
		const char *kind = strsep(&line, " "), *node = strsep(&line, " ");

		if (line && !strcmp(node, d->node.name))
			json_array_append_new(list, json_pack("{ss ss}", "kind", kind, "detail",
							      ESCAPED_PATH(line)));
	}
	json_object_set(process, "depends", list);
	return json_array_size(list);
}

static void note_unchecked(struct drain *d, const struct config_node *node, int error)
{
	print_error("cfs node drain: warning: cannot check the processes on %s: %s: %s\n",
		    node->name, error == -ENOSYS ? "its CFS is too old" : wire_error_text(error),
		    error == -ENOSYS ? "upgrade it first" : "repeat the drain when it answers");
	json_array_append_new(d->unchecked, json_string(node->name));
	d->lacks_dependents |= node->id != d->node.id;
}

/* Jobs outlive cfsd, so a node that is down may still run some. */
static void note_down(struct drain *d, const struct config_node *node)
{
	if (d->takes_processes)
		print_error("cfs node drain: warning: cannot check the processes on %s: it is "
			    "down. If the "
			    "machine runs, so may its jobs: start cfsd there\n",
			    node->name);
	json_array_append_new(d->unchecked, json_string(node->name));
}

/* NULL after a warning. */
static json_t *list_processes(struct drain *d, const struct config_node *node)
{
	const struct msg_drain_inventory_req req = { d->node.id, !d->is_dry };
	_cleanup_free_ struct msg_drain_inventory_rep *rep = NULL;
	int r = ask(d, node, MSG_drain_inventory, &req, &rep);
	json_t *list = r ? NULL : json_loadb(rep->json.p, rep->json.len, 0, NULL);

	if (!list)
		note_unchecked(d, node, r ? r : -EBADMSG);
	return list;
}

static json_t *find(const json_t *list, uint32_t pid)
{
	json_t *process;
	size_t i;

	json_array_foreach(list, i, process)
		if (drain_number(process, "pid") == pid)
			return process;
	return NULL;
}

/* ---- the other nodes ---- */

static void survey_other(struct drain *d, const struct config_node *node)
{
	json_auto_t *list = list_processes(d, node);
	json_t *process;
	size_t i;

	json_array_foreach(list, i, process) {
		const struct msg_depends_req req = { .cpid = drain_number(process, "pid") };
		json_t *known = find(d->processes, req.cpid);
		_cleanup_free_ struct msg_depends_rep *rep = NULL;
		int r = ask(d, node, MSG_depends, &req, &rep);

		r = r ? r : rep->error ? wire_status_to_errno((uint16_t)rep->error) : 0;
		if (r && r != -ESRCH) {
			note_unchecked(d, node, r);
			return;
		}
		drain_set_state(process, "away", node->name, "");
		if (!r && known)
			set_depends(d, known, &rep->lines);
		else if (!r && set_depends(d, process, &rep->lines))
			json_array_append(d->processes, process);
	}
}

static bool is_unchecked(const struct drain *d, const struct config_node *node)
{
	const json_t *name;
	size_t i;

	json_array_foreach(d->unchecked, i, name)
		if (!strcmp(json_string_value(name), node->name))
			return true;
	return false;
}

void drain_survey_others(struct drain *d)
{
	const struct config *c = d->cli->config;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (n->id == d->node.id || is_unchecked(d, n))
			continue;
		if (n->state == NODE_UP)
			survey_other(d, n);
		else if (n->state == NODE_DOWN)
			note_down(d, n);
	}
}

/* ---- the drained node ---- */

/* False if another target is worth a try. */
static bool try_target(struct drain *d, json_t *process, const char *target, uint32_t flags)
{
	const struct msg_goto_flags_req req = { .cpid = drain_number(process, "pid"),
						.node = target,
						.flags = GOTO_DRY | flags };
	_cleanup_free_ struct msg_goto_flags_rep *rep = NULL;
	int r = ask(d, &d->node, MSG_goto_flags, &req, &rep);

	if (!r && flags && rep->error == wire_status_from_errno(-ENOSYS))
		return true; /* An older node: the first answer stands. */
	if (r) {
		drain_set_state(process, "failed", d->node.name, wire_error_text(r));
	} else if (rep->error == wire_status_from_errno(-ESRCH)) {
		drain_set_state(process, "ended", d->node.name, "");
	} else if (rep->error) {
		drain_set_state(process, "failed", d->node.name, rep->reason);
		return false;
	} else {
		drain_set_state(process, "movable", target, rep->reason);
		set_depends(d, process, &rep->depends);
	}
	return true;
}

static void find_target(struct drain *d, json_t *process, uint32_t flags)
{
	const struct config *c = d->cli->config;
	const uint32_t spread = c->nodes[json_array_size(d->processes) % c->nr_nodes].id;
	const uint32_t first = restart_next_node(c, spread, d->node.id);
	uint32_t node = first;

	if (!flags)
		drain_set_state(process, "failed", d->node.name,
				"no other node is up and not drained");
	for (int i = 0; node && i < TARGETS_MAX && (!i || node != first); i++) {
		if (try_target(d, process, config_node_by_id(c, node)->name, flags))
			return;
		node = restart_next_node(c, node, d->node.id);
	}
}

static bool runs_this_command(const struct drain *d, uint32_t cpid)
{
	for (pid_t pid = getppid(); pid > 1; pid = tree_parent(pid))
		if (cpid_make(d->cli->id.pid_bits, d->cli->id.id, (uint32_t)pid) == cpid)
			return true;
	return false;
}

static void judge(struct drain *d, json_t *process)
{
	const bool is_detached = json_is_true(json_object_get(process, "detached"));
	const bool is_other = field_is(process, "kind", "other");
	const char *here = d->node.name;

	json_object_set_new(process, "depends", json_array());
	if (runs_this_command(d, drain_number(process, "pid")))
		drain_set_state(process, "stays", here, DRAIN_RUNS_COMMAND);
	else if (is_other && is_detached && !d->takes_detached)
		drain_set_state(process, "stays", here,
				"it is a detached job: only --detached moves it");
	else if (is_other && !is_detached)
		drain_set_state(process, "stays", here,
				"it is no job, and not marked for balancing: cfs migrate moves it");
	else if (!d->takes_processes)
		drain_set_state(process, "stays", here, "only --processes moves it");
	else if (drain_is_overdue(d))
		drain_set_state(process, "failed", here, "the deadline has passed");
	else
		find_target(d, process, 0);
}

/* Judges PROCESS after its ancestors in LIST. True if it moves, by itself or with one of them. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the tree of processes */
static bool visit(struct drain *d, const json_t *list, json_t *process)
{
	json_t *parent, *known;

	if (json_object_get(process, "state"))
		return field_is(process, "state", "movable");
	drain_set_state(process, "stays", d->node.name, "");
	parent = find(list, drain_number(process, "parent"));
	if (parent && visit(d, list, parent)) {
		drain_set_state(process, "movable", "", "");
		return true;
	}
	known = find(d->processes, drain_number(process, "pid"));
	if (known && field_is(known, "state", "stays"))
		return false;
	judge(d, process);
	if (known)
		json_object_update(known, process);
	else
		json_array_append(d->processes, process);
	return field_is(process, "state", "movable");
}

static bool waiter_can_move(const struct drain *d, const json_t *list, const json_t *process)
{
	const json_t *reason = json_array_get(json_object_get(process, "reasons"), 0);
	const char *named = strstr(json_string_value(reason) ?: "", "process ");
	char *rest;
	uint32_t pid;

	if (!named || !field_is(process, "state", "failed"))
		return false;
	pid = (uint32_t)strtoul(named + strlen("process "), &rest, 10);
	return !strncmp(rest, WAITER_STAYS, strlen(WAITER_STAYS)) &&
	       field_is(find(list, cpid_make(d->cli->id.pid_bits, d->node.id, pid)), "state",
			"movable");
}

/* A job that is refused because another waits for its child moves in the round after that one. */
static void predict_next_round(struct drain *d, const json_t *list)
{
	json_t *process;
	size_t i;

	json_array_foreach(d->processes, i, process)
		if (waiter_can_move(d, list, process))
			find_target(d, process, GOTO_WAITER_LEAVES);
}

bool drain_depends_on(const json_t *process, const char *kind)
{
	const json_t *one;
	size_t i;

	json_array_foreach(json_object_get(process, "depends"), i, one)
		if (field_is(one, "kind", kind))
			return true;
	return false;
}

static bool uses_directories(const json_t *process)
{
	return !field_is(process, "state", "ended") && drain_depends_on(process, "directory");
}

/* The node saves the /tmp files of the jobs' users over a reboot (migrate/files/tmp_files.h). */
static void check_tmp_room(struct drain *d)
{
	_cleanup_free_ uint8_t *uids = calloc(json_array_size(d->processes) + 1, 4);
	_cleanup_free_ struct msg_tmp_room_rep *rep = NULL;
	struct msg_tmp_room_req req = { { uids, 0 } };
	json_t *process;
	size_t i;
	int r;

	json_array_foreach(d->processes, i, process) {
		if (!uids || !uses_directories(process))
			continue;
		put_le32(uids + req.uids.len, drain_number(process, "uid"));
		req.uids.len += sizeof(uint32_t);
	}
	if (uids && !req.uids.len)
		return;
	r = uids ? ask(d, &d->node, MSG_tmp_room, &req, &rep) : -ENOMEM;
	if (r == -ENOSYS)
		print_error(
			"cfs node drain: warning: the CFS on %s is too old to save the jobs' files "
			"in /tmp over a reboot: upgrade it first\n",
			d->node.name);
	else if (r)
		note_unchecked(d, &d->node, r);
	d->lacks_list |= r && r != -ENOSYS;
	if (r || rep->needed <= rep->room)
		return;
	json_array_foreach(d->processes, i, process)
		if (uses_directories(process) && !drain_depends_on(process, "tmp-space"))
			json_array_append_new(
				json_object_get(process, "depends"),
				json_pack(
					"{ss so}", "kind", "tmp-space", "detail",
					json_sprintf("the jobs' users have %" PRIu64
						     " MiB in /tmp, and the node can save %" PRIu64
						     " MiB",
						     (rep->needed >> 20) + 1, rep->room >> 20)));
}

/* A job connects anew for each request, so nothing shows a use. gpg finds its agent by HOME. */
static bool may_use(const json_t *job, const json_t *agent)
{
	const char *ours = field_text(job, "home"), *theirs = field_text(agent, "home");

	if (!json_is_true(json_object_get(agent, "agent")) || !field_is(agent, "state", "stays") ||
	    drain_number(job, "uid") != drain_number(agent, "uid"))
		return false;
	return !field_is(agent, "command", "gpg-agent") || *ours != '/' || *theirs != '/' ||
	       !strcmp(ours, theirs);
}

/* After the reboot an agent is gone, or lacks the keys and passphrases that its user has entered.
 */
static void check_agents(struct drain *d)
{
	json_t *job, *agent;
	size_t i, k;

	json_array_foreach(d->processes, i, job) {
		if (!uses_directories(job) || drain_depends_on(job, "agent"))
			continue;
		json_array_foreach(d->processes, k, agent)
			if (may_use(job, agent))
				json_array_append_new(
					json_object_get(job, "depends"),
					json_pack("{ss so}", "kind", "agent", "detail",
						  json_sprintf("%s %u",
							       field_text(agent, "command"),
							       drain_number(agent, "pid"))));
	}
}

size_t drain_survey_node(struct drain *d)
{
	json_auto_t *list = NULL;
	json_t *process;
	size_t i;

	if (d->node.state == NODE_NEVERUP || d->lacks_list)
		return 0;
	if (d->node.state == NODE_DOWN)
		note_down(d, &d->node);
	else
		list = list_processes(d, &d->node);
	d->lacks_list = !list;
	json_array_foreach(d->processes, i, process)
		if (list && field_is(process, "node", d->node.name) &&
		    !find(list, drain_number(process, "pid")))
			drain_set_state(process, "ended", d->node.name, "");
	json_array_foreach(list, i, process)
		visit(d, list, process);
	if (d->is_dry)
		predict_next_round(d, list);
	check_agents(d);
	if (list)
		check_tmp_room(d);
	return drain_count(d, "movable");
}

void drain_survey_moved(struct drain *d)
{
	drain_survey_others(d);
	check_agents(d);
	if (!d->lacks_list)
		check_tmp_room(d);
}
