/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/integrity.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/lib/reach.h"
#include "cluster/config/junction.h"
#include "cluster/config/config_stripe.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "fs/snapshot/table.h"

enum { ANSWER_MS = 1000 };

/* ---- the server's reply ---- */

static bool get_number(const json_t *value, uint64_t *ret_number)
{
	*ret_number = (uint64_t)json_integer_value(value);
	return json_is_integer(value) && json_integer_value(value) >= 0;
}

static bool parse_run(const json_t *object, struct scrub_run *ret_run)
{
	const json_t *inodes = json_object_get(object, "inodes");
	struct scrub_run *run = memset(ret_run, 0, sizeof(*run));
	bool is_good = true;

	if (json_is_null(object))
		return true;
	run->is_automatic = json_is_true(json_object_get(object, "automatic"));
	run->rate = (uint64_t)json_integer_value(json_object_get(object, "rate"));
	is_good &= get_number(json_object_get(object, "started"), &run->started_s);
	is_good &= get_number(json_object_get(object, "ended"), &run->ended_s);
#define X(name) is_good &= get_number(json_object_get(object, #name), &run->name);
	SCRUB_COUNTERS(X)
#undef X
	for (size_t i = 0; i < json_array_size(inodes) && i < INTEGRITY_INODES_MAX; i++)
		is_good &= get_number(json_array_get(inodes, i), &run->inodes[run->nr_inodes++]);
	return is_good;
}

/* An older server has no such field. */
static bool parse_loss(const json_t *object, struct integrity_loss *ret_loss)
{
	uint64_t causes = 0;
	bool is_good = !object || json_is_null(object) ||
		       (get_number(json_object_get(object, "number"), &ret_loss->number) &&
			get_number(json_object_get(object, "found"), &ret_loss->found_s) &&
			get_number(json_object_get(object, "causes"), &causes));

	ret_loss->causes = (unsigned)causes;
	return is_good;
}

static void parse_conflicts(const json_t *object, struct integrity *it)
{
	const json_t *path;
	size_t i, len = 0;

	get_number(json_object_get(object, "count"), &it->conflicts.count);
	*it->conflicts.paths = '\0';
	json_array_foreach(json_object_get(object, "paths"), i, path) {
		const char *text = ESCAPED_PATH(json_string_value(path) ?: "");

		if (len + strlen(text) + 1 < sizeof(it->conflicts.paths))
			len += (size_t)sprintf(it->conflicts.paths + len, "%s\n", text);
	}
}

static void parse_space(const json_t *state, struct integrity *it)
{
	const json_t *space = json_object_get(state, "space");
	const json_t *removed = json_object_get(state, "removed_for_space");

	it->space.is_known = get_number(json_object_get(space, "used"), &it->space.used) &&
			     get_number(json_object_get(space, "available"), &it->space.available);
	it->removed_for_space.time_s = 0;
	get_number(json_object_get(removed, "time"), &it->removed_for_space.time_s);
	snprintf(it->removed_for_space.name, sizeof(it->removed_for_space.name), "%s",
		 json_string_value(json_object_get(removed, "name")) ?: "");
}

int integrity_parse(struct integrity *it, const char *text, size_t len)
{
	json_t *state = json_loadb(text, len, 0, NULL);
	const json_t *snapshots = json_object_get(state, "snapshots");
	struct integrity new = *it;
	bool is_good = get_number(json_object_get(state, "interval_s"), &new.interval_s) &&
		       get_number(json_object_get(state, "bytes_total"), &new.bytes_total) &&
		       parse_run(json_object_get(state, "running"), &new.running) &&
		       parse_run(json_object_get(state, "last"), &new.last) &&
		       parse_loss(json_object_get(state, "loss"), &new.loss);

	get_number(json_object_get(snapshots, "count"), &new.snapshots.count);
	get_number(json_object_get(snapshots, "newest"), &new.snapshots.newest_s);
	get_number(json_object_get(snapshots, "mode"), &new.snapshots.mode);
	new.snapshots.is_interrupted = json_is_true(json_object_get(snapshots, "interrupted"));
	snprintf(new.snapshots.problem, sizeof(new.snapshots.problem), "%s",
		 json_string_value(json_object_get(snapshots, "problem")) ?: "");
	parse_conflicts(json_object_get(state, "conflicts"), &new);
	parse_space(state, &new);
	new.is_checking_objects = json_is_false(json_object_get(state, "objects_checked"));
	new.has_checked_objects = json_is_true(json_object_get(state, "objects_checked"));
	new.is_unreadable = json_is_true(json_object_get(state, "unreadable"));
	if (new.last.started_s && !json_is_true(json_object_get(state, "files_checked")))
		new.last.incomplete_steps++;
	new.has_unchecked_shards = json_is_true(json_object_get(state, "shards_unchecked"));
	new.has_failed_sync = json_is_true(json_object_get(state, "sync_failed"));
	json_decref(state);
	if (is_good)
		*it = new;
	return is_good ? 0 : -EBADMSG;
}

/* ---- asking ---- */

/*
 * A node gets damage_stat for each of its replicas, and then scrub_control for each filesystem that
 * it serves. That one may wait for a commit, and a timeout ends the node's questions.
 */
struct asking {
	const struct config *config;
	const int *node_errs;
	struct integrity *list;
	size_t nr;
	size_t *at; /* for each node: below nr, a damage_stat; from there on, a scrub_control */
	struct msg_damage_stat_req stat;
	struct msg_scrub_control_req control;
};

static struct replica_damage *replica_on(struct integrity *it, uint32_t node)
{
	for (size_t i = 0; i < it->nr_replicas; i++)
		if (it->replicas[i].node == node)
			return &it->replicas[i];
	return NULL;
}

static struct integrity *current(const struct asking *a, size_t node)
{
	return &a->list[a->at[node] % a->nr];
}

static enum msg_type next_type(void *ctx, size_t node)
{
	const struct asking *a = ctx;

	return a->at[node] < a->nr ? MSG_damage_stat : MSG_scrub_control;
}

static const void *next_request(void *ctx, size_t node)
{
	struct asking *a = ctx;
	uint32_t id = a->config->nodes[node].id;

	for (; a->at[node] < 2 * a->nr; a->at[node]++) {
		struct integrity *it = current(a, node);
		const struct config_fs *fs = config_fs_by_id(a->config, it->fs);

		if (fs && next_type(a, node) == MSG_damage_stat && replica_on(it, id)) {
			a->stat.fs = fs->id;
			return &a->stat;
		}
		if (fs && next_type(a, node) == MSG_scrub_control && fs->server == id) {
			a->control = (struct msg_scrub_control_req){ fs->id, fs->epoch,
								     (uint8_t)it->action,
								     it->value };
			return &a->control;
		}
	}
	return NULL;
}

/* Why NODE, which may be NULL, is not asked; 0: it is. */
static int obstacle(const struct asking *a, const struct config_node *node)
{
	if (!node || node->state != NODE_UP)
		return -EHOSTDOWN;
	return a->node_errs ? a->node_errs[node - a->config->nodes] : 0;
}

static uint32_t connect_ms(void *ctx, size_t node)
{
	const struct asking *a = ctx;

	return !obstacle(a, &a->config->nodes[node]) && next_request(ctx, node) ? ANSWER_MS : 0;
}

static void answered(void *ctx, size_t node, const void *reply)
{
	struct asking *a = ctx;
	struct integrity *it = current(a, node);

	if (next_type(a, node) == MSG_damage_stat) {
		struct replica_damage *replica = replica_on(it, a->config->nodes[node].id);
		const struct msg_damage_stat_rep *rep = reply;

		replica->err = 0;
		replica->repaired = rep->repaired;
		replica->damaged = rep->damaged;
		replica->unsynced = rep->unsynced;
	} else {
		const struct msg_scrub_control_rep *rep = reply;

		it->err = integrity_parse(it, rep->state.p, rep->state.len);
		it->action = SCRUB_QUERY;
		it->value = 0;
	}
	a->at[node]++;
}

static bool refused(void *ctx, size_t node, int err)
{
	struct asking *a = ctx;
	struct integrity *it = current(a, node);

	if (next_type(a, node) == MSG_damage_stat)
		replica_on(it, a->config->nodes[node].id)->err = err;
	else
		it->err = err;
	a->at[node]++;
	/* Other errors concern the connection or the whole node. */
	return err == -EAGAIN || err == -EREMCHG || err == -ENOSYS || err == -ENOSPC || err == -EIO;
}

/* Enters the nodes of the filesystem, as if none of them answered. */
static void prepare(const struct asking *a, struct integrity *it)
{
	const struct config_fs *fs = config_fs_by_id(a->config, it->fs);
	const struct config_node *node;

	it->nr_replicas = 0;
	if (!fs) {
		it->err = -ENOENT;
		return;
	}
	node = config_node_by_id(a->config, fs->server);
	it->err = obstacle(a, node) ?: -ETIMEDOUT;
	it->is_data = fs->is_data;
	it->place = config_volume_place(fs);
	snprintf(it->name, sizeof(it->name), "%s", fs->name);
	snprintf(it->server, sizeof(it->server), "%s", node ? node->name : "");
	for (size_t i = 0; i < fs->nr_members; i++) {
		struct replica_damage *replica = &it->replicas[it->nr_replicas++];

		node = config_node_by_id(a->config, fs->members[i]);
		*replica = (struct replica_damage){
			.node = fs->members[i],
			.is_in_sync = config_fs_in_sync(fs, fs->members[i]),
			.err = obstacle(a, node) ?: -ETIMEDOUT,
		};
		snprintf(replica->name, sizeof(replica->name), "%s", node ? node->name : "?");
	}
}

int integrity_ask(const struct cli_node *n, const struct config *c, const int *node_errs,
		  struct integrity *list, size_t nr)
{
	_cleanup_free_ size_t *at = calloc(c->nr_nodes, sizeof(*at));
	struct asking a = { c, node_errs, list, nr, at };
	const struct cli_round round = { .port_offset = PORT_FILES,
					 .timeout_ms = ANSWER_MS,
					 .connect_ms = connect_ms,
					 .next_request = next_request,
					 .next_type = next_type,
					 .answered = answered,
					 .refused = refused,
					 .ctx = &a };

	for (size_t i = 0; i < nr; i++)
		if (list[i].fs)
			prepare(&a, &list[i]);
	return at ? cli_ask_round(n, c, &round) : -ENOMEM;
}

/* ---- words and JSON ---- */

const char *integrity_err_text(int err)
{
	switch (err) {
	case -EHOSTDOWN:
		return "is down";
	case -ENOSYS:
		return "runs an older version of CFS";
	case -EAGAIN:
	case -EREMCHG:
		return "is not ready";
	case -ENOSPC:
		return "has a full disk";
	case -EIO:
		return "has a disk error";
	case -EBADMSG:
		return "gives an invalid answer";
	default:
		return "does not answer";
	}
}

const char *integrity_date(uint64_t s, char buf[INTEGRITY_DATE_LEN])
{
	struct tm tm;

	if (!gmtime_r(&(time_t){ (time_t)s }, &tm) ||
	    !strftime(buf, INTEGRITY_DATE_LEN, "%F %R UTC", &tm))
		snprintf(buf, INTEGRITY_DATE_LEN, "?");
	return buf;
}

/* The total is an estimate: files change meanwhile, and a scrub also reads some holes. */
unsigned integrity_percent(const struct integrity *it)
{
	if (it->running.bytes >= it->bytes_total)
		return it->running.bytes ? 99 : 0;
	return (unsigned)((double)it->running.bytes * 100 / (double)it->bytes_total);
}

static void set_number(json_t *object, const char *key, uint64_t number, bool is_known)
{
	json_object_set_new(object, key, is_known ? json_integer((json_int_t)number) : json_null());
}

static json_t *run_json(const struct integrity *it, const struct scrub_run *run)
{
	json_t *object, *inodes;

	if (!run->started_s)
		return json_null();
	object = json_object();
	inodes = json_array();
	set_number(object, "started", run->started_s, true);
	json_object_set_new(object, "automatic", json_boolean(run->is_automatic));
	if (run->ended_s) {
		set_number(object, "ended", run->ended_s, true);
		json_object_set_new(object, "complete", json_boolean(scrub_run_is_complete(run)));
	} else {
		set_number(object, "rate", run->rate, true);
		set_number(object, "bytes_total", it->bytes_total, true);
	}
#define X(name) set_number(object, #name, run->name, true);
	SCRUB_COUNTERS(X)
#undef X
	for (size_t i = 0; i < run->nr_inodes; i++)
		json_array_append_new(inodes,
				      json_integer(
					      (json_int_t)junction_st_ino(it->fs, run->inodes[i])));
	json_object_set_new(object, "inodes", inodes);
	return object;
}

static json_t *replica_json(const struct replica_damage *replica)
{
	json_t *object = json_pack("{s:s, s:s?}", "node", replica->name, "error",
				   replica->err ? integrity_err_text(replica->err) : NULL);

	set_number(object, "blocks_repaired", replica->repaired, !replica->err);
	set_number(object, "blocks_damaged", replica->damaged, !replica->err);
	set_number(object, "blocks_unsynced", replica->unsynced, !replica->err);
	return object;
}

static json_t *loss_json(const struct integrity_loss *loss)
{
	json_t *causes;

	if (!loss->causes)
		return json_null();
	causes = json_array();
#define X(id, bit, name, text) \
	if (loss->causes & (id)) \
		json_array_append_new(causes, json_string(name));
	LOSS_CAUSES(X)
#undef X
	return json_pack("{sIso}", "found", (json_int_t)loss->found_s, "causes", causes);
}

static json_t *snapshots_json(const struct integrity *it)
{
	json_t *object = json_pack("{sI ss}", "count", (json_int_t)it->snapshots.count, "mode",
				   snapshot_mode_name(it->snapshots.mode));

	set_number(object, "newest", it->snapshots.newest_s, it->snapshots.count);
	return object;
}

static json_t *conflicts_json(const struct integrity *it)
{
	json_t *paths = json_array();

	for (const char *at = it->conflicts.paths; *at; at = strchr(at, '\n') + 1)
		json_array_append_new(paths, json_stringn(at, strcspn(at, "\n")));
	return json_pack("{sI so}", "count", (json_int_t)it->conflicts.count, "paths", paths);
}

void integrity_add_json(const struct integrity *it, json_t *object)
{
	json_t *scrub = it->err ? json_null() : json_object(), *replicas = json_array();
	bool is_damaged = integrity_is_damaged(it);

	if (!it->err) {
		set_number(scrub, "interval_seconds", it->interval_s, it->interval_s);
		json_object_set_new(scrub, "running", run_json(it, &it->running));
		json_object_set_new(scrub, "last", run_json(it, &it->last));
	}
	for (size_t i = 0; i < it->nr_replicas; i++)
		json_array_append_new(replicas, replica_json(&it->replicas[i]));
	json_object_set_new(object, "damaged",
			    it->err && !is_damaged ? json_null() : json_boolean(is_damaged));
	json_object_set_new(object, "loss", loss_json(&it->loss));
	json_object_set_new(object, "conflicts", it->err ? json_null() : conflicts_json(it));
	json_object_set_new(object, "scrub", scrub);
	json_object_set_new(object, "snapshots", it->err ? json_null() : snapshots_json(it));
	json_object_set_new(object, "space",
			    it->err || !it->space.is_known ?
				    json_null() :
				    json_pack("{sI sI}", "used", (json_int_t)it->space.used,
					      "available", (json_int_t)it->space.available));
	json_object_set_new(object, "replicas", replicas);
}
