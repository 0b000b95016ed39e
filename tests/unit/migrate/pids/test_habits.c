/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <string.h>

#include "migrate/pids/habits.h"

#define ARGS(text) text, sizeof(text)

static unsigned of_script(const char *text)
{
	return habits_find(text, strlen(text), HABITS_SHELL_SCRIPT);
}

Test(habits, a_search_by_name_is_found)
{
	cr_assert_eq(of_script("date\nwhile pgrep -x make; do :; done"), HABIT_SEARCHES);
	cr_assert_eq(of_script("n=$(/bin/pidof make)"), HABIT_SEARCHES);
	cr_assert_eq(of_script("ps aux | grep make"), HABIT_SEARCHES);
	cr_assert_eq(of_script("for p in psutil.process_iter():"), HABIT_SEARCHES);
	cr_assert_eq(habits_find(ARGS("watch\0pgrep\0make"), HABITS_ARGUMENTS), HABIT_SEARCHES);
}

Test(habits, a_pid_file_of_a_new_process_is_found)
{
	cr_assert_eq(of_script("server & echo $! >pid"), HABIT_PUBLISHES);
	cr_assert_eq(of_script("echo \"$BASHPID\" >>pids"), HABIT_PUBLISHES);
	cr_assert_eq(of_script("server & echo $! | nc host 7"), HABIT_PUBLISHES);
	cr_assert_eq(of_script("server --pidfile=x"), HABIT_PUBLISHES);
}

Test(habits, a_new_pid_is_followed_through_variables_and_commands)
{
	static const char *const scripts[] = {
		"server & p=$!; echo $p >file",
		"server &\nlocal p=\"${!}\"\nprintf '%s\\n' \"${p}\" >>file",
		"server & printf 'pid %d; port %d' $! 80 2>/dev/null 1>file",
		"server & p=$!; echo $p | tee file",
		"server & p=$!; tee file <<<$p",
		"server & p=$!; cat >file <<<\"$p\"",
		"server & p=$!; >file echo $p",
		"server & p=$!; echo $p &>file",
		"server & p=$!; echo $p >&3",
		"(server & p=$!; echo $p) >file",
		"save() { echo $q >file; }\ncopy() { q=$p; }\nserver & p=$!",
		"server & all+=($!); echo \"${all[@]}\" >file",
		"server & all[$i]=$!; echo ${all[0]} >file",
		"server & all=\"$all $!\"\nfor p in $all; do\n\techo $p\ndone >file",
		"{ server & echo $!; if x; then y; fi; } >file",
		"server & p=$!\ncat >file <<-END\n\tpid=$p\n\tEND",
		"p=$(server >log & echo $!); echo $p >file",
		"server & jobs -p >file",
		"f.write(str(child.pid))",
		"print(child.pid, file=f)",
	};

	for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++)
		cr_expect_eq(of_script(scripts[i]), HABIT_PUBLISHES, "%s", scripts[i]);
	cr_expect_eq(habits_find(ARGS("sh\0-c\0a & p=$!; echo $p >f"), HABITS_ARGUMENTS),
		     HABIT_PUBLISHES);
}

Test(habits, a_new_pid_that_stays_in_the_script_is_not_published)
{
	static const char *const scripts[] = {
		"server & p=$!; wait $p >log; echo $? $pp >file",
		"server & p=$!; echo $p; echo $p >&2; echo $p 2>log; echo $p >/dev/null",
		"server & p=$!; echo \"$p > 1\" || date >file",
		"server & p=$!; size=$(measure $p); echo $size >file",
		"p=$$; echo $p >file",
		"server & p=$!; echo node3 >$proc/$!/goto; echo up > log.$p",
		"{ server & echo $!; }; { date; } >file",
		"server & p=$!\ncat >file <<END\ntext\nEND\nwait $p",
		"server & p=$!\ncat >file <<'END'\n$p\nEND",
		"open('job.pid', 'w').write(str(os.getpid()))",
	};

	for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++)
		cr_expect_eq(of_script(scripts[i]), 0, "%s", scripts[i]);
}

Test(habits, a_command_that_only_reads_a_pid_file_does_not_publish)
{
	const unsigned stops = HABIT_WAITS | HABIT_SIGNALS;

	cr_assert_eq(of_script("start-stop-daemon --stop --pidfile c.pid"), stops);
	cr_assert_eq(of_script("start-stop-daemon -K \\\n  --pidfile c.pid"), stops);
	cr_assert_eq(of_script("pkill --pidfile c.pid") & HABIT_PUBLISHES, 0);
	cr_assert_eq(of_script("start-stop-daemon -K -p c; start-stop-daemon -S -mp c -x /c"),
		     stops | HABIT_PUBLISHES);
	cr_assert_eq(of_script("# no continuation \\\ndaemonize c"), HABIT_PUBLISHES);
}

Test(habits, tools_that_need_the_real_process_are_found)
{
	cr_assert_eq(of_script("killall -q make"), HABIT_SEARCHES | HABIT_KILLALL);
	cr_assert_eq(of_script("while fuser -s data; do :; done"), HABIT_INSPECTS);
	cr_assert_eq(of_script("n=$(lsof -t data)"), HABIT_INSPECTS);
	cr_assert_eq(of_script("ls /proc/$1/fd"), HABIT_WAITS | HABIT_INSPECTS);
	cr_assert_eq(of_script("renice -n 7 -p $1"), HABIT_TUNES);
	cr_assert_eq(of_script("taskset -cp 0 412"), HABIT_TUNES);
	cr_assert_eq(of_script("ionice -c 3 -p $other"), HABIT_TUNES);
	cr_assert(of_script("prlimit --nofile=9 --pid $1") & HABIT_TUNES);
	cr_assert_eq(of_script("os.getpriority(0, other)"), HABIT_TUNES);
	cr_assert_eq(of_script("os.sched_setaffinity(other, {0})"), HABIT_TUNES);
}

Test(habits, their_use_on_the_own_tree_is_not)
{
	cr_assert_eq(of_script("renice -n $n -p $$; taskset -c 0 make -p; ionice -c3 cp -p a b"),
		     0);
	cr_assert_eq(of_script("make & p=$!\ntaskset -pc $cpu ${p}"), 0);
	cr_assert_eq(of_script("ls /proc/$$/fd") & HABIT_INSPECTS, 0);
	cr_assert_eq(of_script("os.sched_getaffinity(0); os.setpriority(which, 0, 5)"), 0);
}

Test(habits, harmless_uses_are_not)
{
	cr_assert_eq(of_script(""), 0);
	cr_assert_eq(of_script("  # pkill make\npkill -P $$\nps -p 7 | grep make"), 0);
	cr_assert_eq(of_script("echo $$ >pid; wait $!; echo $! >&2; my_pgrep; steps | grep x"), 0);
	cr_assert_eq(habits_find(ARGS("server\0--pidfile\0x"), HABITS_ARGUMENTS), 0);
}

Test(habits, the_script_of_an_interpreter_is_its_first_operand)
{
	cr_assert_str_eq(habits_script(ARGS("/usr/bin/python3.11\0-u\0job.py\0x")), "job.py");
	cr_assert_str_eq(habits_script(ARGS("sh\0job")), "job");
	cr_assert_null(habits_script(ARGS("sh\0-c\0job")));
	cr_assert_null(habits_script(ARGS("gzip\0job")));
	cr_assert_null(habits_script(ARGS("bash")));
	cr_assert_null(habits_script("", 0));
}

Test(habits, a_wait_for_a_pid_that_comes_later_is_found)
{
	cr_assert_eq(of_script("while kill -0 $(cat pid); do :; done"), HABIT_WAITS | HABIT_PROBES);
	cr_assert_eq(of_script("tail --pid=$p -f /dev/null"), HABIT_WAITS | HABIT_PROBES);
	cr_assert_eq(of_script("[ -d /proc/$p ]"), HABIT_WAITS | HABIT_PROBES);
	cr_assert_eq(of_script("ps -p $p"), HABIT_WAITS | HABIT_PROBES);
	cr_assert_eq(of_script("os.kill(pid, 0)"), HABIT_WAITS | HABIT_PROBES);
	cr_assert_eq(of_script("trap 'kill $!' EXIT; kill -STOP $$"), 0);
	cr_assert_eq(habits_find(ARGS("tail\0--pid=412"), HABITS_ARGUMENTS), 0);
}

Test(habits, a_signal_or_a_test_of_a_known_pid_is_no_probe)
{
	cr_assert_eq(of_script("kill $(cat pid); sleep 0.1; echo $x"), HABIT_WAITS | HABIT_SIGNALS);
	cr_assert_eq(of_script("os.kill(pid, 10)"), HABIT_WAITS | HABIT_SIGNALS);
	cr_assert_eq(of_script("kill -0 \"$1\""), HABIT_WAITS);
	cr_assert_eq(of_script("a & p=$!\nkill -0 ${p}; ps -p $p"), HABIT_WAITS);
	cr_assert_eq(of_script("p=\"$1\"\n[ -d /proc/$p ]"), HABIT_WAITS);
	cr_assert_eq(of_script("tmp=$!; read p\nkill -s 0 $p; p="), HABIT_WAITS | HABIT_PROBES);
}

Test(habits, a_question_for_the_session_or_group_is_found)
{
	cr_assert_eq(of_script("print(os.getsid(0))"), HABIT_ASKS_SESSION);
	cr_assert_eq(of_script("ps -o pid,sid"), HABIT_ASKS_SESSION);
	cr_assert_eq(of_script("group = os.getpgrp()"), HABIT_ASKS_GROUP);
	cr_assert_eq(of_script("setsid x; sid=1; os.getpgid(child)"), 0);
}

Test(habits, a_question_for_the_sender_of_a_signal_is_found)
{
	cr_assert_eq(of_script("info = signal.sigwaitinfo({10})"), HABIT_SENDERS);
	cr_assert_eq(of_script("POSIX::SigAction->new($f, $set, SA_SIGINFO)"), HABIT_SENDERS);
	cr_assert_eq(of_script("signal.sigwait({10}); trap : USR1"), 0);
}

Test(habits, only_a_shell_has_the_keyword_time)
{
	cr_assert_eq(of_script("{ time make; } 2>log"), HABIT_TIMES);
	cr_assert_eq(of_script("time=1; cat /proc/self/status"), 0);
	cr_assert_eq(habits_find(ARGS("time to go"), habits_script_kind("/bin/python3")), 0);
	cr_assert_eq(habits_find(ARGS("open('/proc/self/stat')"), HABITS_SCRIPT), HABIT_TIMES);
}

Test(habits, a_script_reads_the_times_of_its_children)
{
	cr_assert_eq(of_script("times >log"), HABIT_TIMES);
	cr_assert_eq(of_script("echo three times; timestamp"), 0);
	cr_assert_eq(habits_find(ARGS("getrusage(resource.RUSAGE_CHILDREN)"), HABITS_SCRIPT),
		     HABIT_TIMES);
	cr_assert_eq(habits_find(ARGS("_, _, usage = os.wait4(p, 0)"), HABITS_SCRIPT), HABIT_TIMES);
	cr_assert_eq(habits_find(ARGS("getrusage(resource.RUSAGE_SELF).ru_utime"), HABITS_SCRIPT),
		     0);
}

Test(habits, a_mention_of_pids_starts_a_word)
{
	cr_assert(habits_mention_pids(ARGS("rapid\0%s.pid")));
	cr_assert(habits_mention_pids("pid", 3));
	cr_assert_not(habits_mention_pids(ARGS("waitpid\0pi")));
	cr_assert_not(habits_mention_pids(ARGS("pid >= 0 && sizeof (pid_t) <= 4")));
}
