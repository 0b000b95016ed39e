#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# SQLite is paired although it holds a lock nearly always, and PostgreSQL with the settings that its
# refusal names. Both keep their rows through a takeover.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/servers.sh"
# shellcheck source=tests/lib/addresses.sh
. "$CFS_SRCDIR/tests/lib/addresses.sh"
# shellcheck source=tests/lib/pairs.sh
. "$CFS_SRCDIR/tests/lib/pairs.sh"
requires_program python3

lose_primary()
{
	local standby
	standby=$(pair_field standby)
	power_off node2
	eventually 20 "$standby takes over" runs_on "$standby"
}

lan_up 3
eventually 30 "the files have their replicas" copies_in_sync node1 3

step "SQLite, without a pause between its transactions"
on node1 tee /cluster/load.py >/dev/null <<'END'
import os, sqlite3
db = sqlite3.connect("db", timeout=30)
db.execute("create table t(i)")
n = 0
while n % 10 or not os.path.exists("stop"):
    db.execute("insert into t values(?)", (n,))
    db.commit()
    n += 1
print([i for i, in db.execute("select i from t")] == list(range(n)))
END
start_paired --epoch 200 --node node2 python3 load.py
sleep 8
! has_said warning || fail "$(on node1 cat /tmp/err)"
lose_primary
on node1 touch /cluster/stop
ends_with 0 True
power_on node2

path_of initdb >/dev/null || skip "the rest needs PostgreSQL (./install-deps --programs)"
step "stock PostgreSQL is refused, with the settings that help"
address=10.99.0.101
as_user=(setpriv --reuid nobody --regid nogroup --clear-groups env -C /cluster/pg "${with_servers[@]}")
server=(postgres -D data -c "listen_addresses=$address")
sql() { on_lan "${with_servers[@]}" psql -h $address -U nobody -Atqc "$1" postgres; }
on node1 cfs ip add $address --everybody
on node1 install -d -o nobody /cluster/pg
on node1 "${as_user[@]}" initdb -N -A trust data >/dev/null
on node1 sh -c 'echo host all all all trust >>/cluster/pg/data/pg_hba.conf'
refusal=$(on node1 "${as_user[@]}" cfs run --pair --ip $address "${server[@]}" -k /tmp 2>&1) && fail "it was paired"
[[ $refusal =~ -c\ [a-z_]+=.* ]] || fail "no setting is named: $refusal"
read -ra settings <<<"${BASH_REMATCH[0]}"

step "with them it survives its node"
on node1 "${as_user[@]}" sh -c 'cfs run "$@" >>log 2>>err </dev/null &' - --pair --epoch 1000 --node node2 --ip $address "${server[@]}" "${settings[@]}"
eventually 40 "it answers" sql 'create table t(i int)'
pid=$(holder $address pid)
for i in 1 2 3; do sql "insert into t values($i)"; done
await_protection
started=$(sql 'select pg_postmaster_start_time()')
lose_primary
sql "insert into t values(4)"
must_be "the rows" "$(sql 'select sum(i) from t')" 10
must_be "the server's start" "$(sql 'select pg_postmaster_start_time()')" "$started"
! on node1 grep warning /cluster/pg/err || fail "it was unprotected"
