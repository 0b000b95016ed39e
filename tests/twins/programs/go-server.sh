#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A server in Go moves, and reads files that change at home.
# needs: prometheus-node-exporter curl
mkdir metrics
prometheus-node-exporter --web.listen-address=127.0.0.1:7005 --collector.disable-defaults --collector.textfile \
	--collector.textfile.directory=metrics 2>.log &
echo $! >"$TWIN_GATE/pid"
until curl -s -o /dev/null 127.0.0.1:7005; do sleep 0.1; done
pace | while read -r i; do
	echo "job_step $i" >.new
	mv .new metrics/job.prom
	curl -fsS 127.0.0.1:7005/metrics | grep ^job_step
done
kill $!
