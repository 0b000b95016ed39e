/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A *tier* is a folder in a bucket of an S3 service, to which cold objects move. Its record holds
 * secrets, so never print or publish it whole. Pure.
 */
#ifndef CFS_CLUSTER_CONFIG_TIER_H
#define CFS_CLUSTER_CONFIG_TIER_H

#include "cluster/config/config.h"

enum { CONFIG_TIER_LEVEL = 9, CONFIG_TIERS_MAX = 16, TIER_KEY_LEN = 32, TIER_FOLDER_MAX = 320 };
enum { CONFIG_GRACE_LEVEL = 10, TIER_DEFAULT_GRACE_S = 7 * 86400 };

/* How the bucket is reached. This part can change. */
struct tier_access {
	char endpoint[256]; /* http[s]://HOST[:PORT] */
	char region[64];
	bool is_virtual_host; /* The bucket is named in the host, not in the path. */
	char key_id[256], secret[256];
};

struct config_tier {
	uint32_t id; /* below 2^31; never reused */
	char name[CONFIG_NAME_MAX];
	char bucket[64];
	char prefix[256]; /* without slashes at its ends */
	uint64_t folder; /* random, so that no other tier of any cluster has it */
	uint8_t key[TIER_KEY_LEN]; /* encrypts the objects */
	struct tier_access access;
	bool is_default; /* New filesystems get it, */
	uint32_t cold_after_s; /* with this time. */
	bool is_read_only; /* since a recovery or restore: the original may need the objects */
	uint64_t removal; /* It is being emptied, and this names the attempt. 0: it is not. */
	/* Only rises. The label in the bucket has a higher one only if another cluster wrote it. */
	uint64_t generation;
	bool has_grace; /* from CONFIG_GRACE_LEVEL on */
	uint32_t grace_s;
	bool compresses; /* new objects; from the same level on */
};

const struct config_tier *config_tier_by_id(const struct config *c, uint32_t id);
const struct config_tier *config_tier_by_name(const struct config *c, const char *name);
/* NULL: there is none. */
const struct config_tier *config_tier_default(const struct config *c);
/* What all its keys in the bucket begin with. Ends in a slash. Returns BUF. */
const char *config_tier_folder(const struct config_tier *t, char buf[TIER_FOLDER_MAX]);
/* What is wrong with T, in words that quote nothing of it; NULL: nothing. */
const char *config_tier_fault(const struct config_tier *t);

/* For so long an object stays in the bucket after the cluster has stopped needing it. */
static inline uint32_t config_tier_grace_s(const struct config_tier *t)
{
	return t->has_grace ? t->grace_s : TIER_DEFAULT_GRACE_S;
}

/* Only a filesystem with files of its own can have a tier. */
static inline bool config_fs_takes_tier(const struct config_fs *fs)
{
	return fs->copies && !fs->is_data;
}

/* Is it the primary of such a filesystem? */
bool config_node_uses_tiers(const struct config *c, uint32_t node);

void config_tier_encode(struct wire_writer *w, const struct config_tier *t);
/* 0, or -EBADMSG, also for a tier with a fault. */
int config_tier_decode(const struct wire_blob *bytes, struct config_tier *ret_tier);

/* For the other files of this folder. */
void config_tier_inherit(const struct config *c, struct config_fs *fs);
void config_tiers_recover(struct config *c);
void config_tiers_put(struct wire_writer *w, const struct config *c);
int config_tiers_get(struct wire_reader *r, struct config *c);

#endif
