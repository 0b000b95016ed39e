# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2016 # for the nodes' shells
#
# For the tests of cfs notify. Each node reaches the same web server on its loopback address, and
# its sendmail hands mail to that server. The commands run on $here.
requires_lab
requires_program python3
requires_program curl

here=node1
url=http://127.0.0.1:8025
caught=$(mktemp -d /var/tmp/cfs-notify.XXXXXX)
catcher=

cfs() { on "$here" cfs "$@"; }
got() { "$CFS_SRCDIR/tests/lib/notify_catcher.py" show "$caught" "$1" "$2"; } # PATH EXPRESSION
has_got() { [[ $(got "$1" "$2") == "$3" ]]; } # PATH EXPRESSION VALUE

stop_catcher()
{
	local status=$?
	((status == 0)) || got /hook '*[r["title"] + "\n" + r["text"] for r in got], sep="\n"' || true
	[[ -z $catcher ]] || kill "$catcher"
	rm -rf "$caught"
	return "$status"
}
trap 'stop_catcher && :; lab_cleanup' EXIT

start_catcher() # NODE...
{
	local node pids=()
	for node; do pids+=("$(lab status | sed -n "s/^$node .* cfsd=\([0-9]*\).*/\1/p")"); done
	timeout 3600 "$CFS_SRCDIR/tests/lib/notify_catcher.py" serve "$caught" "${pids[@]}" &
	catcher=$!
	eventually 10 "the web server listens" test -e "$caught/requests"
}

install_sendmail() # NODE
{
	on "$1" sh -ec 'mkdir /run/mailer; cat >/run/mailer/sendmail; chmod +x /run/mailer/sendmail
		mount -t overlay -o lowerdir=/run/mailer:/usr/local/sbin mailer /usr/local/sbin' <<-END
	#!/bin/sh
	exec curl -sf --noproxy '*' -H "Arguments: \$*" --data-binary @- $url/mail
	END
}

leader() { says "$here" 's["leader"]'; }
await_health() { eventually 120 "the cluster is healthy" cfs status --check >/dev/null; }
is_outbox_empty() { [[ $(cfs notify list --json) != *'"waiting": '[1-9]* ]]; }

# The ids of the problems that the webhook has been told of, and of those that are over.
raised() { got /hook '*sorted(p for r in got if r["state"] != "resolved" for p in r["problems"])'; }
ended() { got /hook '*sorted(p for r in got if r["state"] == "resolved" for p in r["problems"])'; }
has_raised() { [[ $(raised) == "$*" ]]; }
has_ended() { [[ $(ended) == "$*" ]]; }
has_same_mails() { [[ $(got /mail 'sorted(r["mail"]["Subject"] for r in got)') == "$(got /hook 'sorted(r["title"] for r in got)')" ]]; }

await_problem() { eventually 90 "a message about $*" has_raised "$@"; } # ID...

# Since the last call, each of these problems has had one message and one all-clear, and no other has.
await_all_clear() # ID...
{
	eventually 90 "the all-clear for $*" has_ended "$@"
	eventually 30 "the outbox is empty" is_outbox_empty
	eventually 10 "mail has told the same" has_same_mails
	must_be "the problems that were reported" "$(raised)" "$*"
	must_be "the problems that are over" "$(ended)" "$*"
	: >"$caught/requests"
}

add_targets()
{
	cfs notify add hook webhook "$url/hook" >/dev/null
	cfs notify add admin mail admin@example.org >/dev/null
}

# A problem that returns within an hour gets a later all-clear. Without targets, CFS forgets it.
forget_problems()
{
	cfs notify remove hook >/dev/null
	cfs notify remove admin >/dev/null
	add_targets
}
