# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For tests with net_agent.py, which runs as an ordinary user. node3 must stay up.
# shellcheck disable=SC2016
work=/cluster/w

agents_prepare()
{
	on node3 mkdir -m 777 $work
	on node3 cp "$CFS_SRCDIR/tests/lib/net_agent.py" $work/
}

# Prints what the agent answers.
agent() # NAME EXPRESSION
{
	on node3 timeout 200 sh -c 'rm -f "$0.said"; echo "$1" >"$0.next"; mv "$0.next" "$0.ask"
		until [ -e "$0.said" ]; do sleep 0.1; done; cat "$0.said"' "$work/$1" "$2"
}

agent_says() { must_be "the answer of $1 to $2" "$(agent "$1" "$2")" "$3"; } # NAME EXPRESSION ANSWER
agent_would_say() { [[ $(agent "$1" "$2") == "$3" ]]; }

agent_was_told() { on node3 grep -q "^cfs: warning: .*$2" "$work/$1.err"; } # NAME PATTERN
agent_was_not_told() { must_be "the standard error of $1" "$(on node3 cat "$work/$1.err")" ""; } # NAME

agent_start() # NODE NAME [WRAPPER...]
{
	on "$1" env ERRORS="$2.err" setpriv --reuid 65534 --regid 65534 --clear-groups sh -c \
		'cd "$0"; exec setsid -f "$@" </dev/null >/dev/null 2>>"$ERRORS"' \
		$work "${@:3}" /usr/bin/python3 net_agent.py "$2"
	agent_says "$2" 1 1
}

# The cluster pid of an agent that has not left NODE, where it was started.
agent_pid() { echo $((${1#node} * 4194304 + $(on "$1" pgrep -fx "/usr/bin/python3 net_agent.py $2"))); } # NODE NAME
