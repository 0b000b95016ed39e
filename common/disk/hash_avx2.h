/* SPDX-License-Identifier: GPL-2.0-or-later */
/* XXH3 with 64 bits, compiled for AVX2, which doubles its speed. The result is the same. */
#ifndef CFS_COMMON_HASH_AVX2_H
#define CFS_COMMON_HASH_AVX2_H

#include <stddef.h>
#include <stdint.h>

/* On x86-64 the processor must have AVX2. */
uint64_t hash_avx2(const void *bytes, size_t len);

#endif
