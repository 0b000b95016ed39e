/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The PEM files of <state>/tls, for the files of this folder. Blocking.
 *
 * A key and its certificates must change together. So once a key has been replaced, its file also
 * holds the certificates, and node.crt and ca.crt are copies that follow it.
 *
 *   node.key  the key; then its certificate, the CA's, and the succession notes of both
 *   ca.key    the key; then the CA's certificate and notes
 *   ca.crt    the CA's certificate and notes
 */
#ifndef CFS_WIRE_TLS_TLS_FILES_H
#define CFS_WIRE_TLS_TLS_FILES_H

#include "wire/tls/tls_internal.h"

struct tls_keyring {
	EVP_PKEY *key; /* NULL: certificates only */
	STACK_OF(X509) * certs; /* the key's own comes first */
	bool is_one_file;
};

void tls_keyring_release(struct tls_keyring *k);
#define _cleanup_keyring_ __attribute__((cleanup(tls_keyring_release)))

static inline X509 *tls_keyring_cert(const struct tls_keyring *k)
{
	return sk_X509_value(k->certs, 0);
}

/* Of a node's keyring. */
static inline X509 *tls_keyring_ca(const struct tls_keyring *k)
{
	return sk_X509_value(k->certs, 1);
}

/* These add to K, which starts zeroed. -ENOENT, -EKEYREJECTED (unreadable), other -errno. */
int tls_keyring_add(struct tls_keyring *k, X509 *cert);
/* Each wants at least one certificate. */
int tls_keyring_parse_certs(struct tls_keyring *k, const char *pem, size_t len);
int tls_keyring_load_certs(struct tls_keyring *k, const char *dir, const char *file);
/* The key in FILE, and the certificates that follow it, if any. */
int tls_keyring_load_key(struct tls_keyring *k, const char *dir, const char *file);
int tls_keyring_load_node(struct tls_keyring *k, const char *dir);
/* FILE is ca.key, or one that is to become it. -EKEYREJECTED also if it is not that CA's key. */
int tls_keyring_load_ca(struct tls_keyring *k, const char *dir, const char *file);

/* PEM, malloc'ed. */
int tls_keyring_format(const struct tls_keyring *k, char **ret_pem);
/* Atomic. A file that is already so stays untouched. */
int tls_keyring_store(const struct tls_keyring *k, const char *dir, const char *file);

#endif
