/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Replacing the keys of nodes and of the CA. Pure. An administrator only marks a key as due. Its
 * holder makes the new one and records it, and from then on the old one is refused.
 */
#ifndef CFS_CLUSTER_CONFIG_KEYS_H
#define CFS_CLUSTER_CONFIG_KEYS_H

#include "cluster/config/config.h"
#include "wire/tls/tls_replace.h"

#define CONFIG_KEYS_LEVEL 9u

/* Disk and wire format. */
enum key_state {
	KEY_CURRENT = 0,
	KEY_DUE = 1,
	KEY_LEAKED = 2, /* due, and what it has signed will not count */
};

/* Of all nodes together, so that the configuration fits into a message. The oldest go first. */
enum { CONFIG_FORMER_KEYS_MAX = 65536 };

/* A replaced key, whose checkpoints stay valid. Node 0: the fingerprint of a former CA. */
struct config_former_key {
	uint32_t node;
	uint8_t sha256[32];
};

const char *key_state_name(enum key_state state);
bool config_key_is_former(const struct config *c, uint32_t node, const uint8_t sha256[32]);
/* The fingerprint of the cluster's CA. C has none until the CA is replaced, so that is OWN's. */
const uint8_t *config_ca(const struct config *c, const struct tls_summary *own);
/* Whether OWN has the key of that CA. */
bool config_ca_key_is_held(const struct config *c, const struct tls_summary *own);

enum key_step {
	KEY_STEP_NONE,
	KEY_STEP_REPLACE, /* make a new key */
	KEY_STEP_RECORD, /* propose key_record */
};

/* What NODE has to do next about its key, if its files are as OWN says. */
enum key_step config_key_step(const struct config *c, uint32_t node, const struct tls_summary *own);
/* The command for KEY_STEP_RECORD. It borrows from C and OWN. */
struct cmd_key_record config_key_record(const struct config *c, uint32_t node,
					const struct tls_summary *own);
/* How many turns come before that of NODE, so that not all nodes ask the voters at once. */
unsigned config_key_turn(const struct config *c, uint32_t node);

/* Forgets the former keys of nodes that are gone. */
void config_keys_prune(struct config *c);
bool config_keys_are_used(const struct config *c);
void config_keys_put(struct wire_writer *w, const struct config *c);
int config_keys_get(struct wire_reader *r, struct config *c);

#endif
