/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/tls/tls_files.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/file.h"

int tls_path(const char *dir, const char *file, char ret_path[PATH_MAX])
{
	int n = snprintf(ret_path, PATH_MAX, "%s/%s", dir, file);

	return n < 0 || n >= PATH_MAX ? -ENAMETOOLONG : 0;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): pem_password_cb */
int tls_no_passphrase(char *buf, int size, int rwflag, void *ctx)
{
	(void)buf, (void)size, (void)rwflag, (void)ctx;
	return -1;
}

int tls_key_hash(EVP_PKEY *key, uint8_t ret_sha256[32])
{
	unsigned char *der = NULL;
	int len = i2d_PUBKEY(key, &der);
	bool ok = len > 0 && EVP_Digest(der, (size_t)len, ret_sha256, NULL, EVP_sha256(), NULL);

	OPENSSL_free(der);
	return ok ? 0 : -ENOMEM;
}

int tls_cert_fingerprint(X509 *cert, uint8_t ret_sha256[32])
{
	return X509_digest(cert, EVP_sha256(), ret_sha256, NULL) ? 0 : -ENOMEM;
}

void tls_keyring_release(struct tls_keyring *k)
{
	EVP_PKEY_free(k->key);
	sk_X509_pop_free(k->certs, X509_free);
	ERR_clear_error();
}

int tls_keyring_add(struct tls_keyring *k, X509 *cert)
{
	if (!k->certs)
		k->certs = sk_X509_new_null();
	return k->certs && cert && X509_add_cert(k->certs, cert, X509_ADD_FLAG_UP_REF) ? 0 :
											 -ENOMEM;
}

/* Their number, or -ENOMEM. */
static int parse_certs(struct tls_keyring *k, const char *pem, size_t len)
{
	BIO *text = BIO_new_mem_buf(pem, (int)len);
	int r = text ? 0 : -ENOMEM;
	X509 *cert;

	while (r >= 0 && (cert = PEM_read_bio_X509(text, NULL, tls_no_passphrase, NULL))) {
		r = tls_keyring_add(k, cert) ?: r + 1;
		X509_free(cert);
	}
	BIO_free(text);
	return r;
}

int tls_keyring_parse_certs(struct tls_keyring *k, const char *pem, size_t len)
{
	int r = len && len <= TLS_PEM_MAX ? parse_certs(k, pem, len) : 0;

	return r > 0 ? 0 : r ?: -EKEYREJECTED;
}

static int load_text(const char *dir, const char *file, char **ret_pem, size_t *ret_len)
{
	int r = file_load(dir, file, TLS_PEM_MAX, ret_pem, ret_len);

	return r == -EFBIG ? -EKEYREJECTED : r;
}

int tls_keyring_load_certs(struct tls_keyring *k, const char *dir, const char *file)
{
	_cleanup_free_ char *pem = NULL;
	size_t len;

	return load_text(dir, file, &pem, &len) ?: tls_keyring_parse_certs(k, pem, len);
}

int tls_keyring_load_key(struct tls_keyring *k, const char *dir, const char *file)
{
	_cleanup_free_ char *pem = NULL;
	size_t len;
	BIO *text;
	int r = load_text(dir, file, &pem, &len);

	if (r < 0)
		return r;
	text = BIO_new_mem_buf(pem, (int)len);
	k->key = text ? PEM_read_bio_PrivateKey(text, NULL, tls_no_passphrase, NULL) : NULL;
	BIO_free(text);
	r = k->key ? parse_certs(k, pem, len) : -EKEYREJECTED;
	OPENSSL_cleanse(pem, len);
	k->is_one_file = r > 0;
	return r < 0 ? r : 0;
}

int tls_keyring_load_node(struct tls_keyring *k, const char *dir)
{
	int r = tls_keyring_load_key(k, dir, "node.key");

	if (!r && !k->is_one_file)
		r = tls_keyring_load_certs(k, dir, "node.crt") ?:
			    tls_keyring_load_certs(k, dir, "ca.crt");
	return r ?: tls_keyring_ca(k) ? 0 : -EKEYREJECTED;
}

int tls_keyring_load_ca(struct tls_keyring *k, const char *dir, const char *file)
{
	int r = tls_keyring_load_key(k, dir, file);

	if (!r && !k->is_one_file)
		r = tls_keyring_load_certs(k, dir, "ca.crt");
	return r ?: X509_check_private_key(tls_keyring_cert(k), k->key) ? 0 : -EKEYREJECTED;
}

int tls_keyring_format(const struct tls_keyring *k, char **ret_pem)
{
	BIO *text = BIO_new(BIO_s_secmem());
	bool ok = text && (!k->key ||
			   PEM_write_bio_PKCS8PrivateKey(text, k->key, NULL, NULL, 0, NULL, NULL));
	char *bytes, *copy = NULL;

	for (int i = 0; ok && i < sk_X509_num(k->certs); i++)
		ok = PEM_write_bio_X509(text, sk_X509_value(k->certs, i));
	if (ok) {
		long len = BIO_get_mem_data(text, &bytes);

		copy = strndup(bytes, (size_t)len);
	}
	BIO_free(text);
	if (!copy)
		return -ENOMEM;
	*ret_pem = copy;
	return 0;
}

int tls_keyring_store(const struct tls_keyring *k, const char *dir, const char *file)
{
	_cleanup_free_ char *pem = NULL, *old = NULL;
	size_t len;
	int r = tls_keyring_format(k, &pem);

	if (r < 0 || (load_text(dir, file, &old, &len) == 0 && !strcmp(old, pem)))
		return r;
	return file_replace(dir, file, pem, strlen(pem), k->key ? 0600 : 0644);
}
