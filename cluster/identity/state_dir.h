/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The files of the state directory that say who this node is and where the cluster is, for the daemon and for every
 * program beside it (mounts, commands). Blocking file access.
 *
 *   node     identity, JSON: {"format":1,"cluster":"<16 hex digits>","cluster_name":..,"id":..,"name":..,"host":..,"other_hosts":..,"port":..,
 *            "pid_bits":..,"version":..,"voters":[{"id":..,"host":..,"port":..,"key":"<64 hex digits>"}]}: who votes, as the last known configuration says
 *   config   the last known configuration (config_encode), written whole and renamed
 *   config.learned  the same, as a mount or a command has heard it while no cfsd ran here; the
 *            newer of the two counts. Its writers hold config.lock.
 *   peer     own_address.h
 *   tls/     wire/tls/tls.h
 *   cluster/ raft_store.h
 */
#ifndef CFS_CLUSTER_STATE_DIR_H
#define CFS_CLUSTER_STATE_DIR_H

#include "cluster/config/config.h"

#define STATE_DIR_DEFAULT "/var/lib/cfs"
#define STATE_DIR_ENV "CFS_STATE_DIR"
#define CLUSTER_PORT_DEFAULT 7480

enum { NODE_VOTERS_MAX = 7 };

/* Somebody to ask when the configuration cannot be read. */
struct node_voter {
	uint32_t id;
	char host[CONFIG_ADDRESS_MAX];
	uint16_t port;
	uint8_t key[32]; /* as in struct config_node */
};

struct node_identity {
	uint64_t cluster_id;
	uint32_t id;
	char cluster_name[CONFIG_NAME_MAX];
	char name[CONFIG_NAME_MAX];
	char host[CONFIG_ADDRESS_MAX]; /* numeric; where this node listens and is reached */
	char other_hosts[OTHER_HOSTS_SIZE]; /* and there too (host_list.h) */
	uint16_t port;		       /* base port */
	uint8_t pid_bits; /* the cluster's (cluster/local/cpid.h); 0 is stored as CPID_BITS_ALL */
	unsigned level;	  /* the cluster's, stored as the file's format; 0 is stored as LEVEL_FIRST */
	uint8_t spread; /* for state_dir_init(): enum spread_mode of the root filesystem */
	uint64_t version; /* of the configuration by which they vote: */
	struct node_voter voters[NODE_VOTERS_MAX];
	size_t nr_voters;
};

/* GIVEN (may be NULL), else the environment's CFS_STATE_DIR, else the default. */
const char *state_dir_choose(const char *given);

/* Makes the directory when it is missing, and root's alone: a lock that anybody takes on a file in it would keep cfsd from
   starting. 0 or -errno. */
int state_dir_make(const char *state_dir);

/* -ENOENT: neither init nor join was done; -EPROTONOSUPPORT: of a newer version; -EBADMSG: damaged. */
int node_identity_load(const char *state_dir, struct node_identity *ret_id);
int node_identity_store(const char *state_dir, const struct node_identity *id);
/* The newer of `config` and `config.learned`; errors are those of `config`.
   As config_decode(). -ENOENT: none yet. -EBADMSG, -EPROTONOSUPPORT. */
int config_file_load(const char *state_dir, const struct config **slot);
int config_file_store(const char *state_dir, const struct config *c);
/* The same, and `node` is told C's voters, its level and this node's name when they have changed. */
int config_keep(const char *state_dir, const struct config *c);
/*
 * For programs other than cfsd: remembers C, which they believe (voices.h), unless a configuration
 * as new is on file. Safe beside a running cfsd and each other. 0 or -errno; -EWOULDBLOCK: another
 * writer does not finish; -ESTALE: the directory belongs to another cluster by now.
 */
int config_learn(const char *state_dir, const struct config *c);
/*
 * What to begin with: the configuration on file or, when that cannot be used, one that has only the voters that ID knows and
 * this node, to ask them. It is just older than the one they are of: what the log goes through before that must not replace
 * it, for the voters would refuse each other. 0, or why the file cannot be used. Only without memory SLOT stays as it was.
 */
int config_recall(const char *state_dir, const struct node_identity *id, const struct config **slot);
/* ID's voters and level become C's. True: they were others. */
bool node_identity_set_voters(struct node_identity *id, const struct config *c);

/*
 * Makes the state of the first node of a new cluster in STATE_DIR (made when missing): identity, CA and certificate,
 * log. The cluster starts at ID->level. ID->id must be 1; ID->cluster_id 0 is replaced by a random one.
 * -EEXIST: the directory is in use; -EPROTONOSUPPORT: by a newer version.
 */
int state_dir_init(const char *state_dir, struct node_identity *id);
/*
 * Makes the state of a node that joins, by asking the nodes that the token names, the one at HOST:PORT first. ID's name, host and port say who wants to join; the rest is filled in. Blocks up to TIMEOUT_MS.
 * -EBADMSG: TOKEN is not one; -EKEYREJECTED: wrong token, or another cluster's; -EKEYEXPIRED: used or too old; -EEXIST:
 * the directory is in use; -ENOTUNIQ: the name is taken; -EADDRINUSE: the address is; -EPROTONOSUPPORT; -ETIMEDOUT, -ECONNREFUSED, -EHOSTUNREACH.
 */
int state_dir_join(const char *state_dir, const char *host, uint16_t port, const char *token, struct node_identity *id,
		   uint32_t timeout_ms);
/* 0 when STATE_DIR can be used for a new node; -EEXIST, -EPROTONOSUPPORT as above. */
int state_dir_is_free(const char *state_dir);

#endif
