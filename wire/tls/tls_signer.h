/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Signatures with a node's key that travel with the public key instead of a certificate. Like a
 * new connection it follows a replaced key (tls_identity_reload()), and it suits a loop's thread.
 */
#ifndef CFS_WIRE_TLS_TLS_SIGNER_H
#define CFS_WIRE_TLS_TLS_SIGNER_H

#include "wire/codec.h"
#include "wire/tls/tls.h"

struct tls_signer;

/* ID is borrowed. 0 or -ENOMEM. */
int tls_signer_new(struct tls_identity *id, struct tls_signer **ret_signer);
void tls_signer_free(struct tls_signer *s);
/* The results are borrowed until the next call. 0 or -EIO. */
int tls_signer_sign(struct tls_signer *s, struct wire_blob data, struct wire_blob *ret_key,
		    struct wire_blob *ret_signature);
/* True if KEY has the hash KEY_SHA256, and has made SIGNATURE of DATA. */
bool tls_signer_verify(struct tls_signer *s, struct wire_blob data, const uint8_t key_sha256[32],
		       struct wire_blob key, struct wire_blob signature);

#endif
