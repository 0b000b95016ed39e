#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Every verb of cfs is in its help, in cfs(1) and in the completion; each has --help and --version, and says 2 when it is
# used wrongly. Its options are in cfs(1), or in a page that its entry there names.
cd "${CFS_SRCDIR:-$(dirname "$0")/../..}" || exit 2
cfs=${CFS_BUILDDIR:-build}/cli/cfs
bad=0

complain() { echo "$*"; bad=1; }
is() # STATUS COMMAND...
{
	local expected=$1 got
	shift
	"$@" >/dev/null 2>&1 </dev/null
	got=$?
	[[ $got == "$expected" ]] || complain "$*: exit status $got, expected $expected"
}

[[ -x $cfs ]] || { echo "skipped: no $cfs"; exit 77; }
export CFS_STATE_DIR=/nonexistent
mapfile -t verbs < <(sed -n 's/^CMD("\([a-z]*\)".*/\1/p' cli/lib/commands.def)
[[ ${#verbs[@]} -gt 5 ]] || complain "cli/lib/commands.def cannot be read"
# shellcheck source=cli/completions/cfs
. cli/completions/cfs
complete_after() # WORDS...: what the completion offers for the last one
{
	COMP_WORDS=("$@")
	COMP_CWORD=$(($# - 1))
	_cfs
	printf '%s\n' "${COMPREPLY[@]}"
}
pages_of() # VERB: the manual pages that its entry in cfs(1) names
{
	sed -n "/^\.B $1\$/,/^\.\(TP\|S[HS]\)/"'s|^\.BR cfs\\-\([a-z]*\) (\([0-9]\)).*|man/cfs-\1.\2|p' man/cfs.1
}

for verb in "${verbs[@]}"; do
	grep -q "^\.B $verb\$" man/cfs.1 || complain "man/cfs.1 does not explain $verb"
	mapfile -t pages < <(pages_of "$verb")
	"$cfs" --help | grep -q "  cfs $verb " || complain "cfs --help does not tell of $verb"
	complete_after cfs "" | grep -qx "$verb" || complain "cli/completions/cfs does not know $verb"
	is 0 "$cfs" "$verb" --help
	is 0 "$cfs" "$verb" --version
	is 2 "$cfs" "$verb" --no-such-option
	# Every long option of the verb is offered.
	while read -r option; do
		if [[ $verb == run ]]; then words=(cfs run -); else words=(cfs "$verb" -); fi
		complete_after "${words[@]}" | grep -qx -- "$option=\?" ||
			complain "cli/completions/cfs does not know $option of cfs $verb"
		option_in_man=${option//-/\\\\-}
		grep -qs -- "$option_in_man" man/cfs.1 "${pages[@]}" || complain "no manual page tells of $option of cfs $verb"
	done < <("$cfs" "$verb" --help | grep -oE -- '--[a-z-]+' | grep -vE -- '--(usage|version)$' | sort -u)
done
complete_after cfs run --node node2 --balance --re | grep -qx -- --restart ||
	complain "cli/completions/cfs offers only the first option of cfs run"
! complete_after cfs run ls --re | grep -q -- --restart || complain "cli/completions/cfs offers options of cfs run to its command"
offers() { [[ $(complete_after cfs job "${@:2}" | uniq | xargs) == "$1" ]] || complain "cli/completions/cfs: cfs job ${*:2} does not give \"$1\""; }
offers "restart remove" re
offers "--follow" logs web --f
offers "--nodes" add web --check true --nod
offers "always" add web --restart a
offers "always" add web --restart = a
offers "" add web --count ""
offers "sha256sum" add web --count 2 -- sha256su
offers "" add web -- ls --nod
offers "configure.ac" apply configure.a
is 0 "$cfs" --help
is 0 "$cfs" --version
is 2 "$cfs"
is 2 "$cfs" no-such-verb
for args in "status extra" "token extra" "leave extra" "sync a b" "remove" "remove a b" "join a" "join a b c" "migrate 1" "migrate x node" \
	"migrate -1 node" "run" "run --node" "fs" "fs list x" "fs move root" "fs move root a --cancel" "fs drop root" \
	"fs show" "fs rename a" "fs destroy" "fs destroy a b" "fs copies add node1" "fs copies drop a node1" "fs policy always" "fs balance now" \
	"fs create a --at /x --copies 9" "fs create a --at /x --copies 0" "fs give-up" "fs witness" "fs list --force" "fs set root rate=1" \
	"drain" "drain a b" "drain a --deadline soon" "fs set root" "fs set root ack=disk" "fs set root ack=node --json" \
	"quota" "quota set" "quota set 10G" "quota nothing" "quota show 1" "quota set --user 1 x" "quota grace" \
	"init extra" "init --address not/an.address" "join node: token"; do
	# shellcheck disable=SC2086  # words
	is 2 "$cfs" $args
done
is 1 "$cfs" status
is 1 "$cfs" leave
is 1 "$cfs" sync /
is 1 "$cfs" remove node1
is 125 "$cfs" run true
exit "$bad"
