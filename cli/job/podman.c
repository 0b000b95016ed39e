/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/job/podman.h"

#include <errno.h>
#include <stdio.h>

#include "cli/lib/lookup.h"
#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/text_file.h"
#include "migrate/declared/container.h"
#include "migrate/declared/log_file.h"

static bool is_reachable(const struct view *v, const struct config_job *job, uint32_t copy)
{
	_cleanup_unit_ struct unit u = { 0 };
	const struct config_copy *c = &job->copies[copy && copy <= job->nr_copies ? copy - 1 : 0];

	if (!view_unit(v, job, &u))
		return false;
	if (!unit_is_container(&u))
		print_error("cfs job: %s is no container: see cfs job logs %s\n", JOB_LABEL(job),
			    JOB_LABEL(job));
	else if (copy > job->nr_copies || (!copy && job->def->count > 1))
		print_error("cfs job: %s has %u copies: choose one with cfs job podman --copy N\n",
			    JOB_LABEL(job), job->def->count);
	else if (!config_copy_is_active(c) || !node_is_up(v->config, c->node))
		print_error("cfs job: %s does not run: see cfs job list\n", JOB_LABEL(job));
	else
		return true;
	return false;
}

void job_podman(const struct view *v, const struct config_job *job, uint32_t copy, char **arguments)
{
	const uint32_t index = copy ? copy - 1 : 0;
	char url[2 * CONTAINER_PATH_MAX], mount[PATH_MAX], cwd[PATH_MAX];
	char uid[32], gid[32];
	const char *run[] = { "cfs", "run", "--node", "", "--" };
	/* The job's user owns the socket, and could point it at another Podman. */
	const char *as_user[] = { "setpriv", uid, gid, "--clear-groups", "--reset-env" };
	const char *podman[] = { "podman", "--remote", "--url", container_url(job, index, url) };
	const char **argv = NULL;
	size_t nr = 0;
	int r = 0;

	if (!is_reachable(v, job, copy))
		return;
	run[3] = node_name_or(v->config, job->copies[index].node, "");
	snprintf(uid, sizeof(uid), "--reuid=%u", job->def->uid);
	snprintf(gid, sizeof(gid), "--regid=%u", job->def->gid);
	for (size_t i = 0; i < ARRAY_LEN(run); i++)
		r = r ?: ARRAY_ADD(argv, nr, run[i]);
	for (size_t i = 0; !geteuid() && job->def->uid && i < ARRAY_LEN(as_user); i++)
		r = r ?: ARRAY_ADD(argv, nr, as_user[i]);
	for (size_t i = 0; i < ARRAY_LEN(podman); i++)
		r = r ?: ARRAY_ADD(argv, nr, podman[i]);
	for (; arguments && *arguments; arguments++)
		r = r ?: ARRAY_ADD(argv, nr, *arguments);
	/* The other node may lack a local directory. */
	log_file_find_mount(mount);
	if (!getcwd(cwd, sizeof(cwd)) || !path_is_within(cwd, mount))
		r = r ?: chdir("/");
	/* The client would make a directory there. */
	unsetenv("XDG_RUNTIME_DIR");
	if (!r && !ARRAY_ADD(argv, nr, NULL))
		execv("/proc/self/exe", (char **)(uintptr_t)argv);
	print_error("cfs job: cannot start cfs run: %s\n", strerror(errno));
	free((void *)argv);
}
