/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/obstacles.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "cluster/local/lock_ioctl.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/net/inet_sockets.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/move/written.h"
#include "migrate/plan/files.h"
#include "migrate/plan/nscd.h"
#include "migrate/plan/replaced.h"

struct search {
	struct plan_devs devs;
	bool is_stopped;
	char *reason;
};

static const char *file_problem(const struct plan_devs *devs, const struct held *h)
{
	const bool is_written = (h->flags & O_ACCMODE) != O_RDONLY && !(h->flags & O_PATH) &&
				(h->kind != HELD_MAP || h->shared);
	const enum file_class class = file_class_of(h, devs);

	if (class == FILE_CLUSTER && is_written && h->kind == HELD_MAP)
		return "changes through a shared mapping cannot be undone: use write(2), or in "
		       "SQLite a rollback journal";
	/* CRIU would give it a temporary name, and remove that after the dump. */
	if (class == FILE_CLUSTER && h->link[held_name_len(h->link)])
		return "it was renamed from another node, or has lost this name: let the program "
		       "open it again";
	/* CRIU cannot stop a process that waits in its write to that file. */
	if (is_written && !fnmatch("*/proc/*[0-9]/pair", h->link, 0))
		return "a process cannot pair itself: write that file from another one";
	if (class != FILE_COMPARED && class != FILE_PRIVATE && class != FILE_FOREIGN)
		return NULL;
	if (nscd_is_cache(h))
		return "the standby lacks this cache: set `shared` to `no` in nscd.conf, and "
		       "restart the program";
	if (replaced_is_unlinked(h))
		return "it was replaced or removed, so the standby lacks it: restart the program";
	return is_written ? "it is open for writing outside CFS: put it on /cluster" : NULL;
}

/*
 * A lock ends with its node, and the job may release it after the epoch. Another program could then
 * have it before the copy does. The question takes the lock anew, so the job must be stopped.
 */
static bool is_locked(const struct plan_devs *devs, const struct held *h)
{
	struct lock_ioctl_next next = { .pid = (uint32_t)h->pid, .writable = 1, .readable = 1 };
	_cleanup_close_ int fd = -1;

	if (h->kind == HELD_FD && homefs_locks_to_pass(devs->homefs, h) & PASS_EXCLUSIVE)
		return true;
	if (h->kind != HELD_FD || !S_ISREG(h->mode) || h->flags & O_PATH ||
	    !plan_devs_has(devs, h->dev))
		return false;
	fd = held_dup(h);
	next.move = service_random();
	return !ioctl(fd, LOCK_IOCTL_NEXT, &next) || (errno != ENODATA && errno != ENOTTY);
}

static int check_file(void *ctx, const struct held *h)
{
	const struct search *s = ctx;
	const char *problem = S_ISREG(h->mode) ? file_problem(&s->devs, h) : NULL;

	if (!problem && s->is_stopped && is_locked(&s->devs, h))
		problem = "the job holds a lock on it, which would end with the node: hold locks "
			  "only briefly";
	if (problem)
		format_line(s->reason, REASON_MAX, "file %.600s: %s", h->link, problem);
	return problem ? -EOPNOTSUPP : 0;
}

static int check_lock(void *devs, const struct held *h)
{
	return is_locked(devs, h) ? -EDEADLK : 0;
}

bool pair_holds_lock(const struct pair_subject *subject)
{
	struct plan_devs devs;
	_cleanup_tree_ struct tree tree = { 0 };
	int r;

	plan_devs_read(subject->root, subject->cfs_type, &devs);
	r = tree_read(&tree, subject->root);
	for (size_t i = 0; i < tree.nr && !r; i++)
		r = held_fds(tree.procs[i].pid, check_lock, &devs);
	return r == -EDEADLK;
}

static int check_files(const struct pair_subject *subject, const struct tree *tree,
		       char ret_reason[REASON_MAX])
{
	struct search search = { .is_stopped = subject->is_stopped, .reason = ret_reason };
	char made[PATH_MAX];
	int r = 0;

	plan_devs_read(subject->root, subject->cfs_type, &search.devs);
	for (size_t i = 0; i < tree->nr && !r; i++)
		r = held_all(tree->procs[i].pid, check_file, &search);
	/* cfs-job does not see these: fanotify reports no new names on FUSE. */
	if (r || !search.devs.homefs || !homefs_made_directory(subject->root, made))
		return r;
	written_describe(made, ret_reason);
	return -EOPNOTSUPP;
}

static int check_sockets(const struct pair_subject *subject, char ret_reason[REASON_MAX])
{
	_cleanup_inet_sockets_ struct inet_sockets sockets = { 0 };
	int r = subject->has_address ? 0 : inet_sockets_list(&sockets, subject->root);

	if (r || !sockets.nr)
		return r;
	snprintf(ret_reason, REASON_MAX,
		 "socket %s: its address would die with the node: start the job with cfs run --ip",
		 INET_KEY_TEXT(&sockets.v->key));
	return -EOPNOTSUPP;
}

static int check_processes(const struct pair_subject *subject, const struct tree *tree,
			   char ret_reason[REASON_MAX])
{
	/* A pair, like a job with an address, must be a single tree. */
	const struct plan_conf whole = { .has_address = true, .relay = subject->job };
	struct reasons detached = { 0 };
	int r = subject->job ? plan_address_check(&whole, tree, &detached) : 0;

	if (detached.text)
		snprintf(ret_reason, REASON_MAX,
			 "a process of the job has detached from its parent: keep it in the "
			 "foreground");
	else if (plan_tty_streams(subject->root))
		snprintf(ret_reason, REASON_MAX,
			 "the process uses a terminal: redirect its input and output, or start it "
			 "with cfs run --pair");
	free(detached.text);
	return *ret_reason ? -EOPNOTSUPP : r;
}

int pair_find_obstacle(const struct pair_subject *subject, char ret_reason[REASON_MAX])
{
	_cleanup_tree_ struct tree tree = { 0 };
	int r;

	*ret_reason = 0;
	r = tree_read(&tree, subject->root);
	r = r ?: check_processes(subject, &tree, ret_reason);
	r = r ?: check_sockets(subject, ret_reason);
	r = r ?: check_files(subject, &tree, ret_reason);
	if (r && !*ret_reason)
		snprintf(ret_reason, REASON_MAX, "cannot inspect the job: %s", strerror(-r));
	return r;
}

void pair_advise(const char *command, const char *reason, char ret_text[REASON_MAX])
{
	const bool is_postgres = !strcmp(command, "postgres") || !strcmp(command, "postmaster") ||
				 !strncmp(command, "pg_ctl", strlen("pg_ctl"));

	snprintf(ret_text, REASON_MAX, "%.*s%s", is_postgres ? REASON_MAX - 200 : REASON_MAX - 1,
		 reason,
		 is_postgres ? "; to pair PostgreSQL, run postgres itself, with --ip, its data in "
			       "/cluster, and -c unix_socket_directories= -c "
			       "dynamic_shared_memory_type=sysv" :
			       "");
}
