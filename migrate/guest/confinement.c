/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/guest/confinement.h"

#include <errno.h>
#include <string.h>

#include "common/mounts.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/process/affinity.h"
#include "migrate/process/cgroup.h"

/* CONTROLLER is "" for cgroup v2. */
static bool shows_hierarchy(const struct mounts_entry *e, const char *controller)
{
	if (!*controller)
		return !strcmp(e->type, "cgroup2");
	return !strcmp(e->type, "cgroup") && mounts_has_option(e->options, controller);
}

/* LINE is one of /proc/PID/cgroup: "ID:CONTROLLER,...:PATH". */
static int join(const struct mounts *m, char *line, pid_t pid)
{
	char *controllers = strsep(&line, ":") ? strsep(&line, ":") : NULL;
	const char *controller = strsep(&controllers, ",");

	for (const struct mounts_entry *e = m->v; line && controller && e < m->v + m->nr; e++) {
		const size_t skip = e->root[1] ? strlen(e->root) : 0;

		if (shows_hierarchy(e, controller) && !strncmp(line, e->root, skip))
			return cgroup_join(PATH_JOIN(e->dir, line + skip), pid);
	}
	return -ENOENT;
}

static bool is_member(pid_t pid, const char *line)
{
	TEXT_FILE_FOREACH(PROC_PATH("%d/cgroup", pid), '\n', f)
		if (!strcmp(f.line, line))
			return true;
	return false;
}

int confinement_copy(pid_t from, pid_t pid)
{
	_cleanup_text_file_ struct text_file f = text_file_open(PROC_PATH("%d/cgroup", from), '\n');
	_cleanup_mounts_ struct mounts m = { 0 };
	struct cpus cpus;
	int r = mounts_read(&m, 0);

	while (!r && text_file_next(&f))
		r = is_member(pid, f.line) ? 0 : join(&m, f.line, pid);
	return r ?: f.err ?: cpus_of_thread(from, &cpus) ?: cpus_bind_thread(pid, &cpus);
}
