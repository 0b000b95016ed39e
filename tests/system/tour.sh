#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A tour of everything on three nodes of this machine, with real programs and real input.  Each step
# is verified; the exit status is 0 only if every one was.  ./try tour builds and then runs this.
# With --short the steps are the same, but the source tree is small and bc computes fewer digits.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/containers.sh"
. "$CFS_SRCDIR/tests/lib/vm-counter.sh"

export CFS_LAB=${CFS_TOUR_LAB:-tour}
CACHE=${CFS_TOUR_CACHE:-/var/cache/cfs-tour}
BIN=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/lib
SHORT=
[[ ${1:-} != --short ]] || SHORT=yes
DIGITS=${CFS_TOUR_DIGITS:-${SHORT:+3000}}
DIGITS=${DIGITS:-4500}
export CFS_BUILDDIR=${CFS_BUILDDIR:-$CFS_SRCDIR/build}
# Those of busybox's programs that are built: a minute's work for two compilers.
APPLETS='ASH|AWK|BUNZIP2|CAT|CMP|DD|DIFF|ECHO|FIND|GREP|GZIP|HEAD|LS|PATCH|SED|SHA256SUM|SORT|STAT|TAIL|TAR|TEST|UNXZ|VI|WC|XARGS'
work=
started=$(date +%s%N)

tell() { printf '%6.1f s  %s\n' "$(ms_since "$started" | sed 's/$/e-3/')" "$*"; }
ms_since() { echo $((($(date +%s%N) - $1) / 1000000)); }

# timed WHAT COMMAND...: TIMED_MS is how long it took
timed()
{
	local what=$1 from
	shift
	from=$(date +%s%N)
	"$@" || fail "$what"
	TIMED_MS=$(ms_since "$from")
}

seconds() { awk -v ms="$1" 'BEGIN { printf "%.1f s", ms / 1000 }'; }

tour_end()
{
	local status=$?
	trap - EXIT
	[[ -z $work ]] || rm -rf "$work"
	if [[ $status != 0 ]]; then
		echo "The tour failed.  What the nodes said last:"
		for node in node1 node2 node3; do
			lab log "$node" 2>/dev/null | tail -n 25 | sed "s/^/    $node: /"
		done
	fi
	lab down || status=1
	exit "$status"
}

# ---- input -------------------------------------------------------------------------------------

# A real source package; without an archive in reach, this project's source with the system's headers.
choose_source()
{
	local list
	list=$(ls "$CACHE"/busybox_*.orig.tar.* 2>/dev/null || true)
	[[ -n $list ]] || timeout 120 "$CFS_SRCDIR/install-deps" --source busybox "$CACHE" >/dev/null 2>&1 || true
	list=$(ls "$CACHE"/busybox_*.orig.tar.* 2>/dev/null || true)
	if [[ -n $list ]]; then
		TARBALL=${list%%$'\n'*}
		WHAT="the source of busybox"
		BUILD="make -s allnoconfig >/dev/null && sed -i -E 's/^# (CONFIG_($APPLETS)) is not set/\\1=y/' .config &&
			yes '' | make -s oldconfig >/dev/null && make -s -j2"
		TRY='./busybox sha256sum Makefile'
		SAME='sha256sum Makefile'
	else
		TARBALL=$work/offline.tar
		WHAT="this project's source and the system's headers (no archive in reach)"
		BUILD='mkdir b && cd b && ../configure -q && make -s -j2'
		TRY='b/cli/cfs --help >/dev/null && sha256sum configure.ac'
		SAME='sha256sum configure.ac'
		tar -cf "$TARBALL" --transform 's,^,tree/,' -C "$CFS_SRCDIR" --exclude './build' --exclude './build-clang' --exclude ./.git . \
			-C /usr include
	fi
}

# Its build is so short that it is repeated until node1 has seen a compiler.
choose_small_source()
{
	TARBALL=$work/small.tar
	WHAT="a part of this project's source"
	BUILD="cd tests/lib && until make -s -B -j2 recorder ticker || exit; test -e $work/compiler-seen; do :; done"
	TRY='tests/lib/recorder trial 1 >/dev/null && sha256sum configure.ac'
	SAME='sha256sum configure.ac'
	tar -cf "$TARBALL" --transform 's,^,tree/,' -C "$CFS_SRCDIR" configure.ac common wire fs tests/lib
}

get_source()
{
	if [[ -n $SHORT ]]; then choose_small_source; else choose_source; fi
	mkdir "$work/tree"
	tar -xf "$TARBALL" -C "$work/tree" --strip-components=1
	(cd "$work/tree" && find . -type f -print0 | sort -z | xargs -0 sha256sum) >"$work/sums"
	FILES=$(wc -l <"$work/sums")
}

# same_tree NODE DIRECTORY: as seen from there, the same as unpacked on the local disk
same_tree()
{
	on "$1" sh -c "cd $2 && sha256sum --quiet -c -" <"$work/sums" || fail "$2 differs, seen from $1"
	on "$1" sh -c "cd $2 && find . -printf '%P %y %m %l\n' | sort" >"$work/seen"
	(cd "$work/tree" && find . -printf '%P %y %m %l\n' | sort) >"$work/made"
	# The directory itself was made by us.
	diff <(sed 1d "$work/seen") <(sed 1d "$work/made") >"$work/diff" ||
		{ head "$work/diff"; fail "names or modes of $2 differ, seen from $1"; }
}

unpack_input() { on "$1" sh -c "mkdir $2 && tar -xf - -C $2 --strip-components=1 --no-same-owner"; }
unpack() { unpack_input "$@" <"$TARBALL.tar"; }

# The archive in small pieces, and never its last tenth, until the FILE is there: at full speed the unpack is over before anything can happen to it.
trickle_until() # FILE
{
	local piece=$(($(stat -c %s "$TARBALL.tar") / 500)) sent=0
	until [[ -e $1 || ! -d ${1%/*} ]]; do
		((sent++ >= 450)) || dd bs="$piece" count=1 status=none
		sleep 0.03
	done
	cat
} <"$TARBALL.tar"

# ---- steps -------------------------------------------------------------------------------------

# Only the kernel's part of the report: a nearly full disk of this machine does not end the tour.
step_kernel()
{
	local line
	on node1 cfs doctor --json >"$work/doctor" || true
	python3 -c '
import json, sys
for f in json.load(sys.stdin)["findings"]:
    if f["check"] == "kernel" and f.get("node") in (None, "node1"):
        print(f["text"])' <"$work/doctor" >"$work/kernel" || fail "cfs doctor"
	while IFS= read -r line; do tell "cfs doctor: $line."; done <"$work/kernel"
}

step_unpack()
{
	tell "Unpacking $WHAT, $FILES files, on node1 under /cluster."
	timed "unpack on node1" unpack node1 /cluster/one
	tell "Done in $(seconds "$TIMED_MS"), $((FILES * 1000 / (TIMED_MS + 1))) files a second."
	timed "compare on node2" same_tree node2 /cluster/one
	tell "node2 sees the same $FILES files: every checksum, name and mode."
}

compilers_seen() { on node1 globalview ps -eo pid,comm | grep -E ' (cc1|as|gcc|cc)$' >"$work/ps"; }

step_build()
{
	local pid from
	tell "Building it on node2 with make -j2."
	from=$(date +%s%N)
	ON_LIMIT=3000 on node2 sh -c "cd /cluster/one && $BUILD" >"$work/make.log" 2>&1 &
	pid=$!
	eventually 120 "node1 sees the compiler running on node2" compilers_seen
	touch "$work/compiler-seen"
	tell "node1 sees it with globalview ps: $(awk 'NR == 1 { print $2 ", cluster pid", $1 }' "$work/ps")"
	wait "$pid" || { tail "$work/make.log"; fail "the build on node2"; }
	tell "Built in $(seconds "$(ms_since "$from")")."
	on node1 sh -c "cd /cluster/one && $TRY" >"$work/said" || fail "running what node2 built, on node1"
	(cd "$work/tree" && $SAME) | cmp - "$work/said" || fail "what node2 built gives a wrong answer on node1"
	tell "node1 runs what node2 built: $(head -c 60 "$work/said")"
}

# The job's pid as the cluster knows it.
cluster_pid() { echo $((${1#node} * 4194304 + $2)); }	# NODE PID

# move NODE CPID TARGET: MOVE_MS is what the writer of goto waited
move()
{
	local where
	timed "move to $3: $(on "$1" cat "/cluster/proc/$2/cantmove" 2>/dev/null | tr '\n' ' ')" \
		on "$1" sh -c "echo $3 >/cluster/proc/$2/goto"
	MOVE_MS=$TIMED_MS
	where=$(on node1 cat "/cluster/proc/$2/where")
	must_be "where of $2" "$where" "$3"
}

gap_ms() { on node2 cat /cluster/gap | awk '{ printf "%.1f", $1 / 1000 }'; }

step_move()
{
	local pid cpid tick ticker target home=node1
	tell "bc computes $DIGITS digits of pi on node1, its files on /cluster."
	on node1 mkdir /cluster/job
	echo "scale=$DIGITS; 4*a(1)" | on node1 tee /cluster/job/pi.bc >/dev/null
	pid=$(on node1 sh -c 'cd /cluster/job && { setsid bc -ql pi.bc >pi.txt 2>err.txt </dev/null & echo $!; }')
	cpid=$(cluster_pid node1 "$pid")
	tick=$(on node1 sh -c "cd /cluster && { setsid $BIN/ticker 10 /cluster/gap >/dev/null 2>&1 </dev/null & echo \$!; }")
	ticker=$(cluster_pid node1 "$tick")
	eventually 10 "the ticker runs" on node1 test -e /cluster/gap
	must_be "where of bc" "$(on node2 cat "/cluster/proc/$cpid/where")" node1
	for target in node3 node2; do
		move node1 "$cpid" "$target"
		tell "Moved bc (cluster pid $cpid) to $target; the command took $MOVE_MS ms."
		on "$home" pkill -USR1 -x ticker	# forget earlier gaps
		sleep 0.2
		home=$target
		move node1 "$ticker" "$target"
		sleep 1.5	# it shares two processors with bc, and has to write the gap down
		tell "Moved a process of 10 MB to $target; it stood still for $(gap_ms) ms."
	done
	eventually 300 "bc ends" on node1 sh -c "! test -e /cluster/proc/$cpid"
	wait "$REFERENCE" || fail "the undisturbed bc"
	on node3 cat /cluster/job/pi.txt | cmp - "$work/pi.txt" || fail "bc's output is not that of an undisturbed run"
	must_be "bc's errors" "$(on node3 cat /cluster/job/err.txt)" ""
	tell "bc ended; its $(wc -c <"$work/pi.txt") bytes are those of an undisturbed run."
	on node2 sh -c "kill -TERM $ticker 2>/dev/null" || true
}

client_rounds() { on node3 sh -c 'cat /cluster/web/client.log 2>/dev/null | wc -l'; }
no_client_error() { ! on node3 cat /cluster/web/client.err 2>/dev/null || fail "a client had an error"; }
has_more_rounds() { no_client_error; (($(client_rounds) > $1)); }
client_goes_on() { eventually 30 "the clients get answers" has_more_rounds $(($(client_rounds) + 1)); }
client_has_ended() { no_client_error; on node3 test -s /cluster/web/client.done; }

step_server()
{
	local pid target
	on node1 sh -c 'mkdir /cluster/web && seq 10000 >/cluster/web/page'
	pid=$(on node1 sh -c 'cd /cluster/web &&
		{ setsid python3 -u -m http.server --protocol HTTP/1.1 8000 >log 2>&1 </dev/null & echo $!; }')
	eventually 30 "the web server listens" on node1 grep -qs Serving /cluster/web/log
	on node3 setsid -f python3 "$CFS_SRCDIR/tests/lib/clients.py" http 10.99.0.1:8000 /cluster/web/client \
		</dev/null >/dev/null 2>&1
	client_goes_on
	tell "A web server runs on node1. Two clients on node3 stay connected to it; a third connects for each page."
	for target in node2 node1; do
		move node1 "$(cluster_pid node1 "$pid")" "$target"
		client_goes_on
		tell "Moved the server to $target in $MOVE_MS ms. It answers at the same address, on the same connections."
	done
	on node3 touch /cluster/web/stop
	eventually 30 "the clients end" client_has_ended
	tell "The clients checked $(on node1 grep -c GET /cluster/web/log) pages and saw no error;" \
		"the longest wait was $(on node3 cat /cluster/web/client.done) ms."
	on node1 kill "$pid"
}

# What somebody types at a terminal of node1, with and without moves in the middle of it.
step_shell()
{
	local how scenes="background pipeline"
	if on node1 sh -c 'command -v vi' >/dev/null; then scenes+=" editor"; else skip_scene "an editor" "needs the program vi"; fi
	on node1 mkdir /cluster/w
	for how in stay move; do
		# shellcheck disable=SC2086
		on node1 python3 "$CFS_SRCDIR/tests/lib/session.py" "$how" $scenes </dev/null >"$work/$how" || fail "a session"
	done
	cmp "$work/stay" "$work/move" || fail "the terminal showed something else"
	tell "At a terminal of node1 moved: ${scenes// /, }. It showed, byte for byte, what it shows when nothing moves."
}

counted() { on node2 tail -n 1 /cluster/w/count; }
counts_on() { (($(counted) > $1)); }

step_checkpoint()
{
	local pid saved
	pid=$(on node1 sh -c 'cd /cluster/w && { setsid sh -c "while sleep 0.1; do i=\$((i + 1)); echo \$i; done" >count 2>&1 </dev/null & echo $!; }')
	eventually 10 "it counts" on node1 test -s /cluster/w/count
	on node1 cfs checkpoint "$pid" /cluster/saved >/dev/null || fail "the checkpoint"
	saved=$(counted)
	on node3 globalview kill "$(cluster_pid node1 "$pid")" || fail "a kill from another node"
	eventually 10 "the process has ended" on node1 sh -c "! test -e /proc/$pid"
	on node1 sh -c 'setsid cfs restart --node node3 /cluster/saved >/dev/null 2>&1 </dev/null &'
	eventually 20 "it counts on" counts_on "$((saved + 10))"
	must_be "lines that it counted" "$(on node2 sh -c 'awk "\$1 != NR { bad++ } END { print bad + 0 }" /cluster/w/count') wrong" "0 wrong"
	on node3 pkill -f 'echo [$]i'
	tell "Saved a process at $saved on node1, killed it from node3, started it again there: it counts on, and left out none."
}

server_of() { says "$1" 'f["server"]'; }
files_of_second() { on "$1" sh -c 'find /cluster/two -type f 2>/dev/null | wc -l'; }
unpacked() { (($(files_of_second "$1") > FILES / $2)); } # NODE PART

step_quota()
{
	local kib
	on node1 mkdir /cluster/small
	on node1 cfs quota set --tree /cluster/small 8M >"$work/quota"
	! on node3 sh -c 'cat /dev/zero >/cluster/small/a' 2>"$work/full" || fail "a directory with a limit took more"
	grep -q "quota exceeded" "$work/full" || { cat "$work/full"; fail "the refusal"; }
	kib=$(on node2 du -sk /cluster/small | cut -f1)
	must_be "KiB in a directory that may hold 8 MiB" "$kib" 8192
	on node2 rm /cluster/small/a
	on node3 sh -c 'head -c 8M /dev/zero >/cluster/small/b' || fail "room that was given back"
	tell "A directory that may hold 8 MiB took $kib KiB from node3, then said: disk quota exceeded."
}

step_snapshot()
{
	on node1 sh -c 'mkdir /cluster/drafts; echo "a good start" >/cluster/drafts/thesis.tex'
	on node2 cfs snapshot create root yesterday >/dev/null
	on node3 rm /cluster/drafts/thesis.tex
	on node1 cp /cluster/drafts/.snapshots/yesterday/thesis.tex /cluster/drafts
	must_be "the file from the snapshot" "$(on node3 cat /cluster/drafts/thesis.tex)" "a good start"
	on node2 cfs snapshot remove root yesterday >/dev/null
	tell "node3 removed a file, and node1 copied it back from .snapshots."
}

# The filesystem moves to NODE while it is in use.
move_server() # NODE
{
	local nr
	timed "cfs fs move root $1" on node1 cfs fs move root "$1" >"$work/moved"
	must_be "who serves" "$(server_of node2)" "$1"
	nr=$(files_of_second node2)
	((nr < FILES)) || fail "the unpack ended before the filesystem had moved"
	tell "Moved the filesystem while $nr of $FILES files were there: $(tail -n 1 "$work/moved")."
}

step_failover()
{
	local server nodes rec pid records stall from
	server=$(server_of node1)
	eventually 60 "all three nodes are in sync" copies_in_sync node1 3
	mapfile -t nodes < <(printf 'node1\nnode2\nnode3\n' | grep -vx "$server")
	tell "A second unpack on ${nodes[0]}; ${nodes[1]} appends and fsyncs a record at a time; $server serves."
	ON_LIMIT=900 on "${nodes[1]}" "$BIN/recorder" --until "$work/unpacked" /cluster/records >"$work/records" 2>"$work/record-errors" &
	rec=$!
	trickle_until "$work/killed" | ON_LIMIT=900 unpack_input "${nodes[0]}" /cluster/two 2>"$work/unpack-errors" &
	pid=$!
	eventually 60 "a tenth of the files is there" unpacked "${nodes[1]}" 10
	move_server "${nodes[1]}"
	move_server "$server"
	eventually 60 "a fifth of the files is there" unpacked "${nodes[1]}" 5
	from=$(date +%s%N)
	lab kill "$server"
	touch "$work/killed"
	tell "Killed the file server, $server, in the middle of it."
	wait "$pid" || { cat "$work/unpack-errors"; fail "the second unpack"; }
	touch "$work/unpacked"
	tell "The unpack went on and ended without an error; ${nodes[1]} checks it."
	same_tree "${nodes[1]}" /cluster/two
	wait "$rec" || { cat "$work/record-errors"; fail "the recorder"; }
	records=$(sed -n 's/.*"records": \([0-9]*\).*/\1/p' "$work/records")
	stall=$(sed -n 's/.*"longest_stall_ms": \([0-9.]*\).*/\1/p' "$work/records")
	on "${nodes[0]}" "$BIN/recorder" --verify /cluster/records "$records" >/dev/null || fail "records lost or doubled"
	tell "$(server_of "${nodes[0]}") serves now. $records records, none lost, none doubled; longest stall $stall ms."
	time_bound "ms of the longest stall in the failover" "$stall" 2000
	timed "start $server" lab start "$server"
	eventually 90 "$server is in sync again" copies_in_sync "${nodes[0]}" 3
	tell "$server is back; in sync $(seconds "$(ms_since "$from")") after it was killed."
	same_tree "$server" /cluster/two
	tell "$server, too, sees every file of it."
}

has_decision() { on node3 cfs balance decisions | grep -m1 ' moved from node1 ' >"$work/decision"; }
in_background() { on "$1" sh -c "cd /cluster; setsid -f $2 </dev/null >>background.log 2>&1"; } # NODE COMMAND
file_has() { on node1 grep -qsx "$2" "/cluster/$1"; } # FILE LINE

step_balance()
{
	local i jobs=$(($(nproc) * 5 / 4 + 1))
	for ((i = 0; i < jobs; i++)); do in_background node1 "cfs run --balance nice -n 19 sha1sum /dev/zero"; done
	tell "Started $jobs busy jobs on node1 with cfs run --balance."
	eventually 60 "the balancer moves one" has_decision
	tell "cfs balance decisions: $(cut -d' ' -f3- "$work/decision")."
	on node2 cfs top --batch --filter sha1sum >"$work/top"
	grep -q ' node[23] .*sha1sum' "$work/top" || fail "cfs top does not show the moved job"
	tell "cfs top on node2 shows them:"
	sed -n '1,20s/^/          /p' "$work/top"
	on node1 pkill -f '^cfs run --balance'
	must_be "the processors under globalview" "$(on node1 globalview nproc --all)" $((3 * $(nproc --all)))
	tell "Under globalview, stock tools count the processors of all three nodes."
	must_be "onall" "$(on node1 env -C /cluster /usr/local/libexec/cfs/openssi/onall hostname | grep -c '^node.$')" 3
	tell "OpenSSI's onall ran a command on each node."
}

step_hooks()
{
	local pid hook=/etc/cfs/hooks.d/pre-move/reserved
	printf '#!/bin/sh\necho "$CFS_TO is reserved"; exit 1\n' | on node1 install -D /dev/stdin "$hook"
	pid=$(on node1 sh -c 'cd /cluster && { setsid sleep 600 >/dev/null 2>&1 </dev/null & echo $!; }')
	must_fail "node3 is reserved" on node1 cfs migrate "$pid" node3
	on node1 sh -c "rm $hook; kill $pid"
	eventually 10 "the refusal is an event" on node2 sh -c 'cfs events | grep -q "move-failed.*reserved"'
	tell "A hook on node1 refused a move, and cfs events on node2 shows why."
}

step_restart()
{
	local node
	node=$(on node1 env -C /cluster cfs run --restart sh -c 'test "$(hostname)" != node1 && hostname' 2>"$work/restarts" </dev/null) ||
		fail "cfs run --restart: $(cat "$work/restarts")"
	tell "A job of cfs run --restart failed on node1, and succeeded on $node."
}

step_shared_memory()
{
	local node counts=
	cc -I "$CFS_SRCDIR/shm/lib" -o "$work/counter" "$CFS_SRCDIR/shm/example/counter.c" \
		"$CFS_BUILDDIR"/{shm/libshm.a,common/libcommon.a}
	for node in node1 node2 node3; do counts+=" $(on "$node" "$work/counter" /cluster/counter.shm)"; done
	must_be "the shared counter" "$counts" " 1 2 3"
	tell "A program on each node added to a counter in shared memory:$counts."
}

has_more_lines() { (($(wc -l <"$work/$1") > $2 + 2)); } # FILE COUNT

step_vm()
{
	local pid
	if ! command -v qemu-system-x86_64 >/dev/null; then
		skip_scene "the virtual machine" "needs QEMU (./install-deps --programs)"
		return
	fi
	assemble_counter "$work/disk"
	on node1 sh -c "cp $work/disk /cluster/disk; truncate -s 1M /cluster/disk"
	on node1 env -C /cluster cfs run --vm --pid --memory 16M disk >"$work/console" 2>"$work/vm" </dev/null &
	eventually 30 "the guest counts" has_more_lines console 0
	pid=$(grep -x '[0-9]*' "$work/vm")
	on node1 sh -c "echo node2 >/cluster/proc/$pid/goto"
	eventually 30 "the guest counts on" has_more_lines console "$(wc -l <"$work/console")"
	on node1 sh -c "echo KILL >/cluster/proc/$pid/signal"
	wait $! || :
	check_console
	tell "A virtual machine moved to node2, and counted on without a gap."
}

step_pair()
{
	on node1 env -C /cluster cfs run --pair --node node2 sh -c \
		'until [ "$(hostname)" != node2 ]; do echo $((n += 1)); sleep 0.1; done' >"$work/paired" 2>"$work/pair" </dev/null &
	eventually 30 "the paired job counts" has_more_lines paired 0
	lab crash node2
	wait $! || fail "cfs run --pair: $(cat "$work/pair")"
	seq "$(wc -l <"$work/paired")" | cmp - "$work/paired" || fail "the output of the paired job"
	tell "node2 crashed under a job of cfs run --pair. It finished on its standby, with each line once."
	lab start node2
	eventually 90 "node2 is in sync again" copies_in_sync node1 3
}

job_node() { on node1 cfs job list | awk '$1 == "web" && $2 == "running" { print $4 }'; }
job_has_left() { job_node | grep -vx "$1" >/dev/null; } # NODE
page_comes_from() { on node1 python3 -c "import urllib.request as u; u.urlopen('http://10.99.0.${1#node}:8001/page').read()"; } # NODE

step_job()
{
	local first next
	on node1 env -C /cluster/web cfs job add web --wait=1min --nodes node2,node3 --check-interval 1s \
		--check 'ss -Hltn sport = :8001 | grep -q .' -- python3 -u -m http.server 8001 || fail "cfs job add"
	first=$(job_node)
	page_comes_from "$first" || fail "the declared web server on $first"
	tell "Declared a web server with cfs job add. The cluster started it on $first."
	lab crash "$first"
	timed "the restart" eventually 60 "the job runs on another node" job_has_left "$first"
	next=$(job_node)
	page_comes_from "$next" || fail "the declared web server on $next"
	tell "$first crashed, and $(seconds "$TIMED_MS") later the job was ready on $next. cfs job list:"
	on node1 cfs job list | sed 's/^/          /'
	eventually 10 "the loss is an event" on node1 sh -c "cfs events | grep -q 'copy-lost.*name=web .*node=$first'"
	on node1 cfs job remove web || fail "cfs job remove"
	lab start "$first"
	eventually 90 "$first is in sync again" copies_in_sync node1 3
}

container_serves() { [[ $(on node1 curl -fsm 2 http://10.99.0.220:8080/page) ]]; }

step_container()
{
	local first
	has_podman || { skip_scene "the container" "needs podman, crun and busybox-static"; return; }
	prepare_for_podman node2 node3
	web_image 1 | on node1 tee /cluster/web.tar >/dev/null
	on node1 cfs ip add 10.99.0.220 >/dev/null
	on node1 cfs job add web --wait=2min --nodes node2,node3 --image /cluster/web.tar --volume /cluster/web:/data \
		--ip 10.99.0.220 2>"$work/container" || fail "cfs job add --image: $(cat "$work/container")"
	first=$(job_node)
	eventually 10 "the container answers" container_serves
	lab crash "$first"
	timed "the container's restart" eventually 60 "the container answers again" container_serves
	tell "Declared a container. Its node crashed, and $(seconds "$TIMED_MS") later it answered at the same address."
	on node1 cfs job remove web || fail "cfs job remove"
	lab start "$first"
	eventually 90 "$first is in sync again" copies_in_sync node1 3
}

step_drain()
{
	in_background node1 "cfs run --node node3 sh -c 'echo started; until test -e drained; do sleep 1; done; hostname'"
	eventually 30 "the job runs" file_has background.log started
	on node1 cfs node drain node3 --processes >"$work/drain" 2>&1 || fail "cfs node drain: $(cat "$work/drain")"
	on node1 touch /cluster/drained
	eventually 30 "the job ends elsewhere" file_has background.log 'node[12]'
	tell "cfs node drain --processes emptied node3, and its job finished on another node."
}

main()
{
	requires_root
	[[ -x $BIN/recorder ]] || fail "build first: ./try tour"
	lab down
	trap tour_end EXIT
	work=$(mktemp -d /var/tmp/cfs-tour.XXXXXX)
	get_source
	# Decompressed beforehand, so that times are the file system's.
	case $TARBALL in
	*.bz2) bzip2 -dc "$TARBALL" ;;
	*.xz) xz -dc "$TARBALL" ;;
	*.gz) gzip -dc "$TARBALL" ;;
	*) cat "$TARBALL" ;;
	esac >"$work/source.tar"
	TARBALL=$work/source
	timed "three nodes" lab up 3
	tell "Three nodes are up, /cluster is mounted on each ($(seconds "$TIMED_MS"))."
	step_kernel
	step_unpack
	step_build
	(cd "$work" && echo "scale=$DIGITS; 4*a(1)" | bc -ql >pi.txt) &
	REFERENCE=$!
	step_move
	step_server
	step_shell
	step_checkpoint
	step_balance
	step_hooks
	step_restart
	step_quota
	step_snapshot
	step_shared_memory
	step_vm
	step_failover
	step_pair
	step_job
	step_container
	step_drain
	lab down
	tell "All of it is verified, and nothing is left behind."
}

main "$@"
