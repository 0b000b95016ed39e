/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The protection of TLS 1.3 records in one direction (RFC 8446, 5.2 to 5.4, 7.2 and 7.3), with
 * OpenSSL's ciphers. It goes from one buffer straight into another, where SSL_write() and
 * SSL_read() would each copy the bytes twice. Pure.
 */
#ifndef CFS_WIRE_TLS_RECORD_H
#define CFS_WIRE_TLS_RECORD_H

#include <openssl/evp.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "wire/codec.h"

enum {
	TLS_SECRET_LEN = 32, /* both of our cipher suites use SHA-256 */
	TLS_IV_LEN = 12,
	TLS_HEADER_LEN = 5,
	TLS_TAG_LEN = 16,
	TLS_OVERHEAD = TLS_HEADER_LEN + 1 + TLS_TAG_LEN, /* the 1 is the type of the content */
	TLS_CONTENT_MAX = 16 << 10,
	TLS_RECORD_MAX = TLS_CONTENT_MAX + TLS_OVERHEAD,
};

enum tls_type { TLS_TYPE_ALERT = 21, TLS_TYPE_HANDSHAKE = 22, TLS_TYPE_DATA = 23 };

struct tls_keys {
	uint8_t secret[TLS_SECRET_LEN]; /* the traffic secret; the user sets it before the start */
	uint8_t iv[TLS_IV_LEN];
	uint64_t sequence;
	EVP_CIPHER_CTX *cipher;
};

/* 0 or -ENOMEM. Release K either way. */
int tls_keys_start(struct tls_keys *k, const EVP_CIPHER *cipher, bool is_sending);
/* Moves on to the next secret, after a KeyUpdate. 0 or -ENOMEM. */
int tls_keys_update(struct tls_keys *k);
void tls_keys_release(struct tls_keys *k);

/* Appends one record to OUT. LEN is at most TLS_CONTENT_MAX. After an error K is useless. */
int tls_record_seal(struct tls_keys *k, enum tls_type type, const void *content, size_t len,
		    struct wire_writer *out);
/* The length of the whole record, from TLS_OVERHEAD to TLS_RECORD_MAX; or -EBADMSG. */
ssize_t tls_record_len(const uint8_t header[TLS_HEADER_LEN]);
/*
 * Checks and decrypts a record of LEN bytes. CONTENT has room for LEN - TLS_OVERHEAD bytes, and may
 * be the place behind the record's header. Returns the length of the content, or -EBADMSG.
 */
ssize_t tls_record_open(struct tls_keys *k, const uint8_t *record, size_t len, uint8_t *content,
			uint8_t *ret_type);

#endif
