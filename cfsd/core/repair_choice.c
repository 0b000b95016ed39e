/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/core/repair_choice.h"

#include <string.h>
#include <sys/param.h>

enum { SPLICES_MAX = 256 };

bool repair_accepts(uint64_t stored, struct repair_offer offer, uint64_t *ret_sum)
{
	/* These are the bytes of our own position, whatever state the other replica is in. */
	if (offer.actual == stored) {
		*ret_sum = stored;
		return true;
	}
	/* No checksum says which version is ours, and after a loss of writes any of them is right.
	 */
	if (stored == CHECKSUM_BAD && offer.may_replace_unsynced && offer.claimed > CHECKSUM_BAD) {
		*ret_sum = offer.claimed;
		return true;
	}
	if (!offer.is_current || offer.claimed == CHECKSUM_BAD ||
	    (checksum_is_real(stored) && !checksum_is_real(offer.claimed)))
		return false;
	*ret_sum = offer.claimed;
	return true;
}

bool repair_splice(uint64_t stored, const uint8_t ours[BLOCK_SIZE], uint8_t theirs[BLOCK_SIZE])
{
	const uint8_t *const versions[] = { ours, theirs, ours };
	uint8_t both[BLOCK_SIZE];

	for (size_t at = 1, nr = 0; at < BLOCK_SIZE && nr < SPLICES_MAX; at++) {
		if (ours[at] == theirs[at] || ours[at - 1] != theirs[at - 1])
			continue;
		nr++;
		for (size_t first = 0; first < 2; first++) {
			memcpy(both, versions[first], at);
			memcpy(both + at, versions[first + 1] + at, BLOCK_SIZE - at);
			if (checksum_of(both) == stored) {
				memcpy(theirs, both, BLOCK_SIZE);
				return true;
			}
		}
	}
	return false;
}

/* A replica that stays away is waited for once, and not again for each block. */
bool repair_may_keep(uint32_t silent, const uint64_t *seen_ms, uint64_t first_ms, uint64_t now_ms)
{
	for (; silent; silent &= silent - 1)
		if (now_ms < MIN(seen_ms[__builtin_ctz(silent)], first_ms) + REPAIR_ABSENT_MS)
			return false;
	return true;
}
