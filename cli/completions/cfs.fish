# SPDX-License-Identifier: GPL-2.0-or-later
# Completion of cfs(1) for fish. cli/complete/complete.h describes cfs --complete.

function __cfs_complete
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    set -l option (string match -r -- '^--[^=]*=' "$word")
    set -l value (string replace -r -- '^--[^=]*=' '' "$word")
    set -e words[1]
    for line in (cfs --complete $words "$word" 2>/dev/null)
        switch $line
            case :files
                printf '%s\n' "$option"(__fish_complete_path "$value")
            case :directories
                printf '%s\n' "$option"(__fish_complete_directories "$value")
            case :commands
                printf '%s\n' "$option"(complete -C "$value")
            case '*'
                printf '%s\n' $line
        end
    end
end

complete -c cfs -f -a '(__cfs_complete)'
