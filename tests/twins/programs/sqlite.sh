#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Many small transactions in the home directory.
# needs: sqlite3
{
	echo 'create table t(step, square);'
	pace | sed -u 's/.*/insert into t values(&, & * &); select sum(square) from t;/'
} | sqlite3 -bail .db
sqlite3 .db 'pragma integrity_check' .dump
