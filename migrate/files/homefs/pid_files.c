/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Pid files, through which the job and the processes at home learn each other's pids. */
#include <string.h>
#include <sys/utsname.h>

#include "common/escape.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/files/home_pids.h"
#include "migrate/process/tell_user.h"
#include "migrate/process/tree.h"

static uint32_t pid_in(const struct homefs *fs, const struct node *n, const void *data, size_t len)
{
	const uint32_t pid = len <= HOME_PIDS_TEXT_MAX && n->attr.size <= HOME_PIDS_TEXT_MAX ?
				     home_pids_parse(data, len) :
				     0;

	return pid && !fs->is_restoring && !fs->is_offline && !callers_is_outsider(fs) ? pid : 0;
}

void pid_files_read(struct homefs *fs, const struct node *n, const void *data, size_t len)
{
	const uint32_t pid = pid_in(fs, n, data, len);

	if (!pid || home_pids_tell(fs->job, HOME_PIDS_LEARNS, pid) != -ENOSPC || fs->has_missed_pid)
		return;
	fs->has_missed_pid = true;
	tell_user("home", tree_process_of(fs->request.pid),
		  "the job will not find process %u of /%s, because it has been told of too many "
		  "processes at home: run it without a move",
		  pid, ESCAPED_PATH(n->path ? n->path : "(deleted)"));
}

/*
 * With the host's name, home knows that the pid is not its own. git writes both at once. gpg writes
 * the pid first, but has the host in the name of the file.
 */
static bool names_this_node(const struct node *n, const void *data, size_t len)
{
	struct utsname host;

	return !uname(&host) && host.nodename[0] &&
	       (memmem(data, len, host.nodename, strlen(host.nodename)) ||
		(n->path && strstr(basename(n->path), host.nodename)));
}

void pid_files_written(struct homefs *fs, const struct node *n, const void *data, size_t len)
{
	const uint32_t pid = pid_in(fs, n, data, len);

	if (!pid || fs->has_published_pid || names_this_node(n, data, len) ||
	    home_pids_tell(fs->job, HOME_PIDS_PUBLISHES, pid) != -ESRCH)
		return;
	fs->has_published_pid = true;
	tell_user("home", tree_process_of(fs->request.pid),
		  "pid %u in /%s is valid only in this job, because that process started after a "
		  "move: find it with globalview ps",
		  pid, ESCAPED_PATH(n->path ? n->path : "(deleted)"));
}
