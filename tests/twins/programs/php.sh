#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Appends to a file under a lock.
# needs: php
# shellcheck disable=SC2016
pace | php -r '
	while ($step = fgets(STDIN)) {
		file_put_contents("hashes", hash_pbkdf2("sha1", $step, "salt", 2000) . "\n", FILE_APPEND | LOCK_EX);
		echo md5_file("hashes"), "\n";
	}'
