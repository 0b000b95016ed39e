#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# PostgreSQL in a container goes through random faults. A client outside the cluster notes each
# commit. None is lost, and two runs never overlap: each writes its name to a file of the host 20
# times a second.
#
#   tests/system/containers-faults.sh [FAULTS [SEED]]     8 by default, which is one of each kind
#
# It prints after how long the database has answered again.
# shellcheck disable=SC2016 # for the container's shell
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/declared.sh"
. "$CFS_SRCDIR/tests/lib/containers.sh"
. "$CFS_SRCDIR/tests/lib/servers.sh"
requires_lab
requires_podman
postgres=$(path_of initdb) || skip "needs PostgreSQL (./install-deps --programs)"
bin=${postgres%/*} nr_faults=${1:-8} seed=${2:-$$}
ADDRESS=10.99.0.200
work=$(mktemp -d /var/tmp/cfs-postgres.XXXXXX)
clean_up()
{
	local status=$?
	((status == 0)) || on node4 tail -n 60 /cluster/.jobs/0/db.log || true
	touch "$work/stop"
	[[ ! ${client:-} ]] || wait "$client" || true
	rm -rf "$work"
	(set +e; (exit $status); lab_cleanup)
}
trap clean_up EXIT

postgres_image()
{
	local root=$work/root
	add_busybox "$root"
	{
		printf '%s\n' "$bin"/{postgres,initdb} "$bin"/../lib/{plpgsql,dict_snowball}.so "$bin"/../../../../share/postgresql
		"${with_servers[@]}" ldd "$bin"/{postgres,initdb} | grep -o '[[:space:]]/[^ ]*' | tr -d ' \t'
	} | xargs realpath -s | sort -u | xargs cp -rL --parents -t "$root"
	cat >"$root/start" <<-'END'
		run=$(cat /proc/sys/kernel/random/uuid)
		while echo $run >>/host/runs; do sleep 0.05; done &
		[ -e /data/ready ] || { initdb -A trust -U app /data/db && echo 'host all all all trust' >>/data/db/pg_hba.conf && echo >/data/ready; }
		exec postgres -D /data/db -h '*' -k /tmp -c shared_buffers=16MB -c timezone=GMT0 -c log_timezone=GMT0
	END
	image_archive "$root" '{"Cmd":["sh","/start"],"User":"70","StopSignal":"SIGINT",
		"Env":["PATH=/bin:'"$bin"'","LD_LIBRARY_PATH='"$(echo "$SERVERS"/usr/lib/*-linux-*)"'"]}'
}

sql() { on node4 "${with_servers[@]}" psql -h $ADDRESS -U app -XqAt -c "$1" postgres; }

# Each line of the journal is a number that the database has committed, and the time.
start_client()
{
	cat >"$work/client" <<-END
		for ((n = 1;; n++)); do
			[[ ! -e $work/stop ]] || exit 0
			timeout 2 psql "host=$ADDRESS user=app dbname=postgres" -Xq -c "insert into t values (\$n)" 2>/dev/null &&
				echo "\$n \$(date +%s%3N)" >>$work/journal
			sleep 0.1
		done
	END
	ON_LIMIT=7200 on node4 "${with_servers[@]}" bash "$work/client" </dev/null &
	client=$!
}
has_committed_since() { (($(tail -n 1 "$work/journal" | cut -d ' ' -f 2) > $1)); } # MILLISECONDS
is_healthy() { on node4 cfs status --check >/dev/null 2>&1; }
has_restarted() { [[ $(field db state) == running && $(field db pid) != "$pid" ]]; }

# Each leaves the node working again.
recover()
{
	eventually 30 "the job runs again" has_restarted
	eventually 30 "the database commits again" has_committed_since "$(date +%s%3N)"
}
fault_death() { lab crash "$node"; recover; lab start "$node"; }
fault_cut() { lab cut "$node"; recover; lab heal "$node"; }
fault_power() { lab lose-power "$node"; lab crash "$node"; recover; lab start "$node"; }
fault_drain() { on node4 cfs node drain "$node" >/dev/null; recover; on node4 cfs node drain --undo "$node" >/dev/null; }
fault_all_stopped()
{
	on "$node" pkill -STOP 'cfs'
	recover
	on "$node" pkill -CONT 'cfs'
}
fault_one_stopped()
{
	on "$node" pkill -STOP -x "$program"
	sleep 5
	on "$node" pkill -CONT -x "$program" || true
}
fault_one_killed()
{
	on "$node" pkill -KILL -x "$program"
	sleep 5
	lab start "$node"
}
fault_blackout()
{
	local each
	lab lose-power node1 node2 node3
	for each in node1 node2 node3; do lab crash $each; done
	for each in node1 node2 node3; do lab start $each & starts+=($!); done
	wait "${starts[@]}"
	starts=()
	recover
}
FAULTS=(death cut power drain all_stopped one_stopped one_killed blackout)
PROGRAMS=(cfsd cfs-migrated cfs-lease cfs-job cfs-unit-ready mount.fuse.cfs)

lab up 4 --disk ext4:1G
prepare_for_podman node1 node2 node3
asked=node4 starts=()
on node1 cfs node drain node4 >/dev/null
on node1 cfs ip add $ADDRESS >/dev/null
on node1 sh -c 'mkdir /cluster/w; install -d -o 70 -m 700 /cluster/w/data'
install -d -m 777 "$work/host"
echo 0 0 >"$work/journal"
postgres_image | on node1 dd of=/cluster/w/postgres.tar bs=1M conv=fsync status=none
job add db --wait --image postgres.tar --volume /cluster/w/data:/data --volume "$work/host:/host" --ip $ADDRESS \
	--restart always 2>/dev/null
eventually 60 "the database is made" sql 'create table t (n int)' 2>/dev/null
start_client

step "seed $seed"
RANDOM=$seed
for ((i = 0; i < nr_faults; i++)); do
	fault=${FAULTS[i < ${#FAULTS[@]} ? i : RANDOM % ${#FAULTS[@]}]} program=${PROGRAMS[RANDOM % ${#PROGRAMS[@]}]}
	eventually 60 "the cluster is healthy" is_healthy
	eventually 30 "the database commits" has_committed_since "$(date +%s%3N)"
	node=$(field db node) pid=$(field db pid) from=$(wc -l <"$work/journal")
	"fault_$fault"
	eventually 60 "the database commits after the fault" has_committed_since "$(date +%s%3N)"
	gap=$(tail -n "+$from" "$work/journal" | awk 'NR > 1 && $2 - last > gap { gap = $2 - last } { last = $2 } END { print gap + 0 }')
	[[ $fault != one_* ]] || fault+=" $program"
	step "$fault on $node: no commit for $gap ms"
	must_be "runs that have written after a later one" "$(uniq "$work/host/runs" | sort | uniq -d)" ""
	[[ $fault != death && $fault != power ]] || time_bound "a container answers after its node's death, in ms" "$gap" 10000
done
touch "$work/stop"
wait "$client"
client=

eventually 30 "the database answers" sql 'select n from t' >"$work/rows"
(($(uniq "$work/host/runs" | wc -l) > 1)) || fail "the runs have not written their names"
must_be "lost commits" "$(tail -n +2 "$work/journal" | cut -d ' ' -f 1 | grep -cvxFf "$work/rows" || true)" 0
step "$(($(wc -l <"$work/journal") - 1)) commits, none lost"
