/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A job with an address of its own moves only as a whole: its address can be on one node only. */
#include <string.h>

#include "common/proc.h"
#include "migrate/plan/plan.h"

/* Those that work for the job are not a part of it. */
bool plan_is_helper(pid_t pid)
{
	char path[4096];
	const char *name = proc_exe(pid, path, sizeof(path)) ? NULL : strrchr(path, '/');

	return !name || !strcmp(name, "/criu") || !strncmp(name, "/cfs-", 5);
}

int plan_address_check(const struct plan_conf *conf, const struct tree *tree,
		       struct reasons *reasons)
{
	_cleanup_tree_ struct tree job = { 0 };
	int r;

	if (!conf->has_address)
		return 0;
	if (!conf->relay) {
		reasons_add(reasons, "address of %d: it is not the first process of its job",
			    tree->procs[0].pid);
		return 0;
	}
	r = tree_read(&job, conf->relay);
	/* Children of cfs-job: their parents have ended. */
	for (size_t i = 1; i < job.nr && !r; i++) {
		pid_t pid = job.procs[i].pid;

		if (!tree_has(tree, pid) && tree_parent(pid) == conf->relay && !plan_is_helper(pid))
			reasons_add(reasons, "address of %d: it runs in the background of the job",
				    pid);
	}
	return r;
}
