# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154  # top and logs are those of build.sh
#
# For ./check: runs a stage, counts its results, and shows the logs of what failed.

passed=0 failed=0 skipped=0

# Counts the results that automake left in these directories, and shows the logs of failed tests.
collect() # NEWER-THAN DIRECTORY...
{
	local trs result before skipped_before
	while IFS= read -r trs; do
		before=$failed skipped_before=$skipped
		while read -r result; do
			case $result in
			PASS | XFAIL) passed=$((passed + 1)) ;;
			SKIP) skipped=$((skipped + 1)) ;;
			*) failed=$((failed + 1)) ;;
			esac
		done < <(sed -n 's/^:test-result: *\([A-Z]*\).*/\1/p' "$trs")
		skipped=$((skipped + $(count_skipped_scenes "${trs%.trs}.log")))
		[[ $skipped == "$skipped_before" ]] || show_skips "${trs%.trs}"
		[[ $failed == "$before" ]] || show_failed "${trs%.trs}.log"
	done < <(find "${@:2}" -name '*.trs' -newer "$1" | sort)
}

# skip_scene of functions.sh writes these lines.
count_skipped_scenes() { grep -ac '^skipped scene: ' "$1" || true; } # LOG

causes=()

show_failed() # LOG
{
	causes+=("${1#"$top/"}: $(grep -aE -m 1 '^(FAILED:|not ok |ended with status )' "$1" | cut -c -300 || true)")
	echo "--- failed: ${1#"$top/"}; the end of its log, without what passed, and of what its nodes said:"
	grep -vE '^(ok|PASS:) ' "$1" | sed '/^--- /Q' | tail -n 60 | sed 's/^/    /'
	sed -n '/^--- /,$p' "$1" | tail -n 60 | sed 's/^/    /'
}

# A line for each reason.
show_skips() # TEST
{
	local count reason
	sed -nE 's/^(ok .*# SKIP|skipped( scene)?:) *//p' "$1.log" | sort | uniq -c | while read -r count reason; do
		echo "    skipped: $count in ${1#"$top/build/"}: $reason"
	done
}

# A stage that is itself one test: a build without warnings, say.
one() # NAME WORDS COMMAND...
{
	if stage "$@"; then
		passed=$((passed + 1))
		skipped=$((skipped + $(count_skipped_scenes "$logs/$1.log")))
		show_skips "$logs/$1"
	else
		failed=$((failed + 1))
		show_end "$1"
		return 1
	fi
}

# A stage of many tests, whose results are in DIRECTORIES below build/.
many() # NAME DIRECTORIES WORDS COMMAND...
{
	local name=$1 start=$logs/.$1-start before=$failed results=$((passed + failed + skipped)) ok=yes dirs
	read -ra dirs <<<"$2"
	shift 2
	# A stage that began in the background has its mark already.
	[[ -e $start ]] || touch "$start"
	stage "$name" "$@" || ok=no
	collect "$start" "${dirs[@]/#/$top/build/}"
	# Tests that were not even started must not look like tests that passed.
	[[ $((passed + failed + skipped)) -gt $results ]] || ok=no
	[[ $ok == yes || $failed -gt $before ]] || { failed=$((failed + 1)); show_end "$name"; }
}

skip_stage() # WORDS REASON
{
	printf '%-52s skipped: %s\n' "$1 ..." "$2"
	skipped=$((skipped + 1))
}

finish()
{
	((${#causes[@]} == 0)) || printf 'failed: %s\n' "${causes[@]%: }"
	echo "$passed passed, $failed failed, $skipped skipped, in $SECONDS s"
	[[ $failed == 0 && $passed -gt 0 ]]
	exit
}
