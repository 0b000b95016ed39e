# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154  # top and logs are those of build.sh
#
# For ./check: work in the background. System tests wait for much of their time. Compilers, linters
# and the simulator run meanwhile, at idle priority.

start_background() # COMMAND...
{
	# An ordinary user could not raise the priority again.
	local idle=()
	[[ $EUID != 0 ]] || idle=(chrt --idle 0)
	setsid "${idle[@]}" "$@" >"$logs/background.log" 2>&1 </dev/null &
	background=$!
	trap 'pkill -s "$background"; pkill -CONT -s "$background"' EXIT
}

# In the background process, first. The kernel may share the processors among sessions, and idle
# priority counts only within one.
lower_session_priority()
{
	[[ $EUID != 0 || ! -e /proc/self/autogroup ]] || echo 19 >/proc/self/autogroup
}

# In the background process: one step, whose result await reports.
background_step() # NAME COMMAND...
{
	local name=$1 TIMEFORMAT="$1: %0R s, of which %0U + %0S s on a processor"
	shift
	touch "$logs/.$name-start"
	time { ("$@") >"$logs/.$name-output" 2>&1; }
	echo $? >"$logs/.$name-ending"
	mv "$logs/.$name-ending" "$logs/.$name-status"
}

# At idle priority the work would never end on a busy machine.
raise_background_priority()
{
	local pid
	[[ $EUID == 0 ]] || return 0
	[[ ! -e /proc/$background/autogroup ]] || echo 0 >"/proc/$background/autogroup"
	for pid in $(pgrep -s "$background"); do chrt --all-tasks --other --pid 0 "$pid"; done
} 2>/dev/null

# Waits for a step, prints its output and returns its status.
await() # NAME
{
	while [[ ! -e $logs/.$1-status ]] && kill -0 "$background" 2>/dev/null; do
		raise_background_priority
		sleep 1
	done
	cat "$logs/.$1-output" && [[ $(<"$logs/.$1-status") == 0 ]]
}

pause_background()
{
	for _ in 1 2 3; do	# a process may start another before the signal reaches it
		pkill -STOP -s "$background"
		sleep 0.2
	done
}

resume_background() { pkill -CONT -s "$background"; }
