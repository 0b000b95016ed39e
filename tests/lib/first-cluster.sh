# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2016 # for the nodes' shells
#
# Follows docs/first-cluster.md on three nodes that have the programs. node1 also has /mnt/backup
# and the sendmail of print_sendmail. The test defines $runner, the program whose subcommand exec
# runs a command in a node, and the functions switch_off and switch_on.
page=$CFS_SRCDIR/docs/first-cluster.md
nodes=(node1 node2 node3)
token=

print_sendmail() { printf '#!/bin/sh\ncat >>/run/mailbox\n'; }
has_mail() { on node1 grep -qs "^Subject: $1" /run/mailbox; } # PATTERN

# Runs the commands below the heading with that number. All other lines of the page become empty, so
# that an error has the page's line number.
follow() # NUMBER NODE
{
	step "step $1 on $2" >&2
	python3 "$CFS_SRCDIR/tests/lib/examples.py" \
		<(awk -v n="$1." -v token="$token" '/^## / { inside = $2 == n } { sub(/TOKEN/, token); print inside ? $0 : "" }' "$page") \
		timeout -k 2 $((600 * ${slowdown:-1})) "${runner:?}" exec "$2" -- env --default-signal
}
join() # NUMBER NODE
{
	local said
	said=$(follow "$@") || fail "cfs up said: $said"
	token=$(sed -n 's/^    cfs up //p' <<<"$said")
}
web_node() { on node1 cfs job show web --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["copies"][0]["node"])'; }
backup_is_reported() { [[ $(on node1 cfs status) == *"JOB DOWN: backup "* ]]; }

follow_page() # NUMBER...: which of the steps 3 (a further disk) and 4 to run on each node
{
	local node number victim
	must_be "the page's steps, which this test runs one by one" "$(sed -n 's/^## \([0-9]*\).*/\1/p' "$page" | xargs)" "$(seq 12 | xargs)"
	join 1 node1
	join 2 node2
	join 2 node3
	for number; do
		for node in "${nodes[@]}"; do follow "$number" "$node"; done
	done
	for number in 5 6 7 8 9 10; do follow $number node1; done
	must_be "the archive's mode" "$(on node1 sh -c 'stat -c %a /mnt/backup/home-*.tar')" 600
	has_mail TEST || fail "the test message has not arrived"
	on node1 cfs notify set --after 2s

	victim=$(web_node)
	step "$victim loses power"
	switch_off "$victim"
	follow 11 node1
	[[ $(web_node) != "$victim" ]] || fail "the web server is still on $victim"
	eventually 10 "$victim is down" is_state "$victim" DOWN
	eventually 90 "a mail names $victim" has_mail "DEGRADED: .*$victim"

	step "$victim boots"
	switch_on "$victim"
	follow 12 node1
	must_be "Ann's file on $victim" "$(on "$victim" cat /cluster/home/ann/thesis.tex)" $'a good start\nand an end'
	eventually 90 "a mail says that the problem is over" has_mail "RESOLVED: .*$victim"

	step "a backup without its disk fails, and the status says so"
	on node1 umount /mnt/backup
	! on node1 cfs job restart --wait backup || fail "the backup has succeeded"
	eventually 10 "the status reports the backup" backup_is_reported
	must_fail "job backup is down" on node1 cfs status --check
	eventually 90 "a mail names the backup" has_mail ".*job backup"
	must_be "the files on the system disk" "$(on node1 ls /mnt/backup)" ""
}
