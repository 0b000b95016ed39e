#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The server moves. One session stays connected from home.
# needs: initdb postgres psql
initdb --no-sync --no-locale -A trust .pg >/dev/null
postgres -D .pg -k "$HOME/.pg" -p 7002 -c listen_addresses= -c shared_buffers=2MB 2>.log &
echo $! >"$TWIN_GATE/pid"
export PGHOST=$HOME/.pg PGPORT=7002 PGDATABASE=postgres
until psql -qc 'create table t(n int primary key)' 2>/dev/null; do sleep 0.2; done
pace | sed -u 's/.*/insert into t select generate_series(&00, &99); select sum(n) from t;/' | psql -qAt -v ON_ERROR_STOP=1
kill $!
wait $!
rm -r .pg
