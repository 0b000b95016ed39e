/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An object outside the cluster: "CFS1", a random nonce, the bytes under AES-256-GCM, and the tag.
 * Its key is the HMAC-SHA256 of its name under the tier's key. So it is valid under no other name,
 * and no key comes near GCM's limit on random nonces. "CFS2" says that the bytes are compressed
 * (compression.h). Any thread.
 */
#ifndef CFS_CFSD_TIER_SEAL_H
#define CFS_CFSD_TIER_SEAL_H

#include "cluster/config/config_tier.h"

enum { SEAL_HEAD = 16, SEAL_TAG = 16, SEAL_OVERHEAD = SEAL_HEAD + SEAL_TAG };

/* Both work in place. LEN includes the overhead, and the plain bytes are at SEAL_HEAD. */
int seal_close(const uint8_t key[TIER_KEY_LEN], const char *name, uint8_t *buf, size_t len,
	       bool is_compressed);
/* 1: the bytes are compressed; 0: they are not; -EIO: the object is damaged, or another one. */
int seal_open(const uint8_t key[TIER_KEY_LEN], const char *name, uint8_t *buf, size_t len);

#endif
