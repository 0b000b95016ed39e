/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Record: u8 23, be16 0x0303, be16 length; encrypted: the content, u8 its type, zeros; the tag. */
#include "wire/tls/tls_record.h"

#include <assert.h>
#include <errno.h>
#include <openssl/core_names.h>
#include <openssl/kdf.h>
#include <string.h>

/* ---- keys ---- */

/* HKDF-Expand-Label without a context. */
static bool expand(const struct tls_keys *k, const char *label, uint8_t *ret_bytes, size_t len)
{
	char digest[] = "SHA256", prefix[] = "tls13 ";
	int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
	const OSSL_PARAM params[] = {
		OSSL_PARAM_int(OSSL_KDF_PARAM_MODE, &mode),
		OSSL_PARAM_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, strlen(digest)),
		OSSL_PARAM_octet_string(OSSL_KDF_PARAM_KEY, (void *)k->secret, sizeof(k->secret)),
		OSSL_PARAM_octet_string(OSSL_KDF_PARAM_PREFIX, prefix, strlen(prefix)),
		OSSL_PARAM_octet_string(OSSL_KDF_PARAM_LABEL, (void *)label, strlen(label)),
		OSSL_PARAM_END,
	};
	EVP_KDF *kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_TLS1_3_KDF, NULL);
	EVP_KDF_CTX *ctx = kdf ? EVP_KDF_CTX_new(kdf) : NULL;
	bool ok = ctx && EVP_KDF_derive(ctx, ret_bytes, len, params) > 0;

	EVP_KDF_CTX_free(ctx);
	EVP_KDF_free(kdf);
	return ok;
}

static int use_secret(struct tls_keys *k)
{
	uint8_t key[EVP_MAX_KEY_LENGTH];
	bool ok = expand(k, "key", key, (size_t)EVP_CIPHER_CTX_get_key_length(k->cipher)) &&
		  expand(k, "iv", k->iv, sizeof(k->iv)) &&
		  EVP_CipherInit_ex(k->cipher, NULL, NULL, key, NULL, -1);

	OPENSSL_cleanse(key, sizeof(key));
	if (!ok)
		return -ENOMEM;
	k->sequence = 0;
	return 0;
}

int tls_keys_start(struct tls_keys *k, const EVP_CIPHER *cipher, bool is_sending)
{
	k->cipher = EVP_CIPHER_CTX_new();
	if (!k->cipher || !EVP_CipherInit_ex(k->cipher, cipher, NULL, NULL, NULL, is_sending))
		return -ENOMEM;
	return use_secret(k);
}

int tls_keys_update(struct tls_keys *k)
{
	uint8_t next[TLS_SECRET_LEN];

	if (!expand(k, "traffic upd", next, sizeof(next)))
		return -ENOMEM;
	memcpy(k->secret, next, sizeof(next));
	OPENSSL_cleanse(next, sizeof(next));
	return use_secret(k);
}

void tls_keys_release(struct tls_keys *k)
{
	EVP_CIPHER_CTX_free(k->cipher);
	OPENSSL_cleanse(k, sizeof(*k));
}

/* ---- records ---- */

static bool transform(struct tls_keys *k, uint8_t *to, const uint8_t *from, size_t len)
{
	int n;

	return !len || EVP_CipherUpdate(k->cipher, to, &n, from, (int)len);
}

/* Each call takes a new nonce, whatever becomes of the record. The header is authenticated. */
static bool begin(struct tls_keys *k, const uint8_t *header)
{
	uint64_t sequence = k->sequence++;
	uint8_t nonce[TLS_IV_LEN];

	memcpy(nonce, k->iv, sizeof(nonce));
	for (size_t i = TLS_IV_LEN; sequence; sequence >>= 8)
		nonce[--i] ^= (uint8_t)sequence;
	return EVP_CipherInit_ex(k->cipher, NULL, NULL, NULL, nonce, -1) &&
	       transform(k, NULL, header, TLS_HEADER_LEN);
}

/* Makes the tag, or checks it. */
static bool finish(struct tls_keys *k)
{
	uint8_t nothing[EVP_MAX_BLOCK_LENGTH];
	int n;

	return EVP_CipherFinal_ex(k->cipher, nothing, &n) > 0;
}

int tls_record_seal(struct tls_keys *k, enum tls_type type, const void *content, size_t len,
		    struct wire_writer *out)
{
	size_t body_len = len + TLS_OVERHEAD - TLS_HEADER_LEN;
	const uint8_t header[] = { TLS_TYPE_DATA, 3, 3, (uint8_t)(body_len >> 8),
				   (uint8_t)body_len };
	uint8_t *p = wire_reserve(out, len + TLS_OVERHEAD);

	assert(len <= TLS_CONTENT_MAX);
	if (!p)
		return out->err;
	memcpy(p, header, sizeof(header));
	p += sizeof(header);
	if (begin(k, header) && transform(k, p, content, len) &&
	    transform(k, p + len, &(uint8_t){ (uint8_t)type }, 1) && finish(k) &&
	    EVP_CIPHER_CTX_ctrl(k->cipher, EVP_CTRL_AEAD_GET_TAG, TLS_TAG_LEN, p + len + 1) > 0)
		return 0;
	out->len -= len + TLS_OVERHEAD;
	return -EPROTO;
}

ssize_t tls_record_len(const uint8_t header[TLS_HEADER_LEN])
{
	ssize_t len = TLS_HEADER_LEN + (header[3] << 8 | header[4]);

	if (header[0] != TLS_TYPE_DATA || header[1] != 3 || header[2] != 3)
		return -EBADMSG;
	return len < TLS_OVERHEAD || len > TLS_RECORD_MAX ? -EBADMSG : len;
}

ssize_t tls_record_open(struct tls_keys *k, const uint8_t *record, size_t len, uint8_t *content,
			uint8_t *ret_type)
{
	const uint8_t *body = record + TLS_HEADER_LEN;
	size_t n = len - TLS_OVERHEAD;
	uint8_t type = 0, *tag = (uint8_t *)body + n + 1;

	assert(len >= TLS_OVERHEAD);
	if (!begin(k, record) || !transform(k, content, body, n) ||
	    !transform(k, &type, body + n, 1) ||
	    EVP_CIPHER_CTX_ctrl(k->cipher, EVP_CTRL_AEAD_SET_TAG, TLS_TAG_LEN, tag) <= 0 ||
	    !finish(k)) {
		OPENSSL_cleanse(content, n);
		return -EBADMSG;
	}
	while (!type && n)
		type = content[--n];
	if (!type)
		return -EBADMSG;
	*ret_type = type;
	return (ssize_t)n;
}
