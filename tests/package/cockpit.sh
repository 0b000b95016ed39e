#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cockpit-cfs brings Cockpit to a fresh system, which then serves the page after a login.
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/functions.sh"
requires_packaging
requires_program lintian

fetch() { on node1 curl -fsS -b /tmp/cookies -c /tmp/cookies "http://127.0.0.1:9090/cockpit/$1" "${@:2}"; }

deb=$(build_package 1)
page=$(echo "${deb%/*}"/cockpit-cfs_*_all.deb)
lintian --fail-on error "$page"
start_roots 1
roots install node1 "$deb" "$page" curl >/dev/null

step "Cockpit serves the page"
password=$(openssl rand -hex 8)
on node1 useradd --create-home ada
on node1 chpasswd <<<"ada:$password"
eventually 20 "a login" fetch login --user "ada:$password" -o /dev/null
for file in index.html main.js page.css; do
	fetch "@localhost/cfs/$file" -o /tmp/served
	on node1 cmp /tmp/served "/usr/share/cockpit/cfs/$file"
done

step "a removal leaves CFS"
on node1 dpkg --purge cockpit-cfs
on node1 test ! -e /usr/share/cockpit/cfs
on node1 cfs --version
