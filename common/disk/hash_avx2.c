/* SPDX-License-Identifier: GPL-2.0-or-later */
/* xxhash.h chooses its instructions for a whole file. Clang lacks the pragma, and gets SSE2. */
#if defined(__x86_64__) && !defined(__clang__)
#pragma GCC target("avx2")
#endif

#include "common/disk/hash_avx2.h"

uint64_t hash_avx2(const void *bytes, size_t len)
{
	return XXH3_64bits(bytes, len);
}

uint64_t hash_pieces_avx2(const struct iovec *pieces, size_t nr)
{
	return hash_pieces(pieces, nr);
}
