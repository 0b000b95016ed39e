/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/robust.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/process/tree.h"

/* The list is in the process's own memory, and is empty if its head points to itself. */
static void clear_list(pid_t tid, int mem)
{
	struct robust_list *address = NULL;
	struct robust_list_head head;
	size_t len;

	if (syscall(SYS_get_robust_list, tid, &address, &len) || len != sizeof(head) ||
	    pread(mem, &head, len, (off_t)(uintptr_t)address) != (ssize_t)len ||
	    (head.list.next == address && !head.list_op_pending))
		return;
	head.list.next = address;
	head.list_op_pending = NULL;
	if (pwrite(mem, &head, len, (off_t)(uintptr_t)address) != (ssize_t)len)
		log_warn("migrate",
			 "the robust mutexes of thread %d may be marked as abandoned: %s", tid,
			 strerror(errno));
}

void robust_lists_clear(pid_t pid)
{
	_cleanup_close_ int mem = open(PROC_PATH("%d/mem", pid), O_RDWR | O_CLOEXEC);
	_cleanup_dir_ DIR *threads = mem < 0 ? NULL : tree_threads(pid);

	DIR_FOREACH_NUMBER(threads, tid)
		clear_list(tid, mem);
}

void robust_lists_clear_below(pid_t root)
{
	_cleanup_tree_ struct tree tree;

	tree_init(&tree);
	if (tree_read(&tree, root))
		return;
	for (size_t i = 1; i < tree.nr; i++)
		robust_lists_clear(tree.procs[i].pid);
}
