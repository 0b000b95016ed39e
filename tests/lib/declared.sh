# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests of declared jobs. They ask on the node $asked.
asked=node1

job() { on "$asked" env -C /cluster/w cfs job "$@"; }

# A field of a job, or of its first copy. Lists come with blanks.
field() # JOB FIELD
{
	job show --json "$1" 2>/dev/null | python3 -c 'import json, sys
job = json.load(sys.stdin)
value = job[sys.argv[1]] if sys.argv[1] in job else job["copies"][0][sys.argv[1]]
print(*value if isinstance(value, list) else [value])' "$2"
}

# shellcheck disable=SC2053 # PATTERN is one
field_is() { [[ $(field "$1" "$2" 2>/dev/null) == $3 ]]; } # JOB FIELD PATTERN
await() { eventually "${4:-10}" "the $2 of $1 is $3" field_is "$1" "$2" "$3"; } # JOB FIELD PATTERN [SECONDS]
log_has() { job logs "$1" | grep -e "$2" >/dev/null; } # JOB PATTERN
signal_job() { on "$asked" sh -c "echo $2 >/cluster/proc/$(field "$1" pid)/signal"; } # JOB SIGNAL
other_than() { printf 'node%d\n' 1 2 3 | grep -vx "$1" | head -n 1; } # NODE
