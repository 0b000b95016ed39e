#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# New C and C++ files pass the checks of .clang-tidy. Each header is checked on its own.
#
#   clang-tidy.sh [FILE...]    only these files, named from the top of the source tree
# shellcheck source=tests/lint/new-files.sh
. "$(dirname "$0")/new-files.sh"

need_clang_tool clang-tidy
files=("$@")
[[ $# -gt 0 ]] || mapfile -t files < <(new_c_files)
[[ ${#files[@]} -gt 0 ]] || { echo "found no new C files"; exit 1; }
top=$(pwd -P)
cd "${CFS_BUILDDIR:-build}" || exit 2
cppflags=$(env -u MAKEFLAGS -u MAKELEVEL make -s print-cppflags | tail -n 1) || exit 2
read -ra cppflags <<<"$cppflags"
cppflags+=("-I$top/shm/lib")	# The example includes the header by its installed name.

# Prints the findings in FILE, and fails if there are any. It drops those that clang-tidy places in
# a header, which may be exempt. It also drops memory leaks: the analyzer does not know that
# _cleanup_free_ frees, but the same check finds double frees and uses after free.
own_findings() # FILE
{
	awk -v file="$1:" '
		/^[^ ].*: (warning|error): |^error: / {
			show = /(^|: )error: / ||
				(index($0, file) == 1 && !/ leak.*\[clang-analyzer-unix\.Malloc\]$/)
			found += show
		}
		show
		END { exit found > 0 }'
}

# Each processor takes every NR_WORKERSth file. A file's findings are printed in one piece.
check_from() # INDEX
{
	local i file language findings status=0
	for ((i = $1; i < ${#files[@]}; i += NR_WORKERS)); do
		file=${files[i]}
		case $file in
		*.[ch]) language=(-x c -std=gnu23) ;;
		*) language=(-x c++ -std=gnu++23) ;;
		esac
		findings=$("$TOOL" --quiet "$top/$file" -- "${language[@]}" "${cppflags[@]}" 2>&1 | own_findings "$top/$file") ||
			{ printf '%s\n%s: clang-tidy failed\n' "$findings" "$file"; status=1; }
	done
	return "$status"
}

NR_WORKERS=$(nproc)
workers=() status=0
for ((first = 0; first < NR_WORKERS; first++)); do
	check_from "$first" &
	workers+=($!)
done
for worker in "${workers[@]}"; do wait "$worker" || status=1; done
echo "checked ${#files[@]} files"
exit "$status"
