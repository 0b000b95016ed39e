/* SPDX-License-Identifier: GPL-2.0-or-later */
/* XXH3 with 64 bits, compiled for AVX2, which doubles its speed. The result is the same. */
#ifndef CFS_COMMON_HASH_AVX2_H
#define CFS_COMMON_HASH_AVX2_H

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

/* On x86-64 the processor must have AVX2. */
uint64_t hash_avx2(const void *bytes, size_t len);
uint64_t hash_pieces_avx2(const struct iovec *pieces, size_t nr);

/* The hash of the bytes of all pieces, with the instructions of the file that calls it. */
static inline uint64_t hash_pieces(const struct iovec *pieces, size_t nr)
{
	XXH3_state_t state;

	XXH3_INITSTATE(&state);
	XXH3_64bits_reset(&state);
	for (size_t i = 0; i < nr; i++)
		XXH3_64bits_update(&state, pieces[i].iov_base, pieces[i].iov_len);
	return XXH3_64bits_digest(&state);
}

/* With AVX2 where the processor has it. */
static inline uint64_t hash_fastest(const void *bytes, size_t len)
{
#ifdef __x86_64__
	if (!__builtin_cpu_supports("avx2"))
		return XXH3_64bits(bytes, len);
#endif
	return hash_avx2(bytes, len);
}

static inline uint64_t hash_pieces_fastest(const struct iovec *pieces, size_t nr)
{
#ifdef __x86_64__
	if (!__builtin_cpu_supports("avx2"))
		return hash_pieces(pieces, nr);
#endif
	return hash_pieces_avx2(pieces, nr);
}

#endif
