/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/seal.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <string.h>

static const uint8_t MAGIC[] = { 'C', 'F', 'S', '1' };
static const uint8_t MAGIC_COMPRESSED[sizeof(MAGIC)] = { 'C', 'F', 'S', '2' };

static int run_cipher(const uint8_t key[TIER_KEY_LEN], const char *name, uint8_t *buf, size_t len,
		      bool encrypts)
{
	uint8_t own_key[32], *bytes = buf + SEAL_HEAD, *tag = buf + len - SEAL_TAG;
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	int r = -ENOMEM, n;

	if (ctx &&
	    HMAC(EVP_sha256(), key, TIER_KEY_LEN, (const uint8_t *)name, strlen(name), own_key,
		 NULL) &&
	    EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, own_key, buf + sizeof(MAGIC),
			      encrypts) &&
	    EVP_CipherUpdate(ctx, NULL, &n, buf, sizeof(MAGIC)) &&
	    EVP_CipherUpdate(ctx, bytes, &n, bytes, (int)(tag - bytes)) &&
	    (encrypts || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, SEAL_TAG, tag) > 0))
		r = EVP_CipherFinal_ex(ctx, tag, &n) > 0 ? 0 : -EIO;
	if (!r && encrypts && EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, SEAL_TAG, tag) <= 0)
		r = -ENOMEM;
	EVP_CIPHER_CTX_free(ctx);
	return r;
}

int seal_close(const uint8_t key[TIER_KEY_LEN], const char *name, uint8_t *buf, size_t len,
	       bool is_compressed)
{
	memcpy(buf, is_compressed ? MAGIC_COMPRESSED : MAGIC, sizeof(MAGIC));
	if (RAND_bytes(buf + sizeof(MAGIC), SEAL_HEAD - sizeof(MAGIC)) != 1)
		return -EAGAIN;
	return run_cipher(key, name, buf, len, true);
}

int seal_open(const uint8_t key[TIER_KEY_LEN], const char *name, uint8_t *buf, size_t len)
{
	const int r = len < SEAL_OVERHEAD ? -EIO : run_cipher(key, name, buf, len, false);

	return r < 0 ? r : !memcmp(buf, MAGIC_COMPRESSED, sizeof(MAGIC));
}
