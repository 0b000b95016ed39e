#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The server moves, and serves files of the home directory.
# needs: nginx curl
cat >nginx.conf <<END
daemon off; pid .pid; worker_processes 2; events {}
http {
	$(printf '%s_temp_path .temp; ' client_body proxy fastcgi uwsgi scgi)
	log_format short '\$uri \$status'; access_log access.log short; sendfile on;
	server { listen 127.0.0.1:7003; root $DATA/tree; }
}
END
nginx -p "$HOME" -e .log -c nginx.conf &
echo $! >"$TWIN_GATE/pid"
until curl -s -o /dev/null 127.0.0.1:7003/ready; do sleep 0.1; done
pace | while read -r i; do curl -fsS "127.0.0.1:7003/dir00/file00$((i % 10)).txt" | cksum; done
kill -QUIT $!
wait $!
sort -o access.log access.log
