/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs fs list, show. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/fs/fs_spread.h"
#include "cli/fs/fs_storage.h"
#include "cli/lib/drift.h"
#include "cli/fs/fs.h"
#include "cli/lib/mounted.h"
#include "cli/lib/published.h"
#include "cli/lib/serving.h"
#include "cli/lib/units.h"
#include "cluster/config/config_spread.h"
#include "cluster/config/junction.h"
#include "cluster/local/shared.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/declared/log_file.h"

/* The mount tells a path only to a caller who may enter the directories above it. NULL: it is not known. */
static const char *path_by_name(const char *name, char buf[4 * PATH_MAX])
{
	char raw[PATH_MAX];
	const char *shown = *name == '.' || mounted_path(name, raw) ? NULL : escape_name(raw, buf, 4 * PATH_MAX);

	return shown == raw ? strcpy(buf, raw) : shown;
}

static const char *fixed_path(const struct config_fs *fs)
{
	return fs->id == JUNCTION_ROOT_FS ? "/" : NULL;
}

/* The whole PATH on this machine. This asks no mount, since that may hang. */
static json_t *directory_json(const char *path)
{
	char mount[PATH_MAX];

	if (!*path || !log_file_find_mount(mount))
		return json_null();
	return json_sprintf("%s%s", ESCAPED_PATH(mount), strcmp(path, "/") ? path : "");
}

/* ROW has a name, and a path that is null unless it is fixed_path(). Returns ROW. */
static json_t *add_path(json_t *row)
{
	char buf[4 * PATH_MAX];
	const char *path = json_is_null(json_object_get(row, "path")) ? path_by_name(shared_text(row, "name"), buf) : NULL;

	if (path)
		json_object_set_new(row, "path", json_string(path));
	json_object_set_new(row, "directory", directory_json(shared_text(row, "path")));
	return row;
}

static const char *ack_of(const struct config_fs *fs)
{
	return fs->ack_copies ? "copies" : "node";
}

static enum serving serving_of(const struct config_fs *fs, const struct msg_fs_stat_rep *st)
{
	return st && st->epoch <= fs->epoch ? serving_by_status(st->status) : SERVING_UNKNOWN;
}

/* As fs_describe(), but that it is not served comes before all else. True: that is so. */
static bool describe(const struct cli_node *n, const struct usages *all, const struct config_fs *fs,
		     const struct data_report *data, enum serving serving, char ret_text[FS_LINE_MAX])
{
	struct outage o;
	bool is_out = outage_find(n->config, fs, serving, &o);

	if (is_out)
		snprintf(ret_text, FS_LINE_MAX, "NOT SERVED: %s. %s", o.reason, o.remedy);
	else
		fs_describe(n, all, fs, ret_text);
	if (!*ret_text && fs->lacks_shards)
		snprintf(ret_text, FS_LINE_MAX, "its shards are being %s", fs->is_unchecked ? "checked" : "rebuilt");
	if (!*ret_text)
		fs_data_describe(data, ret_text);
	return is_out;
}

/* ---- JSON ---- */

static json_t *copied_json(const struct usages *all, const struct config_fs *fs, uint32_t node)
{
	const struct wire_usage *got = config_fs_in_sync(fs, node) ? NULL : usages_find(all, fs->id, node);

	return got ? json_integer((json_int_t)got->bytes) : json_null();
}

static json_t *members_json(const struct cli_node *n, const struct usages *all, const struct config_fs *fs)
{
	json_t *a = json_array();

	for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members; id++)
		json_array_append_new(a, json_pack("{s:s, s:s, s:b, s:o}", "node", fs_node_name(n, *id), "state", config_fs_copy_state(n->config, fs, *id),
						   "leaving", config_fs_is_leaving(n->config, fs, *id), "copied", copied_json(all, fs, *id)));
	return a;
}

static void add_stat(const struct cli_node *n, json_t *o, const struct msg_fs_stat_rep *st)
{
	const struct wire_usage *u = &st->usage;

	json_object_update_new(o, json_pack("{s:I, s:I, s:s}", "used", (json_int_t)st->used, "size", (json_int_t)st->size, "status", st->status));
	if (u->fs)
		json_object_update_new(o, json_pack("{s:I, s:I, s:i, s:s?, s:i}", "bytes", (json_int_t)u->bytes, "files", (json_int_t)u->files, "load",
						    (int)u->load, "caller", u->caller ? fs_node_name(n, u->caller) : NULL, "caller_percent",
						    u->caller_percent));
}

/* A row for add_path(). SHARED is of drift_ask(); ST is the server's answer, or NULL. */
static json_t *json_row(const struct cli_node *n, const struct usages *all, const json_t *shared, const struct config_fs *fs,
			const struct data_report *data, const struct msg_fs_stat_rep *st)
{
	char waits[FS_LINE_MAX];
	json_t *o = json_pack("{s:s, s:s?, s:s?, s:o, s:s?, s:s, s:I}", "name", fs->name, "path", fixed_path(fs), "server",
			      fs->server ? fs_node_name(n, fs->server) : NULL, "in_sync", node_names_json(n->config, fs->in_sync, fs->nr_in_sync, "-"), "wanted",
			      fs->want ? fs_node_name(n, fs->want) : NULL, "ack", ack_of(fs), "epoch", (json_int_t)fs->epoch);

	json_object_set_new(o, "unserved", json_boolean(describe(n, all, fs, data, serving_of(fs, st), waits)));
	json_object_update_new(o, json_pack("{s:i, s:i, s:o, s:s?}", "copies", fs->copies, "copies_due", (int)data->due, "members",
					    members_json(n, all, fs), "pending", *waits ? waits : NULL));
	json_object_set_new(o, "rate", !fs->rate ? json_null() : json_integer(fs->rate == CONFIG_RATE_ANY ? 0 : (json_int_t)fs->rate));
	fs_spread_add_settings(fs, o);
	fs_storage_add_settings(fs, o);
	json_object_set_new(o, "data", data_report_json(n->config, fs->copies ? data : NULL));
	if (st)
		add_stat(n, o, st);
	json_object_set_new(o, "type", json_string(fs->copies ? "cfs" : "shared"));
	json_object_update(o, json_object_get(shared, fs->name));
	return o;
}

static json_t *fs_json(const struct cli_node *n, const struct usages *all, const json_t *shared, const struct config_fs *fs,
		       const struct data_report *data)
{
	_cleanup_free_ struct msg_fs_stat_rep *st = fs_ask_stat(n, fs->server, fs->id);
	json_t *row = json_row(n, all, shared, fs, data, st);

	if (st)
		fs_spread_add_progress(data, row);
	return row;
}

/* ---- list ---- */

/* The columns after NAME and PATH. */
#define COLUMNS "%-10s %-6s %-18s %-6s %9s %7s"

static json_t *own_columns(const struct cli_node *n, const struct usages *all, const struct config_fs *fs, const struct data_report *data,
			   enum serving serving)
{
	const struct wire_usage *u = usages_find(all, fs->id, fs->server);
	char in_sync[CONFIG_MEMBERS_MAX * CONFIG_NAME_MAX + 1] = "-", used[UNITS_LEN], files[UNITS_LEN], copies[48];
	char waits[FS_LINE_MAX];
	size_t len = 0;

	for (size_t i = 0; i < fs->nr_in_sync; i++)
		len += (size_t)snprintf(in_sync + len, sizeof(in_sync) - len, "%s%s", i ? "," : "", fs_node_name(n, fs->in_sync[i]));
	snprintf(copies, sizeof(copies), "%u/%u", data->account.fewest_replicas, data->due);
	describe(n, all, fs, data, serving, waits);
	return json_sprintf(COLUMNS "%s%s", fs_node_name(n, fs->server), copies, in_sync, ack_of(fs), u ? units_size(u->bytes, used) : "-",
			    u ? units_count(u->files, files) : "-", *waits ? "  " : "", waits);
}

/* A row for add_path() and print_list(). SOURCE is that of an external filesystem, else NULL. */
static json_t *table_row(const struct cli_node *n, const struct usages *all, const struct config_fs *fs, const struct data_report *data,
			 enum serving serving, const char *source)
{
	json_t *columns = source ? json_sprintf(COLUMNS "  shared: %s", "-", "-", "-", "-", "-", "-", ESCAPED_PATH(source)) :
				   own_columns(n, all, fs, data, serving);

	return json_pack("{s:s, s:s?, s:o}", "name", fs->name, "path", fixed_path(fs), "columns", columns);
}

/* Frees ROWS. */
static void print_list(json_t *rows, bool as_json)
{
	size_t width = 10, i;
	json_t *row;

	json_array_foreach (rows, i, row) {
		size_t len = strlen(shared_text(add_path(row), "name"));

		width = len > width ? len : width;
	}
	if (as_json) {
		cli_print_json(rows);
		return;
	}
	printf("%-*s %-20s " COLUMNS "\n", (int)width, "NAME", "PATH", "SERVER", "COPIES", "IN-SYNC", "ACK", "USED", "FILES");
	json_array_foreach (rows, i, row)
		printf("%-*s %-20s %s\n", (int)width, shared_text(row, "name"), *shared_text(row, "path") ? shared_text(row, "path") : "-",
		       shared_text(row, "columns"));
	json_decref(rows);
}

static int list(struct cli_node *n, const struct fs_args *a, bool of_volumes)
{
	const struct config *c = n->config;
	json_t *rows = json_array(), *shared = a->json ? drift_ask(n, c) : NULL;
	_cleanup_free_ enum serving *serving = a->json ? NULL : serving_ask(n, c);
	struct usages all;
	DATA_REPORTS(data);

	if (data_reports_ask(n, c, NULL, &data) < 0)
		abort();
	fs_ask_usages(n, &all);
	for (size_t i = 0; i < c->nr_fs; i++) {
		const struct config_shared *s = config_shared_by_fs(c, c->fs[i].id);

		if (c->fs[i].is_data != of_volumes)
			continue;
		json_array_append_new(rows, a->json ? fs_json(n, &all, shared, &c->fs[i], &data.v[i]) :
						      table_row(n, &all, &c->fs[i], &data.v[i], serving ? serving[i] : SERVING_UNKNOWN, s ? s->source : NULL));
	}
	print_list(rows, a->json);
	json_decref(shared);
	free(all.v);
	return 0;
}

int fs_list(struct cli_node *n, const struct fs_args *a)
{
	return list(n, a, false);
}

int fs_volumes(struct cli_node *n, const struct fs_args *a)
{
	return list(n, a, true);
}

/* ---- list, for ordinary users ---- */

struct publication {
	const struct cli_node *n;
	const struct usages *all;
	const struct data_reports *data;
	const json_t *shared;
	json_t *rows;
};

static void take_stat(void *ctx, size_t fs, const struct msg_fs_stat_rep *st)
{
	const struct publication *p = ctx;

	if (fs < json_array_size(p->rows))
		json_array_set_new(p->rows, fs, json_row(p->n, p->all, p->shared, &p->n->config->fs[fs], &p->data->v[fs], st));
}

void fs_list_publish(const struct cli_node *n, const struct usages *all, const struct data_reports *data, const json_t *shared,
		     json_t *report)
{
	const struct config *c = n->config;
	struct publication p = { n, all, data, shared, json_array() };
	_cleanup_free_ enum serving *serving = NULL;
	const size_t nr_shown = c->nr_fs - config_nr_volumes(c, 0); /* Data volumes have the last ids. */
	json_t *table = json_array();

	for (size_t i = 0; i < nr_shown; i++)
		json_array_append_new(p.rows, json_row(n, all, shared, &c->fs[i], &data->v[i], NULL));
	serving = serving_ask_stats(n, c, take_stat, &p);
	for (size_t i = 0; i < nr_shown; i++) {
		const json_t *s = json_object_get(shared, c->fs[i].name);

		json_array_append_new(table, table_row(n, all, &c->fs[i], &data->v[i], serving ? serving[i] : SERVING_UNKNOWN, s ? shared_text(s, "source") : NULL));
	}
	json_object_set_new(report, PUBLISHED_FS_JSON, p.rows);
	json_object_set_new(report, PUBLISHED_FS_TABLE, table);
}

int fs_list_published(const struct fs_args *a)
{
	json_t *report = published_fetch("fs");
	json_t *rows = json_object_get(report, a->json ? PUBLISHED_FS_JSON : PUBLISHED_FS_TABLE);

	if (rows)
		print_list(json_incref(rows), a->json);
	else if (report)
		print_error("cfs fs: the cluster has no quorum now: see cfs status\n");
	json_decref(report);
	return !rows;
}

/* ---- show ---- */

static void show_use(const struct cli_node *n, const struct wire_usage *u)
{
	char bytes[UNITS_LEN], files[UNITS_LEN];

	printf("used     %s\nfiles    %s\n", units_size(u->bytes, bytes), units_count(u->files, files));
	printf("requests %u a second", u->load);
	if (u->caller)
		printf(", %u %% from %s", u->caller_percent, fs_node_name(n, u->caller));
	puts("");
}

static void show_copies(const struct cli_node *n, const struct usages *all, const struct config_fs *fs)
{
	char used[UNITS_LEN], size[UNITS_LEN];

	printf("copies   %zu up and in sync, of %u%s\n", replicas_ready(n->config, fs), fs->copies,
	       replicas_due(n->config, fs) < fs->copies ? " once there are enough nodes" : "");
	for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members; id++) {
		const struct wire_usage *disk = usages_find(all, 0, *id);

		printf("         %-10s %-8s", fs_node_name(n, *id), config_fs_copy_state(n->config, fs, *id));
		if (disk && disk->size)
			printf(" disk %s of %s", units_size(disk->bytes, used), units_size(disk->size, size));
		puts(config_fs_is_leaving(n->config, fs, *id) ? " (leaving)" : "");
	}
	printf("rate     %s%s\n", !fs->rate ? "default" : fs->rate == CONFIG_RATE_ANY ? "none" : units_size(fs->rate, size),
	       fs->rate && fs->rate != CONFIG_RATE_ANY ? " a second" : "");
}

static void show_words(const struct cli_node *n, const struct usages *all, const struct config_fs *fs, const struct data_report *data)
{
	_cleanup_free_ struct msg_fs_stat_rep *st = fs_ask_stat(n, fs->server, fs->id);
	char buf[4 * PATH_MAX], waits[FS_LINE_MAX];
	const char *path = fixed_path(fs) ?: path_by_name(fs->name, buf);

	printf("name     %s\npath     %s\n", fs->name, path ? path : "-");
	if (!fs->copies) {
		fs_shared_show(n, fs);
		return;
	}
	if (st)
		printf("server   %s\n", st->status);
	else
		printf("server   %s does not answer\n", fs_node_name(n, fs->server));
	if (st && st->usage.fs)
		show_use(n, &st->usage);
	show_copies(n, all, fs);
	printf("ack      %s\n", ack_of(fs));
	fs_spread_show(n->config, fs, data);
	fs_storage_show(n->config, fs, data);
	describe(n, all, fs, data, serving_of(fs, st), waits);
	if (*waits)
		printf("pending  %s\n", waits);
}

int fs_show(struct cli_node *n, const struct fs_args *a)
{
	const struct config_fs *fs = fs_find_any(n, a->words[0]);
	json_t *shared = fs && a->json && !fs->copies ? drift_ask(n, n->config) : NULL;
	struct usages all;
	DATA_REPORT(data);

	if (!fs)
		return 1;
	data_report_ask(n, fs, &data);
	fs_ask_usages(n, &all);
	if (a->json)
		cli_print_json(add_path(fs_json(n, &all, shared, fs, &data)));
	else
		show_words(n, &all, fs, &data);
	json_decref(shared);
	free(all.v);
	return 0;
}
