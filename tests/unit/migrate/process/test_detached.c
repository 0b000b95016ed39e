/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which processes cfs drain --detached takes along. */
#include <criterion/criterion.h>

#include "migrate/process/detached.h"

#define SESSION "/user.slice/user-1000.slice/session-3.scope"
#define MANAGER "/user.slice/user-1000.slice/user@1000.service"
#define FITS(own_name, parent, path, ...) \
	detached_traits_fit(&(struct detached_traits){ \
		.name = (own_name), .parent_name = (parent), .cgroup = (path), __VA_ARGS__ })
#define DAEMON .is_orphan = true, .leads_session = true
#define CHILD .has_login = true, .has_same_user_as_parent = true

Test(detached, nohup_counts_before_and_after_the_logout)
{
	cr_expect(FITS("solver", "bash", SESSION, CHILD, .has_terminal = true,
		       .ignores_hangup = true));
	cr_expect(FITS("solver", "systemd", SESSION, .has_login = true, .is_orphan = true));
	cr_expect_not(FITS("step", "solver", SESSION, CHILD, .ignores_hangup = true,
			   .parent_ignores_hangup = true));
}

Test(detached, setsid_tmux_and_screen_count)
{
	cr_expect(FITS("solver", "bash", SESSION, CHILD, .leads_session = true));
	cr_expect(FITS("screen", "screen", SESSION, CHILD, .leads_session = true));
	cr_expect(FITS("tmux: server", "init", "", DAEMON));
	cr_expect(FITS("tmux: server", "systemd", MANAGER "/app.slice/vte-spawn-1.scope", CHILD,
		       .leads_session = true));
	cr_expect(
		FITS("solver", "systemd", "/system.slice/ssh.service", DAEMON, .has_login = true));
}

Test(detached, logins_and_their_commands_do_not)
{
	cr_expect_not(
		FITS("bash", "sshd", SESSION, CHILD, .leads_session = true, .has_terminal = true));
	cr_expect_not(FITS("rsync", "sshd-session", SESSION, CHILD, .leads_session = true));
	cr_expect_not(FITS("vim", "bash", SESSION, CHILD, .has_terminal = true));
	cr_expect_not(FITS("login", "systemd", SESSION, DAEMON, .has_login = true));
	cr_expect_not(FITS("ssh-agent", "systemd", SESSION, DAEMON, .has_login = true));
	cr_expect_not(FITS("bash", "init", "", DAEMON, .has_terminal = true));
}

Test(detached, services_do_not)
{
	cr_expect_not(FITS("java", "systemd", "/system.slice/app.service", DAEMON, .uid = 1001));
	cr_expect_not(FITS("pipewire", "systemd", MANAGER "/session.slice/pipewire.service", CHILD,
			   .leads_session = true));
	cr_expect_not(FITS("dnsmasq", "init", "", DAEMON, .uid = 65534));
}
