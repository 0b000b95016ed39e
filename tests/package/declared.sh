#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# PostgreSQL, a web application and a virtual machine are declared once, on machines that have only
# packages. They outlive deaths of nodes, a hung server, drains, a shutdown and a power loss.
# shellcheck disable=SC2016 # for the nodes' shells
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/functions.sh"
. "$CFS_SRCDIR/tests/lib/declared.sh"
. "$CFS_SRCDIR/tests/lib/vm-counter.sh"
requires_packaging
requires_program python3
[[ $HOSTTYPE == x86_64 ]] || skip "needs x86-64, for its guest"

nodes=(node1 node2 node3) jobs=(db web guest)
deaths=${CFS_DEATHS:-20} db=10.98.0.200 web=10.98.0.201

steps() { job logs guest | grep -acE '^[0-9a-f]{4}.?$'; }
guest_has_passed() { (($(steps) > $1)); }
adds_row() { on "$asked" curl -fsm 3 -o /dev/null "http://$web:8000/add"; }

all_work()
{
	local name
	for name in "${jobs[@]}"; do await "$name" state running 90; done
	eventually 90 "the application adds a row" adds_row
	eventually 90 "the guest goes on" guest_has_passed "$(steps)"
}

# The nodes share this machine's kernel, so it sees all their processes, checks too. It must not run
# during a move, when a job has stopped processes on both nodes.
watch_for_second_copies() # FILE: until it is removed
{
	python3 - "$1" <<-'END'
		import collections, os, re, sys, time
		while os.path.exists(sys.argv[1]):
		    found = collections.defaultdict(dict)
		    for pid in filter(str.isdigit, os.listdir("/proc")):
		        try:
		            command = open(f"/proc/{pid}/cmdline").read()
		            # Each boot runs Debian's postgresql-generator.
		            name = "system-generators" not in command and re.search(r"^\S*postgres|app\.py|^\S*qemu-system", command)
		            node = name and re.search(rf"/{os.environ['CFS_ROOTS']}/(node\d)/", open(f"/proc/{pid}/cgroup").read())
		        except (OSError, ValueError):
		            continue
		        if node:
		            found[name[0].split("/")[-1]][node[1]] = pid
		    for name, pids in found.items():
		        if len(pids) > 1 and all(os.path.exists(f"/proc/{pid}/exe") for pid in pids.values()):
		            sys.exit(f"{name} runs twice: {pids}")
		    time.sleep(0.2)
	END
}

deb=$(build_package 1)
start_roots 3

step "install"
for node in "${nodes[@]}"; do
	on "$node" sh -c 'mkdir /etc/postgresql-common && echo "create_main_cluster = false" >/etc/postgresql-common/createcluster.conf'
	roots install "$node" postgresql python3-psycopg2 qemu-system-x86 curl >/dev/null
done
roots install node1 "$deb" >/dev/null
add_node node2 "$deb"
add_node node3 "$deb"
wait_until_whole

step "declare"
bin=$(on node1 sh -c 'echo /usr/lib/postgresql/*/bin')
on node1 install -d -m 777 /cluster/w
on node1 cfs ip add "$db-$web" >/dev/null
on node1 runuser -u postgres -- sh -ec 'cd /; "$0/initdb" --no-sync /cluster/w/db >/dev/null
	echo "host all all 10.98.0.0/24 trust" >>/cluster/w/db/pg_hba.conf
	echo "create table rows (id serial)" | "$0/postgres" --single -D /cluster/w/db postgres >/dev/null 2>&1' "$bin"
on node1 tee /cluster/w/app.py >/dev/null <<END
import contextlib, http.server, psycopg2
class Rows(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        text = b""
        if self.path == "/add":
            with contextlib.closing(psycopg2.connect(host="$db", user="postgres", connect_timeout=2)) as db, db, db.cursor() as c:
                c.execute("insert into rows default values returning id")
                text = b"%d\n" % c.fetchone()
        self.send_response(200)
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text)
http.server.ThreadingHTTPServer(("", 8000), Rows).serve_forever()
END
assemble_counter "$CFS_BUILDDIR/tests/package/counter.img"
on node1 sh -c 'cat >/cluster/w/guest.img && truncate -s 8M /cluster/w/guest.img' <"$CFS_BUILDDIR/tests/package/counter.img"
on node1 cfs sync
job add db --user postgres --ip "$db" --check "$bin/pg_isready -q -h \$CFS_JOB_IP" --check-interval 2s --property KillSignal=SIGINT -- \
	"$bin/postgres" -D /cluster/w/db -h '*'
job add web --after db --user nobody --ip "$web" --check 'curl -fs http://$CFS_JOB_IP:8000/' -- python3 app.py
job add guest --vm --memory 16392K guest.img
# Each node has a client, which lists the rows that were acknowledged to it.
for node in "${nodes[@]}"; do
	on "$node" tee /etc/systemd/system/client.service >/dev/null <<-END
		[Service]
		ExecStart=sh -c "while sleep 0.5; do curl -fsm 3 http://$web:8000/add; done"
		StandardOutput=append:/var/lib/acknowledged
		[Install]
		WantedBy=multi-user.target
	END
	on "$node" systemctl enable --quiet --now client
done
all_work

step "a restart of cfsd leaves the jobs alone"
pid=$(field db pid)
on "$(field db node)" systemctl restart cfsd
wait_until_whole
all_work
must_be "the pid of PostgreSQL" "$(field db pid)" "$pid"

step "$deaths nodes die; every other one is cut off first, and goes on running"
flag=$(mktemp)
watch_for_second_copies "$flag" &
watcher=$!
for ((i = 0; i < deaths; i++)); do
	name=${jobs[i % 3]} node=$(field "${jobs[i % 3]}" node)
	asked=$(other_than "$node")
	if ((i % 2)); then on "$node" ip link set eth0 down; else roots kill "$node"; fi
	await "$name" node "node[!${node#node}]" 30
	all_work
	roots kill "$node"
	roots boot "$node"
	wait_until_whole
done

step "PostgreSQL hangs"
restarts=$(field db restarts)
on "$(field db node)" pkill -STOP -x postgres
await db restarts $((restarts + 1)) 60
all_work
rm "$flag"
wait "$watcher" || fail "a job had two copies"

# These nodes may not choose the id of a System V segment, so the drain restarts PostgreSQL.
step "each node is drained and reboots"
for node in "${nodes[@]}"; do
	asked=$(other_than "$node")
	before=$(for name in web guest; do field "$name" pid; done)
	on "$node" cfs drain --processes "$node"
	roots poweroff "$node"
	roots boot "$node"
	on "$node" cfs drain --undo "$node" >/dev/null
	wait_until_whole
	all_work
	must_be "the pids" "$(for name in web guest; do field "$name" pid; done)" "$before"
done

step "a restart shuts the guest down"
job restart --wait guest
log_has guest '^P' || fail "its power was cut"

step "all nodes shut down, and boot"
roots poweroff
roots boot
wait_until_whole
all_work
log_has db 'database system was shut down at' || fail "PostgreSQL had no time to stop"

step "all nodes lose power, and that of PostgreSQL stays off"
node=$(field db node)
asked=$(other_than "$node")
roots kill
# shellcheck disable=SC2046
roots boot $(printf '%s\n' "${nodes[@]}" | grep -vx "$node")
await db node "node[!${node#node}]" 60
all_work

step "nothing is lost"
roots boot "$node"
acknowledged=$(for node in "${nodes[@]}"; do on "$node" sh -c 'systemctl stop client; cat /var/lib/acknowledged'; done | sort)
stored=$(on "$asked" psql -h "$db" -U postgres -Atc 'select id from rows' | sort)
(($(wc -l <<<"$acknowledged") > deaths)) || fail "the clients have added too few rows"
must_be "the rows that are lost, or were acknowledged twice" "$(comm -23 <(echo "$acknowledged") <(echo "$stored") | xargs)" ""
job logs guest | tr -d '\r' | awk '$0 == "!" { exit 1 } /^[0-9a-f][0-9a-f][0-9a-f][0-9a-f]$/ { if ($0 "" <= last) exit 1; last = $0 "" }' ||
	fail "the guest has lost a write, or has run twice"
echo "$(wc -l <<<"$acknowledged") rows were acknowledged, and all are there"
