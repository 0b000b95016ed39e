# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# nginx on the nodes, for the tests and the benchmark of cfs service. It answers with its node's name.
# shellcheck source=tests/lib/servers.sh
. "$CFS_SRCDIR/tests/lib/servers.sh"

requires_nginx()
{
	path_of nginx >/dev/null && command -v wrk >/dev/null ||
		skip "needs nginx and wrk: ./install-deps --programs"
}

start_nginx() # NODE [WORKERS]
{
	local files
	files=$(ulimit -Hn)
	# shellcheck disable=SC2016 # for the node's shell
	on "$1" "${with_servers[@]}" sh -c 'printf "%s\n" "$0" >/run/nginx.conf; nginx -e stderr -c /run/nginx.conf 2>/run/nginx.log' "
		pid /run/nginx.pid; worker_processes ${2:-1}; worker_rlimit_nofile $files;
		events { worker_connections $((files < 100000 ? files - 100 : 100000)); }
		http {
			access_log off; keepalive_requests 1000000000; keepalive_timeout 1h; client_header_timeout 1h;
			client_body_temp_path /run; proxy_temp_path /run; fastcgi_temp_path /run;
			uwsgi_temp_path /run; scgi_temp_path /run;
			server { listen 8080 backlog=4096 ${2:+reuseport}; listen [::]:8080 backlog=4096; return 200 '$1 answers\n'; }
		}" </dev/null >/dev/null
}
