/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What tls*.c share; nobody else includes it. */
#ifndef CFS_WIRE_TLS_INTERNAL_H
#define CFS_WIRE_TLS_INTERNAL_H

#include <limits.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <stdbool.h>
#include <stdint.h>

enum { TLS_FINGERPRINT_LEN = 32, TLS_PEM_MAX = 65536 };

struct tls_identity;

/* With the node's present key. NULL: no memory. */
SSL *tls_identity_new_ssl(struct tls_identity *id);
/* Both are borrowed for the life of ID. */
BIO_METHOD *tls_identity_bio(const struct tls_identity *id);
EVP_PKEY *tls_identity_private_key(struct tls_identity *id);

/* For tls.c: the method every stream's BIO is made of. NULL: no memory. */
BIO_METHOD *tls_stream_bio_method(void);
/* For tls.c: the key log callback, which is the only way to get the traffic secrets from OpenSSL. */
void tls_stream_note_secret(const SSL *ssl, const char *line);
/* X509_V_ERR_* -> -EKEYREVOKED or -EKEYREJECTED. */
int tls_verify_errno(long verify_result);

/* pem_password_cb: a daemon has nobody to ask for a passphrase. */
int tls_no_passphrase(char *buf, int size, int rwflag, void *ctx);
/* SHA-256 of a public key as certificates have it (SubjectPublicKeyInfo). -ENOMEM. */
int tls_key_hash(EVP_PKEY *key, uint8_t ret_sha256[32]);
int tls_cert_fingerprint(X509 *cert, uint8_t ret_sha256[32]);
/* Whom a certificate names: "CN=<node id>", decimal, nothing else. 0: nobody. */
uint32_t tls_cert_node(X509 *cert);
int tls_path(const char *dir, const char *file, char ret_path[PATH_MAX]);

/* tls_ca.c. A certificate with version, serial, validity and key; a CA's, signed. NULL: no memory. */
X509 *tls_cert_new(EVP_PKEY *pubkey);
X509 *tls_ca_cert_new(EVP_PKEY *key, const char *cluster_name);
/* A signing request: PEM, malloc'ed. */
int tls_request_for(EVP_PKEY *key, char **ret_csr_pem);

#endif
