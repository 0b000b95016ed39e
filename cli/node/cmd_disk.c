/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs disk. The node's cfsd does the work, so this command may end at any time. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/fs/fs.h"
#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/bar.h"
#include "cli/lib/cmd.h"
#include "cli/lib/integrity.h"
#include "cli/lib/published.h"
#include "cli/status/disks.h"
#include "cli/status/fit.h"
#include "cluster/config/config_storage.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "wire/disks.h"

enum { ASK_MS = 5000, CHANGE_MS = 60000, OBSTACLE_LOOKS = 3000 / BAR_INTERVAL_MS };

struct disk_args {
	const char *subcommand, *dir, *node;
	enum disk_class disk_class;
	bool json, no_wait, gives_up;
};

/* ---- list ---- */

static int print_list(json_t *disks, const char *node, bool as_json)
{
	for (size_t i = json_array_size(disks); node && i-- > 0;)
		if (!field_is(json_array_get(disks, i), "node", node))
			json_array_remove(disks, i);
	if (!json_array_size(disks)) {
		print_error("cfs disk: no disks of %s are known: see cfs status\n",
			    node ?: "the cluster");
		return 1;
	}
	if (as_json) {
		cli_print_json(json_incref(disks));
	} else {
		disks_print_table(disks);
		disks_print_problems(disks);
	}
	return 0;
}

static int list_published(const struct disk_args *a)
{
	json_auto_t *report = published_fetch("disk");
	json_auto_t *status = json_loads(field_text(report, PUBLISHED_JSON), 0, NULL);

	return report ? print_list(json_object_get(status, "disks"), a->node, a->json) : 1;
}

static int list(const struct cli_node *n, const char *node, bool as_json)
{
	json_auto_t *disks = disks_ask(n, n->config, NULL);

	for (size_t i = 0; !node && i < n->config->nr_nodes; i++) {
		const struct config_node *other = &n->config->nodes[i];

		if (other->state != NODE_NEVERUP && !disks_has_node(disks, other->name))
			print_error("cfs disk: %s has not listed its disks: see cfs status\n",
				    other->name);
	}
	return print_list(disks, node, as_json);
}

/* ---- add and remove ---- */

struct target {
	const struct cli_node *cli;
	const struct config_node *node;
	char dir[PATH_MAX];
};

/* The node's disks, or NULL after a message. */
static json_t *ask(struct target *t, enum disk_action action)
{
	const struct msg_disk_control_req req = { (uint8_t)action, t->dir };
	_cleanup_free_ struct msg_disk_control_rep *rep = NULL;
	const int r = cli_ask_node(t->cli, t->node, PORT_FILES, MSG_disk_control, &req, CHANGE_MS,
				   (void *)&rep);

	if (r < 0) {
		bar_clear();
		print_error("cfs disk: %s %s: see cfs status, and run the command again\n",
			    t->node->name, integrity_err_text(r));
		return NULL;
	}
	if (*rep->refusal) {
		print_error("cfs disk: cannot %s %s on %s: %s\n",
			    action == DISK_ADD	   ? "add" :
			    action >= DISK_SET_SSD ? "change" :
						     "remove",
			    ESCAPED_PATH(t->dir), t->node->name, rep->refusal);
		return NULL;
	}
	if (*rep->dir)
		snprintf(t->dir, sizeof(t->dir), "%s", rep->dir);
	return disks_of_reply(rep, t->node->name);
}

static const json_t *find(const json_t *disks, const char *dir)
{
	for (size_t i = 0; i < json_array_size(disks); i++)
		if (field_is(json_array_get(disks, i), "dir", dir))
			return json_array_get(disks, i);
	return NULL;
}

/* Without a terminal, it prints each step once. */
static void show_progress(const json_t *disk, char last[BAR_LINE_MAX])
{
	const size_t nr = json_array_size(json_object_get(disk, "replicas"));
	const json_t *moving = json_object_get(disk, "moving");
	char line[BAR_LINE_MAX] = "waiting until the new replicas are in sync";

	if (json_is_object(moving))
		format_line(line, sizeof(line), "moving %s to %s", field_text(moving, "filesystem"),
			    field_text(moving, "to"));
	else if (nr)
		format_line(line, sizeof(line), "replicas left: %zu", nr);
	if (!bar_is_wanted() && strcmp(line, last) != 0)
		fprintf(stderr, "%s\n", line);
	else if (json_is_object(moving))
		bar_show(line, field_count(moving, "copied"),
			 field_count(moving, "total") - field_count(moving, "copied"), "");
	else
		bar_show_line(line);
	memcpy(last, line, sizeof(line));
}

static int wait_until_empty(struct target *t)
{
	char last[BAR_LINE_MAX] = "";

	for (unsigned looks = 0;; uv_sleep(BAR_INTERVAL_MS)) {
		json_auto_t *disks = ask(t, DISK_LIST);
		const json_t *disk = find(disks, t->dir);
		const char *obstacle = field_text(disk, "obstacle");

		if (!disks)
			return 1;
		looks = *obstacle && json_is_null(json_object_get(disk, "moving")) ? looks + 1 : 0;
		if (field_is(disk, "state", "emptying") && looks < OBSTACLE_LOOKS) {
			show_progress(disk, last);
			continue;
		}
		bar_clear();
		if (disk && !field_is(disk, "state", "unused")) {
			print_error("cfs disk: %s on %s is not empty, because %s\n", t->dir,
				    t->node->name, looks ? obstacle : "it was added again");
			return 1;
		}
		printf("%s on %s %s\n", ESCAPED_PATH(t->dir), t->node->name,
		       disk ? "has no replicas any more, and keeps the node's state" :
			      "is removed, and can be unmounted");
		return 0;
	}
}

/* Only cfsd resolves links, since the disk may be dead or on another node. */
static bool set_dir(struct target *t, const char *dir)
{
	_cleanup_free_ char *cwd = *dir != '/' && t->node->id == t->cli->id.id ? getcwd(NULL, 0) :
										 NULL;
	int len = snprintf(t->dir, sizeof(t->dir), "%s%s%s", cwd ?: "", cwd ? "/" : "", dir);

	if (len >= (int)sizeof(t->dir)) {
		print_error("cfs disk: the path is longer than %d bytes\n", PATH_MAX - 1);
		return false;
	}
	while (len > 1 && t->dir[len - 1] == '/')
		t->dir[--len] = '\0';
	return true;
}

/* The configuration is from before the order. */
static void tell_given_up(const struct target *t, const json_t *disk)
{
	const struct config *c = t->cli->config;
	const json_t *name;
	DATA_REPORTS(data);
	size_t i;

	if (!*field_text(disk, "error"))
		return;
	data_reports_ask(t->cli, c, NULL, &data);
	json_array_foreach(json_object_get(disk, "replicas"), i, name) {
		const struct config_fs *fs = config_fs_by_name(c, json_string_value(name) ?: "");

		if (!fs || fs->nr_members == 1 || fs->nr_in_sync > 1 ||
		    !config_fs_in_sync(fs, t->node->id))
			continue;
		printf("%s %s continues with a stale replica, and LOSES the later changes\n",
		       fs_noun(fs), fs->name);
		if (fs->is_data)
			fs_data_print_users(t->cli, &data, fs);
	}
}

static void tell_class(const struct target *t, const json_t *disk)
{
	if (*field_text(disk, "class"))
		printf("%s on %s has class=%s%s\n", ESCAPED_PATH(t->dir), t->node->name,
		       field_text(disk, "class"),
		       json_is_true(json_object_get(disk, "class_guessed")) ?
			       ", which is a guess: confirm or correct it with cfs disk set" :
			       "");
}

static bool is_class_known(const struct config_node *node, const json_t *disks,
			   enum disk_class disk_class)
{
	const json_t *disk;
	bool has = false;
	size_t i;

	json_array_foreach(disks, i, disk)
		has |= field_is(disk, "class", disk_class_name(disk_class)) &&
		       (field_is(disk, "state", "ok") || field_is(disk, "state", "failed"));
	return has == config_node_has_class(node, disk_class);
}

/*
 * The node tells the cluster a moment later which classes it has gained or lost, and the next
 * command may depend on both.
 */
static void await_classes(const struct target *t, const json_t *disks)
{
	enum { TRIES = 50, PAUSE_MS = 100 };
	_cleanup_config_ const struct config *c = NULL;

	for (int i = 0; i < TRIES && cli_ask_config(t->cli, ASK_MS, &c, NULL) > 0; i++) {
		const struct config_node *node = config_node_by_id(c, t->node->id);

		if (!node || (is_class_known(node, disks, CLASS_SSD) &&
			      is_class_known(node, disks, CLASS_HDD)))
			return;
		uv_sleep(PAUSE_MS);
	}
}

static int set_class(struct target *t, const struct disk_args *a)
{
	json_auto_t *disks = set_dir(t, a->dir) ?
				     ask(t,
					 a->disk_class == CLASS_SSD ? DISK_SET_SSD : DISK_SET_HDD) :
				     NULL;

	tell_class(t, find(disks, t->dir));
	if (disks)
		await_classes(t, disks);
	return !disks;
}

static void resolve_links(struct target *t)
{
	_cleanup_free_ struct msg_disk_control_rep *rep = NULL;

	if (!cli_ask_node(t->cli, t->node, PORT_FILES, MSG_disk_control,
			  &(struct msg_disk_control_req){ DISK_FIND, t->dir }, CHANGE_MS,
			  (void *)&rep) &&
	    !*rep->refusal)
		snprintf(t->dir, sizeof(t->dir), "%s", rep->dir);
}

/* The node explains why it refuses its last disk. The replicas of a failed one are gone already. */
static bool may_remove(struct target *t)
{
	json_auto_t *disks = ask(t, DISK_LIST);
	FIT_CHANGE(change, t->cli->config);
	size_t nr_used = 0;

	if (disks && !find(disks, t->dir))
		resolve_links(t);
	change.node = t->node->id;
	change.dir = t->dir;
	for (size_t i = 0; i < json_array_size(disks); i++)
		nr_used += field_is(json_array_get(disks, i), "state", "ok") ||
			   field_is(json_array_get(disks, i), "state", "failed");
	return disks && (nr_used < 2 || !field_is(find(disks, t->dir), "state", "ok") ||
			 fit_prepare("disk", t->cli, &change));
}

static int change(struct target *t, const struct disk_args *a)
{
	const bool adds = !strcmp(a->subcommand, "add");
	const enum disk_action removal = a->gives_up ? DISK_GIVE_UP : DISK_REMOVE;
	json_auto_t *disks = set_dir(t, a->dir) && (adds || a->gives_up || may_remove(t)) ?
				     ask(t, adds ? DISK_ADD : removal) :
				     NULL;

	if (!disks)
		return 1;
	if (a->gives_up)
		tell_given_up(t, find(disks, t->dir));
	if (!adds && !a->no_wait)
		return wait_until_empty(t);
	printf("%s on %s %s\n", ESCAPED_PATH(t->dir), t->node->name,
	       adds ? "takes replicas" : "is being emptied: see cfs disk list");
	if (adds && t->cli->config->level >= CONFIG_STORAGE_LEVEL) {
		tell_class(t, find(disks, t->dir));
		await_classes(t, disks);
	}
	return 0;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): argp's prototype */
static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct disk_args *a = state->input;
	const bool lacks_dir = a->subcommand && strcmp(a->subcommand, "list") != 0 && !a->dir;
	const bool lacks_class = a->subcommand && a->dir && !strcmp(a->subcommand, "set") &&
				 !a->disk_class;

	if (key == ARGP_KEY_ARG && !a->subcommand)
		a->subcommand = arg;
	else if (key == ARGP_KEY_ARG && lacks_dir && *arg)
		a->dir = arg;
	else if ((key == ARGP_KEY_END || key == ARGP_KEY_ARG) && lacks_dir)
		argp_error(state, "the directory is missing");
	else if (key == ARGP_KEY_ARG && lacks_class && input_is(input_of(arg), "class=ssd"))
		a->disk_class = CLASS_SSD;
	else if (key == ARGP_KEY_ARG && lacks_class && input_is(input_of(arg), "class=hdd"))
		a->disk_class = CLASS_HDD;
	else if ((key == ARGP_KEY_END || key == ARGP_KEY_ARG) && lacks_class)
		argp_error(state, "give class=ssd or class=hdd after the directory");
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

int cmd_disk(int argc, char **argv)
{
	enum { OPT_NO_WAIT = 256, OPT_GIVE_UP };
	struct disk_args a = { 0 };
	const struct cli_option options[] = {
		{ "node", 'n', "NODE", 0, "The disk's node [this one; list: all]",
		  .text = &a.node },
		{ "json", 'j', NULL, 0, "list: as JSON", .flag = &a.json },
		{ "no-wait", OPT_NO_WAIT, NULL, 0, "remove: return at once", .flag = &a.no_wait },
		{ "give-up", OPT_GIVE_UP, NULL, 0,
		  "remove: let stale replicas replace those on a failed disk",
		  .flag = &a.gives_up },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };
	struct target t = { &n };
	char self[16];

	cli_parse(argc, argv, options, parse,
		  "Lists, adds and removes the disks on which the nodes store replicas.\v"
		  "DIR is an empty directory on a mounted disk. Each replica lies on one disk.",
		  &a);
	if (!a.dir && published_is_needed())
		return list_published(&a);
	if (cli_connect("disk", &n, ASK_MS) < 0)
		return 1;
	snprintf(self, sizeof(self), "%u", n.id.id);
	t.node = a.node ? NULL : config_node_by_id(n.config, n.id.id);
	if (!t.node)
		t.node = cli_node_find("disk", &n, a.node ?: self);
	if (!t.node)
		return 1;
	if (a.dir && a.disk_class)
		return set_class(&t, &a);
	return a.dir ? change(&t, &a) : list(&n, a.node ? t.node->name : NULL, a.json);
}
