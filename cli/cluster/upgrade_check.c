/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/cluster/upgrade_check.h"

#include <errno.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "wire/errors.h"

/* Takes PROBLEM. */
static int add(json_t *list, const struct config_node *node, const char *kind, uint32_t pid,
	       json_t *problem, const char *remedy)
{
	return json_array_append_new(list, json_pack("{s:s, s:s, s:o, s:o, s:s}", "node",
						     node->name, "kind", kind, "pid",
						     pid ? json_integer(pid) : json_null(),
						     "problem", problem, "remedy", remedy));
}

static int add_program(json_t *list, const struct config_node *node, const struct old_program *p)
{
	char name_buf[ESCAPE_SIZE(sizeof(p->name))], subject_buf[ESCAPE_SIZE(sizeof(p->subject))];
	const char *name = escape_name(p->name, name_buf, sizeof(name_buf));
	const char *subject = escape_name(p->subject, subject_buf, sizeof(subject_buf));

	switch (p->kind) {
	case OLD_MOUNT:
		return add(list, node, "mount", p->pid,
			   json_sprintf("the mount%s%s runs an old %s (pid %u)",
					*subject ? " " : "", subject, name, p->pid),
			   "send that process SIGHUP; if it stays, unmount and mount again");
	case OLD_JOB:
		return add(list, node, "job", p->pid,
			   json_sprintf("%s%s uses an old %s (pid %u)",
					*subject ? "the job of " : "a job", subject, name, p->pid),
			   "wait for the job to end, or end it; restart a declared job with cfs "
			   "job restart");
	case OLD_EXPORTER:
		return add(list, node, "daemon", p->pid,
			   json_sprintf("an old cfs metrics runs (pid %u)", p->pid), "restart it");
	default:
		return add(list, node, "daemon", p->pid,
			   json_sprintf("an old %s runs (pid %u)", name, p->pid),
			   "restart cfsd on that node");
	}
}

/* A connection is reported only if no process of that node explains it. */
static int add_programs(json_t *list, const struct versions *v, const struct config_node *node)
{
	bool has_process = false, has_client = false;
	int r = 0;

	for (size_t i = 0; i < v->nr_programs; i++) {
		const struct old_program *p = &v->programs[i];

		if (p->node != node->id)
			continue;
		has_client |= p->kind == OLD_CLIENT;
		has_process |= p->kind != OLD_CLIENT;
		if (p->kind != OLD_CLIENT)
			r |= add_program(list, node, p);
	}
	if (has_client && !has_process)
		r |= add(
			list, node, "client", 0,
			json_string("an old mount or command is connected to the cluster"),
			"install the new version on that node, and send its mount.fuse.cfs SIGHUP");
	return r;
}

static bool is_old(const struct node_version *nv, unsigned target)
{
	return nv->level && nv->level < target;
}

static int add_node(json_t *list, const struct versions *v, size_t i, unsigned target)
{
	const struct config_node *node = &v->config->nodes[i];
	const struct node_version *nv = &v->nodes[i];
	int r = 0;

	if (is_old(nv, target))
		return add(list, node, "node", 0,
			   json_sprintf("cfsd is of version %s, which supports level %u at most",
					nv->version, nv->level),
			   "install the new version on that node, and restart cfsd");
	/* A node that never ran cfsd only mounts, and its mounts show as clients. */
	if (!nv->level && node->state != NODE_NEVERUP)
		r = add(list, node, "down", 0,
			json_sprintf("cfsd does not tell its version (%s)",
				     wire_error_text(nv->err ? nv->err : -EHOSTUNREACH)),
			"start cfsd on that node, or take the node out with cfs node remove");
	return r | add_programs(list, v, node);
}

json_t *upgrade_obstacles(const struct versions *v, unsigned target)
{
	json_auto_t *list = json_array();

	for (size_t i = 0; list && i < v->config->nr_nodes; i++)
		if (add_node(list, v, i, target) != 0)
			return NULL;
	return TAKE_PTR(list);
}

bool upgrade_can_be_forced(const struct versions *v, unsigned target)
{
	for (size_t i = 0; i < v->config->nr_nodes; i++)
		if (is_old(&v->nodes[i], target))
			return false;
	return true;
}
