/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/balance/mobility_transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/proc.h"
#include "migrate/balance/loads.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/process/mobility.h"
#include "wire/text.h"

#define LISTS_FILE "mignodes.img" /* pairs of a user and a list */
#define HISTORY_FILE "mighist.img" /* among the images, and in the job's layers */

enum { HISTORY_LINES = 100, FILE_MAX = 16 << 20, DIR_LEN = 32 };

static const char *layers_of(const struct guest *g, char ret_dir[DIR_LEN])
{
	snprintf(ret_dir, DIR_LEN, "/proc/self/fd/%d", g->layers);
	return ret_dir;
}

/* A missing file is an empty one. */
static int append_file(const char *dir, const char *name, struct wire_writer *out)
{
	_cleanup_free_ char *bytes = NULL;
	size_t len;
	int r = file_load(dir, name, FILE_MAX, &bytes, &len);

	return r == -ENOENT ? 0 : r ?: text_put(out, bytes, len);
}

static int write_file(const char *dir, const char *name, const struct wire_writer *w)
{
	return w->err || !w->len ? w->err : file_replace(dir, name, w->buf, w->len, 0600);
}

int mobility_put_history(const struct guest *g, struct wire_writer *out)
{
	char dir[DIR_LEN];

	return g && g->layers >= 0 ? append_file(layers_of(g, dir), HISTORY_FILE, out) : 0;
}

/* ---- the source ---- */

static void check_list(struct source *s, uint32_t cpid, const struct mignodes *list)
{
	const char *target = service_node_name(s->svc, s->p.target);

	if (!mignodes_allow(list, s->p.target))
		source_fail(s, -EOPNOTSUPP,
			    "mignodes of process %u does not list %s: choose one of its nodes, or "
			    "write all to that file",
			    cpid, target);
}

/* Checks the lists of the tree, and appends them to OUT if that is not NULL. */
static void collect_lists(struct source *s, struct wire_writer *out)
{
	uint64_t previous = 0;

	for (size_t i = 0; i < s->tree.nr && !s->error; i++) {
		const pid_t pid = s->tree.procs[i].pid;
		const uint64_t id = s->tree.procs[i].state == 'Z' ? 0 : mobility_of(pid).list;
		struct proc_status status;
		struct mignodes list;
		uint32_t cpid;

		if (!id || id == previous || proc_status_read(pid, &status))
			continue;
		previous = id;
		cpid = guest_cpid(s->svc, s->p.guest, status.nspid, pid);
		if (mignodes_load(s->svc->conf.run_dir, id, &list))
			source_fail(s, -EOPNOTSUPP, "mignodes of process %u: " MIGNODES_UNKNOWN,
				    cpid);
		else if (s->p.kind == SOURCE_MOVE)
			check_list(s, cpid, &list);
		if (out) {
			wire_put_u32(out, &status.uid[PROC_ID_REAL]);
			mignodes_put(out, &list);
		}
	}
}

static void check(struct source *s)
{
	collect_lists(s, NULL);
}

static void keep_last_lines(struct wire_writer *w)
{
	size_t start = w->len, lines = 0;

	while (start && (w->buf[start - 1] != '\n' || lines++ < HISTORY_LINES))
		start--;
	w->len -= start;
	if (start)
		memmove(w->buf, w->buf + start, w->len);
}

static int save_history(struct source *s)
{
	struct wire_writer w = { 0 };
	int r = mobility_put_history(s->whole ? s->p.guest : NULL, &w);

	text_printf(&w, "%" PRId64 " %s %s ", (int64_t)time(NULL),
		    service_node_name(s->svc, s->svc->conf.node_id),
		    service_node_name(s->svc, s->p.target));
	if (s->p.is_automatic)
		text_printf(&w, "balancer\n");
	else
		text_printf(&w, "uid=%u\n", s->p.uid);
	keep_last_lines(&w);
	r = r ?: write_file(s->images_path, HISTORY_FILE, &w);
	wire_writer_release(&w);
	return r;
}

static void save(struct source *s)
{
	struct wire_writer lists = { 0 };
	int r;

	collect_lists(s, &lists);
	r = write_file(s->images_path, LISTS_FILE, &lists);
	if (!r && s->p.kind == SOURCE_MOVE)
		r = save_history(s);
	if (r)
		source_fail(s, r, "cannot save the files mignodes and mighist: %s", strerror(-r));
	wire_writer_release(&lists);
}

static void left(struct source *s)
{
	loads_changed(s->svc);
}

/* ---- the target ---- */

static int store_lists(struct service *svc, const struct wire_writer *lists)
{
	struct wire_reader rd = { lists->buf, lists->buf + lists->len };
	struct mignodes list;
	uint32_t uid;
	uint64_t id;
	int r = 0;

	while (!r && rd.p < rd.end)
		r = wire_get_u32(&rd, &uid)	     ?:
			    mignodes_get(&rd, &list) ?:
			    mignodes_store(svc->conf.run_dir, &list, uid, &id);
	return r;
}

static void restore(struct target *t)
{
	struct wire_writer lists = { 0 }, history = { 0 };
	char dir[DIR_LEN];
	int r = append_file(t->images_path, LISTS_FILE, &lists) ?:
			append_file(t->images_path, HISTORY_FILE, &history);

	if (!r && lists.len)
		r = store_lists(t->svc, &lists);
	if (!r && t->guest && t->guest->layers >= 0)
		r = write_file(layers_of(t->guest, dir), HISTORY_FILE, &history);
	if (r)
		snprintf(t->reason, sizeof(t->reason),
			 "cannot restore the files mignodes and mighist: %s", strerror(-r));
	wire_writer_release(&lists);
	wire_writer_release(&history);
}

static void arrived(struct target *t)
{
	loads_changed(t->svc);
}

const struct transfer mobility_transfer = {
	.source_stage[SOURCE_STAGE_CHECK] = check,
	.source_stage[SOURCE_STAGE_DUMPED] = save,
	.committed = left,
	.target_stage[TARGET_STAGE_RESTORED] = restore,
	.target_release = arrived,
};
