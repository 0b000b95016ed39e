# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# Runs and interrupts cfs run --resume as an ordinary user in /cluster/w.

user() { on "$1" setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/w bash -c "${settings:-}$2"; } # NODE SCRIPT
# Sends the signal once the shell command CONDITION holds, and prints the exit status.
interrupt() # NODE ARGUMENTS CONDITION SIGNAL
{
	user "$1" "cfs run $2 & until $3; do kill -0 \$! || break; sleep 0.1; done; kill -$4 \$!; wait \$!; echo \$?"
}
is_gone() { ! on "$1" pgrep -u 1234 >/dev/null; }
