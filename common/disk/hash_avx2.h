/* SPDX-License-Identifier: GPL-2.0-or-later */
/* XXH3 with 64 bits, compiled for AVX2, which doubles its speed. The result is the same. */
#ifndef CFS_COMMON_HASH_AVX2_H
#define CFS_COMMON_HASH_AVX2_H

#include <stddef.h>
#include <stdint.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

/* On x86-64 the processor must have AVX2. */
uint64_t hash_avx2(const void *bytes, size_t len);

/* With AVX2 where the processor has it. */
static inline uint64_t hash_fastest(const void *bytes, size_t len)
{
#ifdef __x86_64__
	if (!__builtin_cpu_supports("avx2"))
		return XXH3_64bits(bytes, len);
#endif
	return hash_avx2(bytes, len);
}

#endif
