#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Memory shared across nodes, as ordinary users see it. shm-failures.sh has the deaths of nodes.
# shellcheck source=tests/lib/shm.sh
. "$(dirname "$0")/../lib/shm.sh"
start_lab
is_idle node1 || fail "cfs-shmd runs before any segment is open"

step "the example builds against the installed library, which exports only what its header declares"
make -s -C "$CFS_BUILDDIR" install-shm-library install-includeHEADERS DESTDIR="$work" libdir=/l includedir=/i >/dev/null
read -ra flags < <(PKG_CONFIG_SYSROOT_DIR=$work PKG_CONFIG_PATH=$work/l/pkgconfig pkg-config --cflags --libs cfs-shm)
cc -std=c99 -Wall -Werror -o "$work/counter" "$CFS_SRCDIR/shm/example/counter.c" "${flags[@]}" -Wl,-rpath,"$work/l"
[[ $(objdump -p "$work/counter") == *libcfs-shm.so.1* ]] || fail "the library has no soname"
must_be "the exported symbols" "$(nm -D --defined-only "$work/l/libcfs-shm.so" | sed -n 's/.* [^A] \([^@]*\).*/\1/p')" \
	"$(grep -oP '\w+(?=\(.*\);)' "$work/i/cfs-shm.h" | sort)"

step "processes that come and go at once count exactly, and the data outlasts them"
must_be "the counted values" "$(for node in node{1,2,3}{,}; do
	as_user "$node" sh -c 'for i in 1 2 3 4 5; do "$0" count; done' "$work/counter" &
done | sort -n)" "$(seq 30)"
must_be "a job's value" "$(as_user node1 cfs run --node node2 "$work/counter" count)" 31
on node2 sh -c 'mkdir /tmp/32 && mount -t fuse.cfs -o inode32 cfs /tmp/32'
must_be "the value through another mount" "$(as_user node2 "$work/counter" /tmp/32/s/count)" 32
on node2 umount /tmp/32

step "five processes on three nodes add to counters and multiply matrices"
start_workers matrix node1 node2 node3 node1 node2
must_be "the processes" "$(listed node3 matrix processes | grep -o '[0-9].: [0-9]' | sort | tr -d "' \n")" 1:22:23:1
must_fail "in use" as_user node2 cfs shm remove matrix
as_user node2 cfs shm remove --force matrix
must_progress 2
finish_workers
end_if_short

step "owner and mode"
as_user node1 cfs shm create private 1M
as_user node1 cfs shm create --mode 644 public 16M
uid=1002 must_fail "Permission denied" py node2 'Segment("private", RDONLY)'
uid=1002 must_fail "Permission denied" py node2 'Segment("public")'
uid=1002 must_fail "not permitted" as_user node2 cfs shm remove public
must_be "what another user finds" "$(uid=1002 as_user node3 cfs shm list | awk 'NR > 1 { print $1, $NF }')" \
	$'0644 /cluster/s/count\n0644 /cluster/s/public'
uid=1002 py node2 '
s = Segment("public", RDONLY)
assert not any(s.words[::PAGE])
s.lock(0, expect="EBADF"), s.unlock(0, expect="EBADF")
mark("reading")
await_mark("written")
assert s.words[::PAGE] == list(range(4096))
s.words[0] = 1' &
await_mark reading
py node2 's = Segment("public"); s.words[::PAGE] = range(4096); s.close(); mark("written")'
must_end_by SEGV wait $!
py node3 's = Segment("public"); assert s.words[::PAGE] == list(range(4096)); s.deaths(expect=0); s.close()'

step "threads, fork and system calls"
py node1 '
import signal, threading
s = Segment("private")
def add():
    for _ in range(10):
        s.lock(1)
        value = s.words[0]
        time.sleep(0.001)
        s.words[0] = value + 1
        s.unlock(1)
threads = [threading.Thread(target=add) for _ in range(4)]
[t.start() for t in threads], [t.join() for t in threads]
assert s.words[0] == 40
s.unlock(1, expect="EPERM"), s.lock(1024, expect="EINVAL")
s.lock(1), s.lock(1, expect="EDEADLK"), s.unlock(1)
if not os.fork():
    s.publish(expect="EBADF"), s.lock(1, expect="EBADF"), s.unlock(1, expect="EBADF")
    own = Segment("private")
    own.words[0] += 1
    own.close()
    os._exit(s.words[0])
assert os.wait()[1] & 127 == signal.SIGSEGV and s.words[0] == 41
pipe = os.pipe()[1]
assert libc.write(pipe, ctypes.byref(s.words, 409600), 8) == -1 and ctypes.get_errno() == errno.EFAULT
s.close()'

step "an open that cannot start its thread is no death"
py node1 '
import resource
s = Segment("private")
resource.setrlimit(resource.RLIMIT_NPROC, (0, 0))
assert lib.cfs_shm_open(b"private", 0, ctypes.byref(ctypes.c_void_p())) == -errno.EAGAIN
s.publish(), s.barrier(0, 1), s.close()'

step "a move is refused; a stopped process delays nobody; its death is told, although its child lives"
py node1 '
s = Segment("private")
s.lock(2)
s.words[0] = s.words[9 * PAGE] = 77
if os.fork():
    mark("holder")
await_mark("told")' &
await_mark holder
must_fail userfaultfd on node1 cfs migrate "$(<"$work/holder")" node2
on node1 kill -STOP "$(<"$work/holder")"
py node2 '
s = Segment("private")
assert s.words[0] == 77
s.trylock(2, expect="EBUSY")
mark("waiter")
s.barrier(0, 2, expect="EOWNERDEAD"), s.deaths(expect=1), s.barrier(0, 1)
s.lock(2, expect="EOWNERDEAD")
assert s.words[9 * PAGE] == 77
s.unlock(2), s.lock(2), s.unlock(2), s.close()
mark("told")' &
await_mark waiter
on node1 kill -KILL "$(<"$work/holder")"
wait $!

step "a process that removes a page or moves its mapping gets SIGBUS, not zeros"
must_end_by BUS py node3 '
import mmap
s = Segment("private")
assert s.words[0] == 77
libc.madvise(s.words, 4096, mmap.MADV_REMOVE)
print(s.words[0])'
must_end_by BUS py node2 '
MAYMOVE_FIXED = 3
libc.mremap(Segment("private").words, 1 << 20, 1 << 20, MAYMOVE_FIXED, ctypes.c_void_p(1 << 37))
print(ctypes.c_long.from_address(1 << 37).value)'

step "when the file is truncated or overwritten, calls fail on every node, and the logs say why"
# node1 is the manager. The file "old" is a copy from before the last unlock.
overwrite() # SEGMENT COMMAND
{
	local node manager
	as_user node1 cfs shm create "$1" 1M
	py node1 "s = Segment('$1'); mark('$1.open'); await_mark('$1.done'); s.close(expect='ECONNRESET')" &
	manager=$!
	await_mark "$1.open"
	py node2 "
s = Segment('$1')
s.lock(0), s.lock(1)
assert not os.system('cp $1 old')
s.words[0] = 1
s.unlock(1)
s.words[PAGE] = 2
assert not os.system('$2 && cp $1 expected')
s.unlock(0, expect='ECONNRESET'), s.close(expect='ECONNRESET'), mark('$1.done')"
	wait "$manager"
	for node in node1 node2; do
		must_be "the log of $node" "$(lab log "$node" | sed -n "s|.*/s/$1: \([^.]*\).*|\1|p")" \
			"its file was truncated or overwritten while in use"
	done
	as_user node3 cmp "$1" expected
}
overwrite emptied "truncate -s 0 emptied"
overwrite regrown "truncate -s 70000 regrown && truncate -r old regrown"
overwrite replaced "cp private replaced"
overwrite restored "cp old restored"
py node3 's = Segment("replaced"); assert s.words[0] == 77; s.close()'
as_user node1 rm emptied regrown replaced restored old expected

step "symbolic links"
as_user node1 sh -c 'ln -s private link && ln -s missing dangling'
must_be "the size through a link" "$(listed node1 link size)" 1048576
must_fail "is a symbolic link" as_user node1 cfs shm remove link
must_fail "No such file" as_user node1 cfs shm list dangling
as_user node1 rm link dangling

step "bad input"
as_user node1 sh -c 'seq 100 >text && head -c 70000 private >short && cp private /tmp/local && mkfifo fifo'
must_fail "not a shared memory segment" py node1 'Segment("text")'
must_fail "not a shared memory segment" py node1 'Segment("fifo", RDONLY)'
must_fail "not a shared memory segment" as_user node1 cfs shm remove text
must_fail "damaged" py node1 'Segment("short")'
must_fail "not in a filesystem of the cluster" py node1 'Segment("/tmp/local")'
must_fail "not in a filesystem of the cluster" as_user node1 cfs shm create /tmp/new 1M
must_fail "File exists" as_user node1 cfs shm create text 1M
must_fail "from 1 to 4G" as_user node1 cfs shm create huge 5G
must_fail "octal" as_user node1 cfs shm create --mode 4755 new 1M
on node1 cfs quota set --user 1003 1M >/dev/null
uid=1003 must_fail "quota" as_user node1 cfs shm create large 2M
as_user node1 cfs shm create $'a\nb' 1
must_be "an odd name" "$(listed node2 $'a\nb' path)" 'a\012b'

step "nothing is left"
for node in node1 node2 node3; do
	eventually 10 "cfs-shmd has ended on $node" is_idle "$node"
	must_be "the warnings on $node" "$(lab log "$node" | grep "warn  shm: .*cannot")" ""
	must_be "the sockets on $node" "$(on "$node" ls /run/cfs/shm)" ""
done
as_user node1 cfs shm remove count private public short $'a\nb'
must_be "the files" "$(on node2 ls -A /cluster/s)" $'fifo\ntext'
