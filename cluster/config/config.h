/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cluster's configuration: the state that the quorum agrees on. Slow-changing, held by every node.
 *
 * Who makes one (config_new, config_copy) may change it until it is handed on. From then on it is const and counted: whoever
 * wants to keep it takes a reference, on any thread, and nobody copies it.
 *
 * Pure core: config_apply() is the state machine of the raft log; the same commands in the same order give the same
 * bytes (config_encode) everywhere. What depends on time (token expiry) carries the time in the command.
 */
#ifndef CFS_CLUSTER_CONFIG_H
#define CFS_CLUSTER_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/config/site_quorum.h"
#include "common/net/host_list.h"
#include "wire/message.h"

/* With so many a configuration still fits into one message. Nothing is sized by these two. */
#define CONFIG_NODES_MAX 32767u
#define CONFIG_FS_MAX 4095u
/* Bits of a cluster pid that hold the local pid (cluster/local/cpid.h); the rest of 31 hold the node's id. */
#define CONFIG_PID_BITS_MIN 16u
#define CONFIG_PID_BITS_MAX 22u
#define CONFIG_MEMBERS_MAX 8
#define CONFIG_TOKENS_MAX 64
#define CONFIG_MULTI_TOKENS_MAX 16 /* valid tokens for several machines */
#define CONFIG_TOKEN_USES_LEVEL 8u
#define CONFIG_OTHER_HOSTS_LEVEL 9u
#define CONFIG_DEPARTED_LEVEL 10u

/* The field `force` of the command fs_change, unless it is 0. */
enum fs_force {
	FS_FORCE_ANY = 1,
	FS_FORCE_OVER_SURVIVORS = 2, /* The in-sync replicas seem to have lost only power. */
};
#define CONFIG_SHARED_MAX 64 /* Each takes a process on every node. */
#define CONFIG_NAME_MAX 64
#define CONFIG_ADDRESS_MAX 64
#define CONFIG_RACK_MAX 24
#define CONFIG_COPIES 3 /* of a filesystem, unless another number is asked for */

/* Node states and their legal changes are OpenSSI's (clusternode_setinfo(3ssi)). Values are wire and disk format. */
enum node_state {
	NODE_NEVERUP = 0,
	NODE_COMINGUP = 1,
	NODE_UP = 2,
	NODE_SHUTDOWN = 3,
	NODE_GOINGDOWN = 4,
	NODE_KCLEANUP = 5,
	NODE_UCLEANUP = 6,
	NODE_DOWN = 7,
};

/* What an administrator wants a node for. All but the first have no copies, or are losing them. Values are wire and disk format. */
enum node_use {
	NODE_STORES = 0,
	NODE_DRAINED = 1,
	NODE_WITNESS = 2,  /* It is there to vote. */
	NODE_GIVEN_UP = 3, /* While it is down nobody waits for its copies (lease.h). */
};

/* Added to a node's base port. */
enum { PORT_CLUSTER, PORT_FILES, PORT_MIGRATE };

struct config_node {
	uint32_t id; /* 1.. ; never reused */
	char name[CONFIG_NAME_MAX];
	char host[CONFIG_ADDRESS_MAX]; /* numeric address */
	char other_hosts[OTHER_HOSTS_SIZE]; /* used when that one fails (host_list.h) */
	uint16_t port;		       /* base port */
	enum node_state state;
	bool voter;
	bool disk_full; /* no room for copies of filesystems there */
	uint8_t site_quorum; /* enum site_quorum */
	uint8_t key[32]; /* SHA-256 of its public key; zeros: not known, of a cluster that an older version made */
	uint8_t key_state; /* config_keys.h */
	enum node_use use;
	char rack[CONFIG_RACK_MAX]; /* "": it shares a rack with no other node */
	uint8_t classes; /* of its disks (storage/config_storage.h); 0: it has not told them */
	bool is_balancing_exception; /* to balancing_is_off of the cluster (config_balance.h) */
	/* config_job.h */
	uint32_t nr_evictions;
	uint32_t nr_copies; /* of declared jobs that it holds; not encoded */
	uint64_t job_stamp; /* of its last report */
};

/* Values are wire and disk format. The leader turns SPREAD_AUTO into SPREAD_ON when the cluster has more nodes or disks than replicas. */
enum spread_mode { SPREAD_OFF = 0, SPREAD_ON = 1, SPREAD_AUTO = 2 };

enum { CONFIG_SPREAD_LEVEL = 9, CONFIG_SPREAD_AFTER_S = 600, CONFIG_COLD_AFTER_S = 30 * 86400 };

/* The settings of storage/config_storage.h. Values are wire and disk format. */
enum storage_setting {
	STORAGE_CLASS = 0,
	STORAGE_DATA_CLASS = 1,
	STORAGE_PACK = 2,
	STORAGE_CODE = 3,
	STORAGE_PACK_AFTER = 4, /* seconds; 0: the default */
	STORAGE_CODE_AFTER = 5,
	STORAGE_RESERVED = 6, /* MiB that fallocate(2) has promised; the primary sets it */
	NR_STORAGE_SETTINGS
};

/* One filesystem: PacificA's configuration. Changed only by compare-and-swap on epoch. */
struct config_fs {
	uint32_t id; /* 1 is the root filesystem */
	char name[CONFIG_NAME_MAX];
	char parent[CONFIG_NAME_MAX]; /* name of the one that has its junction (junction.h); "/" for the root; CONFIG_NO_PARENT */
	uint64_t epoch;
	uint32_t server; /* node id; 0 while nobody can serve it */
	uint32_t members[CONFIG_MEMBERS_MAX]; /* nodes that shall hold a copy, sorted */
	size_t nr_members;
	uint32_t in_sync[CONFIG_MEMBERS_MAX]; /* subset that holds every acknowledged operation, sorted */
	size_t nr_in_sync;
	uint32_t want; /* node that an administrator wants to serve; 0: whoever does */
	bool ack_copies; /* every change is on all copies before its call returns: mounts own nothing (fs/ops/own.h) */
	uint8_t copies;	 /* So many members it shall have, if there are as many nodes (placement.h); 0: it has none of ours. */
	bool chosen;	 /* An administrator has named its nodes, so balance.h gives it no others. */
	uint32_t leaving[CONFIG_MEMBERS_MAX]; /* members whose copy goes as soon as that is safe, sorted */
	size_t nr_leaving;
	uint64_t rate;	      /* bytes in a second at which a copy is made; 0: by default; CONFIG_RATE_ANY */
	uint64_t stale_epoch; /* At this one a copy that was not in sync was named as server; 0: never. */
	/* docs/design/server.md#power-loss */
	uint32_t departed[CONFIG_MEMBERS_MAX]; /* They have left in_sync, and the rest has not synced since; sorted. */
	size_t nr_departed;
	bool stale_has_synced; /* The replica of stale_epoch has everything that was synced. */
	/* docs/design/spreading.md */
	bool is_data;		 /* It is a data volume: it has objects of all filesystems with as many copies, and no junction. */
	uint8_t spread;		 /* enum spread_mode */
	uint32_t spread_after_s; /* Data becomes objects when it has not been written for so long; 0: CONFIG_SPREAD_AFTER_S. */
	uint32_t tier;		 /* Cold objects go there; 0: nowhere. */
	uint32_t cold_after_s;	 /* Objects are cold when they have not been read for so long; 0: CONFIG_COLD_AFTER_S. */
	uint32_t storage[NR_STORAGE_SETTINGS];
	/* Of a shard volume (storage/config_stripe.h), whose `storage` has the class and the code of its set. */
	uint32_t stripe; /* 0: it is none */
	uint8_t slot;
	bool lacks_shards; /* It is being filled or checked. */
	bool is_unchecked; /* With lacks_shards: it had all shards, and none is known to be gone. */
};

/* Data volumes have ids of their own and no tags: file handles and inode32.h need low ids for the other filesystems. */
#define CONFIG_VOLUME_BASE 1000000000u
#define CONFIG_RATE_ANY UINT64_MAX
/* Its parent was destroyed. No filesystem can have this name. */
#define CONFIG_NO_PARENT "-"

/* Somebody else's filesystem, which every node mounts by itself (shared.h). Its struct config_fs has no members and no copies. */
struct config_shared {
	uint32_t fs;
	char source[512];	      /* TYPE:WHAT */
	char options[512];	      /* for mount(8) */
	char before[1024], after[1024]; /* commands of the shell: before it is mounted, and after it is unmounted */
};

/*
 * A join token: only its hash is kept; a used one stays a while, so that its second use is told from a wrong token, and
 * that who used it can be given the same answer twice.
 */
struct config_token {
	uint8_t sha256[32];
	uint64_t expires; /* seconds of the cluster's clock */
	bool used;
	uint32_t node;	 /* that it was used for; 0: none */
	uint8_t key[32]; /* SHA-256 of that node's public key */
	/* A token for several machines; else zeros. `used` is set by its last use. */
	uint32_t uses, nr_used;
	uint32_t first_node; /* nodes with lower ids are older than the token */
};

static inline bool config_token_is_valid(const struct config_token *t, uint64_t now)
{
	return !t->used && now < t->expires;
}

/* Of config_notify.h. The values are wire and disk format. */
enum notify_document { NOTIFY_TARGETS, NOTIFY_SETTINGS, NOTIFY_LEDGER, NR_NOTIFY_DOCUMENTS };

struct config_document {
	uint64_t revision; /* random, and new with each change; 0: it was never set */
	char *text; /* NULL: it is empty */
};

struct config {
	unsigned refs;
	uint64_t version; /* raft index of the last change */
	unsigned level;	  /* wire/level.h; it is also the format of the encoded configuration */
	uint64_t cluster_id;
	char name[CONFIG_NAME_MAX];
	uint32_t next_node_id;
	uint8_t pid_bits; /* fixed when the cluster is made */
	/*
	 * Seconds, as the leaders' monotonic clocks have counted them one after the other: what ends after some time, ends by
	 * this. No date is in it, so nodes need not agree about the date. It stands still while there is no quorum.
	 */
	uint64_t clock;
	struct config_node *nodes; /* sorted by id */
	size_t nr_nodes;
	struct config_fs *fs; /* sorted by id */
	size_t nr_fs;
	struct config_shared *shared; /* sorted by fs */
	size_t nr_shared;
	struct config_range *ranges; /* config_address.h */
	size_t nr_ranges;
	struct config_claim *claims;
	size_t nr_claims;
	struct config_vip *vips; /* config_service.h; both sorted by id */
	size_t nr_vips;
	struct config_service *services;
	size_t nr_services;
	uint32_t last_service_id; /* the highest id that an address or a service has had */
	struct config_token tokens[CONFIG_TOKENS_MAX];
	size_t nr_tokens;
	uint32_t last_fs_id; /* the highest that was given out, unless a filesystem has a higher one; ids are never reused */
	uint32_t nr_volumes_made; /* Their ids follow CONFIG_VOLUME_BASE. */
	bool auto_balance;   /* The leader does by itself what balance.h proposes. */
	bool cluster_quota;  /* A limit for the whole cluster has been set, so servers have to ask for their shares. */
	bool balancing_is_off; /* of processes (config_balance.h) */
	char balanced_programs[WIRE_STR_MAX + 1]; /* a line each */
	uint32_t rebuild_after_s; /* 0: the default (config_rebuild.h) */
	struct config_pair *pairs; /* config_pair.h */
	size_t nr_pairs;
	uint64_t pairs_ended;
	struct config_job *jobs; /* config_job.h; sorted by id */
	size_t nr_jobs;
	uint32_t last_job_id;
	struct config_tier *tiers; /* config_tier.h; sorted by id */
	size_t nr_tiers;
	uint32_t last_tier_id;
	struct config_document notify[NR_NOTIFY_DOCUMENTS];
	/* config_keys.h */
	uint8_t ca[32], ca_state;
	uint32_t ca_serial; /* how often the CA was replaced */
	struct config_former_key *former_keys;
	size_t nr_former_keys;
};

static inline bool config_had_pairs(const struct config *c)
{
	return c->nr_pairs || c->pairs_ended;
}

/* An empty one, or one like C, with one reference. NULL: no memory. */
struct config *config_new(void);
struct config *config_copy(const struct config *c);
/* The entry of ID, all zero but for that if it is new. Pointers to other entries become invalid. NULL: no memory. */
struct config_node *config_add_node(struct config *c, uint32_t id);
struct config_fs *config_add_fs(struct config *c, uint32_t id);

const struct config *config_ref(const struct config *c);
void config_unref(const struct config *c);
/* A SLOT holds a reference, or NULL. It gives that up and takes one to C. */
void config_set(const struct config **slot, const struct config *c);
void config_unref_p(void *slot);
#define _cleanup_config_ __attribute__((cleanup(config_unref_p)))

/* The greatest id that a node can get: its cluster pids must be positive 31-bit numbers. */
uint32_t config_max_node_id(const struct config *c);
uint32_t config_nr_free_node_ids(const struct config *c);
const struct config_node *config_node_by_id(const struct config *c, uint32_t id);
const struct config_node *config_node_by_name(const struct config *c, const char *name);
/* What a user calls a node: its name, or else its number. */
const struct config_node *config_node_called(const struct config *c, const char *word);
/* Can a node be called so? Not "home": for goto that is where a process was born. */
bool config_node_name_is_good(const char *name);
const struct config_fs *config_fs_by_id(const struct config *c, uint32_t id);
const struct config_fs *config_fs_by_name(const struct config *c, const char *name);
/* NULL: it is one of our own, or there is none. */
const struct config_shared *config_shared_by_fs(const struct config *c, uint32_t fs);
bool config_fs_in_sync(const struct config_fs *fs, uint32_t node);
bool config_fs_is_member(const struct config_fs *fs, uint32_t node);

/* Whether it shares its links and disks with spread data, which can fill them. */
static inline bool config_fs_is_bulk(const struct config_fs *fs)
{
	return fs->is_data || fs->spread == SPREAD_ON;
}
/* Is the copy of that member about to go, because it was asked to or because its node shall have none? */
bool config_fs_is_leaving(const struct config *c, const struct config_fs *fs, uint32_t node);
/* Of a member, in one word: "serves", "in-sync", "copying", "behind" (there is no server to copy from) or "down". */
const char *config_fs_copy_state(const struct config *c, const struct config_fs *fs, uint32_t node);
/* May that node be given copies? */
bool config_node_stores(const struct config *c, uint32_t node);
/* So many may, of those that have ever been up. */
size_t config_nr_stores(const struct config *c);
/* An id that was given out and is not there any more. */
bool config_fs_was_destroyed(const struct config *c, uint32_t id);
const char *node_use_name(enum node_use use);
const char *node_state_name(enum node_state s);
bool node_state_may_follow(enum node_state from, enum node_state to);
/* An id that was given out and is not there any more. One that C is too old to know is not: ids only grow. */
bool config_node_was_removed(const struct config *c, uint32_t id);
bool config_key_is_known(const struct config_node *n);
/* NULL: C does not have it. */
const uint8_t *config_key_of(const struct config *c, uint32_t node);
/*
 * Whether the one who has proved to be NODE, with the public key of that SHA-256, belongs to the cluster: 0; -EKEYREVOKED: the
 * node was removed; -EKEYREJECTED: it has another key; -EAGAIN: the configuration does not have it, and may be too old. C may be
 * NULL: there is none yet. cluster/client/doors.h makes an rpc ask this.
 */
int config_gate(const struct config *c, uint32_t node, const uint8_t key[32]);
/* What node_join of this token and key would say at NOW: 0, -EKEYREJECTED: unknown token, -EKEYEXPIRED. */
int config_token_check(const struct config *c, const uint8_t sha256[32], const uint8_t key[32], uint64_t now);
/* Sets the lists from ids in any order, sorted and without doubles; -E2BIG. */
int config_ids_set(uint32_t *ids, size_t *nr_ids, size_t max, const uint32_t *from, size_t nr_from);

/* malloc'ed bytes of the whole configuration, versioned; 0 or -ENOMEM. */
int config_encode(const struct config *c, void **ret_buf, size_t *ret_len);
/* Replaces what SLOT holds, on success only. -EBADMSG for torn bytes, -EPROTONOSUPPORT for a newer format. */
int config_decode(const void *buf, size_t len, const struct config **slot);

/* The commands: numbers, structs (struct cmd_<name>) and codecs expand from commands.def. */
#define F(type, field) wire_##type field;
#define CMD(number, name, fields) \
	struct cmd_##name {       \
		fields            \
	};
#include "cluster/config/commands.def"
#undef CMD
#undef F

enum config_cmd {
#define CMD(number, name, fields) CMD_##name = number,
#include "cluster/config/commands.def"
#undef CMD
};

/* Appends the command (struct cmd_<name>) to W. 0 or -ENOMEM, -EMSGSIZE. */
int config_cmd_encode(struct wire_writer *w, enum config_cmd type, const void *cmd);
/* Decodes a command of TYPE (struct cmd_<name>, strings borrowed from BUF). -EBADMSG: torn, or another type. */
int config_cmd_decode(const void *buf, size_t len, enum config_cmd type, void *ret_cmd);
/* The type of an encoded command, 0 when there is none. */
int config_cmd_type(const void *buf, size_t len);
/*
 * Applies the command of log entry INDEX. Positive or 0: done (commands.def says what a positive result is), C->version
 * is INDEX. Negative errno: refused, C is unchanged; the same on every node. -EBADMSG for a torn command. Only -ENOMEM and
 * -EPROTONOSUPPORT (a level that this version lacks) are this node's own results, so the log cannot be applied beyond them.
 */
int config_apply(struct config *c, const void *cmd, size_t len, uint64_t index);

#endif
