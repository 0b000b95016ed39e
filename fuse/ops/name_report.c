/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/ops/name_report.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/mounts.h"
#include "common/proc.h"

enum { LOOK_MS = 10000, PATH_LEN = 64 };

/* A killed cfs-job leaves its file, and another namespace can get its number. */
void name_report_start(struct mount *m)
{
	_cleanup_dir_ DIR *dir = file_open_dir(NAME_REPORTS_DIR);

	m->names.look_ms = 0;
	DIR_FOREACH(dir, e) {
		_cleanup_close_ int file = openat(dirfd(dir), e->d_name, O_RDONLY | O_CLOEXEC);

		if (*e->d_name == '.')
			continue;
		if (flock(file, LOCK_SH | LOCK_NB))
			m->names.look_ms = uv_now(m->loop) + LOOK_MS;
		else
			unlinkat(dirfd(dir), e->d_name, 0);
	}
}

static uint64_t device_of(struct mount *m)
{
	_cleanup_mounts_ struct mounts all = { 0 };

	if (m->names.dev || mounts_read(&all, 0))
		return m->names.dev;
	for (const struct mounts_entry *e = all.v; e < all.v + all.nr; e++)
		if (!strcmp(e->dir, m->conf.dir) && mounts_is_files(e->type, e->source))
			m->names.dev = e->dev;
	return m->names.dev;
}

static bool find_job(uint32_t thread, char ret_path[PATH_LEN])
{
	struct stat ns;

	if (stat(PROC_PATH("%u/ns/pid", thread), &ns))
		return false;
	snprintf(ret_path, PATH_LEN, NAME_REPORTS_DIR "/%" PRIu64, (uint64_t)ns.st_ino);
	return true;
}

static void append(struct mount *m, uint32_t thread, struct name_report *report)
{
	_cleanup_close_ int file = -1;
	char path[PATH_LEN];

	if (!find_job(thread, path))
		return;
	file = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
	if (file < 0 && errno == ENOENT)
		return;
	report->dev = device_of(m);
	if (write(file, report, sizeof(*report)) != sizeof(*report))
		unlink(path);
}

void name_report(const struct request *rq, uint64_t event, fuse_ino_t node, const char *name)
{
	struct mount *m = rq->t->m;

	if (m->names.look_ms && uv_now(m->loop) >= m->names.look_ms)
		name_report_start(m);
	if (m->names.look_ms) {
		struct name_report report = { .event = event, .node = node };

		snprintf(report.name, sizeof(report.name), "%s", name);
		append(m, request_thread(rq), &report);
	}
}

bool name_report_hides(const struct request *rq, const char *name)
{
	char path[PATH_LEN];

	return rq->t->m->names.look_ms &&
	       !strncmp(name, NAME_REPORTS_HIDDEN, strlen(NAME_REPORTS_HIDDEN)) &&
	       find_job(request_thread(rq), path) && !access(path, F_OK);
}
