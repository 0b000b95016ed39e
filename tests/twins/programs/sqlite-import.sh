#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One long transaction on /cluster, in WAL mode.
# needs: sqlite3
cd "$SHARED" || exit
pace "$DATA/table.csv" | sqlite3 -bail .db 'pragma journal_mode = wal' 'create table t(id, key, value)' '.import --csv /dev/stdin t'
sqlite3 .db 'pragma integrity_check' 'select key, sum(value) from t group by key'
