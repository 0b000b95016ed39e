#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# An ordinary move is silent. Each warning here comes with the harm that it names, and is also in a
# dry run, in the log and in an event. docs/design/warnings.md lists the tests of the others.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
. "$CFS_SRCDIR/tests/lib/events.sh"
requires_lab
requires_program cc
requires_program python3
trap lab_cleanup EXIT
export PATH=/usr/bin:$PATH

lines_of() # OUTCOME WARNING...
{
	local warning
	for warning in "${@:2}"; do echo "cfs migrate: $pid $1, but $warning"; done
}
move_says() # NODE WARNING...
{
	must_be "what the move says" "$(on node1 cfs migrate "$pid" "$1" 2>&1)" "$(lines_of "has moved" "${@:2}")"
}
both_say() # WARNING...
{
	local warning
	must_be "what the dry run says" "$(on node1 sh -c "cfs migrate --dry-run $pid node2 2>&1 >/dev/null")" \
		"$(lines_of "can move" "$@")"
	move_says node2 "$@"
	for warning; do
		[[ $(lab log node1) == *"has moved, but $warning"* ]] || fail "the log lacks: $warning"
	done
}

compile() # STATEMENTS [OPTION]
{
	on node1 cc -x c -o /cluster/program - "${@:2}" <<-END
		$(printf '#include <%s.h>\n' signal stdio string sys/epoll sys/mman sys/resource sys/signalfd time unistd)
		struct rusage before, after;
		void await_move(void)
		{
			FILE *f = fopen("/cluster/pid", "w");
			fprintf(f, "%d", getpid());
			fclose(f);
			while (access("/cluster/go", F_OK)) usleep(50000);
		}
		int main(void) { $1; }
	END
}
start() # COMMAND
{
	on node1 sh -c 'cd /cluster; rm -rf pid go out saved; cd /tmp; setsid -f sh -c "$0" </dev/null >/cluster/out 2>&1' "$1"
	eventually 30 "the program runs" on node1 test -s /cluster/pid
	pid=$(on node1 cat /cluster/pid)
}
ends_with() # OUTPUT
{
	on node1 touch /cluster/go
	eventually 30 "the program ends" has_ended
	must_be "its output" "$(on node1 cat /cluster/out)" "$1"
}

lab up 2

step "a program's words, imports, directories and empty files cause no warning"
start 'exec 3</tmp 4<>/cluster/unused.db; echo $$ >/cluster/pid
	until [ -e /cluster/go ]; do sleep 0.2; done; echo killall lsof renice time'
both_say
ends_with "killall lsof renice time"
for linking in -pie -static; do
	compile 'int fd = epoll_create1(0); signalfd(-1, &(sigset_t){ 0 }, 0); await_move();
		printf("%d %d", epoll_wait(fd, &(struct epoll_event){ 0 }, 1, 0), getrusage(RUSAGE_SELF, &after))' $linking
	start 'exec /cluster/program'
	must_be "what a checkpoint says" "$(on node1 cfs checkpoint "$pid" /cluster/saved 2>&1)" ""
	both_say
	ends_with "0 0"
done

step "a dry run lists the differences that may apply"
start_driven steered
said=$(on node1 cfs migrate --dry-run "$pid" node2)
[[ $said == *"cfs-move(7)"*killall*"device numbers"* && $said != *MPTCP* && $said != *SIGTTIN* ]] ||
	fail "the dry run says: $said"
does 'first, second = (socket.create_server(("127.0.0.1", 7000), reuse_port=True) for _ in range(2))'
said=$(on node1 cfs migrate --dry-run "$pid" node2)
[[ $said == *MPTCP* ]] || fail "the dry run of a server says: $said"

step "listeners lose the program that gives all connections to the first"
does 'import struct
SO_ATTACH_REUSEPORT_CBPF, return_zero = 51, ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))
first.setsockopt(socket.SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, struct.pack("HP", 1, ctypes.addressof(return_zero)))
def chosen():
    with socket.create_connection(("127.0.0.1", 7000)):
        listener = select.select([first, second], [], [])[0][0]
        listener.accept()[0].close()
        return listener'
gives 'len({chosen() for _ in range(40)})' 1
move_says node2 "socket tcp 127.0.0.1:7000 has lost its SO_REUSEPORT program: restart the process if it needs that"
gives 'len({chosen() for _ in range(40)})' 2
stop_driven

step "without room for cfs-group, a signal to the group misses a later child"
no_room="a signal to its group may reach only the processes that have moved, because ulimit -u leaves no room for cfs-group: raise that limit"
start_crowded() # NAME UID; sets zero_byte
{
	start_driven "$1" setpriv --reuid "$2" --regid "$2" --clear-groups
	does 'import resource, signal, subprocess
master, slave = os.openpty(); os.write(master, b"a\0b\n")
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
limit = resource.getrlimit(resource.RLIMIT_NPROC)
resource.setrlimit(resource.RLIMIT_NPROC, (1, limit[1]))'
	tell 'os.ttyname(slave)'
	zero_byte="a zero byte in the unread input of $(answer) would become an end of file: move it when that has been read"
}
start_crowded crowded 4321
said=$(on node1 cfs migrate --dry-run --json "$pid" node2)
[[ $said == *"\"warning\": \"$zero_byte; $no_room\""* ]] || fail "the JSON is: $said"
both_say "$zero_byte" "$no_room"
does 'resource.setrlimit(resource.RLIMIT_NPROC, (resource.getrlimit(resource.RLIMIT_NPROC)[1],) * 2)
child = subprocess.Popen(["sleep", "600"], preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_SETMASK, []))'
on node1 kill -USR1 -- "-$pid"
gives 'signal.sigwait([signal.SIGUSR1]); child.kill()
child.wait()' -9
stop_driven

step "a database that was empty at the move admits one writer"
start_driven empty
does 'def connect(path): return sqlite3.connect(path, isolation_level=None, timeout=0)
def both_lock(path):
    new = connect(path)
    old[path].execute("begin exclusive")
    try:
        return bool(new.execute("begin exclusive"))
    finally:
        old[path].rollback()
        new.close()
old = {path: connect(path) for path in ("/cluster/new", "/cluster/later", "/tmp/new")}
plain = open("/cluster/plain", "w+"); fcntl.lockf(plain, fcntl.LOCK_EX)
alike = os.open("/cluster/alike", os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW); fcntl.flock(alike, fcntl.LOCK_EX)'
admits_one() { gives "old['$1'].execute('create table t(a)')"$'\n'"both_lock('$1')" "OperationalError: database is locked"; }
both_say
admits_one /cluster/new
admits_one /tmp/new
does 'old["/tmp/new"].close()
with open("/cluster/plain", "w+") as again: fcntl.lockf(again, fcntl.LOCK_EX | fcntl.LOCK_NB)'
move_says home
move_says node2
admits_one /cluster/later
at_home 'flock -n /cluster/alike echo free' ""
does 'os.close(alike)'
at_home 'flock -w 30 /cluster/alike echo free' free
stop_driven

start_watcher() # NAME of a directory in /tmp
{
	start_driven "$1"
	does 'IN_CREATE, libc, name = 0x100, ctypes.CDLL(None), os.path.basename(sys.argv[0])[:-3]
os.dup2(os.open(f"/cluster/{name}.errors", os.O_WRONLY | os.O_CREAT), 2)
def read_until(name):
    seen = b""
    while name not in seen: seen += os.read(events, 65536)
    return seen'
	move_says node2
	does 'events = libc.inotify_init()
for path in "/tmp", f"/tmp/{name}": libc.inotify_add_watch(events, path.encode(), IN_CREATE); os.listdir(path)'
	tell 'bool(read_until(b"first"))'
	on node1 sh -c 'until [ -e $1 ]; do mktemp /tmp/$0/firstXXXXXX; sleep 0.2; done' "$1" "/cluster/driven/$job.$n.said" >/dev/null
}
is_told() { eventually 60 "the user is told" on node1 grep -q "$1" "/cluster/$job.errors"; }

step "a watcher misses a file when the queue at home overflows"
on node1 mkdir /tmp/flooded
start_watcher flooded
server=$(on node2 pgrep -nf 'cfs-home .* files ')
on node2 kill -STOP "$server"
on node1 python3 -c 'import os
for i in range(int(open("/proc/sys/fs/inotify/max_queued_events").read()) + 1000):
    os.mknod(f"/tmp/flooded/{i}")
os.mknod("/tmp/flooded/missed")'
tell 'b"missed" in read_until(b"-last")'
on node2 kill -CONT "$server"
is_told "has missed changes on its home node"
on node1 mkdir /tmp/flooded-last
must_be "whether it has seen the file" "$(answer)" False
stop_driven

step "a watcher gets no event when its filesystem is unmounted at home, or afterwards"
on node1 mount --mkdir -t tmpfs tmpfs /tmp/mounted
start_watcher mounted
on node1 umount -l /tmp/mounted
is_told "its filesystem was unmounted at home"
on node1 mkdir /tmp/mounted/missed /tmp/mounted-last
gives 'IN_UNMOUNT, seen = 0x2000, read_until(b"-last")
b"missed" in seen or IN_UNMOUNT in memoryview(seen).cast("I")' False
stop_driven

step "a process that follows a file goes home only when it has read its events"
start_driven follower
does 'IN_MODIFY, libc = 2, ctypes.CDLL(None)
save("/tmp/followed", ""); followed = open("/tmp/followed")
def has_event(timeout): return bool(select.select([events], [], [], timeout)[0])'
move_says node2
does 'events = libc.inotify_init(); libc.inotify_add_watch(events, b"/tmp/followed", IN_MODIFY)
save("/tmp/followed", "line", "a")'
gives 'has_event(None)' True
must_fail "has not read all its inotify events" on node1 cfs migrate "$pid" home
gives 'has_event(0) and bool(os.read(events, 4096))' True
move_says home
gives 'has_event(0)' False
on node1 touch -m /tmp/followed
gives 'has_event(None)' True
stop_driven

step "the CPU time goes back if the target cannot install the clock hook"
compile 'char *code = (char *)getrusage, *page = code - (long)code % getpagesize(), kept[16];
	while (!getrusage(RUSAGE_SELF, &before) && before.ru_utime.tv_usec < 400000)
		for (volatile int i = 0; i < 100000; i++);
	mprotect(page, 2 * getpagesize(), PROT_READ | PROT_WRITE | PROT_EXEC);
	memcpy(kept, code, 16); memset(code, 0, 16);
	mprotect(page, 2 * getpagesize(), PROT_READ | PROT_EXEC);
	await_move();
	mprotect(page, 2 * getpagesize(), PROT_READ | PROT_WRITE | PROT_EXEC);
	memcpy(code, kept, 16); __builtin___clear_cache(code, code + 16);
	getrusage(RUSAGE_SELF, &after);
	puts(after.ru_utime.tv_usec < before.ru_utime.tv_usec ? "back" : "forward")'
start 'exec /cluster/program'
move_says node2 "process $pid sees its own CPU time go back: read that time from /cluster/proc"
await_event node1 "move-warning node=node2 .*command=program .*reason=.*sees its own CPU time go back"
ends_with back

step "a write to goto has each warning in an event, for the job's user"
quiet=$(start_sleeper node1 1000)
start_crowded writer 1000
pid=$((1 << 22 | pid))
as_user node1 1000 sh -c "echo node2 >/cluster/proc/$quiet/goto; echo node2 >/cluster/proc/$pid/goto"
await_event node2 "move-warning node=node1 pid=$pid .*cfs-group"
must_be "the warnings" "$(as_user node2 1000 cfs events | sed -n "s/.*move-warning.* pid=$pid .* reason=//p")" \
	"$zero_byte"$'\n'"$no_room"
must_be "the warnings that another user sees" "$(as_user node2 1001 cfs events | grep -c 'move-warning.*reason=')" 0
must_be "the warnings of a quiet move" "$(on node2 grep -c "move-warning.* pid=$quiet " $events)" 0

step "a signal that is blocked stays pending, without a warning"
start_driven pending
does 'import signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1]); os.killpg(0, signal.SIGUSR1)'
both_say
gives 'signal.SIGUSR1 in signal.sigpending()' True
stop_driven
