/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/written.h"

#include <errno.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"

#define WRITTEN_IMAGE "cfs-pair-written.img"

static void watch(const struct guest *g, const char *paths, size_t len)
{
	_cleanup_free_ struct job_packet *rq = calloc(1, sizeof(*rq));

	if (!rq)
		abort(); /* The job would count as protected. */
	rq->op = JOB_PAIR_WATCH;
	rq->len[0] = (uint32_t)snprintf((char *)rq->data, PATH_MAX, "%s", g->svc->images_dir) + 1;
	rq->len[1] = (uint32_t)len;
	memcpy(rq->data + rq->len[0], paths, len);
	jobctl_call(g->jc, rq, -1, NULL, NULL);
}

void written_watch(const struct guest *g)
{
	watch(g, "", 0);
}

void written_describe(const char *path, char ret_reason[REASON_MAX])
{
	format_line(ret_reason, REASON_MAX,
		    "file %.600s: the job has written it outside CFS, so the standby lacks it: "
		    "remove it, or keep such files in /cluster, for example with TMPDIR",
		    path);
}

void written_explain(int status, const struct job_packet *rep, char ret_reason[REASON_MAX])
{
	/* A cfs-job of version 0.2.0 does not watch. */
	if (!rep || status == -ENOSYS || (!status && !rep->len[0]))
		*ret_reason = 0;
	else if (!status)
		written_describe((const char *)rep->data, ret_reason);
	else if (status == -EOVERFLOW)
		snprintf(ret_reason, REASON_MAX,
			 "the job has written too many files outside CFS to follow them: when they "
			 "are removed, write off and then on to the file pair");
	else
		snprintf(ret_reason, REASON_MAX,
			 "cannot watch which files the job writes (%s): the kernel needs fanotify, "
			 "and fs.fanotify.max_user_groups must allow two for each pair",
			 strerror(-status));
}

static void listed(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct source *s = ctx;
	const int r =
		status ? 0 : images_write(s->images_path, WRITTEN_IMAGE, 0, rep->data, rep->len[0]);

	(void)fd;
	if (r)
		source_fail(s, r, "cannot list the job's local files: %s", strerror(-r));
	source_stage_release(s);
}

void written_save(struct source *s)
{
	source_stage_hold(s);
	guest_ask(s->p.guest, JOB_PAIR_WRITTEN, NULL, -1, listed, s);
}

void written_restore(const struct target *t)
{
	_cleanup_free_ char *paths = NULL;
	size_t len;

	if (!file_load(t->images_path, WRITTEN_IMAGE, JOB_STREAM_CHUNK, &paths, &len))
		watch(t->guest, paths, len);
}
