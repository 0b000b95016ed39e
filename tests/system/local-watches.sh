#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The inotify watches of a moved job get the same events as those of a twin that stays at home.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 3
user=(setpriv --reuid 1000 --regid 1000 --clear-groups env -C /tmp)
as_user() { on node1 "${user[@]}" bash -ec "$1"; }

# The kernel merges equal events that are unread, and cookies differ, so the log hides both.
watcher='import struct, threading
libc = ctypes.CDLL(None, use_errno=True)
ALL, CHANGES, CREATE = 0xfff, 0xfce, 0x100
NAMES = "access modify attrib close_write close open from to create delete delete_self move_self - unmount overflow ignored".split()
fd, labels, cookies, last = libc.inotify_init1(os.O_NONBLOCK), {}, {0: 0}, None
log = open(sys.argv[0][:-3] + ".log", "w", buffering=1)
os.dup2(os.open(sys.argv[0][:-3] + ".errors", os.O_WRONLY | os.O_CREAT), 2)
def watch(path, mask):
    wd = libc.inotify_add_watch(fd, path.encode(), mask)
    assert wd > 0, ctypes.get_errno()
    labels[wd] = path
def follow():
    global last
    events = select.epoll()
    events.register(fd, select.EPOLLIN)
    while events.poll() and reading.wait():
        data = os.read(fd, 65536)
        while data:
            wd, mask, cookie, size = struct.unpack_from("iIII", data)
            name, data = data[16:16 + size].rstrip(b"\0").decode(), data[16 + size:]
            kind = NAMES[(mask & 0xffff).bit_length() - 1] + "/" * (mask >> 30)
            line = labels.get(wd), kind, name, cookies.setdefault(cookie, len(cookies))
            if line != last:
                print(*line, file=log)
            last = line
reading = threading.Event(); reading.set()
threading.Thread(target=follow, daemon=True).start()'

start_driven twin "${user[@]}"
does "$watcher"
twin_n=$n
start_driven moved "${user[@]}"
does "$watcher"
both()
{
	does "$1"
	local job=twin n=$twin_n
	does "$1"
	twin_n=$n
}
has_logged() { on node1 grep -q "$2" "/cluster/driven/$1.log"; }
marks=0
settle()
{
	as_user "mkdir marks/$((++marks))"
	for who in twin moved; do eventually 60 "$who has mark $marks" has_logged $who "^marks create/ $marks "; done
}
agree()
{
	settle
	on node1 diff -u /cluster/driven/{twin,moved}.log >&2 || fail "the events differ"
	at_home 'cat /cluster/driven/moved.errors' ""
}

as_user 'mkdir marks spool spool/sub other outside later own; touch spool/log spool/kept outside/file'
both 'watch("marks", CREATE); watch("spool", ALL); watch("spool/sub", ALL); watch("other", CHANGES)
watch("spool/kept", ALL); watch("outside/file", CHANGES); watch("/cluster/driven", 0x800)'
changes='cd spool; echo a >new; echo b >>new; cat new kept >/dev/null; chmod 600 new kept; ls . sub >/dev/null
mv new renamed; ln renamed hard; ln -s hard soft; mkfifo fifo; mv renamed sub; mv sub/renamed ../other
mv ../other/renamed ../outside; mv ../outside/renamed back; rm back hard soft fifo; mkdir d; mv d e; rmdir e
echo c >>kept; mv kept k; truncate -s 0 k; mv k kept; mv sub s; touch s/x; rm s/x; mv s sub; touch sub
ln kept ../outside/link; rm ../outside/link; echo d >>../outside/file; touch ../outside/file'

step "a watch causes no warning in advance"
must_be "the dry run's warnings" "$(on node1 cfs migrate --dry-run "$pid" node2 2>&1 >/dev/null | grep -c 'come first')" 0

step "every kind of change, on each node"
for node in node2 node3 home node2; do
	move_to $node
	as_user "$changes"
	agree
done
has_logged moved "^spool/kept move_self" || fail "the twins have seen too little"

step "a file that stays open at home, also during a move"
as_user 'exec 5>>spool/log; sleep 0.5; echo late >&5; sleep 0.2; exec 5>&-'
on node1 "${user[@]}" setsid -f sh -c 'exec 5>>spool/log; : >held; until [ -e let-go ]; do sleep 0.1; done; exec 5>&-; rm held'
eventually 30 "the file is open" on node1 test -e /tmp/held
agree
move_to node3
as_user 'touch let-go; while [ -e held ]; do sleep 0.1; done'
agree

step "no event is lost or repeated in a move"
on node1 "${user[@]}" setsid -f bash -c 'until [ -e enough ]; do echo >other/$((++i)); sleep 0.02; done; rm enough'
# On a busy machine the job falls behind, and CFS then refuses the move. That must lose no event either.
moves_if_caught_up() # NODE
{
	local said
	said=$(move_to "$1" 2>&1) && return
	[[ $said == *"has not read all its inotify events"* ]] || fail "the move to $1 said: $said"
	return 1
}
for node in node2 home node3 node2 home node2; do eventually 20 "it moves to $node" moves_if_caught_up $node; done
as_user 'touch enough; while [ -e enough ]; do sleep 0.1; done'
agree

step "thousands of events at once"
as_user 'cd other; seq -f many%g 3000 | xargs mkdir; rmdir many*'
agree

step "watches that are added away from home, by name and through the working directory"
both 'watch("later", CHANGES)'
as_user 'echo >later/first'
both 'os.chdir("outside"); watch(".", CREATE); os.listdir(); os.chdir("..")'
as_user 'echo >outside/second'
agree
move_to node3
as_user 'rm later/first; rmdir later; mkdir later'
agree
both 'watch("later", CHANGES)'
as_user 'echo >later/third'
agree
both 'os.makedirs("tree", exist_ok=True)'
as_user 'mkdir tree/branch; sh -c "until [ -e watched ]; do touch tree/branch; done" >/dev/null 2>&1 &'
both 'os.stat("tree/branch"); watch("tree/branch", CREATE)'
as_user 'touch watched tree/branch/leaf'
agree

step "a log is rotated, and watched files are removed"
both 'watch("later/third", CHANGES)'
as_user 'mv later/third later/third.1; echo >later/third; echo >>later/third.1'
agree
move_to node2
as_user 'rm later/third.1 outside/file; mv spool/sub outside; touch outside/sub/x; rm -r outside/sub'
agree

step "unread events prevent a move, and stay"
does 'reading.clear()'
as_user 'touch other/unread'
must_fail "has not read all its inotify events" on node1 cfs migrate "$pid" home
does 'reading.set()'
agree

step "the watches outlive a restart of home's daemon"
watches_at_home() { on node1 sh -c 'cat /proc/$(pgrep -x cfs-migrated)/fdinfo/* 2>/dev/null | grep -c ^inotify'; }
has_restarted() { on node1 pgrep -x cfs-migrated | grep -qvx "$1"; }
restart_home()
{
	local old
	old=$(on node1 pgrep -x cfs-migrated)
	on node1 kill "$old"
	eventually 60 "it runs again" has_restarted "$old"
}
has_watches() { (($(watches_at_home) >= $1)); }
restart_home
eventually 60 "home watches again" has_watches 7
as_user 'touch other/restarted'
agree

step "the job's own changes are reported once"
does 'watch("own", ALL); f = open("own/a", "w"); f.write("x"); f.close(); os.rename("own/a", "own/b")
os.chmod("own/b", 0o600); os.mkdir("own/d"); os.rmdir("own/d"); os.unlink("own/b")'
settle
at_home 'grep ^own /cluster/driven/moved.log | cut -d" " -f2,3 | xargs' \
	"create a open a modify a close_write a from a to b attrib b create/ d delete/ d delete b"

step "the user is told when one of them overtakes an earlier change at home"
at_home 'cat /cluster/driven/moved.errors' ""
tell 'for i in range(20):
    time.sleep(0.2); os.mkdir(f"ask{i}")
    while not os.path.exists(f"own/cause{i}"): pass
    os.mkdir(f"own/effect{i}")
"done"'
as_user 'for i in {0..19}; do timeout 60 sh -c "until [ -e ask$i ]; do sleep 0.01; done"; mkdir own/cause$i; done'
must_be "the answer" "$(answer)" "done"
eventually 10 "the user is told" on node1 grep -q "watches /tmp/own .* after a later one of its own" /cluster/driven/moved.errors

step "new and written files are reported after a gap, and the user is told of it"
as_user 'touch other/old other/idle'
does 'reopened = open("reopened", "w")'
settle
server=$(on node2 pgrep -f 'cfs-home .* files ')
on node2 kill -STOP "$server"
restart_home
as_user 'echo >other/gap1; mkdir other/gap2; echo >>other/old'
on node1 "${user[@]}" setsid -f sh -c 'exec >other/gap3; echo; until [ -e let-gap3-go ]; do sleep 0.1; done'
eventually 30 "the file is open" on node1 test -s /tmp/other/gap3
on node2 kill -CONT "$server"
eventually 60 "the user is told" on node1 grep -q "watches /tmp/other with inotify, and .* before the watch" /cluster/driven/moved.errors
eventually 60 "the gap is reported" has_logged moved "^other modify gap3"
settle
since_gap() { echo "sed -n '/^other create gap1/,\$p' /cluster/driven/$1.log | grep ^other | sort"; } # WHO
at_home "$(since_gap moved)" "$(on node1 sh -c "$(since_gap twin)")"
as_user 'touch let-gap3-go'
eventually 60 "the close is reported" has_logged moved "^other close_write gap3"
does 'reopened.close()'

step "a watch that would see the move itself is refused, and so is a checkpoint"
does 'f = open("own/held", "w")'
must_fail "/tmp/own: inotify would report that the move opens" on node1 cfs migrate --dry-run "$pid" home
does 'f.close()'
move_to home
must_fail "local-watch" on node1 cfs checkpoint "$pid" /cluster/saved

step "cfs-home ends with a job that is killed while a watched file is open at home"
move_to node2
on node1 "${user[@]}" setsid -f sh -c 'exec sleep 600 <spool/log >/dev/null 2>&1'
settle
stop_driven
has_no_helper() { ! on "$1" pgrep -x cfs-home >/dev/null; }
for node in node2 node3; do eventually 30 "cfs-home ends on $node" has_no_helper $node; done
