#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What a move can neither keep nor refuse, it says: in its output, in that of a dry run, in the log
# and in an event. A process that loses nothing moves without a word.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/events.sh"
requires_lab
requires_program ionice
requires_program cc
trap lab_cleanup EXIT

lab up 2
on node1 tee /cluster/hold >/dev/null <<'END'
echo $$ >/cluster/pid
exec sleep 600
END

move_says() # COMMAND WARNING [WHAT-ONLY-THE-MOVE-FINDS]
{
	local pid said
	on node1 sh -c "cd /cluster; rm -f pid; setsid -f sh -c '$1' </dev/null >/dev/null 2>&1"
	eventually 30 "the program runs" on node1 test -s /cluster/pid
	pid=$(on node1 cat /cluster/pid)
	eventually 30 "it has replaced the shell" on node1 grep -qvx sh "/proc/$pid/comm"
	said=$(on node1 sh -c "cfs migrate --dry-run $pid node2 2>&1 >/dev/null")
	set -- "$1" "${2//PID/$pid}" "${3:+${2:+; }${3//PID/$pid}}"
	must_be "what the dry run says" "${said#* can move, but }" "$2"
	said=$(on node1 cfs migrate "$pid" node2 2>&1)
	must_be "what the move says" "${said#* has moved, but }" "$2$3"
	[[ -z $2 || $(lab log node1) == *"has moved, but $2"* ]] || fail "the log lacks: $2"
	on node1 kill "$pid"
}

move_says "sh hold" ""
move_says "ulimit -t 1000; sh hold" "its limit of processor time (ulimit -t) starts again"
move_says "ionice -c idle sh hold" "it loses its I/O priority (ionice)"
move_says "exec 3</tmp; sh hold" "/tmp gets a new device number, which matters if sleep compares it"
# Nothing is known of this program. sleep, in the same places, is known not to compare the numbers.
on node1 sh -c 'cp /usr/bin/sleep /cluster/unknown; : >/tmp/input'
move_says "cd /tmp; echo \$\$ >/cluster/pid; exec /cluster/unknown 600" \
	"/tmp gets a new device number, which matters if unknown compares it"
move_says "exec 3</tmp/input; echo \$\$ >pid; exec ./unknown 600" \
	"/tmp/input gets a new device number, which matters if unknown compares it"
move_says "exec sh hold 3</tmp/input" ""
move_says "cd /tmp; sh /cluster/hold" ""
on node1 cc -static -x c -o /cluster/static - <<<'int pause(void); int main(void) { return pause(); }'
may_fork=${HAS_CHILDREN#*, but }
may_fork=${may_fork/\?(*)/} # it leads its session
move_says "echo \$\$ >pid; exec ./static" "the processor time that static reads of itself starts again; $may_fork"
move_says "echo \$\$ >pid; CFS_CLOCK_HOOK=0 exec ./static" "$may_fork"
eintr="process PID uses epoll_wait, sigtimedwait or a socket timeout, which a move interrupts: repeat the call after EINTR"
on node1 cc -static -x c -o /cluster/poller - <<<'int pause(void), epoll_create1(int); int main(void) { epoll_create1(0); pause(); }'
move_says "echo \$\$ >pid; CFS_CLOCK_HOOK=0 exec ./poller" "$eintr; $may_fork"
# Any program of that name counts.
on node1 cp /usr/bin/timeout /cluster/time
move_says "./time 600 sh hold" "time(1) will show only a part of its processor time"

step "counters and clocks that the hook does not correct"
compile() # NAME STATEMENTS
{
	on node1 cc -x c -o "/cluster/$1" - <<-END
		#define _GNU_SOURCE
		$(printf '#include <%s.h>\n' linux/filter linux/seccomp pthread signal stdio sys/mman sys/prctl \
			sys/epoll sys/resource sys/signalfd sys/socket sys/times time unistd)
		struct timespec t;
		struct rusage usage;
		struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
		void ready(void) { FILE *f = fopen("pid", "w"); fprintf(f, "%d", getpid()); fclose(f); pause(); }
		int main(void) { $2; }
	END
}
program_says() { compile program "$1"; move_says "exec ./program" "$2" "${3:-}"; on node1 rm /cluster/program; }
counters="process PID may read counters that start again, such as its page faults"
program_says 'ready(); getrusage(RUSAGE_SELF, &usage)' "$counters"
program_says 'ready(); times(NULL)' "$counters"
program_says 'ready(); fopen("/proc/self/stat", "r")' "$counters"
program_says 'ready(); fopen("/proc/self/statm", "r")' ""
now='ready(); clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t)'
wait='clock_nanosleep(CLOCK_PROCESS_CPUTIME_ID, TIMER_ABSTIME, &t, NULL)'
late="process PID may set an absolute deadline on a CPU clock, which would be late: use a relative one"
program_says "$now; timer_t id; timer_create(CLOCK_PROCESS_CPUTIME_ID, NULL, &id)" "$late"
program_says "$now; pthread_t id; pthread_create(&id, NULL, (void *)ready, NULL); $wait" "$late"
program_says "$now; $wait" ""
program_says "ready(); timer_t id; timer_create(CLOCK_PROCESS_CPUTIME_ID, NULL, &id)" "$late"
program_says "pthread_t id; pthread_create(&id, NULL, (void *)pause, NULL); ready(); clockid_t c; pthread_getcpuclockid(id, &c)" \
	"process PID reads the CPU clocks of threads, and that of a new thread with a reused id does not start at 0: use differences"
filter='prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){ 1, &allow })'
program_says "$filter; $now" \
	"process PID has a seccomp filter or thousands of threads, so the processor times of its threads start again"
program_says "$filter; ready()" ""
program_says "$now; if ($filter) perror(\"seccomp\")" \
	"process PID may install a seccomp filter, and its threads' CPU clocks now call gettid: allow that call, or start it with CFS_CLOCK_HOOK=0"
program_says "$now; prctl(PR_SET_NAME, \"worker\")" ""

step "calls that a stop interrupts, and the sender of a signal"
sender="process PID may read a signal's sender, and one from outside the job will have another si_pid and si_code: move a parent of both"
program_says 'int fd = epoll_create1(0); ready(); epoll_wait(fd, NULL, 1, -1)' "$eintr"
program_says 'ready(); epoll_wait(0, NULL, 1, -1)' ""
program_says 'int s[2]; socketpair(AF_UNIX, SOCK_STREAM, 0, s);
	setsockopt(s[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ 9 }, sizeof(struct timeval)); ready()' "$eintr"
program_says 'ready(); sigwaitinfo(&(sigset_t){ 0 }, NULL)' "$eintr; $sender"
program_says 'signalfd(-1, &(sigset_t){ 0 }, 0); ready()' "$sender"
handler='&(struct sigaction){ .sa_handler = (void *)ready, .sa_flags = SA_SIGINFO }'
program_says "sigaction(SIGUSR1, $handler, NULL); ready()" "$sender"
program_says "sigaction(SIGINT, ${handler/SA_SIGINFO/0}, NULL); ready()" ""
for signal in INT TERM; do
	program_says "sigaction(SIG$signal, $handler, NULL); ready()" "" "$sender"
done

step "no room for cfs-group"
move_says "echo \$\$ >pid; exec setpriv --reuid 4321 prlimit --nproc=1 sleep 600" \
	"a signal to its group may reach only the first process, because ulimit -u leaves no room for cfs-group: raise that limit"
move_says "echo \$\$ >pid; exec setpriv --reuid 4321 prlimit --nproc=9 sleep 600" ""

step "a checkpoint warns of counters"
checkpoint_says() # STATEMENTS WARNING
{
	local pid said
	compile program "$1"
	on node1 sh -c 'cd /cluster; rm -rf pid saved; setsid -f ./program </dev/null >/dev/null 2>&1'
	eventually 30 "the program runs" on node1 test -s /cluster/pid
	pid=$(on node1 cat /cluster/pid)
	said=$(on node1 cfs checkpoint "$pid" /cluster/saved 2>&1)
	must_be "what the checkpoint says" "${said#* is saved, but after a restart }" "${2//PID/$pid}"
	on node1 sh -c "kill $pid; rm /cluster/program"
}
checkpoint_says 'ready(); getrusage(RUSAGE_SELF, &usage)' "process PID may notice that some of its usage counters and CPU clocks start again"
checkpoint_says 'ready()' ""

step "a pending signal"
block='sigset_t set; sigfillset(&set); sigdelset(&set, SIGTERM); sigprocmask(SIG_BLOCK, &set, NULL)'
program_says "$block; killpg(0, SIGUSR1); ready()" \
	"a signal that it has blocked is pending, and can arrive twice"
program_says "$block; ready()" ""

step "an empty database"
move_says "exec sh hold 3<>new.db" "if the empty /cluster/new.db is an SQLite database, a second connection could damage it"
move_says "exec sh hold 3<>new.txt" ""

step "a 32-bit program has no hook"
# The loader has the name of the C library, and only pauses.
if on node1 sh -c 'cd /cluster; echo "void _start(void) { for (;;) asm volatile(\"int \$0x80\" :: \"a\"(29)); }" >32.c
	cc -m32 -nostdlib -shared -fPIC -o libc.so.6 32.c &&
	cc -m32 -nostdlib -pie -Wl,--dynamic-linker=/cluster/libc.so.6 -o narrow 32.c && { timeout 0.2 ./narrow; [ $? = 124 ]; }'; then
	said=$(on node1 sh -c 'cd /cluster; setsid ./narrow </dev/null >/dev/null 2>&1 &
		until grep -qx narrow /proc/$!/comm; do sleep 0.1; done; cfs migrate --dry-run $! node2 2>&1; kill $!')
	[[ $said == *"the processor time that narrow reads of itself starts again"* ]] || fail "the dry run says: $said"
else
	skip_scene "a 32-bit program" "needs a compiler and a kernel for i386 programs"
fi

step "a hidden list of timers"
on node1 mount --bind /dev/null /proc/timer_list
move_says "sh hold" "its timeouts start again, because /proc/timer_list is hidden"
on node1 umount /proc/timer_list

step "a write to goto has its warnings in an event, for the job's user"
quiet=$(start_sleeper node1 1000)
pid=$(ulimit -t 1000; start_sleeper node1 1000)
as_user node1 1000 sh -c "echo node2 >/cluster/proc/$quiet/goto; echo node2 >/cluster/proc/$pid/goto"
await_event node2 "move-warning node=node1 pid=$pid "
must_be "the warning" "$(as_user node2 1000 cfs events | sed -n "s/.*move-warning.* pid=$pid .* reason=//p")" \
	"its limit of processor time (ulimit -t) starts again"
must_be "the warnings that another user sees" "$(as_user node2 1001 cfs events | grep -c 'move-warning.*reason=')" 0
must_be "the warnings of a quiet move" "$(on node2 grep -c "move-warning.* pid=$quiet " $events)" 0

step "so has a move whose target cannot install the hook"
compile patched 'char *code = (char *)getrusage, *page = code - (long)code % getpagesize();
	mprotect(page, 2 * getpagesize(), PROT_READ | PROT_WRITE | PROT_EXEC);
	for (int i = 0; i < 16; i++) code[i] = 0;
	mprotect(page, 2 * getpagesize(), PROT_READ | PROT_EXEC); ready()'
move_says "exec ./patched" "$counters" \
	"the processor time that process PID reads of itself starts again: CFS does not recognize the code of its vDSO or C library"
await_event node1 "move-warning node=node2 .*command=patched .*reason=.*sees its own CPU time go back"

step "one warning does not replace another"
on node1 sh -c "cd /cluster; rm pid; setsid -f sh -c 'ulimit -t 1000; { sleep 600 & sh hold; :; } | cat' </dev/null >/dev/null 2>&1"
eventually 30 "the program runs" on node1 test -s /cluster/pid
said=$(on node1 sh -c 'cfs migrate --dry-run "$(cat /cluster/pid)" node2' 2>&1)
[[ $said == *"(ulimit -t) starts again"*"writes to the same pipe"* ]] || fail "the dry run says: $said"

step "many warnings, and one with a long path, arrive whole"
compile busy "$block; killpg(0, SIGUSR1); int fd = epoll_create1(0); signalfd(-1, &(sigset_t){ 0 }, 0); $now;
	epoll_wait(fd, NULL, 1, -1); getrusage(RUSAGE_SELF, &usage); timer_t id; timer_create(CLOCK_PROCESS_CPUTIME_ID, NULL, &id); fork()"
deep=/tmp/$(printf '%0200d/' 1 2 3)
on node1 sh -c "mkdir -p $deep; cd /cluster; rm pid; ulimit -t 1000; setsid -f ionice -c idle ./busy 3<$deep </dev/null >/dev/null 2>&1"
eventually 30 "the program runs" on node1 test -s /cluster/pid
pid=$(on node1 cat /cluster/pid)
said=$(on node1 cfs migrate "$pid" node2 2>&1)
said=${said#* has moved, but }
((${#said} > 1024)) || fail "the warnings have only ${#said} bytes: $said"
[[ $said == *"which matters if busy compares it"* && $said == *"some usage counters start again"* ]] || fail "the move says: $said"
events_say_it() { [[ $(on node1 cfs events | sed -n "s/.*move-warning.* command=busy .*reason=/; /p" | tr -d '\n') == "; $said" ]]; }
eventually 30 "the events have the same warnings" events_say_it
