# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Completion of OpenSSI's commands. openssi.sh loads it: other packages own some of these names
# in the directory of bash-completion.

_cfs_openssi_nodes() { timeout 2 cluster --names 2>/dev/null; }
_cfs_openssi_pids() { timeout 2 ls /cluster/proc 2>/dev/null | sed -n '/^[0-9]/p'; }
_cfs_openssi_jobs() { timeout 2 cfs job list 2>/dev/null | sed '1d; s/ .*//'; }

_cfs_openssi()
{
	local name=${COMP_WORDS[0]##*/} cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD - 1]}
	local word operands=0 what=(-W "")
	for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
		[[ $word == -* ]] || operands=$((operands + 1))
	done
	case $name:$operands:$prev:$cur in
	*:0:*:-*) what=(-W "$("$name" --help | grep -oE -- '--[a-z]+')") ;;
	spawndaemon:*:-[FB]:* | spawndaemon:*:--first:* | spawndaemon:*:--backup:*) what=(-W "$(_cfs_openssi_nodes)") ;;
	spawndaemon:0:-d:* | spawndaemon:0:--delete:*) what=(-W "$(_cfs_openssi_jobs)") ;;
	spawndaemon:0:-v:* | spawndaemon:0:--format:*) what=(-W "human machine") ;;
	spawndaemon:*:[!-]*:*) ((operands == 0)) || what=(-f) ;;
	load*:0:-n:* | load*:0:--node:* | onnode:0:* | cluster:0:*) what=(-W "$(_cfs_openssi_nodes)") ;;
	loadlevel:0:-p:* | loadlevel:0:--pid:* | where_pid:0:* | migrate:0:* | migrate:*:*:[0-9]*)
		what=(-W "$(_cfs_openssi_pids)")
		;;
	migrate:*) what=(-W "$(_cfs_openssi_nodes) home best") ;;
	loadlevel:0:-*) what=(-W "on off") ;;
	onnode:1:* | onall:0:* | fast:0:* | loadlevel:0:*) what=(-c) ;;
	loadlevel:*) if [[ ${COMP_WORDS[1]} == -* ]]; then what=(-W "on off"); else what=(-f); fi ;;
	onnode:* | onall:* | fast:*) what=(-f) ;;
	esac
	[[ ${what[0]} != -f ]] || compopt -o filenames 2>/dev/null
	COMPREPLY=()
	word=$(compgen "${what[@]}" -- "$cur") && mapfile -t COMPREPLY <<<"$word"
}
complete -F _cfs_openssi onnode onall fast fastnode loads loadlevel where_pid migrate cluster clusternode_num \
	spawndaemon keepalive
