#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs notify: the kinds of targets, their secrets, and messages that outlive an outage of the target
# and the death of their sender. notify-faults.sh tries many kinds of faults.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/notify.sh"
exec </dev/null

must_contain() { [[ $1 == *"$2"* ]] || fail "expected to see $2 in: $1"; }
has_no_notifier() { ! on node1 pgrep -x cfs-notify >/dev/null; }

lab up 3
start_catcher node1 node2 node3
await_health

step "bad input is refused"
must_fail "no target to test" cfs notify test
must_fail "plain mail addresses" cfs notify add a mail $'a@example.org\nBcc: b@example.org'
must_fail "begins with https://" cfs notify add a webhook file:///etc/hostname
must_fail "mail, ntfy, gotify" cfs notify add a pager "$url"
must_fail "token of an application" cfs notify add a gotify "$url"
must_fail "there is no target a" cfs notify remove a
must_fail "as root" on node1 setpriv --reuid 1000 --regid 1000 --clear-groups cfs notify list
has_no_notifier || fail "cfs-notify runs without a target"

step "each kind of target gets its form, and its secrets stay hidden"
cfs notify set --after 2s
echo tk_s3cret | cfs notify add phone ntfy "$url/topic-s3cret" --token-file -
printf '%s\r\n' "$url/" As3cret | cfs notify add push gotify --token-file -
echo "$url/services/s3cret" | cfs notify add chat slack
cfs notify add alive heartbeat "$url/ping-s3cret" --every 1s
must_fail "exists" cfs notify add chat slack "$url"
cfs notify test
must_be ntfy "$(got /topic-s3cret '*[(r["headers"]["Title"], r["headers"]["Authorization"]) for r in got]')" \
	"('TEST: cluster cfs: notifications work', 'Bearer tk_s3cret')"
must_be Gotify "$(got /message '*[(r["headers"]["X-Gotify-Key"], r["priority"]) for r in got]')" "('As3cret', 4)"
must_contain "$(got /services/s3cret '*[r["text"] for r in got]')" "cfs notify test"
eventually 10 "heartbeats arrive" has_got /ping-s3cret 'len(got) > 3' True
touch "$caught/outage"
must_fail "HTTP status 503" cfs notify test chat
shown=$(cfs notify list; cfs notify list --json; cfs status; cfs status --json; cfs doctor || true
	for node in node1 node2 node3; do lab log $node; on $node ps axww; done)
must_contain "$shown" "NOTIFICATIONS: the target chat"
must_contain "$shown" "the target chat of notifications has failed on node"
[[ $shown != *s3cret* ]] || fail "a secret is shown: $(grep s3cret <<<"$shown")"
rm "$caught/outage"
for name in phone push chat alive; do cfs notify remove $name; done
eventually 10 "cfs-notify ends with the last target" has_no_notifier

step "mail goes through a node that has a mail program"
cfs notify add admin mail admin@example.org,ops@example.org --from cfs@example.org
if ! on node1 test -e /usr/sbin/sendmail -o -e /usr/lib/sendmail -o -e /usr/local/sbin/sendmail; then
	must_fail "there is no sendmail" cfs notify test admin
	install_sendmail "$(says node1 '[n["name"] for n in s["nodes"] if n["name"] != s["leader"]][0]')"
	cfs notify test admin
	must_be "the mail" "$(got /mail '*[(r["mail"]["To"], r["headers"]["Arguments"]) for r in got]')" \
		"('admin@example.org, ops@example.org', '-i -t -f cfs@example.org')"
else
	skip_scene "mail without a mail program" "needs a machine without sendmail"
fi
for node in node1 node2 node3; do on $node test -e /run/mailer || install_sendmail $node; done
cfs notify add hook webhook "$url/hook"
: >"$caught/requests"

step "a message outlives an outage of the targets, and the node that has written it"
touch "$caught/outage"
on node1 env -C / cfs job add web --restart no -- false
is_waiting() { ! is_outbox_empty; }
eventually 30 "the message waits" is_waiting
dead=$(leader)
here=$(says node1 '[n["name"] for n in s["nodes"] if n["name"] != s["leader"]][0]')
lab crash "$dead"
rm "$caught/outage"
await_problem job_down:web "node_down:$dead"

step "the status and the message show the cause once, with its consequences and one remedy"
for text in "$(cfs status --check || true)" "$(got /hook 'got[-1]["text"]')"; do
	must_contain "$text" "node $dead is not up (since 20"
	must_contain "$text" $'UTC)\n  - filesystem root has 2 of 3 replicas up and in sync\n  - the quorum'
	must_contain "$text" $'\n'"  Start cfsd on $dead"
done
must_be "the causes" "$(says "$here" '*[p["id"] for p in s["problems"] if not p["cause"]]')" \
	"node_down:$dead job_down:web"

step "a rename is no new fault, and the all-clear says what became of a job"
cfs node rename "$dead" renamed
has_followed() { [[ $(cfs notify list) == *"Reported: node renamed is not up"* ]]; }
eventually 30 "the alert has the new name" has_followed
lab start "$dead"
cfs job remove web
eventually 90 "the all-clears" has_ended job_down:web node_down:renamed
must_be "the problems that were reported" "$(raised)" "job_down:web node_down:$dead"
must_contain "$(got /hook '*[r["text"] for r in got]')" "The job was removed."

step "a target that hangs holds up no other"
eventually 30 "the outbox is empty" is_outbox_empty
: >"$caught/requests"
for name in a b c d e f g h; do cfs notify add "hangs-$name" webhook "$url/hangs" >/dev/null; done
on "$here" env -C / cfs job add first --restart no -- false
await_problem job_down:first
on "$here" env -C / cfs job add second --restart no -- false
eventually 10 "the second message" has_raised job_down:first job_down:second
