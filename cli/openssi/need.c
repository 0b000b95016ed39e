/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/openssi/need.h"

#include "cli/lib/args.h"
#include "cli/lib/cluster_proc.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

void need_success(const struct request *rq, int status, const char *path)
{
	if (status >= 0)
		return;
	print_error("%s: cannot read /cluster/proc/%s: %s\n", rq->name, path,
		    cluster_proc_strerror(status == -ENOENT ? -ENOSYS : status));
	exit(1);
}

int need_proc(const struct request *rq)
{
	int proc = cluster_proc_open();

	need_success(rq, proc, "");
	return proc;
}

json_t *need_members(const struct request *rq, const char *node)
{
	_cleanup_close_ int proc = need_proc(rq);
	json_auto_t *members = NULL;
	json_t *one;

	need_success(rq, cluster_proc_members(proc, &members), "cluster/members");
	if (!node)
		return TAKE_PTR(members);
	one = cluster_proc_find_node(rq->name, members, node);
	if (!one)
		exit(1);
	return json_pack("{sO}", field_text(one, "name"), one);
}

uint32_t need_pid(const struct request *rq, const char *text)
{
	uint64_t pid;

	if (input_number(input_of(text), 1, INT32_MAX, &pid) == 0)
		return (uint32_t)pid;
	print_error("%s: %s is not a pid: give a number from 1 to %d\n", rq->name, text, INT32_MAX);
	exit(EXIT_USAGE);
}
