/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/erasure.h"

#include <errno.h>
#include <isa-l/erasure_code.h>
#include <stdlib.h>
#include <string.h>

enum { TABLE_BYTES = 32 }; /* that ec_init_tables() needs for each coefficient */

/* ROW gives a shard from the data. TO gives it from the sources, whose INVERSE gives the data. */
static void combine(const uint8_t *row, const uint8_t *inverse, size_t k, uint8_t *to)
{
	memset(to, 0, k);
	for (size_t i = 0; i < k; i++)
		for (size_t j = 0; j < k; j++)
			to[j] ^= gf_mul(row[i], inverse[i * k + j]);
}

int erasure_compute(uint32_t code, const uint8_t *const known[CODE_WIDTH_MAX],
		    uint8_t *const wanted[CODE_WIDTH_MAX], uint32_t len)
{
	const size_t k = CODE_K(code), width = CODE_WIDTH(code);
	uint8_t matrix[CODE_WIDTH_MAX * CODE_K_MAX], rows[sizeof(matrix)];
	uint8_t square[CODE_K_MAX * CODE_K_MAX], inverse[sizeof(square)];
	uint8_t tables[sizeof(rows) * TABLE_BYTES];
	uint8_t *sources[CODE_K_MAX], *targets[CODE_WIDTH_MAX];
	size_t nr_sources = 0, nr_targets = 0;

	gf_gen_cauchy1_matrix(matrix, (int)width, (int)k);
	for (size_t i = 0; i < width && nr_sources < k; i++) {
		if (!known[i])
			continue;
		memcpy(square + nr_sources * k, matrix + i * k, k);
		sources[nr_sources++] = (uint8_t *)known[i];
	}
	if (nr_sources < k || gf_invert_matrix(square, inverse, (int)k) != 0)
		return -EINVAL;
	for (size_t i = 0; i < width; i++) {
		if (!wanted[i])
			continue;
		combine(matrix + i * k, inverse, k, rows + nr_targets * k);
		targets[nr_targets++] = wanted[i];
	}
	if (!nr_targets)
		return 0;
	ec_init_tables((int)k, (int)nr_targets, rows, tables);
	ec_encode_data((int)len, (int)k, (int)nr_targets, tables, sources, targets);
	return 0;
}

uint8_t *erasure_encode(uint32_t code, const void *bytes, uint32_t size)
{
	const size_t len = erasure_shard_len(code, size), k = CODE_K(code);
	const uint8_t *data[CODE_WIDTH_MAX] = { 0 };
	uint8_t *parity[CODE_WIDTH_MAX] = { 0 };
	uint8_t *shards = malloc(CODE_WIDTH(code) * len);

	if (!shards)
		return NULL;
	memcpy(shards, bytes, size);
	memset(shards + size, 0, k * len - size);
	for (size_t i = 0; i < CODE_WIDTH(code); i++) {
		if (i < k)
			data[i] = shards + i * len;
		else
			parity[i] = shards + i * len;
	}
	erasure_compute(code, data, parity, (uint32_t)len);
	return shards;
}
