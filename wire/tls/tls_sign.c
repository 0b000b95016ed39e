/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Signatures of nodes under what they leave on disk for others. Blocking file access, not for a loop's thread. */
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>

#include "wire/tls/tls.h"
#include "wire/tls/tls_files.h"
#include "wire/tls/tls_succession.h"

int tls_sign(const char *dir, const void *data, size_t len, uint8_t ret_signature[TLS_SIGNATURE_MAX], size_t *ret_len,
	     char **ret_cert_pem)
{
	_cleanup_keyring_ struct tls_keyring own = { 0 }, cert = { 0 };
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	int r = ctx ? tls_keyring_load_node(&own, dir) : -ENOMEM;

	*ret_len = TLS_SIGNATURE_MAX;
	if (!r && (EVP_DigestSignInit(ctx, NULL, EVP_sha256(), NULL, own.key) != 1 ||
		   EVP_DigestSign(ctx, ret_signature, ret_len, data, len) != 1))
		r = -EIO;
	EVP_MD_CTX_free(ctx);
	return r ?: tls_keyring_add(&cert, tls_keyring_cert(&own)) ?: tls_keyring_format(&cert, ret_cert_pem);
}

/* By the CA that CA begins with, or by one that it has replaced. */
static bool is_issued_by(X509 *cert, const struct tls_keyring *ca)
{
	X509 *issuers[FORMER_KEYS_MAX + 1] = { tls_keyring_cert(ca) };
	unsigned nr = 1 + tls_succession_notes(ca->certs, issuers[0], issuers + 1);

	for (unsigned i = 0; i < nr; i++)
		if (X509_verify(cert, X509_get0_pubkey(issuers[i])) == 1)
			return true;
	return false;
}

static int check(EVP_PKEY *key, const void *data, size_t len, const uint8_t *signature, size_t signature_len)
{
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	int r = -ENOMEM;

	if (ctx && EVP_DigestVerifyInit(ctx, NULL, EVP_sha256(), NULL, key) == 1)
		r = EVP_DigestVerify(ctx, signature, signature_len, data, len) == 1 ? 0 : -EKEYREJECTED;
	EVP_MD_CTX_free(ctx);
	return r;
}

int tls_check_signature(const char *dir, const char *cert_pem, const void *data, size_t len, const uint8_t *signature,
			size_t signature_len, uint32_t *ret_node, uint8_t ret_key[32])
{
	BIO *text = strlen(cert_pem) <= TLS_PEM_MAX ? BIO_new_mem_buf(cert_pem, -1) : NULL;
	X509 *cert = text ? PEM_read_bio_X509(text, NULL, tls_no_passphrase, NULL) : NULL;
	_cleanup_keyring_ struct tls_keyring ca = { 0 };
	int r = cert ? tls_keyring_load_certs(&ca, dir, "ca.crt") : -EKEYREJECTED;

	if (!r && !is_issued_by(cert, &ca))
		r = -EKEYREJECTED;
	if (!r)
		r = check(X509_get0_pubkey(cert), data, len, signature, signature_len);
	if (!r)
		r = tls_key_hash(X509_get0_pubkey(cert), ret_key);
	if (!r && !(*ret_node = tls_cert_node(cert)))
		r = -EKEYREJECTED;
	ERR_clear_error();
	X509_free(cert);
	BIO_free(text);
	return r;
}
