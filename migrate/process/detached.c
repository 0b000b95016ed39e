/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/detached.h"

#include <fnmatch.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/process/cgroup.h"
#include "migrate/process/held.h"
#include "migrate/process/tree.h"

enum { NOBODY_UID = 65534 };

/* They give each of their children a new session. */
static const char *const login_programs[] = { "sshd*", "dropbear", "login",   "mosh-server", "cron",
					      "crond", "atd",	   "systemd", NULL };
/* They detach themselves, but serve only the logins on this machine. */
static const char *const agents[] = { "*-agent", "dirmngr", "keyboxd",	"scdaemon",
				      "dbus-*",	 "ssh",	    "(sd-pam)", NULL };
static const char *const desktop_sockets[] = { "*/.X11-unix/X*", "/run/user/*/wayland-*",
					       "/run/user/*/bus", "/tmp/dbus-*", NULL };

static bool matches(const char *const *patterns, const char *text)
{
	while (*patterns && fnmatch(*patterns, text, 0) != 0)
		patterns++;
	return *patterns;
}

/* Without pam_systemd, a login stays in the unit of sshd or cron. */
static bool is_service(const struct detached_traits *t)
{
	if (!t->has_login && t->uid == NOBODY_UID)
		return true;
	if (!fnmatch("*/user@*.service/*", t->cgroup, 0))
		return !fnmatch("*.service", t->cgroup, 0);
	return !t->has_login && !fnmatch("*/system.slice/*", t->cgroup, 0);
}

bool detached_traits_fit(const struct detached_traits *t)
{
	if (is_service(t) || matches(login_programs, t->name) || matches(agents, t->name))
		return false;
	/* A user's systemd adopts that user's orphans. */
	if (t->is_orphan || !strcmp(t->parent_name, "systemd"))
		return !t->has_terminal || t->ignores_hangup;
	if (matches(login_programs, t->parent_name))
		return false;
	if (t->ignores_hangup && !t->parent_ignores_hangup)
		return true;
	return t->leads_session && !t->has_terminal && t->has_same_user_as_parent;
}

static bool leads_to_desktop(const struct held *h)
{
	_cleanup_close_ int sock = held_dup(h);
	struct sockaddr_storage room = { 0 };
	const struct sockaddr_un *peer = (const struct sockaddr_un *)&room;
	socklen_t len = sizeof(room);

	if (sock < 0 || getpeername(sock, (struct sockaddr *)&room, &len) ||
	    peer->sun_family != AF_UNIX)
		return false;
	return matches(desktop_sockets, peer->sun_path + !peer->sun_path[0]);
}

/* Reads only the links of the other descriptors: their files may be on a server that hangs. */
static bool belongs_to_desktop(pid_t pid)
{
	_cleanup_dir_ DIR *fds = opendir(PROC_PATH("%d/fd", pid));

	DIR_FOREACH_NUMBER(fds, fd) {
		char link[16];

		if (text_file_read_link(PROC_PATH("%d/fd/%d", pid, fd), link, sizeof(link)) &&
		    !strncmp(link, "socket:", 7) &&
		    leads_to_desktop(&(struct held){ .pid = pid, .fd = fd }))
			return true;
	}
	return false;
}

bool detached_is_job(pid_t pid)
{
	const uint64_t hangup = 1ULL << (SIGHUP - 1);
	struct proc_stat stat, parent_stat;
	struct proc_status status, parent;
	char cgroup[CGROUP_PATH_MAX], login[16];
	struct detached_traits t;

	/* Another pid namespace is a container's. */
	if (proc_stat_read(pid, &stat) || proc_status_read(pid, &status) ||
	    proc_stat_read(stat.ppid, &parent_stat) || proc_status_read(stat.ppid, &parent) ||
	    tree_namespace(pid, "pid") != tree_namespace(getpid(), "pid"))
		return false;
	t = (struct detached_traits){
		.name = stat.name,
		.parent_name = parent_stat.name,
		.cgroup = cgroup_of(pid, cgroup) ? "" : cgroup,
		.uid = status.uid[PROC_ID_REAL],
		.has_login = text_file_read(PROC_PATH("%d/loginuid", pid), login, sizeof(login)) &&
			     strtoul(login, NULL, 10) != PROC_NO_ID,
		.is_orphan = stat.ppid == 1,
		.has_same_user_as_parent = status.uid[PROC_ID_REAL] == parent.uid[PROC_ID_REAL],
		.leads_session = stat.session == pid,
		.has_terminal = stat.tty != 0,
		.ignores_hangup = status.sig_ignored & hangup,
		.parent_ignores_hangup = parent.sig_ignored & hangup,
	};
	return detached_traits_fit(&t) && !belongs_to_desktop(pid);
}
