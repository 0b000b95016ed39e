#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Every command and subcommand of cfs has help with an example, and exits with 2 when it is used wrongly. Each of its
# options is in a synopsis, in its man page and in the completion.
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
mapfile -t verbs < <(sed -n 's/^CMD("\([a-z]*\)".*/\1/p' cli/grammar/commands.def)
[[ ${#verbs[@]} -gt 5 ]] || complain "cli/grammar/commands.def cannot be read"
overview=$("$cfs" -h)
(($(wc -l <<<"$overview") <= 24 && $(wc -L <<<"$overview") < 80)) || complain "cfs -h does not fit on a screen"
[[ $(grep -x '[A-Za-z]*:' <<<"$overview" | xargs) == "Nodes: Monitoring: Files: Processes:" ]] || complain "cfs -h lacks a heading"
! grep -vxE '[A-Za-z]+:.*|(  cfs [a-z ]{11}[^ ].{22})?  cfs [a-z ]{11}[^ ].{0,21}' <<<"$overview" || complain "cfs -h: a summary is too long"
manual=$(sed 's/\\-/-/g' man/cfs.1)

pages_of() # VERB: the manual pages that its entry in cfs(1) names
{
	sed -n "/^\.B $1\$/,/^\.\(TP\|S[HS]\)/"'s|^\.BR cfs\\-\([a-z]*\) (\([0-9]\)).*|man/cfs-\1.\2|p' man/cfs.1
}
check_help() # VERB [SUBCOMMAND]
{
	local help usage listed offered option
	help=$("$cfs" "$@" -h) || complain "cfs $* -h fails"
	[[ $help == *$'\nExample:\n'*"cfs $1"* ]] || complain "cfs $* -h has no example"
	[[ $help != *--json* || $help == *'-j, --json'* || $* == node ]] || complain "cfs $* lacks -j"
	usage=$("$cfs" "$@" --usage)
	listed=$(sed -nE 's/^ {2,6}(-., )*(--[a-z-]+).*/\2/p' <<<"$help" | grep -vxE -- '--(usage|version|help|state-dir)')
	offered=$("$cfs" --complete "$@" -)$'\n'
	for option in $listed; do
		[[ $offered == *"$option"$'\n'* ]] || complain "the completion lacks $option of cfs $*"
		[[ $usage == *"$option"* || $usage == *OPTION...* || $usage == *SUBJECT* ]] || complain "no synopsis has $option of cfs $*"
		[[ $manual$pages == *"$option"* ]] || complain "no manual page tells of $option of cfs $*"
	done
	# The subcommands of node and key have tables of their own.
	[[ $* == node || $* == key ]] || while read -r option; do
		[[ $'\n'$listed$'\n' == *$'\n'$option$'\n'* ]] || complain "the synopsis of cfs $* has $option, which does not exist"
	done < <(grep -oE -- '--[a-z][a-z-]*' <<<"$usage")
}

for verb in "${verbs[@]}"; do
	grep -q "^\.B $verb\$" man/cfs.1 || complain "man/cfs.1 does not explain $verb"
	pages=$(pages_of "$verb" | xargs -r sed 's/\\-/-/g')
	if [[ $verb == drain || $verb == remove ]]; then
		[[ $overview != *"  cfs $verb "* ]] || complain "cfs --help teaches $verb beside node $verb"
	else
		[[ $overview == *"  cfs $verb "* ]] || complain "cfs --help does not tell of $verb"
	fi
	[[ $("$cfs" --complete "$verb") == *"$verb"* ]] || complain "the completion lacks $verb"
	is 0 "$cfs" "$verb" --help
	is 0 "$cfs" "$verb" '-?'
	is 0 "$cfs" "$verb" --version
	is 2 "$cfs" "$verb" --no-such-option
	check_help "$verb"
	for sub in $("$cfs" --complete help "$verb" ""); do
		check_help "$verb" "$sub"
	done
done
says() # TEXT WORD...
{
	[[ $("$cfs" "${@:2}" 2>&1) == *"$1"* ]] || complain "cfs ${*:2} does not say \"$1\""
}
# Each noun has the usual verbs, or says what to do instead.
for noun in "${verbs[@]}"; do
	[[ $("$cfs" --complete help "$noun" "") ]] || continue
	for verb in list show create add set remove; do
		answer=$("$cfs" "$noun" "$verb" --usage 2>&1)
		[[ $answer == "Usage: cfs $noun "*"$verb"* || $answer == "cfs $noun $verb: "*"run cfs "* ]] || complain "cfs $noun lacks $verb"
	done
done
says "cfs token set: a token's uses and lifetime are fixed" token set 3f9a01c277de --ttl 2h
says "cfs up TOKEN on that machine" node add node4
says "did you mean cfs status?" stauts
says "did you mean cfs checkpoint?" check
says "see cfs --help" xyzzy
says "did you mean cfs fs destroy?" fs destory
says "did you mean cfs node drain?" node drian
says "did you mean cfs job remove?" job rm
says "give list, show, create, set or remove" shm xyzzy
says "size is fixed: create another" shm set /cluster/table 2M
says 'unknown subcommand a\012b' ip $'a\nb'
says "Usage: cfs fs create|add NAME" help fs add
says "Usage: cfs node drain" node --state-dir drain drain -h
[[ $("$cfs" job logs -h) != *--prune* ]] || complain "cfs job logs -h has the options of apply"
is 0 "$cfs" --help
is 0 "$cfs" --version
is 0 "$cfs" help version
is 0 "$cfs" help fs anything
is 2 "$cfs"
is 2 "$cfs" no-such-verb
for args in "status extra" "token extra" "leave extra" "sync a b" "remove" "remove a b" "join a" "join a b c" "migrate 1" "migrate x node" \
	"migrate -1 node" "run" "run --node" "fs" "fs list x" "fs move root" "fs move root a --cancel" "fs drop root" \
	"fs show" "fs rename a" "fs destroy" "fs destroy a b" "fs copies add node1" "fs copies drop a node1" "fs policy always" "fs balance now" \
	"fs create a --at /x --copies 9" "fs create a --at /x --copies 0" "fs give-up" "fs witness" "fs list --force" "fs set root rate=1" \
	"drain" "drain a b" "drain a --deadline soon" "fs set root" "fs set root ack=disk" "fs set root ack=node --json" \
	"quota" "quota set" "quota set 10G" "quota nothing" "quota show 1" "quota set --user 1 x" "quota grace" \
	"node show" "node list a" "node show a b" "node set a" "node set a use=drained" "node set a colour=red" "node remove" \
	"node remove a b" "node remove a --yes" "node drain" "token show" "token remove" "token list a" "token list --uses 2" \
	"token create --list" "token remove a --json" "ip show" "ip set" "shm show" "shm show a b" "quota remove" \
	"shm set a" "shm set --mode 600" "shm set --mode 600 a b" "shm set --mode 888 a" "shm set --mode 600 a --force" \
	"quota remove --user 1 5G" "quota remove --user 1 --soft 5G" "job stop a -j" "service remove a -j" \
	"token set a" "node create a" "balance set a" "init extra" "init --address not/an.address" "join node: token"; do
	# shellcheck disable=SC2086  # words
	is 2 "$cfs" $args
done
is 1 "$cfs" status
is 1 "$cfs" node
is 1 "$cfs" leave
is 1 "$cfs" sync /
is 1 "$cfs" remove node1
is 125 "$cfs" run true
exit "$bad"
