/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * 5,000 copies of a configuration would take 6 GB, so the nodes share them. The product's functions
 * run once for each distinct input, and the other nodes get the remembered result.
 */
#include <stdlib.h>
#include <uthash.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "tests/sim/os/wraps.h"
#include "tests/sim/scale/scale.h"

WRAPS(config_image_encode);
WRAPS(config_image_decode);
WRAPS(config_image_patch);

/* An image is entered under its version, and its version under the hash of each input. */
static struct entry {
	uint64_t key;
	struct config_image *image;
	uint64_t version;
	UT_hash_handle hh;
} *by_version, *by_input;

static struct entry *entry_get(struct entry **table, uint64_t key)
{
	struct entry *e;

	HASH_FIND(hh, *table, &key, sizeof(key), e);
	if (!e) {
		e = calloc(1, sizeof(*e));
		e->key = key;
		HASH_ADD(hh, *table, key, sizeof(key), e);
	}
	return e;
}

const struct config_image *images_share(const struct config *c)
{
	struct entry *e = entry_get(&by_version, c->version);
	_cleanup_config_ const struct config *copy = e->image ? NULL : config_copy(c);

	require(e->image || !__real_config_image_encode(copy, &e->image), "out of memory");
	return e->image;
}

int __wrap_config_image_encode(const struct config *c, struct config_image **slot)
{
	config_image_set(slot, (struct config_image *)images_share(c));
	return 0;
}

static int run_once(int (*fn)(const struct wire_blob *, struct config_image **), uint64_t base,
		    const struct wire_blob *input, struct config_image **slot)
{
	struct entry *e = entry_get(&by_input, XXH3_64bits_withSeed(input->p, input->len, base));
	const struct config_image *shared = entry_get(&by_version, e->version)->image;

	if (!shared) {
		int r = fn(input, slot);

		if (r < 0)
			return r;
		shared = images_share((*slot)->config);
		e->version = shared->config->version;
		require(!memcmp(shared->sha256, (*slot)->sha256, sizeof(shared->sha256)),
			"a node has received a wrong configuration");
	}
	config_image_set(slot, (struct config_image *)shared);
	return 0;
}

int __wrap_config_image_decode(const struct wire_blob *bytes, struct config_image **slot)
{
	return run_once(__real_config_image_decode, 0, bytes, slot);
}

int __wrap_config_image_patch(const struct wire_blob *deltas, struct config_image **slot)
{
	return run_once(__real_config_image_patch, (*slot)->config->version, deltas, slot);
}

void images_collect(void)
{
	for (struct entry *e = by_version; e; e = e->hh.next)
		if (e->image && e->image->refs == 1 && e->image->config->refs == 1)
			config_image_set(&e->image, NULL);
}
