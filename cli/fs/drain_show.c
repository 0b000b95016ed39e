/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs drain prints about processes, and the verdict of its dry run. */
#include <fnmatch.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/param.h>

#include "cli/fs/drain.h"
#include "common/escape.h"
#include "migrate/files/kept_locks.h"

#define DETAILS_MAX 4 /* of one kind; --json has all */
#define NAMES_MAX 3 /* of filesystems or jobs in a sentence */
#define LOSES_LOCK \
	"after the boot another process can TAKE the lock first, and the job then gets I/O ERRORS"
#define REOPEN_LEVEL 9 /* from here on, all nodes bring relayed listeners back after a reboot */

#define KEEP_OUTPUT "restart it with >>/cluster/FILE 2>&1, or let it finish"
#define NO_TERMINAL "restart it with nohup or in tmux, or let it finish"
#define OWN_ADDRESS "wait until they are closed, or restart it with cfs run --ip"

/* What the drain says about an effect, from the most to the least. */
enum mention {
	WARNED,
	NOTED,
	IMPLIED, /* nearly every job has this, so the heading says it */
	NO_EFFECT,
};

/*
 * The first row that fits says what happens when the node stops. The first three members are
 * patterns, and NULL fits anything.
 */
static const struct effect {
	const char *kind, *restart, *detail, *text;
	const char *remedy; /* NULL: the job outlives a reboot */
	enum mention mention;
	unsigned below_level; /* the row fits only a cluster below this level; 0: any */
} effects[] = {
	{ "parent", "tied", NULL, "it is KILLED, and not restarted",
	  "restart it without --tty and with </dev/null" },
	{ "parent", "standby", NULL, "another node takes over", NULL, IMPLIED },
	{ "terminal", NULL, NULL, "it gets SIGHUP, which ENDS most programs", NO_TERMINAL },
	{ "memory", NULL, NULL, "it is KILLED, so the drain waits for this" },
	{ "pipe", NULL, "standard input", "its input ends",
	  "restart it with </dev/null or </cluster/FILE, or let it finish" },
	{ "pipe", "standby", NULL, "its output continues in a file cfs-run-*.out", NULL, NOTED },
	{ "pipe", NULL, NULL, "its next output ENDS it by SIGPIPE", KEEP_OUTPUT },
	{ "socket", NULL, "* to *", "it loses these connections", OWN_ADDRESS },
	{ "socket", NULL, "*(and more)", "it may lose connections", OWN_ADDRESS },
	{ "socket", NULL, NULL, "nobody reaches these ports until the node is back", NULL, NOTED },
	{ "unix-socket", NULL, "* listening",
	  "nobody reaches it there again if CFS 0.2.0 or older relays it",
	  "finish the upgrade and move it home once, or let it finish",
	  .below_level = REOPEN_LEVEL },
	{ "unix-socket", NULL, "* listening", "nobody reaches it there until the node is back",
	  NULL, NOTED },
	{ "unix-socket", NULL, NULL, "it loses these connections",
	  "detach or end the programs at their other ends" },
	{ "agent", NULL, NULL, "it LOSES the keys or connections that its user's agent holds",
	  "move the agent with cfs migrate, or end it or give --force if the job does not use it" },
	{ "tmp-space", NULL, NULL, "some of these files are LOST",
	  "remove files from /tmp, or free space in /var/lib/cfs" },
	{ "lock", NULL, NULL, LOSES_LOCK,
	  "put the file on /cluster, or on a disk that /etc/fstab mounts without nofail; or give "
	  "--force if nothing else uses it" },
	{ "kept-lock", NULL, NULL, LOSES_LOCK,
	  "run cfs upgrade, or give --force if nothing else uses the file",
	  .below_level = KEPT_LOCKS_LEVEL },
	{ "kept-lock", NULL, NULL, "the node keeps the lock for it", NULL, IMPLIED },
	{ "file", NULL, NULL, "it waits for them until the node is back", NULL, IMPLIED },
	{ "directory", NULL, NULL, "it waits for them until the node is back", NULL, IMPLIED },
	{ "pids", NULL, NULL, "they end with the node, unless they have moved", NULL, IMPLIED },
	{ "parent", NULL, NULL, "its exit status is lost", NULL, IMPLIED },
	{ NULL, NULL, NULL, "it loses this", "let it finish" },
};

size_t drain_count(const struct drain *d, const char *state)
{
	const json_t *process;
	size_t i, nr = 0;

	json_array_foreach(d->processes, i, process)
		nr += field_is(process, "state", state);
	return nr;
}

void drain_show_name(const json_t *process)
{
	const uint32_t uid = drain_number(process, "uid");
	const struct passwd *user = getpwuid(uid);

	printf("  %u (%s, ", drain_number(process, "pid"), field_text(process, "command"));
	if (user)
		printf("%s)", ESCAPED_PATH(user->pw_name));
	else
		printf("user %u)", uid);
}

static bool fits(const json_t *object, const char *key, const char *pattern)
{
	return !pattern || !fnmatch(pattern, field_text(object, key), 0);
}

static const struct effect *effect_of(const struct drain *d, const json_t *process,
				      const json_t *dependency)
{
	const struct effect *e = effects;

	while (!fits(dependency, "kind", e->kind) || !fits(dependency, "detail", e->detail) ||
	       !fits(process, "restart", e->restart) ||
	       (e->below_level && d->cli->config->level >= e->below_level))
		e++;
	return e;
}

/* Prints the line of the effect that the dependency FIRST has, unless an earlier one has it too. */
static void show_effect(const struct drain *d, const json_t *process, const json_t *depends,
			size_t first)
{
	const struct effect *effect = effect_of(d, process, json_array_get(depends, first));
	const char *kind = field_text(json_array_get(depends, first), "kind");
	const json_t *one;
	size_t i, nr = 0;

	json_array_foreach(depends, i, one) {
		if (!field_is(one, "kind", kind) || effect_of(d, process, one) != effect)
			continue;
		if (i < first)
			return;
		if (!nr)
			printf("    %s (%s", kind, field_text(one, "detail"));
		else if (nr <= DETAILS_MAX)
			printf(", %s", nr < DETAILS_MAX ? field_text(one, "detail") : "...");
		nr++;
	}
	printf("): %s\n", effect->text);
	if (effect->remedy)
		printf("      remedy: %s\n", effect->remedy);
}

static bool assess_depends(const struct drain *d, const json_t *process)
{
	bool is_at_risk = false;
	json_t *one;
	size_t i;

	json_array_foreach(json_object_get(process, "depends"), i, one) {
		const struct effect *effect = effect_of(d, process, one);

		json_object_set_new(one, "effect", json_string(effect->text));
		json_object_set_new(one, "remedy", json_pack("s?", effect->remedy));
		is_at_risk |= effect->remedy != NULL;
	}
	return is_at_risk;
}

/* Logins end with their node, and so does the one from which it is rebooted. */
static bool is_job_that_stays(const json_t *process)
{
	const char *reason =
		json_string_value(json_array_get(json_object_get(process, "reasons"), 0));

	if (!field_is(process, "state", "stays") || (reason && !strcmp(reason, DRAIN_RUNS_COMMAND)))
		return false;
	return !field_is(process, "kind", "other") ||
	       json_is_true(json_object_get(process, "detached"));
}

size_t drain_assess(struct drain *d)
{
	size_t i, nr = 0;
	json_t *process;

	json_array_foreach(d->processes, i, process) {
		const bool is_at_risk =
			(assess_depends(d, process) && !field_is(process, "state", "ended")) ||
			field_is(process, "state", "failed") || is_job_that_stays(process);

		json_object_set_new(process, "at_risk", json_boolean(is_at_risk));
		nr += is_at_risk;
	}
	return nr;
}

static bool is_due(const json_t *process, bool with_away)
{
	return field_is(process, "state", "movable") ||
	       (with_away && field_is(process, "state", "away"));
}

static enum mention mention_of(const struct drain *d, const json_t *process)
{
	enum mention most = NO_EFFECT;
	const json_t *one;
	size_t i;

	json_array_foreach(json_object_get(process, "depends"), i, one)
		most = MIN(most, effect_of(d, process, one)->mention);
	return most;
}

static void show_harmless(const struct drain *d, bool with_away)
{
	const json_t *process, *one;
	size_t i, k, nr = 0;

	json_array_foreach(d->processes, i, process) {
		const enum mention mention = mention_of(d, process);
		const json_t *depends = json_object_get(process, "depends");

		if (!is_due(process, with_away) || mention == WARNED || mention == NO_EFFECT)
			continue;
		if (!nr++)
			printf("%s: if it stops, these jobs continue, but wait when they use its "
			       "local files, and cannot report to a parent there:\n",
			       d->node.name);
		drain_show_name(process);
		putchar('\n');
		json_array_foreach(depends, k, one)
			if (effect_of(d, process, one)->mention == NOTED)
				show_effect(d, process, depends, k);
	}
}

static void show_warning(const struct drain *d, const json_t *process, bool is_first)
{
	const json_t *depends = json_object_get(process, "depends");

	if (is_first)
		printf("%s: warning: these jobs still depend on it. If it stops:\n", d->node.name);
	drain_show_name(process);
	if (field_is(process, "state", "movable"))
		printf(" after its move\n");
	else
		printf(" on %s\n", field_text(process, "node"));
	for (size_t i = 0; i < json_array_size(depends); i++)
		show_effect(d, process, depends, i);
	json_array_append(d->warned, json_object_get(process, "pid"));
}

void drain_show_dependents(const struct drain *d, bool with_away)
{
	const json_t *process;
	size_t i, nr = 0;

	show_harmless(d, with_away);
	json_array_foreach(d->processes, i, process)
		if (is_due(process, with_away) && mention_of(d, process) == WARNED)
			show_warning(d, process, !nr++);
}

static bool was_warned_of(const struct drain *d, const json_t *process)
{
	const json_t *pid;
	size_t i;

	json_array_foreach(d->warned, i, pid)
		if (json_equal(pid, json_object_get(process, "pid")))
			return true;
	return false;
}

void drain_show_new_risks(const struct drain *d)
{
	const json_t *process;
	size_t i, nr = 0;

	json_array_foreach(d->processes, i, process)
		if ((field_is(process, "state", "moved") || field_is(process, "state", "away")) &&
		    mention_of(d, process) == WARNED && !was_warned_of(d, process))
			show_warning(d, process, !nr++);
}

static void show_all(const struct drain *d, const char *state, const char *heading)
{
	const json_t *process, *reason;
	size_t i, k;

	if (drain_count(d, state))
		printf("%s: %s (%zu):\n", d->node.name, heading, drain_count(d, state));
	json_array_foreach(d->processes, i, process) {
		if (!field_is(process, "state", state))
			continue;
		drain_show_name(process);
		json_array_foreach(json_object_get(process, "reasons"), k, reason)
			printf("%s%s", k ? "\n    " : ": ", json_string_value(reason));
		putchar('\n');
	}
}

void drain_show_result(const struct drain *d)
{
	show_all(d, "movable", "these processes can move");
	show_all(d, "stays", "these processes stay, and end if it stops");
	show_all(d, "failed",
		 d->is_dry ? "these processes cannot move, and end if it stops" :
			     "these processes have not moved, and end if it stops");
	fflush(stdout);
}

/* ---- the verdict ---- */

static bool is_other_store(const struct config_node *n, const struct config_node *drained)
{
	return n->id != drained->id && n->use == NODE_STORES && n->state != NODE_NEVERUP;
}

static size_t count_other_stores(const struct config *c, const struct config_node *node)
{
	size_t nr = 0;

	for (size_t i = 0; i < c->nr_nodes; i++)
		nr += is_other_store(&c->nodes[i], node);
	return nr;
}

static __attribute__((format(printf, 3, 4))) void append(char *text, size_t size,
							 const char *format, ...)
{
	const size_t len = strlen(text);
	va_list ap;

	va_start(ap, format);
	vformat_line(text + len, size - len, format, ap);
	va_end(ap);
}

/* Adds the name with that INDEX to a list of NR names, of which only the first are shown. */
static void append_name(char text[DRAIN_CLAUSE_MAX], const char *name, size_t index, size_t nr)
{
	const char *separator = index + 1 < nr ? ", " : " and ";

	if (index < NAMES_MAX)
		append(text, DRAIN_CLAUSE_MAX, "%s%s", index ? separator : "", name);
	else if (index == NAMES_MAX)
		append(text, DRAIN_CLAUSE_MAX, " and %zu more", nr - NAMES_MAX);
}

bool drain_describe_fewer(const struct config *c, const struct config_node *node, const char *tense,
			  char ret_text[DRAIN_CLAUSE_MAX])
{
	const size_t stores = count_other_stores(c, node);
	const char *names[NAMES_MAX];
	bool has_spread = false;
	size_t nr = 0;

	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		if (!config_fs_is_member(fs, node->id) || fs->copies <= stores)
			continue;
		if (!fs->is_data && nr < NAMES_MAX)
			names[nr] = fs->name;
		nr += !fs->is_data;
		has_spread |= fs->is_data;
	}
	if (!nr && !has_spread)
		return false;
	strcpy(ret_text, nr > 1 ? "the filesystems " : nr ? "the filesystem " : "spread data");
	for (size_t i = 0; i < nr; i++)
		append_name(ret_text, i < NAMES_MAX ? names[i] : "", i, nr);
	if (nr && has_spread)
		append(ret_text, DRAIN_CLAUSE_MAX, ", including spread data,");
	if (stores == 1)
		append(ret_text, DRAIN_CLAUSE_MAX,
		       " %s continue with ONE REPLICA, because only one other node stores files",
		       tense);
	else
		append(ret_text, DRAIN_CLAUSE_MAX,
		       " %s continue with one replica fewer, because only %zu other nodes store "
		       "files",
		       tense, stores);
	return true;
}

/* A replica goes only when all that are due are in sync on nodes that are up. NULL: no wait. */
static const struct config_node *find_awaited(const struct config *c,
					      const struct config_node *node)
{
	const struct config_node *down = NULL;
	size_t nr_up = 0;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++) {
		if (is_other_store(n, node) && n->state == NODE_UP)
			nr_up++;
		else if (is_other_store(n, node) && !down)
			down = n;
	}
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++) {
		if (!config_fs_is_member(fs, node->id))
			continue;
		if (node->state == NODE_DOWN && !fs->stripe && fs->nr_in_sync == 1 &&
		    config_fs_in_sync(fs, node->id))
			return node;
		if (down && fs->copies > nr_up)
			return down;
	}
	return NULL;
}

static bool describe_staying(const struct drain *d, char ret_text[DRAIN_CLAUSE_MAX])
{
	const json_t *job;
	size_t i, nr = 0;

	format_line(ret_text, DRAIN_CLAUSE_MAX, "the job%s ", d->nr_declared_left == 1 ? "" : "s");
	json_array_foreach(d->declared, i, job)
		if (field_is(job, "state", "stays"))
			append_name(ret_text, field_text(job, "name"), nr++, d->nr_declared_left);
	append(ret_text, DRAIN_CLAUSE_MAX, " would be down while %s is", d->node.name);
	return nr;
}

static bool describe_at_risk(const struct drain *d, char ret_text[DRAIN_CLAUSE_MAX])
{
	size_t i, nr = 0, nr_named = 0;
	const json_t *process;
	char name[64];

	json_array_foreach(d->processes, i, process)
		nr += json_is_true(json_object_get(process, "at_risk"));
	format_line(ret_text, DRAIN_CLAUSE_MAX, "the job%s ", nr == 1 ? "" : "s");
	json_array_foreach(d->processes, i, process) {
		if (!json_is_true(json_object_get(process, "at_risk")))
			continue;
		format_line(name, sizeof(name), "%u (%s)", drain_number(process, "pid"),
			    field_text(process, "command"));
		append_name(ret_text, name, nr_named++, nr);
	}
	append(ret_text, DRAIN_CLAUSE_MAX, " may not outlive a reboot of %s", d->node.name);
	return nr;
}

static const char *drain_prospect(const struct config *c, const struct config_node *node)
{
	if (node->use != NODE_DRAINED)
		return "can be drained";
	for (const struct config_fs *fs = c->fs; fs < c->fs + c->nr_fs; fs++)
		if (config_fs_is_member(fs, node->id))
			return "is already being drained";
	return "is already drained";
}

void drain_judge(struct drain *d, bool fails)
{
	const struct config_node *awaited = find_awaited(d->cli->config, &d->node);
	const char *if_harmless =
		d->node.use == NODE_DRAINED ?
			"" :
			", and every filesystem would keep its number of replicas";
	char clauses[5][DRAIN_CLAUSE_MAX];
	size_t nr = 0;

	nr += describe_staying(d, clauses[nr]);
	nr += describe_at_risk(d, clauses[nr]);
	if (d->node.state == NODE_DOWN)
		format_line(clauses[nr++], DRAIN_CLAUSE_MAX,
			    "not all jobs could be checked, because %s is down", d->node.name);
	else if (d->lacks_list || d->lacks_dependents)
		strcpy(clauses[nr++], "not all jobs could be checked");
	if (awaited)
		format_line(clauses[nr++], DRAIN_CLAUSE_MAX,
			    "the drain would wait for %s, which is down", awaited->name);
	nr += drain_describe_fewer(d->cli->config, &d->node, "would", clauses[nr]);
	if (fails)
		format_line(d->verdict, sizeof(d->verdict),
			    "A drain would be incomplete, so do not reboot %s yet: ", d->node.name);
	else
		format_line(d->verdict, sizeof(d->verdict), "%s %s%s", d->node.name,
			    drain_prospect(d->cli->config, &d->node), nr ? ", but " : if_harmless);
	for (size_t i = 0; i < nr; i++)
		append(d->verdict, sizeof(d->verdict), "%s%s", i ? ", and " : "", clauses[i]);
	append(d->verdict, sizeof(d->verdict), ".");
}
