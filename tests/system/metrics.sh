#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# promtool accepts the metrics and the example alerts, and a real Prometheus on node1 scrapes two
# nodes and notices a failure.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
bin=${CFS_PROMETHEUS:-/var/lib/cfs-deps/prometheus}/usr/bin
[[ -x $bin/prometheus && -x $bin/promtool ]] || skip "needs Prometheus in $bin: run install-deps"
rules=$CFS_SRCDIR/cli/monitor/prometheus-alerts.yml

step "the example alerts"
"$bin/promtool" check rules "$rules"
"$bin/promtool" test rules "$CFS_SRCDIR/tests/lib/prometheus-alerts-test.yml"
while read -r alert; do
	grep -q "alertname: $alert\$" "$CFS_SRCDIR/tests/lib/prometheus-alerts-test.yml" ||
		fail "$alert has no test"
done < <(sed -n 's/.*- alert: //p' "$rules")

trap lab_cleanup EXIT
user=(setpriv --reuid 1000 --regid 1000 --clear-groups)
start() { on "$1" sh -c 'setsid "$@" >>/var/log/monitor.log 2>&1 </dev/null &' sh "${@:2}"; }
has_metric() { [[ $(on "$1" cfs metrics) == *"$2"* ]]; }
listens() { [[ $(on "$1" ss -Hltn "sport = :$2" | awk '{ print $4 }') == "$3" ]]; } # NODE PORT ADDRESS
query_gives() # EXPRESSION TEXT
{
	[[ $(on node1 "$bin/promtool" query instant http://127.0.0.1:9090 "$1" 2>&1) == *"$2"* ]]
}

lab up 3

step "the text"
eventually 20 "a healthy cluster" has_metric node1 'cfs_health{cluster="cfs"} 0'
on node1 sh -c 'head -c 1M /dev/zero >/cluster/file && cfs sync'
eventually 20 "the file counts" has_metric node2 'cfs_filesystem_files{cluster="cfs",filesystem="root"} 2'
on node1 env -C / cfs job add web --count 2 -- sleep 600
on node1 "${user[@]}" env -C / cfs job add web --restart no -- false
for sample in 'copies_running{cluster="cfs",name="web",uid="0"} 2' 'copies_wanted{cluster="cfs",name="web",uid="0"} 2' \
	'down{cluster="cfs",name="web",uid="0"} 0' 'down{cluster="cfs",name="web",uid="1000"} 1' \
	'restarts_total{cluster="cfs",name="web",uid="0",copy="2"} 0'; do
	eventually 20 "cfs_job_$sample" has_metric node2 "cfs_job_$sample"
done
on node1 cfs quota set --user 1000 2M --soft 1M --files 9 --soft-files 7
on node1 cfs quota set --cluster --user 1000 3M
on node1 mkdir $'/cluster/caf\351'
on node1 cfs quota set --tree $'/cluster/caf\351' 1M
for sample in 'hard_limit_bytes{cluster="cfs",filesystem="root",type="user",id="1000"} 2097152' \
	'soft_limit_files{cluster="cfs",filesystem="root",type="user",id="1000"} 7' \
	'hard_limit_bytes{cluster="cfs",filesystem="",type="user",id="1000"} 3145728' \
	'used_files{cluster="cfs",filesystem="root",type="tree",id="caf\\351"} 1'; do
	eventually 20 "cfs_quota_$sample" has_metric node2 "cfs_quota_$sample"
done
requests() { on node1 cfs metrics | awk "/^cfs_request_duration_seconds_count.*\"$1\"/ { n += \$2 } END { print n + 0 }"; }
on node1 cfs fs create timed --at /cluster/timed >/dev/null
for dir in /cluster /cluster/timed; do
	before=$(requests fsync)
	on node2 sh -c "for _ in 1 2 3 4 5; do echo | dd of=$dir/synced conv=fsync status=none; done"
	(($(requests fsync) >= before + 5)) || fail "the histogram lacks the syncs in $dir"
done
on node1 cfs fs destroy timed --force --yes >/dev/null
(($(requests metadata) > 0)) || fail "the histogram lacks the lookups"
text=$(on node1 cfs metrics)
"$bin/promtool" check metrics <<<"$text"
on node2 "${user[@]}" cfs metrics | "$bin/promtool" check metrics
must_be "the metrics of the manual" \
	"$(grep -oE '^cfs_[a-z_]+' "$CFS_SRCDIR/man/cfs-metrics.1" | sort | xargs)" \
	"$(awk '$2 == "TYPE" { print $3 }' <<<"$text" | sort | xargs)"
while read -r name; do
	[[ $text == *"# TYPE $name "* ]] || fail "the alerts use $name, which does not exist"
done < <(grep -oE 'cfs_[a-z_]+' "$rules" | sort -u)

step "the Grafana dashboard"
python3 "$CFS_SRCDIR/tests/lib/dashboard.py" "${rules%/*}/grafana-dashboard.json" "$bin/promtool" <<<"$text"

step "addresses"
for address in 0 65536 : 10.99.0.1:http '[::1' ''; do
	must_fail "give PORT" on node1 cfs metrics --listen="$address"
done
must_fail "an address of this machine" on node1 cfs metrics --listen 10.99.0.2
start node1 "${user[@]}" cfs metrics --listen
# As the unit in docs/monitoring.md runs it: root without capabilities, on read-only mounts.
start node1 unshare --mount sh -c 'for dir in /var/lib/cfs /cluster /cluster/proc; do mount -o remount,bind,ro $dir || exit; done
	exec setpriv --bounding-set=-all --inh-caps=-all --no-new-privs cfs metrics --listen 9800'
start node1 cfs metrics --listen=:9801
start node2 cfs metrics --listen 10.99.0.2
eventually 10 "the default is loopback" listens node1 9748 127.0.0.1:9748
eventually 10 "a port alone is on loopback" listens node1 9800 127.0.0.1:9800
eventually 10 "so is one after a colon" listens node1 9801 127.0.0.1:9801
eventually 10 "a host alone has the default port" listens node2 9748 10.99.0.2:9748
must_fail "Address already in use" on node1 cfs metrics --listen

step "HTTP"
on node1 python3 - <<-'END'
	import http.client, socket

	def ask(method, path, port=9748):
	    c = http.client.HTTPConnection("127.0.0.1", port, timeout=100)
	    c.request(method, path)
	    r = c.getresponse()
	    return r.status, r.getheader("Content-Type"), r.read()

	silent = socket.create_connection(("127.0.0.1", 9748))
	socket.create_connection(("127.0.0.1", 9748)).sendall(b"not HTTP\r\n\r\n")
	assert ask("GET", "/")[0] == 404
	assert ask("POST", "/metrics")[0] == 405
	assert ask("HEAD", "/metrics")[::2] == (200, b"")
	status, kind, body = ask("GET", "/metrics")
	assert status == 200 and "version=0.0.4" in kind and b"\ncfs_up 1\n" in body, body
	assert b'cfs_quota_complete{cluster="cfs"} 0' in body and b"\ncfs_quota_used" not in body, body
	body = ask("GET", "/metrics", 9800)[2]
	assert b'cfs_quota_complete{cluster="cfs"} 1' in body, body
	assert b'filesystem="root",type="user",id="1000"} 2097152' in body, body
END
must_be "warnings of the exporters" "$(on node1 grep -c 'quotas are left out: run it as root' /var/log/monitor.log)" 1
on node3 unshare --mount sh -c 'umount -l /cluster/proc && cfs metrics' | grep -Fx 'cfs_quota_complete{cluster="cfs"} 0' >/dev/null ||
	fail "the metrics do not say that quotas are missing without a mount"
end_if_short

step "Prometheus"
on node1 sh -c 'cat >/tmp/alerts.yml' <"$rules"
on node1 sh -c 'cat >/tmp/prometheus.yml' <<-END
	global: {scrape_interval: 4s, scrape_timeout: 4s, evaluation_interval: 1s}
	rule_files: [/tmp/alerts.yml]
	scrape_configs:
	  - job_name: cfs
	    static_configs: [{targets: ["127.0.0.1:9748", "10.99.0.2:9748"]}]
END
start node1 "$bin/prometheus" --config.file=/tmp/prometheus.yml --storage.tsdb.path=/tmp/tsdb \
	--web.listen-address=127.0.0.1:9090
eventually 30 "two exporters see three nodes" query_gives 'sum(cfs_node_up)' '=> 6 '
lab kill node3
eventually 30 "the alerts notice node3" query_gives 'ALERTS{alertname="CfsNodeDown"}' 'node="node3"'
eventually 30 "and its replica" query_gives 'ALERTS{alertname="CfsReplicasMissing"}' 'filesystem="root"'
on node1 env -C / cfs job add stuck --nodes node3 -- sleep 600
eventually 30 "and a job that needs it" query_gives 'ALERTS{alertname="CfsJobDown"}' 'name="stuck"'
lab kill node2 cfsd
eventually 30 "and the lost quorum" query_gives 'ALERTS{alertname="CfsNoQuorum"}' 'cluster="cfs"'

step "no cluster"
lab kill node1 cfsd
text=$(on node1 cfs metrics) && fail "cfs metrics succeeds without a cluster"
must_be "the samples" "$(grep -v '^#' <<<"$text")" "cfs_up 0"
"$bin/promtool" check metrics <<<"$text"
