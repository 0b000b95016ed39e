/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-notify, a child of cfsd. On the leader it surveys the cluster and fills the shared outbox. On
 * every node it sends the messages whose turn is here, and reports the loss of the quorum through a
 * ledger of its own. See docs/design/notifications.md.
 */
#include <curl/curl.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <utlist.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/notify/deliver.h"
#include "cli/notify/documents.h"
#include "cli/notify/message.h"
#include "cli/notify/outbox.h"
#include "cli/notify/subjects.h"
#include "cli/notify/survey.h"
#include "cli/status/problems.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/log.h"
#include "common/text_file.h"

#define OWN_LEDGER "notify"

enum {
	TICK_MS = 500,
	ATTEMPT_TICK_MS = 100,
	SURVEYS_PER_DELAY = 6,
	SURVEY_MIN_S = 1,
	SURVEY_MAX_S = 10,
	PAUSE_PER_CPU_MS = 20, /* Surveys of a large cluster take at most 5 % of a processor. */
};

/* The state of alerts_step() for one ledger. */
struct watch {
	json_t *timers;
	uint64_t surveyed_ms;
};

struct attempt {
	struct attempt *next;
	pthread_t thread;
	char name[CONFIG_NAME_MAX]; /* of the target */
	json_t *target, *message;
	bool is_own; /* The message is from this node's own ledger. */
	/* The thread writes these. */
	enum deliver_result result;
	char error[DELIVER_ERROR_MAX];
};

struct notifier {
	struct cli_node node;
	bool has_quorum, is_leader;
	struct watch cluster, own;
	json_t *own_ledger;
	struct attempt *attempts; /* at most one for each target */
	json_t *delivered; /* by target: the id of the last message, which a ledger may still have
			    */
	json_t *heartbeats; /* by target: when the last one was sent, in ms */
	struct timespec config_time;
};

static uint32_t survey_pause_s(const struct notifier *n)
{
	return MAX(MIN(notify_after_s(n->node.config) / SURVEYS_PER_DELAY, SURVEY_MAX_S),
		   SURVEY_MIN_S);
}

static struct sender sender_for(const struct notifier *n, bool is_own)
{
	return (struct sender){ is_own ? NULL : n->node.config, n->node.id.id,
				is_own || n->is_leader, (uint64_t)time(NULL), survey_pause_s(n) };
}

/* ---- this node's own ledger ---- */

/* The file only carries the ledger over a restart, so a failed disk does not stop the messages. */
static void save_own_ledger(const struct notifier *n)
{
	_cleanup_free_ char *text = json_dumps(n->own_ledger, JSON_COMPACT);

	if (text)
		file_replace(n->node.state_dir, OWN_LEDGER, text, strlen(text), 0600);
}

static json_t *load_own_ledger(const struct cli_node *node)
{
	json_t *ledger = json_load_file(PATH_JOIN(node->state_dir, OWN_LEDGER), 0, NULL);
	json_auto_t *cluster = json_integer((json_int_t)node->id.cluster_id);

	if (json_equal(json_object_get(ledger, "cluster"), cluster))
		return ledger;
	json_decref(ledger);
	return json_pack("{sO}", "cluster", cluster);
}

/* ---- surveys ---- */

/* Returns whether LEDGER has changed. */
static bool take_survey(const struct notifier *n, struct watch *w, struct survey *survey,
			json_t *ledger)
{
	const struct config *c = n->node.config;
	json_auto_t *targets = notify_document(c, NOTIFY_TARGETS);
	json_auto_t *alerts = json_deep_copy(json_object_get(ledger, "alerts")) ?: json_object();
	const uint64_t now_ms = monotonic_ms();
	struct alert_news news;

	survey->now_s = (uint64_t)time(NULL);
	survey->elapsed_ms = now_ms - w->surveyed_ms;
	w->surveyed_ms = now_ms;
	subjects_follow_renames(c, alerts);
	news = alerts_step(alerts, w->timers, survey, notify_after_s(c));
	subjects_remember(c, alerts);
	subjects_explain_ends(c, news.ended);
	if (json_array_size(news.ended))
		outbox_add(ledger, targets, NULL,
			   message_of_ends(c->name, news.ended, json_array_size(survey->groups),
					   survey->now_s));
	if (json_array_size(news.raised))
		outbox_add(ledger, targets, NULL,
			   message_of_problems(c->name, news.raised, survey->now_s));
	alert_news_release(&news);
	if (json_equal(alerts, json_object_get(ledger, "alerts")) ||
	    (!json_object_size(alerts) && !json_object_get(ledger, "alerts")))
		return false;
	json_object_set(ledger, "alerts", alerts);
	return true;
}

static void watch_cluster(struct notifier *n)
{
	_cleanup_status_ struct status *s = status_ask("notify", &n->node, STATUS_SUMMARY);
	json_auto_t *ledger = NULL;
	struct survey survey;

	if (!s || !s->quorum)
		return;
	status_ask_usages(s, &n->node);
	survey_cluster(s, &survey);
	config_set(&n->node.config, s->config);
	ledger = notify_document(s->config, NOTIFY_LEDGER);
	if (take_survey(n, &n->cluster, &survey, ledger))
		document_store(&n->node, NOTIFY_LEDGER, ledger);
	survey_release(&survey);
}

/* Of the nodes that have lost the quorum together, only the first speaks. */
static bool speaks_for_minority(const struct notifier *n, const struct status *s)
{
	for (size_t i = 0; i < s->config->nr_nodes && s->config->nodes[i].id < n->node.id.id; i++)
		if (s->answers[i] && config_node_notifies(s->config, s->config->nodes[i].id))
			return false;
	return true;
}

static json_t *quorum_problems(const struct notifier *n)
{
	const json_t *alert = json_object_get(json_object_get(n->own_ledger, "alerts"),
					      "no_quorum");
	_cleanup_status_ struct status *s = NULL;
	json_auto_t *groups = NULL;

	if (n->has_quorum)
		return json_array();
	s = status_ask("notify", &n->node, STATUS_SUMMARY);
	if (!s)
		return NULL;
	if (s->quorum || !((alert && !field_count(alert, "ended")) || speaks_for_minority(n, s)))
		return json_array();
	groups = problems_group(s->problems);
	json_object_set_new(json_array_get(groups, 0), "text",
			    json_sprintf("node %s finds no quorum", n->node.id.name));
	return json_pack("[O]", json_array_get(groups, 0));
}

static void watch_quorum(struct notifier *n)
{
	struct survey survey = { quorum_problems(n) };

	if (survey.groups && take_survey(n, &n->own, &survey, n->own_ledger))
		save_own_ledger(n);
	survey_release(&survey);
}

static void refresh(struct notifier *n)
{
	uint32_t leader = 0;

	n->has_quorum = cli_ask_config(&n->node, NOTIFY_ASK_MS, &n->node.config, &leader) == 1;
	n->is_leader = n->has_quorum && leader == n->node.id.id;
	/* What a former leader has counted is out of date when it leads again. */
	if (!n->is_leader)
		json_object_clear(n->cluster.timers);
}

/* ---- sending: a thread makes each attempt, so that a target that hangs delays nothing else ----
 */

static void *run_attempt(void *ctx)
{
	struct attempt *a = ctx;

	a->result = deliver(a->target, a->message, a->error);
	return NULL;
}

static struct attempt *find_attempt(const struct notifier *n, const char *name)
{
	struct attempt *a;

	LL_FOREACH(n->attempts, a)
		if (!strcmp(a->name, name))
			return a;
	return NULL;
}

/* MESSAGE is NULL for a heartbeat. The thread gets copies, since JSON values are not locked. */
static void start_attempt(struct notifier *n, const char *name, const json_t *target,
			  const json_t *message, bool is_own)
{
	json_auto_t *sent = message ? message_to_send(message, n->node.id.name) : NULL;
	struct attempt *a = malloc(sizeof(*a));

	if (!a)
		exit(1);
	*a = (struct attempt){ .target = json_deep_copy(target),
			       .message = json_deep_copy(sent),
			       .is_own = is_own };
	snprintf(a->name, sizeof(a->name), "%s", name);
	if (pthread_create(&a->thread, NULL, run_attempt, a))
		exit(1);
	LL_PREPEND(n->attempts, a);
}

struct outcome {
	const struct notifier *notifier;
	const struct attempt *attempt;
};

/* Returns 1 for a heartbeat with nothing new, which must not cost a configuration. */
static int record_outcome(json_t *ledger, void *ctx)
{
	const struct outcome *o = ctx;
	const struct attempt *a = o->attempt;
	const struct sender sender = sender_for(o->notifier, a->is_own);
	const bool was_failing = json_object_get(outbox_turn(ledger, a->name), "error");
	json_auto_t *error = json_sprintf("on %s: %s", o->notifier->node.id.name, a->error);

	if (!a->message && was_failing == (a->result != DELIVERED))
		return 1;
	if (a->result == DELIVERED) {
		outbox_succeeded(ledger, a->name, a->message ? field_text(a->message, "id") : NULL);
		return 0;
	}
	if (!was_failing)
		log_warn("notify", "cannot send to %s: %s", a->name, a->error);
	/* The error of a node that has a mail program is the one that helps. */
	outbox_failed(ledger, a->name, &sender,
		      was_failing && a->result == DELIVER_NO_PROGRAM ? NULL :
								       json_string_value(error));
	return 0;
}

static void finish_attempt(struct notifier *n, const struct attempt *a)
{
	struct outcome o = { n, a };

	if (a->result == DELIVERED && a->message) {
		json_object_set(n->delivered, a->name, json_object_get(a->message, "id"));
		log_info("notify", "sent to %s: %s", a->name, field_text(a->message, "title"));
	}
	if (a->is_own) {
		record_outcome(n->own_ledger, &o);
		save_own_ledger(n);
	} else if (n->has_quorum) {
		document_update(&n->node, NOTIFY_LEDGER, record_outcome, &o);
	}
}

/* Returns whether any has ended. */
static bool finish_attempts(struct notifier *n)
{
	bool has_ended = false;

	for (struct attempt **link = &n->attempts, *a; (a = *link);) {
		if (pthread_tryjoin_np(a->thread, NULL)) {
			link = &a->next;
			continue;
		}
		*link = a->next;
		finish_attempt(n, a);
		json_decref(a->target);
		json_decref(a->message);
		free(a);
		has_ended = true;
	}
	return has_ended;
}

/* Returns whether it has begun an attempt. */
static bool send_next(struct notifier *n, const char *name, const json_t *target, bool is_own)
{
	json_auto_t *ledger = is_own ? json_incref(n->own_ledger) :
				       notify_document(n->node.config, NOTIFY_LEDGER);
	json_auto_t *message = json_incref(outbox_next(ledger, name));
	const bool was_delivered = message &&
				   field_is(n->delivered, name, field_text(message, "id"));
	const struct sender sender = sender_for(n, is_own);

	if (!outbox_is_due(ledger, name, &sender))
		return false;
	if (was_delivered)
		outbox_succeeded(ledger, name, field_text(message, "id"));
	else
		outbox_claim(ledger, name, &sender);
	if ((!is_own && document_store(&n->node, NOTIFY_LEDGER, ledger) < 0) || was_delivered)
		return false;
	start_attempt(n, name, target, message, is_own);
	return true;
}

static void send_heartbeat(struct notifier *n, const char *name, const json_t *target)
{
	const uint64_t now_ms = monotonic_ms(), last_ms = field_count(n->heartbeats, name);

	if (last_ms && now_ms - last_ms < field_count(target, "every") * 1000)
		return;
	json_object_set_new(n->heartbeats, name, json_integer((json_int_t)now_ms));
	start_attempt(n, name, target, NULL, false);
}

static void send_all(struct notifier *n)
{
	json_auto_t *targets = notify_document(n->node.config, NOTIFY_TARGETS);
	const json_t *target;
	const char *name;

	json_object_foreach(targets, name, target) {
		if (find_attempt(n, name) || send_next(n, name, target, true) ||
		    (n->has_quorum && send_next(n, name, target, false)))
			continue;
		if (n->is_leader && field_is(target, "kind", "heartbeat"))
			send_heartbeat(n, name, target);
	}
}

/* ---- the loop ---- */

/* cfsd replaces the file with each configuration, and a look at it costs no connection. */
static bool has_new_config(struct notifier *n)
{
	struct stat st;

	if (stat(PATH_JOIN(n->node.state_dir, "config"), &st) < 0 ||
	    !memcmp(&st.st_mtim, &n->config_time, sizeof(st.st_mtim)))
		return false;
	n->config_time = st.st_mtim;
	return true;
}

static uint64_t cpu_ms(void)
{
	return clock_ns(CLOCK_PROCESS_CPUTIME_ID) / 1000000;
}

static _Noreturn void run(struct notifier *n)
{
	for (uint64_t survey_at_ms = 0;;) {
		const uint64_t began_cpu_ms = cpu_ms();
		const bool is_due = monotonic_ms() >= survey_at_ms, has_changed = has_new_config(n);

		if (is_due || has_changed)
			refresh(n);
		if (is_due) {
			watch_quorum(n);
			if (n->is_leader)
				watch_cluster(n);
			survey_at_ms = monotonic_ms() +
				       MAX(survey_pause_s(n) * UINT64_C(1000),
					   (cpu_ms() - began_cpu_ms) * PAUSE_PER_CPU_MS);
		}
		if (finish_attempts(n) || is_due || has_changed)
			send_all(n);
		uv_sleep(n->attempts ? ATTEMPT_TICK_MS : TICK_MS);
	}
}

int main(int argc, char **argv)
{
	static struct notifier n;

	(void)argv;
	escape_stderr();
	if (argc != 1) {
		print_error("cfs-notify: only cfsd starts this program: run cfs notify\n");
		return EXIT_USAGE;
	}
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	signal(SIGPIPE, SIG_IGN);
	if (curl_global_init(CURL_GLOBAL_DEFAULT) || cli_node_load("notify", &n.node) < 0)
		return 1;
	n.cluster.timers = json_object();
	n.own.timers = json_object();
	n.delivered = json_object();
	n.heartbeats = json_object();
	n.own_ledger = load_own_ledger(&n.node);
	run(&n);
}
