/* SPDX-License-Identifier: GPL-2.0-or-later */
/* stat and status are parsed correctly whatever the process calls itself. */
#include "common/proc.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pty.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <utmp.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/process/tree.h"

static const char *const names[] = {
	"plain", "a b", "a\nb", ") Z 1 2 3 4 5", "((", "x\nUid:\t9", ""
};

/* A session leader called NAME, on a terminal of its own, at nice 19. */
static pid_t start_named(const char *name, dev_t *ret_tty)
{
	int master, slave;
	struct stat st;
	char ready;
	pid_t pid;

	cr_assert(!openpty(&master, &slave, NULL, NULL, NULL) && !fstat(slave, &st));
	pid = fork();
	if (!pid) {
		if (prctl(PR_SET_PDEATHSIG, SIGKILL) || prctl(PR_SET_NAME, name) ||
		    login_tty(slave) || setpriority(PRIO_PROCESS, 0, 19) || write(1, "r", 1) != 1)
			_exit(1);
		for (;;)
			pause();
	}
	close(slave);
	cr_assert_eq(read(master, &ready, 1), 1);
	*ret_tty = st.st_rdev;
	return pid;
}

Test(proc, every_name_gives_the_same_fields)
{
	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		struct proc_status status;
		struct proc_stat st;
		dev_t tty;
		pid_t pid = start_named(names[i], &tty);

		cr_assert_eq(proc_stat_read(pid, &st), 0, "name %zu", i);
		cr_expect(st.state == 'S' || st.state == 'R', "name %zu", i);
		cr_expect(st.pgrp == pid && st.session == pid && st.tpgid == pid, "name %zu", i);
		cr_expect(st.tty == tty && st.nice == 19 && st.start_ticks, "name %zu", i);
		cr_expect_eq(tree_terminal(pid), tty, "name %zu", i);

		cr_assert_eq(proc_status_read(pid, &status), 0, "name %zu", i);
		cr_expect(status.tgid == pid && status.ppid == getpid(), "name %zu", i);
		cr_expect(status.nspid == pid && status.nssid == pid, "name %zu", i);
		cr_expect_eq(status.uid[PROC_ID_REAL], getuid(), "name %zu", i);

		kill(pid, SIGKILL);
		cr_assert_eq(waitpid(pid, NULL, 0), pid);
		cr_expect_eq(proc_stat_read(pid, &st), -ESRCH);
		cr_expect_eq(proc_status_read(pid, &status), -ESRCH);
	}
}

Test(proc, a_cut_stat_is_refused)
{
	static const char *const texts[] = { "", "12 (x", "12 x) S", "(x) S 1", "12 (x) S 1 2 3" };
	struct proc_stat st;

	for (size_t i = 0; i < ARRAY_LEN(texts); i++)
		cr_expect_eq(proc_stat_parse(text_of(texts[i], strlen(texts[i])), &st), -EBADMSG);
}

Test(proc, status_gives_ids_masks_and_the_innermost_pids)
{
	static const char text[] = "Name:\tUid: 7 7 7 7\nState:\tD (disk sleep)\nUid:\t1\t2\t3\t4\n"
				   "Gid:\t5\t6\nGroups:\t10 4294967294 \nNSpid:\t900\t12\n"
				   "SigPnd:\t0000000000000100\nShdPnd:\t8000000000000001\n"
				   "CapEff:\t000001ffffffffff\nNoNewPrivs:\t1\nSeccomp:\t0\n";
	struct proc_status s = proc_status_parse(text_of(text, sizeof(text) - 1));
	uint32_t gid;

	cr_expect_eq(s.state, 'D');
	cr_expect(s.uid[PROC_ID_REAL] == 1 && s.uid[PROC_ID_FS] == 4);
	cr_expect_eq(s.gid[PROC_ID_REAL], PROC_NO_ID, "half a line counts as none");
	cr_expect(s.nspid == 12 && s.ns_depth == 2);
	cr_expect_eq(s.sig_pending, UINT64_C(0x8000000000000101));
	cr_expect_eq(s.cap_effective, UINT64_C(0x1ffffffffff));
	cr_expect(s.no_new_privs && !s.seccomp);
	cr_expect(proc_next_group(&s.groups, &gid) && gid == 10);
	cr_expect(proc_next_group(&s.groups, &gid) && gid == 4294967294u);
	cr_expect(!proc_next_group(&s.groups, &gid));
}

Test(proc, lines_behind_thousands_of_groups_are_read)
{
	static gid_t groups[5000];
	_cleanup_free_ char *text = NULL;
	struct proc_status s;
	size_t count = 0;
	uint32_t gid;

	for (size_t i = 0; i < ARRAY_LEN(groups); i++)
		groups[i] = (gid_t)(100000 + i);
	if (setgroups(ARRAY_LEN(groups), groups))
		cr_skip_test("needs CAP_SETGID");
	cr_assert_eq(proc_status_load(getpid(), 0, &s, &text), 0);
	while (proc_next_group(&s.groups, &gid))
		count++;
	cr_expect_eq(count, ARRAY_LEN(groups));
	cr_expect_eq(s.nspid, getpid());
}

Test(proc, a_program_keeps_its_path_when_its_file_is_replaced)
{
	char name[] = "/var/tmp/cfs-exe-XXXXXX", zero[] = "sleep", one[] = "600", exe[256];
	int from = open("/bin/sleep", O_RDONLY), to = mkstemp(name), r;
	pid_t pid;

	cr_assert(from >= 0 && to >= 0 && !fchmod(to, 0700));
	while (sendfile(to, from, NULL, 1 << 20) > 0)
		;
	close(to);
	close(from);
	r = posix_spawn(&pid, name, NULL, NULL, (char *[]){ zero, one, NULL }, environ);
	/* posix_spawn() can return before the kernel has switched the link, or opened the file. */
	while (!r && !(r = proc_exe(pid, exe, sizeof(exe))) && !strstr(exe, "cfs-exe-"))
		usleep(1000);
	unlink(name);
	cr_assert_eq(r, 0);
	r = proc_exe(pid, exe, sizeof(exe));
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	cr_assert_eq(r, 0);
	cr_expect_str_eq(strrchr(exe, '/'), strrchr(name, '/'));
	cr_expect_eq(proc_exe(pid, exe, sizeof(exe)), -ENOENT);
	cr_expect_str_empty(exe);
}

Test(proc_path, keeps_errno_and_never_cuts_a_path)
{
	errno = EPERM;
	cr_assert(!strcmp(FD_PATH(7), "/proc/self/fd/7") && errno == EPERM);
	cr_assert(!*PROC_PATH("%0200d", 1));
}
