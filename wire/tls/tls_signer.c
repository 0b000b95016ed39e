/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/tls/tls_signer.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "wire/tls/tls_internal.h"

/* OpenSSL takes longer to parse a key than to verify with it. */
enum { CACHED_KEYS = 8 };

struct tls_signer {
	struct tls_identity *id;
	EVP_PKEY *own; /* that own_public is of */
	unsigned char *own_public;
	int own_public_len;
	uint8_t signature[TLS_SIGNATURE_MAX];
	struct cached_key {
		uint8_t sha256[32];
		EVP_PKEY_CTX *verifier;
	} keys[CACHED_KEYS];
	unsigned next_key;
};

int tls_signer_new(struct tls_identity *id, struct tls_signer **ret_signer)
{
	struct tls_signer *s = calloc(1, sizeof(*s));

	if (!s)
		return -ENOMEM;
	s->id = id;
	*ret_signer = s;
	return 0;
}

void tls_signer_free(struct tls_signer *s)
{
	if (!s)
		return;
	for (size_t i = 0; i < CACHED_KEYS; i++)
		EVP_PKEY_CTX_free(s->keys[i].verifier);
	OPENSSL_free(s->own_public);
	free(s);
}

int tls_signer_sign(struct tls_signer *s, struct wire_blob data, struct wire_blob *ret_key,
		    struct wire_blob *ret_signature)
{
	EVP_PKEY *key = tls_identity_private_key(s->id);
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	size_t len = sizeof(s->signature);
	bool is_signed = ctx && EVP_DigestSignInit(ctx, NULL, EVP_sha256(), NULL, key) == 1 &&
			 EVP_DigestSign(ctx, s->signature, &len, data.p, data.len) == 1;

	if (!s->own_public || key != s->own) {
		OPENSSL_free(s->own_public);
		s->own = key;
		s->own_public = NULL;
		s->own_public_len = i2d_PUBKEY(key, &s->own_public);
	}
	EVP_MD_CTX_free(ctx);
	ERR_clear_error();
	if (!is_signed || s->own_public_len <= 0)
		return -EIO;
	*ret_key = (struct wire_blob){ s->own_public, (uint32_t)s->own_public_len };
	*ret_signature = (struct wire_blob){ s->signature, (uint32_t)len };
	return 0;
}

static EVP_PKEY_CTX *verifier_new(struct wire_blob der)
{
	const unsigned char *p = der.p;
	EVP_PKEY *key = d2i_PUBKEY(NULL, &p, der.len);
	EVP_PKEY_CTX *verifier = key ? EVP_PKEY_CTX_new(key, NULL) : NULL;

	EVP_PKEY_free(key);
	if (verifier && EVP_PKEY_verify_init(verifier) == 1)
		return verifier;
	EVP_PKEY_CTX_free(verifier);
	return NULL;
}

static EVP_PKEY_CTX *verifier_get(struct tls_signer *s, const uint8_t sha256[32],
				  struct wire_blob key)
{
	struct cached_key *k;
	uint8_t actual[32];

	for (k = s->keys; k < s->keys + CACHED_KEYS; k++)
		if (k->verifier && !memcmp(k->sha256, sha256, sizeof(k->sha256)))
			return k->verifier;
	if (!SHA256(key.p, key.len, actual) || memcmp(actual, sha256, sizeof(actual)))
		return NULL;
	k = &s->keys[s->next_key++ % CACHED_KEYS];
	EVP_PKEY_CTX_free(k->verifier);
	memcpy(k->sha256, sha256, sizeof(k->sha256));
	k->verifier = verifier_new(key);
	return k->verifier;
}

bool tls_signer_verify(struct tls_signer *s, struct wire_blob data, const uint8_t key_sha256[32],
		       struct wire_blob key, struct wire_blob signature)
{
	EVP_PKEY_CTX *verifier = verifier_get(s, key_sha256, key);
	uint8_t digest[32];
	bool is_good = verifier && SHA256(data.p, data.len, digest) &&
		       EVP_PKEY_verify(verifier, signature.p, signature.len, digest,
				       sizeof(digest)) == 1;

	ERR_clear_error();
	return is_good;
}
