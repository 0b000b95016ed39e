# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# As in Environment Modules, an exported function changes the environment of its shell.
module()
{
	case $1 in
	purge) export PATH=${PATH//\/cluster\/apps:/} LOADEDMODULES= ;;
	load) export PATH=/cluster/apps:$PATH LOADEDMODULES=${LOADEDMODULES:+$LOADEDMODULES:}$2 ;;
	list) echo "Currently loaded modules: $LOADEDMODULES" >&2 ;;
	*) return 2 ;;
	esac
}
export -f module
