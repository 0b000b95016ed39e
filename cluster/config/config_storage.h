/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How a filesystem stores its bytes: on which class of disks, and if it packs or codes them. */
#ifndef CFS_CLUSTER_CONFIG_STORAGE_H
#define CFS_CLUSTER_CONFIG_STORAGE_H

#include "cluster/config/config.h"

enum { CONFIG_STORAGE_LEVEL = 10, CONFIG_PACK_AFTER_S = 86400, CONFIG_CODE_AFTER_S = 86400 };
enum { CONFIG_RESERVED_LEVEL = 11 };

/* All values in this file are wire and disk format. The leader replaces CLASS_AUTO (spreader.h). */
enum disk_class {
	CLASS_ANY = 0,
	CLASS_SSD = 1,
	CLASS_HDD = 2,
	NR_CLASSES,
	CLASS_AUTO = NR_CLASSES
};
enum pack_mode { PACK_OFF = 0, PACK_ON = 1, PACK_AUTO = 2 };

/* A node's `classes` have the bit 1 << class for each class of its disks, and may have this one. */
enum { CLASSES_ARE_GUESSED = 1 };

/* An erasure code: any K of its K + M shards give the data. CODE_OFF and CODE_AUTO have no M. */
enum { CODE_OFF = 0, CODE_AUTO = 1, CODE_K_MIN = 2, CODE_K_MAX = 12, CODE_M_MAX = 4 };
#define CODE_OF(k, m) ((uint32_t)(k) | (uint32_t)(m) << 8)
#define CODE_K(code) ((unsigned)(code) & 0xff)
#define CODE_M(code) ((unsigned)(code) >> 8)
#define CODE_WIDTH(code) (CODE_K(code) + CODE_M(code))

static inline bool code_is_valid(uint32_t code)
{
	return CODE_K(code) >= CODE_K_MIN && CODE_K(code) <= CODE_K_MAX && CODE_M(code) &&
	       CODE_M(code) <= CODE_M_MAX;
}

/* A pool has the data volumes with the same number of replicas and the same class. */
enum { POOL_CLASS_SHIFT = 4, NR_POOLS = NR_CLASSES << POOL_CLASS_SHIFT };
#define POOL_OF(copies, disk_class) \
	((unsigned)(copies) | (unsigned)(disk_class) << POOL_CLASS_SHIFT)
#define POOL_COPIES(pool) ((pool) & ((1U << POOL_CLASS_SHIFT) - 1))
#define POOL_CLASS(pool) ((enum disk_class)((pool) >> POOL_CLASS_SHIFT))

/* The class that the replicas of FS should have, and that for its objects. Never CLASS_AUTO. */
static inline enum disk_class config_fs_class(const struct config_fs *fs)
{
	return fs->storage[STORAGE_CLASS] % CLASS_AUTO;
}

static inline enum disk_class config_fs_data_class(const struct config_fs *fs)
{
	return fs->storage[STORAGE_DATA_CLASS] % CLASS_AUTO;
}

/* The pool that a data volume is in, or that a filesystem spreads to. 0 for a shard volume. */
static inline unsigned config_fs_pool(const struct config_fs *fs)
{
	if (fs->stripe)
		return 0;
	return POOL_OF(fs->copies, fs->is_data ? config_fs_class(fs) : config_fs_data_class(fs));
}

/* The bytes that its files are owed, as its primary has last said (fs/objects/reserved.h). */
static inline uint64_t config_fs_reserved(const struct config_fs *fs)
{
	return (uint64_t)fs->storage[STORAGE_RESERVED] << 20;
}

static inline bool config_node_has_class(const struct config_node *n, enum disk_class disk_class)
{
	return disk_class == CLASS_ANY || n->classes >> disk_class & 1;
}

/* Those that store replicas, and have been up. */
size_t config_nr_stores_of_class(const struct config *c, enum disk_class disk_class);
/* Of CLASS_ANY and CLASS_AUTO too. */
const char *disk_class_name(enum disk_class disk_class);
/* Gives a new filesystem the settings that suit the level. Upgraded ones keep zeros. */
void config_storage_init(const struct config *c, struct config_fs *fs);

bool config_storage_is_valid(unsigned setting, uint32_t value);
bool config_storage_is_set(const struct config_fs *fs);
void config_storage_put(struct wire_writer *w, const struct config_fs *fs);
int config_storage_get(struct wire_reader *r, struct config_fs *fs);

#endif
