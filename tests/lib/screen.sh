# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# A terminal for a program on node1 of the lab. Its tmux server runs there, and ends with the lab.
# Source this file after functions.sh, and use screen_cleanup in place of lab_cleanup.
requires_program tmux

screen_dir=$(mktemp -d /var/tmp/cfs-screen.XXXXXX)
screen_tmux() { LC_ALL=C.UTF-8 timeout 60 tmux -S "$screen_dir/socket" "$@"; }

# Runs COMMAND in a new window of 80 x 24, which then shows "exit STATUS".
screen_start() # COMMAND...
{
	[[ -S $screen_dir/socket ]] ||
		on node1 env LC_ALL=C.UTF-8 tmux -f /dev/null -S "$screen_dir/socket" \
			new-session -d -x 80 -y 24 sleep 3600 \; set status off </dev/null
	screen_tmux new-window -c / sh -c '"$@"; echo "exit $?"; exec sleep 3600' sh "$@"
}

press() { screen_tmux send-keys "$@"; }
screen_has() { screen_tmux capture-pane -p "${@:2}" | LC_ALL=C.UTF-8 grep -E -- "$1" >/dev/null; }
screen_lacks() { ! screen_has "$@"; }
shows() { eventually 15 "the screen shows $1" screen_has "$@"; }	# PATTERN [OPTION of capture-pane]...
hides() { eventually 15 "the screen no longer shows $1" screen_lacks "$@"; }

screen_cleanup()
{
	local status=$?
	set +e
	[[ $status == 0 ]] || screen_tmux capture-pane -p
	rm -rf "$screen_dir"
	(exit "$status")
	lab_cleanup
}
