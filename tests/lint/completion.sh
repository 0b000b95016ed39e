#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Completion offers what fits, in bash, zsh and fish. tests/system/grammar.sh has the names that need a cluster.
# shellcheck disable=SC2317  # offers calls in_SHELL
cd "${CFS_SRCDIR:-$(dirname "$0")/../..}" || exit 2
build=${CFS_BUILDDIR:-build}
[[ -x $build/cli/cfs ]] || { echo "skipped: no $build/cli/cfs"; exit 77; }
PATH=$(realpath "$build/cli"):$PATH
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT
export CFS_STATE_DIR=/nonexistent HOME=$home LC_ALL=C
bad=0 missing=()
# shellcheck source=cli/completions/cfs
. cli/completions/cfs

# Each prints the words that the shell offers for the end of LINE, without an --option= before them.
in_cfs()
{
	local words
	read -ra words <<<"${1}."
	words[-1]=${words[-1]%.}
	cfs --complete "${words[@]:1}" 2>/dev/null
}
in_bash()
{
	read -ra COMP_WORDS <<<"${1//=/ = }."
	COMP_WORDS[-1]=${COMP_WORDS[-1]%.}
	[[ $1 != *= ]] || unset 'COMP_WORDS[-1]'
	COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
	_cfs
	printf '%s\n' "${COMPREPLY[@]}"
}
in_fish()
{
	# shellcheck disable=SC2016  # for fish
	fish --no-config -c 'source cli/completions/cfs.fish; complete -C $argv[1]' "$1" | cut -f 1 | sed 's/^--[a-z-]*=//'
}
# zsh completes only on a terminal. Its list of matches is inserted into the line, which then prints them.
in_zsh()
{
	timeout 30 zsh -f -s "$1" <<-'END' | tr -d '\r' | sed -n 's/^offer:\(--[a-z-]*=\)\{0,1\}//p'
		zmodload zsh/zpty
		zpty shell zsh -f -i
		zpty -w shell 'fpath=($PWD/cli/completions $fpath); autoload compinit; compinit -u
			all() { _main_complete; compstate[insert]=all }; zle -C all complete-word all
			show() { zle all; print -l "" offer:${^${(z)BUFFER}[$1,-1]} "the"end; BUFFER=exit; zle accept-line }
			key() { show '${#${(z):-$1.}}' }; zle -N key; bindkey "^I" key; print is${:-ready}'
		zpty -r shell out '*isready*'
		zpty -n -w shell "$1"$'\t'
		zpty -r shell out '*theend*'
		print -r -- $out
	END
}

offers() # LINE WORDS
{
	local got
	got=$("in_$shell" "cfs $1" | sort -u | paste -sd " ")
	[[ $got == "$2" ]] || { echo "$shell: \"cfs $1\" gives \"$got\", expected \"$2\""; bad=1; }
}

shell=cfs
offers "sta" "status"
offers "--v" "--version"
offers "help node s" "set show"
offers "nosuch " ""
offers "fs nosuch " ""
offers "fs re" "rebuild-after remove rename"
offers "fs list " "--help --json --state-dir"
offers "fs remove -" "--force --help --state-dir --yes"
offers "fs create " ""
offers "fs create a --at " ":directories"
offers "fs copies " "add remove"
offers "fs set root ack=" "ack=copies ack=node"
offers "node drain --d" "--deadline --detached --dry-run"
offers "node --state-dir /nonexistent remove --" "--give-up --help --state-dir --yes"
offers "node set a use=w" "use=witness"
offers "job logs web --f" "--follow"
offers "job add web --check true --nod" "--nodes"
offers "job add web --j" ""
offers "job add web --count " ""
offers "job add web --vm " ":files"
offers "job add web -- ls --nod" ":files"
offers "job create web --user roo" "root"
offers "service set web --p" "--persistent"
offers "service add web --sched-flags port,f" "port,fallback"
offers "quota set --d" "--default-group --default-user"
offers "quota check --" "--fs --help --json --state-dir"
offers "run --node node2 --balance --re" "--restart --resume"
offers "run -bn " "best"
offers "run --no node2 " ":commands"
offers "run ls --re" ":files"
offers "run --vm " ":files"
offers "migrate 1 h" "home"
offers "migrate --cancel 1 h" ""
offers "checkpoint 1 " ":directories"
offers "status --state-dir=" ":directories"

for shell in bash zsh fish; do
	command -v "$shell" >/dev/null || { missing+=("$shell"); continue; }
	offers "job re" "remove restart"
	offers "job add web --restart " "always no on-failure"
	offers "job add web --restart=a" "always"
	offers "job add web --count 2 -- sha256su" "sha256sum"
	offers "job apply configure.a" "configure.ac"
done
shell=bash
offers "fs set root ack=" "copies node"
offers "job add web --accel=" "kvm tcg"

((bad)) || ((${#missing[@]} == 0)) || { echo "skipped in part: no ${missing[*]}"; exit 77; }
exit "$bad"
