/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/top/sample.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>

#include "cli/lib/cluster_proc.h"
#include "cli/top/jobs.h"
#include "cluster/config/config.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/dir.h"
#include "common/encoding/utf8.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/input.h"
#include "common/proc.h"

enum { COMMAND_MAX = 4096 };

struct reader {
	int proc;
	double ticks_per_s, uptime_s;
	json_t *nodes; /* by name */
	json_t *summary; /* by name; empty in a small cluster */
	json_t *users; /* their names by uid */
	json_t *sample;
};

static void set_integer(json_t *object, const char *name, int64_t value)
{
	json_object_set_new(object, name, json_integer(value));
}

static json_t *escaped_string(const char *text)
{
	char buf[ESCAPE_SIZE(COMMAND_MAX)];

	/* One newline, as in a script after -c, must not turn all of its UTF-8 into octal. */
	escape(text, strlen(text), 0, buf, sizeof(buf));
	return json_string(utf8_is_valid(buf, strlen(buf)) ? buf :
							     escape_name(text, buf, sizeof(buf)));
}

/* A word that is missing or is no number leaves its element as it is. */
static void parse_numbers(struct text words, int64_t *numbers, size_t nr)
{
	struct text word;

	for (size_t i = 0; i < nr && text_word(&words, &word); i++)
		(void)text_i64(word, &numbers[i]);
}

static int64_t number_after(const char *content, const char *key)
{
	struct text rest;
	int64_t n = 0;

	if (text_find(input_of(content), key, &rest))
		parse_numbers(rest, &n, 1);
	return n;
}

static DIR *open_listing(int proc, const char *path)
{
	return dir_from_fd(openat(proc, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

/* ---- nodes ---- */

/* False if the node does not answer. */
static bool read_node_figures(const struct reader *rd, const char *name, json_t *node)
{
	enum { USER, NICE, SYSTEM, IDLE, IOWAIT, IRQ, SOFTIRQ, STEAL, NR_TIMES };
	_cleanup_free_ char *stat = NULL;
	int64_t t[NR_TIMES] = { 0 }, cpus = 0, busy, total_kib;
	char path[PATH_MAX], meminfo[512];
	struct text times;

	snprintf(path, sizeof(path), "nodes/%s/stat", name);
	if (proc_load(rd->proc, path, &stat) < 0 || !text_find(input_of(stat), "cpu", &times) ||
	    cluster_proc_read(rd->proc, meminfo, sizeof(meminfo), "nodes/%s/meminfo", name) < 0)
		return false;
	parse_numbers(times, t, NR_TIMES);
	for (const char *p = stat; (p = strstr(p, "\ncpu")); p++)
		cpus++;
	busy = t[USER] + t[NICE] + t[SYSTEM] + t[IRQ] + t[SOFTIRQ] + t[STEAL];
	total_kib = number_after(meminfo, "MemTotal:");
	set_integer(node, "cpus", cpus);
	set_integer(node, "busy_ticks", busy);
	set_integer(node, "total_ticks", busy + t[IDLE] + t[IOWAIT]);
	set_integer(node, "memory_bytes", total_kib * 1024);
	set_integer(node, "memory_used_bytes",
		    (total_kib - number_after(meminfo, "MemAvailable:")) * 1024);
	set_integer(node, "processes", 0);
	return true;
}

/* The same from ROW of cluster/summary. */
static bool copy_node_figures(const struct reader *rd, json_t *row, json_t *node)
{
	if (!json_is_number(json_object_get(row, "cpus")))
		return false;
	json_object_update_existing(node, row);
	if (!sample_scope(rd->sample))
		set_integer(node, "processes", 0);
	return true;
}

/* Completes NODE, a row of cluster/members. LOAD is its row of cluster/loads, or NULL. */
static void read_node(const struct reader *rd, json_t *node, const json_t *load)
{
	json_t *row = json_object_get(rd->summary, field_text(node, "name"));
	const bool is_drained = field_number(row, "drained") > 0 ||
				field_is(load, "state", "drained");
	char lower[32];
	const char *state = lower;
	bool answers;

	snprintf(lower, sizeof(lower), "%s", field_text(node, "state"));
	for (char *p = lower; *p; p++)
		*p = (char)tolower(*p);
	json_object_update_new(node,
			       json_pack("{sn sn sn sn sn sn sn sn sO?}", "cpus", "cpu_percent",
					 "busy_ticks", "total_ticks", "memory_bytes",
					 "memory_used_bytes", "memory_percent", "processes", "load",
					 json_object_get(load, "load")));
	answers = strcmp(state, "down") &&
		  (row ? copy_node_figures(rd, row, node) :
			 read_node_figures(rd, field_text(node, "name"), node));
	json_object_set_new(node, "ok", json_boolean(answers && !strcmp(state, "up")));
	if (!strcmp(state, "up") && !answers)
		state = "no-answer";
	else if (!strcmp(state, "up") && is_drained)
		state = "drained";
	json_object_set_new(node, "state", json_string(state));
}

static int read_nodes(const struct reader *rd)
{
	json_auto_t *loads = NULL;
	const char *name;
	json_t *node;

	/* A mount of an earlier release has no loads; they are then shown as unknown. */
	if (!json_object_size(rd->summary))
		(void)cluster_proc_loads(rd->proc, &loads);
	json_object_foreach(rd->nodes, name, node) {
		read_node(rd, node, json_object_get(loads, name));
		if (json_array_append(json_object_get(rd->sample, "nodes"), node) < 0)
			return -ENOMEM;
	}
	return 0;
}

/* ---- processes ---- */

static json_t *user_name(const struct reader *rd, uid_t uid)
{
	struct passwd entry, *found = NULL;
	char number[16], buf[4096];

	snprintf(number, sizeof(number), "%u", uid);
	if (!json_object_get(rd->users, number)) {
		getpwuid_r(uid, &entry, buf, sizeof(buf), &found);
		json_object_set_new(rd->users, number,
				    escaped_string(found ? found->pw_name : number));
	}
	return json_object_get(rd->users, number);
}

/* The file cgroup comes with the listing, while "where" costs a request for each process. */
static int read_location(int proc, const char *pid, char ret_node[CONFIG_NAME_MAX + 1],
			 bool *ret_is_job)
{
	static const char prefix[] = ":/lxc/";
	char cgroup[4096];
	const char *name;

	cluster_proc_read(proc, cgroup, sizeof(cgroup), "%s/cgroup", pid);
	*ret_is_job = strstr(cgroup, "/cfs-jobs.service/") != NULL;
	name = strstr(cgroup, prefix);
	if (!name)
		return cluster_proc_read(proc, ret_node, CONFIG_NAME_MAX + 1, "%s/where", pid);
	name += strlen(prefix);
	return snprintf(ret_node, CONFIG_NAME_MAX + 1, "%.*s", (int)strcspn(name, "/\n"), name);
}

static json_t *read_command(int proc, const char *pid, const char *name)
{
	char line[COMMAND_MAX];
	int len = cluster_proc_read(proc, line, sizeof(line), "%s/cmdline", pid);

	while (len > 0 && !line[len - 1])
		len--;
	for (int i = 0; i < len; i++)
		if (!line[i])
			line[i] = ' ';
	if (len <= 0)
		snprintf(line, sizeof(line), "[%s]", name);
	return escaped_string(line);
}

/*
 * To ask a process whether it waits costs a request, and only jobs can wait. A job lacks its cgroup
 * where cfs-jobs.service does not run, so other processes are asked too, while that is cheap.
 */
static bool can_afford_question(const struct reader *rd)
{
	enum { PROCESSES_MAX = 256, ELAPSED_MAX_MS = 2000 };

	return json_array_size(json_object_get(rd->sample, "processes")) < PROCESSES_MAX &&
	       monotonic_ms() - field_count(rd->sample, "monotonic_ms") < ELAPSED_MAX_MS;
}

/* Only a sleeping process can wait for its home node, and only while some node does not answer. */
static void read_awaited_node(const struct reader *rd, const char *pid, bool is_job, json_t *row)
{
	char progress[512], from[CONFIG_NAME_MAX + 1];
	bool all_answer = true;
	const char *name;
	json_t *node;

	json_object_set_new(row, "waits_for", json_null());
	if (!is_job && !can_afford_question(rd))
		return;
	json_object_foreach(rd->nodes, name, node)
		all_answer &= json_is_true(json_object_get(node, "ok"));
	if (all_answer || !(field_is(row, "state", "S") || field_is(row, "state", "D")) ||
	    cluster_proc_read(rd->proc, progress, sizeof(progress), "%s/progress", pid) <= 0 ||
	    sscanf(progress, "phase wait from %63s", from) != 1)
		return;
	json_object_set_new(row, "waits_for", escaped_string(from));
	json_object_set_new(row, "command",
			    json_sprintf("[waits for %s] %s", field_text(row, "waits_for"),
					 field_text(row, "command")));
}

static int read_process(const struct reader *rd, const char *pid)
{
	/* The numbers of the fields in proc_pid_stat(5). */
	enum { PPID = 4, UTIME = 14, STIME, NICE = 19, THREADS, START = 22, RSS = 24, NR_FIELDS };
	char stat[1024], name[128], where[CONFIG_NAME_MAX + 1];
	struct text number, comm, rest, state;
	int64_t f[NR_FIELDS] = { 0 };
	json_t *row, *node;
	struct stat st;
	bool is_job = false;
	double age_s;
	int r = fstatat(rd->proc, pid, &st, 0) < 0 ? -errno :
						     read_location(rd->proc, pid, where, &is_job);

	if (r >= 0)
		r = cluster_proc_read(rd->proc, stat, sizeof(stat), "%s/stat", pid);
	if (r <= 0)
		return r;
	if (proc_stat_split(input_of(stat), &number, &comm, &rest) < 0 || !text_word(&rest, &state))
		return -EBADMSG;
	parse_numbers(rest, &f[PPID], NR_FIELDS - PPID);
	snprintf(name, sizeof(name), "%.*s", (int)text_len(comm) - 2, comm.p + 1);
	age_s = rd->uptime_s - (double)f[START] / rd->ticks_per_s;
	row = json_pack("{sI ss sO so so ss# sn sf sf}", "pid", strtoll(pid, NULL, 10), "node",
			where, "user", user_name(rd, st.st_uid), "name", escaped_string(name),
			"command", read_command(rd->proc, pid, name), "state", state.p, 1,
			"cpu_percent", "cpu_seconds",
			(double)(f[UTIME] + f[STIME]) / rd->ticks_per_s, "age_seconds",
			age_s > 0 ? age_s : 0);
	read_awaited_node(rd, pid, is_job, row);
	set_integer(row, "ppid", f[PPID]);
	set_integer(row, "uid", st.st_uid);
	set_integer(row, "nice", f[NICE]);
	set_integer(row, "threads", f[THREADS]);
	set_integer(row, "memory_bytes", f[RSS] * sysconf(_SC_PAGESIZE));
	node = json_object_get(rd->nodes, where);
	set_integer(node, "processes", (int64_t)field_number(node, "processes") + 1);
	return json_array_append_new(json_object_get(rd->sample, "processes"), row) ? -ENOMEM : 0;
}

/* The object has gone since the listing, or hidepid hides it, or its node has failed. */
static bool is_out_of_sight(int err)
{
	return err == -ENOENT || err == -ESRCH || err == -EACCES || err == -EPERM ||
	       err == -EHOSTUNREACH;
}

static int read_processes(const struct reader *rd, DIR *dir)
{
	const struct dirent *entry;
	int r;

	while ((r = file_next_entry(dir, &entry)) > 0) {
		r = isdigit((unsigned char)entry->d_name[0]) ? read_process(rd, entry->d_name) : 0;
		if (r < 0 && !is_out_of_sight(r))
			break;
	}
	return r;
}

/* ---- filesystems ---- */

static bool node_answers(const struct reader *rd, const char *name)
{
	return field_number(json_object_get(rd->nodes, name), "cpus") > 0;
}

/* Returns whether all replicas in COPIES, the content of that file, are in sync. */
static bool count_copies(const struct reader *rd, char *copies, json_t *fs)
{
	int nr = 0, nr_in_sync = 0;
	char *line;

	while ((line = strsep(&copies, "\n")) && *line) {
		const char *node = strsep(&line, " "), *state = strsep(&line, " ");

		nr++;
		nr_in_sync += state && node_answers(rd, node) &&
			      (!strcmp(state, "serves") || !strcmp(state, "in-sync"));
	}
	set_integer(fs, "copies", nr);
	set_integer(fs, "copies_in_sync", nr_in_sync);
	return nr_in_sync == nr;
}

static int read_filesystem(const struct reader *rd, const char *name)
{
	char server[CONFIG_NAME_MAX + 1], copies[1024], stats[1024];
	const char *state;
	json_t *fs;
	int r = cluster_proc_read(rd->proc, server, sizeof(server), "cluster/cfs/%s/server", name);

	if (r >= 0)
		r = cluster_proc_read(rd->proc, copies, sizeof(copies), "cluster/cfs/%s/copies",
				      name);
	if (r < 0)
		return r;
	fs = json_pack("{so ss? sn sn sn}", "name", escaped_string(name), "server",
		       json_object_get(rd->nodes, server) ? server : NULL, "bytes", "files",
		       "requests_per_second");
	state = count_copies(rd, copies, fs) ? "ok" : "degraded";
	/* A server that has just failed would cost a timeout for each of its filesystems. */
	if (!*copies) {
		state = "external";
	} else if (!node_answers(rd, server) ||
		   cluster_proc_read(rd->proc, stats, sizeof(stats), "cluster/cfs/%s/stats", name) <
			   0) {
		state = "no-server";
	} else {
		set_integer(fs, "bytes", number_after(stats, "bytes"));
		set_integer(fs, "files", number_after(stats, "files"));
		set_integer(fs, "requests_per_second", number_after(stats, "requests_per_second"));
	}
	json_object_set_new(fs, "state", json_string(state));
	json_object_set_new(fs, "ok", json_boolean(!*copies || !strcmp(state, "ok")));
	return json_array_append_new(json_object_get(rd->sample, "filesystems"), fs) ? -ENOMEM : 0;
}

static int read_filesystems(const struct reader *rd)
{
	_cleanup_dir_ DIR *dir = open_listing(rd->proc, "cluster/cfs");
	const struct dirent *entry;
	int r;

	if (!dir)
		return -errno;
	while ((r = file_next_entry(dir, &entry)) > 0) {
		r = entry->d_name[0] == '.' ? 0 : read_filesystem(rd, entry->d_name);
		if (r < 0 && r != -ENOENT)
			break;
	}
	return r;
}

/* ---- the whole ---- */

static void read_uptime(struct reader *rd)
{
	char uptime[64];

	cluster_proc_read(rd->proc, uptime, sizeof(uptime), "uptime");
	rd->uptime_s = strtod(uptime, NULL);
}

/* Appends names to CHOSEN. It ranks in steps, so that noise does not change the choice. */
static void choose_busiest(const struct reader *rd, json_t *chosen)
{
	enum { STEP_PERCENT = 5 };
	const char *name;
	json_t *node;

	for (int step = 100 / STEP_PERCENT; step >= 0; step--) {
		json_object_foreach(rd->nodes, name, node) {
			if (json_array_size(chosen) == SAMPLE_BUSIEST_NODES)
				return;
			if ((int)field_number(node, "cpu_percent") / STEP_PERCENT == step &&
			    node_answers(rd, name))
				json_array_append_new(chosen, json_string(name));
		}
	}
}

/* Opens all listings first, so that they show the same moment. */
static int read_processes_of(const struct reader *rd, const json_t *names)
{
	const size_t nr = json_array_size(names);
	DIR *dirs[SAMPLE_BUSIEST_NODES];
	char path[PATH_MAX];
	int r = 0;

	for (size_t i = 0; i < nr; i++) {
		snprintf(path, sizeof(path), "nodes/%s",
			 json_string_value(json_array_get(names, i)));
		dirs[i] = open_listing(rd->proc, path);
		if (!dirs[i] && !is_out_of_sight(-errno))
			r = -errno;
	}
	for (size_t i = 0; i < nr; i++) {
		if (!dirs[i])
			continue;
		r = r < 0 ? r : read_processes(rd, dirs[i]);
		closedir(dirs[i]);
	}
	return r;
}

/* A large cluster with the processes of NODE, or of the busiest nodes if NODE is "". */
static int read_summary(struct reader *rd, const char *node)
{
	json_t *chosen = *node ? json_pack("[s]", node) : json_array();
	int r = json_object_set_new(rd->sample, "processes_of", chosen) ? -ENOMEM : read_nodes(rd);

	if (r < 0)
		return r;
	if (!*node)
		choose_busiest(rd, chosen);
	read_uptime(rd);
	set_integer(rd->sample, "monotonic_ms", (int64_t)monotonic_ms());
	r = read_processes_of(rd, chosen);
	return r < 0 ? r : read_filesystems(rd);
}

static int read_cluster(struct reader *rd, const struct query *q)
{
	DIR *processes;
	int r;

	if (json_object_size(rd->summary) && !q->wants_all &&
	    (*q->node || (!*q->words && !*q->user)))
		return read_summary(rd, q->node);
	/* The listing comes first: it asks all nodes at once, so failed nodes cost one timeout. */
	set_integer(rd->sample, "monotonic_ms", (int64_t)monotonic_ms());
	processes = open_listing(rd->proc, ".");
	if (!processes)
		return -errno;
	read_uptime(rd);
	r = read_nodes(rd);
	if (r >= 0)
		r = read_processes(rd, processes);
	closedir(processes);
	return r < 0 ? r : read_filesystems(rd);
}

int sample_take(const struct query *q, json_t **ret_sample)
{
	_cleanup_close_ int proc = cluster_proc_open();
	json_auto_t *nodes = NULL, *summary = NULL, *sample = NULL, *users = json_object();
	char name[CONFIG_NAME_MAX + 1];
	int r = proc < 0 ? proc : cluster_proc_read(proc, name, sizeof(name), "cluster/name");

	if (r >= 0)
		r = cluster_proc_members(proc, &nodes);
	if (r < 0)
		return r;
	/* Without a summary, as from the mount of an earlier release, each node is asked. */
	(void)cluster_proc_summary(proc, &summary);
	sample = json_pack("{so sI sn s[] s[] s[]}", "cluster", escaped_string(name), "time",
			   (json_int_t)time(NULL), "totals", "nodes", "filesystems", "processes");
	r = read_cluster(&(struct reader){ .proc = proc,
					   .ticks_per_s = (double)sysconf(_SC_CLK_TCK),
					   .nodes = nodes,
					   .summary = summary,
					   .users = users,
					   .sample = sample },
			 q);
	if (r < 0)
		return r;
	/* Last, so that the processes that ask for them are not in the sample. */
	json_object_set_new(sample, "jobs", jobs_sample());
	*ret_sample = TAKE_PTR(sample);
	return 0;
}
