#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A paired redis loses its node again and again, while 20 clients check each INCR on one connection
# each. usage: pair-redis.sh [TAKEOVERS]
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/servers.sh"
path_of redis-server >/dev/null || skip "needs redis-server (./install-deps --programs)"
# shellcheck source=tests/lib/addresses.sh
. "$CFS_SRCDIR/tests/lib/addresses.sh"
# shellcheck source=tests/lib/pairs.sh
. "$CFS_SRCDIR/tests/lib/pairs.sh"

takeovers=${1:-4} redis=10.99.0.101

lan_up 3
on node1 cfs ip add "$redis" --everybody
on node1 install -d -o 1234 /cluster/redis
eventually 30 "the files have their replicas" copies_in_sync node1 3
AS_USER=1234 start_server "$redis" 6379 --pair --epoch 200 "${with_servers[@]}" \
	redis-server --dir /cluster/redis --save '' --appendonly yes --protected-mode no
pid=$(holder "$redis" pid)
LAN_LIMIT=$((600 + 60 * takeovers)) start_clients lan "redis:$redis"{,,,}{,,,,}

for ((n = 1; n <= takeovers; n++)); do
	await_protection
	clients_go_on
	primary=$(proc_file where)
	ASK=$(pair_field standby)
	sleep "0.$((RANDOM % 300 + 100))"
	if ((n % 4)); then power_off "$primary"; else lab cut "$primary"; fi
	eventually 10 "$ASK takes over" runs_on "$ASK"
	step "takeover $n: from $primary to $ASK"
	power_on "$primary"
done
clients_go_on
stop_clients lan

step "its log on /cluster has each increment once"
sum='local n = 0; for _, k in ipairs(redis.call("keys", "*")) do n = n + redis.call("get", k) end; return n'
increments=$(on_lan "${with_servers[@]}" redis-cli -h "$redis" eval "$sum" 0)
must_be "the increments in the log" "$(on node1 grep -rh ^INCR /cluster/redis | wc -l)" "$increments"
step "$takeovers takeovers, $increments increments"
