#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfsd and the mount let go of the caller's pipes, and their logs are kept where they say.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program socat
trap lab_cleanup EXIT

export ON_LIMIT=120
# Prints what the command says. A daemon that holds the pipe must fail the test, not hang it.
piped() { on node1 sh -c "$1" 2>&1 | timeout 125 cat; }
logged() { on node1 grep -qs "$2" "$1"; }	# FILE TEXT
# The log starts empty, so that a line in it is of the daemon that was started last.
stop() { lab kill node1; on node1 rm -f /var/lib/cfs/cfsd.log; }
migrated_logs_to() { eventually 20 "cfs-migrated logs to $1" logged "$1" "migrate: listens on"; }

lab up 2 --no-start
on node1 cfs init

step "a pipe gets the start-up messages, and its end"
said=$(piped 'cfsd 2>&1 | cat') || fail "cfsd 2>&1 | cat does not return"
[[ $said == *"log goes to /var/lib/cfs/cfsd.log"*"starts as node node1"* ]] || fail "cfsd said: $said"
migrated_logs_to /var/lib/cfs/cfsd.log
logged /var/lib/cfs/cfsd.log "starts as node node1" || fail "the log lacks the start"
eventually 20 "the log says that it serves" logged /var/lib/cfs/cfsd.log "root: serving"

step "the same for a mount"
said=$(piped 'mount -t fuse.cfs cfs /cluster 2>&1 3>&1 | cat') || fail "mount | cat does not return"
[[ $said == *"log goes to /run/cfs/mount.log"* ]] || fail "mount said: $said"
eventually 20 "the mount logs" logged /run/cfs/mount.log "/cluster is mounted"

step "other ways to wait for a pipe, closed streams, a relative state directory"
for command in 'cfsd | cat' 'x=$(cfsd)' 'cfsd 3>&1 >/dev/null | cat' 'cfsd <&- >&- 2>&-' 'cd /var/lib && cfsd --state-dir cfs'; do
	stop
	piped "$command" || fail "$command does not return"
	migrated_logs_to /var/lib/cfs/cfsd.log
	must_fail "another cfsd is running" on node1 cfsd
done

step "a start waits until the kernel has closed the files of the cfsd that has just exited"
stop
on node1 sh -c 'setsid -f flock /var/lib/cfs/cfsd.lock sh -c "touch /run/held; sleep 2" </dev/null >/dev/null 2>&1'
eventually 10 "the lock is held" on node1 test -e /run/held
piped cfsd || fail "cfsd has not waited for the lock"
migrated_logs_to /var/lib/cfs/cfsd.log

step "a start that fails says why"
stop
on node1 mv /var/lib/cfs/tls /var/lib/cfs/away
must_fail "certificate cannot be used" on node1 cfsd
must_fail "at least 32M" on node1 cfsd --memory 1M
on node1 mv /var/lib/cfs/away /var/lib/cfs/tls

step "a file on standard error is the log"
stop
piped 'cfsd 2>/tmp/log | cat' || fail "cfsd 2>FILE | cat does not return"
migrated_logs_to /tmp/log
on node1 test ! -e /var/lib/cfs/cfsd.log

step "a journal is preferred"
stop
on node1 sh -c 'mkdir -p /run/systemd/journal
	socat -u UNIX-LISTEN:/run/systemd/journal/stdout CREATE:/tmp/journal </dev/null >/dev/null 2>&1 &'
eventually 20 "the journal listens" on node1 test -S /run/systemd/journal/stdout
said=$(piped 'cfsd 2>&1 | cat') || fail "cfsd 2>&1 | cat does not return"
[[ $said == *"journalctl -t cfsd"* ]] || fail "cfsd said: $said"
migrated_logs_to /tmp/journal
on node1 test ! -e /var/lib/cfs/cfsd.log
must_be "the journal's header allows priorities" "$(on node1 head -n 4 /tmp/journal | xargs)" "cfsd 6 1"
logged /tmp/journal "^<6>cfsd: starts as node node1" || fail "cfsd's lines have no priority"
logged /tmp/journal "^<6>migrate: listens on" || fail "cfs-migrated's lines have no priority"
[[ $said =~ [0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+Z\ info\ \ cfsd:\ starts ]] || fail "the caller's copy has no date: $said"

step "the service manager hears READY without a quorum, and STOPPING"
on node2 cfs join "$(on node1 hostname -I | cut -d" " -f1)" "$(on node1 cfs token)"
stop
on node2 sh -c 'socat -u UNIX-RECV:/run/notify CREATE:/tmp/notified </dev/null >/dev/null 2>&1 &'
eventually 20 "the service manager listens" on node2 test -S /run/notify
on node2 sh -c 'NOTIFY_SOCKET=/run/notify cfsd --foreground </dev/null >/tmp/log 2>&1 & echo $! >/tmp/pid'
eventually 20 "cfsd is ready" on node2 grep -qx READY=1 /tmp/notified
eventually 20 "cfs-migrated runs" on node2 grep -q "migrate: listens on" /tmp/log
must_be "children that inherit the socket" "$(on node2 sh -c 'grep -cz ^NOTIFY_SOCKET= "/proc/$(pgrep -ox cfs-migrated)/environ" || true')" 0
on node2 sh -c 'kill "$(cat /tmp/pid)"'
eventually 20 "cfsd says that it stops" on node2 grep -qx READY=1STOPPING=1 /tmp/notified

step "a wrong number of threads is refused"
must_fail "must be a number from 0 to 64" on node2 cfsd --tls-threads=65

step "a memory budget that the machine cannot have is refused"
must_fail "more than this machine has" on node2 cfsd --memory=1E
