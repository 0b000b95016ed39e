/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/shm/list.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/lib/cluster_proc.h"
#include "cli/lib/units.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "shm/format.h"
#include "shm/lib/cfs-shm.h"

enum { PROGRESS_MS = 1000 };

struct search {
	json_t *nodes, *segments;
	uint64_t nr_files, progress_ms;
	bool has_failed;
};

static int is_locked(int fd, uint32_t first, uint32_t count)
{
	struct flock lock = { .l_type = F_RDLCK, .l_start = first, .l_len = count };

	return fcntl(fd, F_OFD_GETLK, &lock) < 0 ? -errno : lock.l_type != F_UNLCK;
}

int shm_is_in_use(int fd)
{
	return is_locked(fd, 0, SHM_MEMBERS);
}

static json_t *node_name(json_t *nodes, uint32_t id)
{
	const char *name;
	json_t *node;

	json_object_foreach(nodes, name, node)
		if ((uint32_t)field_number(node, "id") == id)
			return json_string(name);
	return json_sprintf("%u", id);
}

/* The number of processes on each node. The state may still list members that have died. */
static int count_processes(json_t *nodes, int fd, const struct shm_state *state, json_t *result)
{
	json_int_t counts[SHM_MEMBERS] = { 0 };

	for (unsigned i = 0; i < SHM_PROCESSES; i++)
		counts[state->processes[i].slot] += state->processes[i].id != 0;
	for (uint32_t slot = 0; slot < SHM_MEMBERS; slot++) {
		json_auto_t *name = NULL;
		int r = counts[slot] ? is_locked(fd, slot, 1) : 0;

		if (r < 0)
			return r;
		if (!r)
			continue;
		name = node_name(nodes, state->members[slot].node);
		counts[slot] +=
			json_integer_value(json_object_get(result, json_string_value(name)));
		json_object_set_new(result, json_string_value(name), json_integer(counts[slot]));
	}
	return 0;
}

static json_t *owner_name(uid_t uid)
{
	const struct passwd *user = getpwuid(uid);

	return user ? json_string(ESCAPED_PATH(user->pw_name)) : json_sprintf("%u", uid);
}

static int add_segment(struct search *s, const char *path, const struct stat *st)
{
	_cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	struct shm_header header = { 0 };
	struct shm_state state = { 0 };
	int r = fd < 0 ? -errno : shm_header_read(fd, &header);
	json_auto_t *processes = json_object();
	json_t *manager, *segment;

	r = r ?: shm_state_read(fd, &state);
	r = r ?: count_processes(s->nodes, fd, &state, processes);
	r = r ?: is_locked(fd, SHM_MANAGER_LOCK, 1);
	if (r < 0)
		return r;
	manager = r ? node_name(s->nodes, header.manager_node) : json_null();
	segment = json_pack("{ss sI so so so sO sI}", "path", ESCAPED_PATH(path), "size",
			    (json_int_t)header.size, "owner", owner_name(st->st_uid), "mode",
			    json_sprintf("%04o", st->st_mode & 07777), "manager", manager,
			    "processes", processes, "deaths", (json_int_t)state.deaths);
	return json_array_append_new(s->segments, segment) ? -ENOMEM : 0;
}

static void visit(struct search *s, const FTSENT *e)
{
	bool was_named = e->fts_level == FTS_ROOTLEVEL;
	int r = 0;

	if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS)
		r = -e->fts_errno;
	else if (e->fts_info == FTS_F &&
		 (was_named || e->fts_statp->st_size % SHM_PAGE == SHM_TAIL))
		r = add_segment(s, e->fts_path, e->fts_statp);
	else if (e->fts_info == FTS_SLNONE)
		r = access(e->fts_path, F_OK) < 0 ? -errno : -ENOENT;
	else if (!S_ISDIR(e->fts_statp->st_mode))
		r = -EMEDIUMTYPE;
	if (!r || (!was_named && (r == -EMEDIUMTYPE || r == -EACCES || r == -ENOENT)))
		return;
	print_error("cfs shm: %s: %s\n", e->fts_path, cfs_shm_strerror(r));
	s->has_failed = true;
}

/* The line is shorter than whatever overwrites it. */
static void show_progress(struct search *s)
{
	char count[UNITS_LEN];

	s->nr_files++;
	if (monotonic_ms() < s->progress_ms)
		return;
	s->progress_ms = monotonic_ms() + PROGRESS_MS;
	dprintf(STDERR_FILENO, "%7s files searched\r", units_count(s->nr_files, count));
}

static int compare_names(const FTSENT **a, const FTSENT **b)
{
	return strcmp((*a)->fts_name, (*b)->fts_name);
}

static void search(struct search *s, char **paths)
{
	FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_XDEV,
			     compare_names);
	const FTSENT *e;

	while (tree && (e = fts_read(tree))) {
		visit(s, e);
		show_progress(s);
	}
	if (errno) {
		print_error("cfs shm: cannot search: %s\n", strerror(errno));
		s->has_failed = true;
	}
	if (tree)
		fts_close(tree);
}

static void print_row(const json_t *segment)
{
	json_t *processes = json_object_get(segment, "processes"), *count;
	const char *manager = field_text(segment, "manager"), *node;
	char size[UNITS_LEN];
	json_int_t total = 0;

	json_object_foreach(processes, node, count)
		total += json_integer_value(count);
	printf("%s  %-10s %10s  %5zu  %9lld  %-10s %s\n", field_text(segment, "mode"),
	       field_text(segment, "owner"),
	       units_size((uint64_t)field_number(segment, "size"), size),
	       json_object_size(processes), total, *manager ? manager : "-",
	       field_text(segment, "path"));
}

/* False after a message. */
static bool search_init(struct search *s)
{
	_cleanup_close_ int proc = cluster_proc_open();
	int r = proc < 0 ? proc : cluster_proc_members(proc, &s->nodes);

	if (r < 0)
		print_error("cfs shm: %s\n", cluster_proc_strerror(r));
	else
		s->segments = json_array();
	return r >= 0;
}

int shm_list(char **paths, bool as_json)
{
	struct search s = { .progress_ms = UINT64_MAX };

	if (!search_init(&s))
		return 1;
	if (!as_json && isatty(STDOUT_FILENO) && isatty(STDERR_FILENO))
		s.progress_ms = monotonic_ms() + PROGRESS_MS;
	search(&s, paths);
	if (as_json) {
		cli_print_json_as(s.segments, JSON_INDENT(2));
	} else if (json_array_size(s.segments)) {
		puts("MODE  OWNER            SIZE  NODES  PROCESSES  MANAGER    PATH");
		for (size_t i = 0; i < json_array_size(s.segments); i++)
			print_row(json_array_get(s.segments, i));
	} else if (!s.has_failed) {
		puts("Found no segment that you may read.");
	}
	json_decref(s.segments);
	json_decref(s.nodes);
	return s.has_failed;
}

static void print_segment(const json_t *segment)
{
	json_t *processes = json_object_get(segment, "processes"), *count;
	const char *manager = field_text(segment, "manager"), *node;
	char size[UNITS_LEN];

	printf("path:      %s\n", field_text(segment, "path"));
	printf("size:      %s\n", units_size(field_count(segment, "size"), size));
	printf("owner:     %s\n", field_text(segment, "owner"));
	printf("mode:      %s\n", field_text(segment, "mode"));
	printf("manager:   %s\n", *manager ? manager : "-");
	printf("deaths:    %lld\n", field_integer(segment, "deaths"));
	printf("processes:");
	json_object_foreach(processes, node, count)
		printf(" %s=%lld", node, json_integer_value(count));
	puts(json_object_size(processes) ? "" : " -");
}

int shm_show(const char *path, bool as_json)
{
	struct search s = { 0 };
	struct stat st;
	int r;

	if (!search_init(&s))
		return 1;
	if (stat(path, &st) < 0)
		r = -errno;
	else
		r = S_ISREG(st.st_mode) ? add_segment(&s, path, &st) : -EMEDIUMTYPE;
	if (r < 0)
		print_error("cfs shm: %s: %s\n", path, cfs_shm_strerror(r));
	else if (as_json)
		cli_print_json_as(json_array_get(s.segments, 0), JSON_INDENT(2));
	else
		print_segment(json_array_get(s.segments, 0));
	json_decref(s.segments);
	json_decref(s.nodes);
	return r < 0;
}
