#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Encrypts a stream and decrypts it again.
# needs: openssl
cipher=(openssl enc -aes-256-cbc -pbkdf2 -nosalt -pass pass:example)
pace "$DATA/text" | "${cipher[@]}" | tee encrypted | "${cipher[@]}" -d | openssl dgst -sha256
