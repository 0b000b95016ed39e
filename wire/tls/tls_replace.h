/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Replaces the node's key and the CA in a directory. Each change is one rename, so a crash leaves
 * the old state or the new one. All that takes DIR blocks, and returns 0 or -errno.
 */
#ifndef CFS_WIRE_TLS_TLS_REPLACE_H
#define CFS_WIRE_TLS_TLS_REPLACE_H

#include "wire/codec.h"
#include "wire/former_keys.h"

/* Keys by the SHA-256 of their public half, CAs by that of their certificate. */
struct tls_summary {
	uint8_t key[32];
	struct former_keys former;
	uint8_t ca[32]; /* that has certified `key` */
	bool has_ca_key;
	uint8_t ca_of_key[32]; /* that ca.key belongs to */
};

int tls_summary_load(const char *dir, struct tls_summary *ret_summary);

/* A key that waits in memory for its certificate. NULL: no memory. */
struct tls_new_key *tls_new_key_new(void);
void tls_new_key_free(struct tls_new_key *k);
/* Its signing request, in PEM; borrowed. */
const char *tls_new_key_request(const struct tls_new_key *k);
/*
 * K becomes the node's key. CERT and CA are the results of tls_ca_issue().
 * -ESTALE: the CA is not WANTED_CA. -EKEYREJECTED: CERT is not that CA's for K and this node.
 */
int tls_new_key_install(const struct tls_new_key *k, const char *dir, struct wire_blob cert,
			struct wire_blob ca, const uint8_t wanted_ca[32]);
/* Lets node.crt and ca.crt follow node.key, in case tls_new_key_install() was interrupted. */
int tls_copies_update(const char *dir);
/* The opposite, after a join or a recovery has written those two for the existing key. */
int tls_copies_adopt(const char *dir);

/* Makes a successor to ca.key, as candidate for the cluster's CA number SERIAL, unless it exists.
 */
int tls_candidate_create(const char *dir, uint32_t serial, const char *cluster_name,
			 uint8_t ret_ca[32]);
/* That candidate, if there is one, becomes ca.key if it is CHOSEN, and is deleted otherwise. */
int tls_candidate_settle(const char *dir, uint32_t serial, const uint8_t chosen[32]);

#endif
