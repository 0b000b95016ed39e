/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs notify: manages the targets that cfs-notify sends to. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/lib/quantity.h"
#include "cli/lib/units.h"
#include "cli/notify/documents.h"
#include "cli/notify/message.h"
#include "cli/notify/outbox.h"
#include "cli/notify/target.h"
#include "cli/status/problems.h"
#include "common/clock.h"
#include "common/escape.h"

enum { OPT_TOKEN_FILE = 256, OPT_FROM, OPT_EVERY, OPT_AFTER };
enum { TEST_MS = 90000, TEST_PAUSE_MS = 200, AFTER_MAX_S = 86400 };

struct args {
	const char *subcommand, *name;
	struct target_input target;
	char address[TARGET_TEXT_MAX + 1];
	uint32_t after_s;
	bool json;
};

/* A change of a document that concerns one target. */
struct change {
	const char *name;
	json_t *targets, *value;
};

static int finish(const struct cli_node *n, const char *name, int r)
{
	if (r == -ENOENT)
		print_error("cfs notify: there is no target %s: see cfs notify list\n", name);
	else if (r == -EEXIST)
		print_error("cfs notify: the target %s exists: remove it first, or choose another "
			    "name\n",
			    name);
	else if (r == -EMLINK)
		print_error(
			"cfs notify: the cluster has %d targets, which is the limit: remove one\n",
			TARGETS_MAX);
	else if (r == -EOPNOTSUPP)
		print_error("cfs notify: notifications need cluster level %d: run cfs upgrade\n",
			    CONFIG_NOTIFY_LEVEL);
	else if (r < 0)
		cli_explain("notify", n, r);
	return r < 0;
}

/* ---- list ---- */

static void print_delay(const struct config *c)
{
	char time[UNITS_LEN];

	printf("A problem is reported when it has lasted for %s.\n",
	       units_time(notify_after_s(c), time));
}

static void print_table(const json_t *rows)
{
	const int width = field_width(rows, "name", "NAME");
	const json_t *row;
	size_t i;

	printf("%-*s  %-9s  %-7s  %7s  %s\n", width, "NAME", "KIND", "STATE", "WAITING", "ADDRESS");
	json_array_foreach(rows, i, row)
		printf("%-*s  %-9s  %-7s  %7lld  %s\n", width, field_text(row, "name"),
		       field_text(row, "kind"), field_text(row, "state"),
		       field_integer(row, "waiting"), field_text(row, "address"));
	putchar('\n');
	json_array_foreach(rows, i, row)
		if (*field_text(row, "error"))
			printf("%s has failed %s\n", field_text(row, "name"),
			       field_text(row, "error"));
}

static void print_alerts(const struct config *c)
{
	json_auto_t *ledger = notify_document(c, NOTIFY_LEDGER);
	char time[UNITS_LEN];
	const json_t *alert;
	const char *id;

	json_object_foreach(json_object_get(ledger, "alerts"), id, alert) {
		if (field_count(alert, "ended"))
			continue;
		fputs("Reported: ", stdout);
		problem_print_headline(stdout, alert);
		printf(". The all-clear follows %s after its end.\n",
		       units_time(MAX(field_count(alert, "hold"), 2 * (uint64_t)notify_after_s(c)),
				  time));
	}
}

static int list(const struct config *c, const struct args *a)
{
	json_auto_t *rows = notifications_describe(c);
	json_t *row;
	size_t i;

	if (a->json) {
		json_array_foreach(rows, i, row)
			json_object_set_new(row, "after", json_integer(notify_after_s(c)));
		cli_print_json(json_incref(rows));
	} else if (json_array_size(rows)) {
		print_table(rows);
		print_delay(c);
		print_alerts(c);
	} else {
		puts("There are no targets, so nobody is told of problems: see cfs notify add "
		     "--help");
	}
	return 0;
}

/* ---- add, remove and set ---- */

static int add_target(json_t *targets, void *ctx)
{
	const struct change *ch = ctx;

	if (json_object_get(targets, ch->name))
		return -EEXIST;
	if (json_object_size(targets) >= TARGETS_MAX)
		return -EMLINK;
	return json_object_set(targets, ch->name, ch->value) ? -ENOMEM : 0;
}

static int remove_target(json_t *targets, void *ctx)
{
	const struct change *ch = ctx;

	return json_object_del(targets, ch->name) ? -ENOENT : 0;
}

static bool has_reader(const json_t *targets)
{
	const json_t *target;
	const char *name;

	json_object_foreach((json_t *)targets, name, target)
		if (!field_is(target, "kind", "heartbeat"))
			return true;
	return false;
}

/* While no target takes messages, nobody has heard of the alerts, so they must be raised again. */
static int forget_target(json_t *ledger, void *ctx)
{
	const struct change *ch = ctx;

	outbox_withdraw(ledger, ch->name, NULL);
	outbox_reset_turn(ledger, ch->name);
	if (!has_reader(ch->targets))
		json_object_del(ledger, "alerts");
	return 0;
}

static int clean_ledger(struct cli_node *n, const char *name)
{
	json_auto_t *targets = notify_document(n->config, NOTIFY_TARGETS);

	if (json_object_get(targets, name))
		return 0;
	return document_update(n, NOTIFY_LEDGER, forget_target, &(struct change){ name, targets });
}

static int add(struct cli_node *n, const struct args *a)
{
	json_auto_t *target = target_read(&a->target);
	char time[UNITS_LEN];
	int r;

	if (!target)
		return 1;
	r = clean_ledger(n, a->name);
	r = r	  ?:
		    document_update(n, NOTIFY_TARGETS, add_target,
				    &(struct change){ a->name, .value = target });
	if (r < 0)
		return finish(n, a->name, r);
	if (field_count(target, "every"))
		printf("%s gets a request every %s while the cluster has a quorum.\n", a->name,
		       units_time(field_count(target, "every"), time));
	else
		printf("%s is told of problems that last for %s, and when they are over.\n",
		       a->name, units_time(notify_after_s(n->config), time));
	printf("To try it, run cfs notify test %s\n", a->name);
	return 0;
}

static int remove_one(struct cli_node *n, const char *name)
{
	int r = document_update(n, NOTIFY_TARGETS, remove_target, &(struct change){ name });

	r = r ?: clean_ledger(n, name);
	if (!r)
		printf("%s is removed, with the messages that it has not taken.\n", name);
	return finish(n, name, r);
}

static int set_delay(json_t *settings, void *after_s)
{
	return json_object_set_new(settings, "after", json_integer(*(uint32_t *)after_s)) ?
		       -ENOMEM :
		       0;
}

static int set(struct cli_node *n, uint32_t after_s)
{
	int r = document_update(n, NOTIFY_SETTINGS, set_delay, &after_s);

	if (!r)
		print_delay(n->config);
	return finish(n, NULL, r);
}

/* ---- test: the message takes the way of a real one ---- */

static int queue_test(json_t *ledger, void *ctx)
{
	const struct change *ch = ctx;

	outbox_add(ledger, ch->targets, ch->name, json_copy(ch->value));
	outbox_reset_turn(ledger, ch->name);
	return 0;
}

static int withdraw_test(json_t *ledger, void *ctx)
{
	const struct change *ch = ctx;

	outbox_withdraw(ledger, ch->name, field_text(ch->value, "id"));
	return 0;
}

static bool await_test(struct cli_node *n, const char *name, const char *message_id)
{
	const uint64_t until_ms = monotonic_ms() + TEST_MS;

	for (;; uv_sleep(TEST_PAUSE_MS)) {
		json_auto_t *ledger = notify_document(n->config, NOTIFY_LEDGER);
		const json_t *turn = outbox_turn(ledger, name);

		if (!outbox_has(ledger, name, message_id))
			return true;
		if (field_count(turn, "failures") >= outbox_first_tries(n->config) ||
		    monotonic_ms() > until_ms) {
			print_error("cfs notify: the test of %s has failed %s\n", name,
				    *field_text(turn, "error") ?
					    field_text(turn, "error") :
					    "because no node has sent it: read the log of cfsd on "
					    "the leader");
			return false;
		}
		cli_refresh(n, NOTIFY_ASK_MS);
	}
}

static int test_one(struct cli_node *n, json_t *targets, const char *name)
{
	json_auto_t *message = message_of_test(n->config->name, (uint64_t)time(NULL));
	struct change ch = { name, targets, message };
	int r = json_object_get(targets, name) ?
			document_update(n, NOTIFY_LEDGER, queue_test, &ch) :
			-ENOENT;

	if (r < 0)
		return finish(n, name, r);
	if (!await_test(n, name, field_text(message, "id"))) {
		document_update(n, NOTIFY_LEDGER, withdraw_test, &ch);
		return 1;
	}
	printf("%s: %s has accepted the test.\n", name,
	       field_is(json_object_get(targets, name), "kind", "mail") ? "sendmail" :
									  "the service");
	fflush(stdout);
	return 0;
}

static int test(struct cli_node *n, const char *only)
{
	json_auto_t *targets = notify_document(n->config, NOTIFY_TARGETS);
	const json_t *target;
	const char *name;
	int status = 0;

	if (only)
		return test_one(n, targets, only);
	if (!json_object_size(targets)) {
		print_error("cfs notify: there is no target to test: see cfs notify add --help\n");
		return 1;
	}
	json_object_foreach(targets, name, target)
		status |= test_one(n, targets, name);
	return status;
}

/* ---- the command line ---- */

static bool is(const struct args *a, const char *subcommand)
{
	return !strcmp(a->subcommand ?: "list", subcommand);
}

static void check(const struct args *a, const struct argp_state *state)
{
	if (is(a, "add") && !a->target.kind)
		argp_error(
			state,
			"give a name, a kind and an address, as in: admin mail root@example.org");
	else if (is(a, "add") && target_is_kind(a->name) && !target_is_kind(a->target.kind))
		argp_error(state, "the target's name is missing before its kind");
	else if (is(a, "add") && target_options_fault(&a->target))
		argp_error(state, "%s", target_options_fault(&a->target));
	else if (is(a, "add") && target_name_fault(a->name))
		argp_error(state, "%s", target_name_fault(a->name));
	else if (is(a, "remove") && !a->name)
		argp_error(state, "the target's name is missing");
	else if (is(a, "set") && !a->after_s)
		argp_error(state, "give --after TIME");
	else if (a->after_s > AFTER_MAX_S)
		argp_error(state, "--after can be at most a day");
}

/* A URL can be a secret, so it is wiped from what ps shows. */
static void take_address(struct args *a, char *arg)
{
	snprintf(a->address, sizeof(a->address), "%s", arg);
	memset(arg, 'x', strlen(arg));
	a->target.address = a->address;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	if (key == OPT_EVERY)
		a->target.every_s = (uint32_t)quantity_time(state, "--every", arg, 0);
	else if (key == OPT_AFTER)
		a->after_s = (uint32_t)quantity_time(state, "--after", arg, 0);
	else if (key == ARGP_KEY_ARG && !a->subcommand)
		a->subcommand = arg;
	else if (key == ARGP_KEY_ARG && !a->name && !is(a, "list") && !is(a, "set"))
		a->name = arg;
	else if (key == ARGP_KEY_ARG && is(a, "add") && !a->target.kind)
		a->target.kind = arg;
	else if (key == ARGP_KEY_ARG && is(a, "add") && !a->target.address)
		take_address(a, arg);
	else if (key == ARGP_KEY_END)
		check(a, state);
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

int cmd_notify(int argc, char **argv)
{
	struct args a = { 0 };
	const struct cli_option options[] = {
		{ "token-file", OPT_TOKEN_FILE, "FILE", 0,
		  "Has the service's access token; - is standard input",
		  .text = &a.target.token_file },
		{ "from", OPT_FROM, "SENDER", 0, "The sender of mail [as the mail program chooses]",
		  .text = &a.target.from },
		{ "every", OPT_EVERY, "TIME", 0, "The interval of a heartbeat [1m]" },
		{ "after", OPT_AFTER, "TIME", 0,
		  "Report a problem that has lasted for so long [1m]" },
		{ "json", 'j', NULL, 0, "As JSON", .flag = &a.json },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	cli_parse(
		argc, argv, options, parse,
		"Sends one message when the cluster has a problem, and one when it is over.\v"
		"KIND is mail, ntfy, gotify, slack, webhook or heartbeat. Without ADDRESS, the "
		"command reads it from standard input, which keeps a secret URL out of the shell's "
		"history.",
		&a);
	if (cli_connect("notify", &n, NOTIFY_ASK_MS) < 0)
		return 1;
	if (is(&a, "list"))
		return list(n.config, &a);
	if (n.config->level < CONFIG_NOTIFY_LEVEL)
		return finish(&n, NULL, -EOPNOTSUPP);
	if (is(&a, "add"))
		return add(&n, &a);
	if (is(&a, "remove"))
		return remove_one(&n, a.name);
	return is(&a, "set") ? set(&n, a.after_s) : test(&n, a.name);
}
