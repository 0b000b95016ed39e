#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A cron job that holds a lock against a second instance.
# needs: flock
pace | flock lock sh -c 'while read -r i; do flock -n lock echo "$i: second instance" || echo "$i: alone"; done'
