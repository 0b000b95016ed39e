/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Switches a job end between root, the job's user and a client's user. Root stays the saved user.
 */
#include <errno.h>
#include <grp.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/log.h"
#include "migrate/unix/privilege.h"
#include "migrate/unix/relay.h"

static void must(int failed)
{
	if (!failed)
		return;
	log_error("unix", "cfs-unix cannot change its user: %s", strerror(errno));
	abort();
}

void privilege_raise(void)
{
	must(seteuid(0));
}

void privilege_act_as(const struct rights *who)
{
	privilege_raise();
	must(setgroups(who->groups.n, who->groups.v) || setegid(who->gid) || seteuid(who->uid));
}

void privilege_drop(const struct relay_end *e)
{
	privilege_raise();
	must(setgroups(e->user.groups.n, e->user.groups.v) ||
	     setresgid(e->user.gid, e->user.gid, e->user.gid) ||
	     setresuid(e->user.uid, e->user.uid, 0));
	prctl(PR_SET_DUMPABLE, 0);
}
