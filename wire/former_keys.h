/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The keys that a node had before its present one. Each has signed its successor, so a peer whose
 * configuration still has one of them can trust the present one (wire/tls/tls_succession.h).
 */
#ifndef CFS_WIRE_FORMER_KEYS_H
#define CFS_WIRE_FORMER_KEYS_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* Each costs a signature check in every handshake. */
enum { FORMER_KEYS_MAX = 8 };

struct former_keys {
	uint8_t sha256[FORMER_KEYS_MAX][32]; /* newest first */
	unsigned nr;
};

static inline bool former_keys_have(const struct former_keys *f, const uint8_t key[32])
{
	for (unsigned i = 0; i < f->nr; i++)
		if (!memcmp(f->sha256[i], key, sizeof(f->sha256[i])))
			return true;
	return false;
}

#endif
