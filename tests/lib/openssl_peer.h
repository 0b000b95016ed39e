/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Plain OpenSSL at the other end of a tls_stream, connected through memory. */
#ifndef TESTS_LIB_OPENSSL_PEER_H
#define TESTS_LIB_OPENSSL_PEER_H

#include <sys/param.h>

#include "tests/lib/lone_identity.h"
#include "wire/tls/tls_internal.h"
#include "wire/tls/tls_record.h"
#include "wire/tls/tls_stream.h"

static inline SSL_CTX *openssl_context_of(struct tls_identity *id)
{
	SSL *ssl = tls_identity_new_ssl(id);
	SSL_CTX *ctx = SSL_get_SSL_CTX(ssl);

	SSL_free(ssl);
	return ctx;
}

/* Gives the context of THEIRS the certificate and the CA of OURS, and returns it. */
static inline SSL_CTX *openssl_peer_context(struct tls_identity *ours, struct tls_identity *theirs)
{
	SSL_CTX *from = openssl_context_of(ours), *ctx = openssl_context_of(theirs);

	SSL_CTX_set_keylog_callback(ctx, NULL);
	SSL_CTX_set1_cert_store(ctx, SSL_CTX_get_cert_store(from));
	SSL_CTX_use_certificate(ctx, SSL_CTX_get0_certificate(from));
	SSL_CTX_use_PrivateKey(ctx, SSL_CTX_get0_privatekey(from));
	SSL_CTX_clear_chain_certs(ctx);
	return ctx;
}

/* Completes the handshake with OURS, whose output is OUT. */
static inline SSL *openssl_peer_connect(SSL_CTX *ctx, struct tls_stream *ours,
					struct wire_writer *out, bool we_serve, bool uses_chacha)
{
	static uint8_t bytes[TLS_RECORD_MAX];
	SSL *ssl = SSL_new(ctx);
	int state = 0, len;

	SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
	SSL_set_ciphersuites(ssl, uses_chacha ? "TLS_CHACHA20_POLY1305_SHA256" :
						"TLS_AES_128_GCM_SHA256");
	(we_serve ? SSL_set_connect_state : SSL_set_accept_state)(ssl);
	for (int i = 0; i < 4; i++) {
		SSL_do_handshake(ssl);
		len = BIO_read(SSL_get_wbio(ssl), bytes, sizeof(bytes));
		tls_stream_lend(ours, bytes, (size_t)MAX(len, 0));
		state = tls_stream_handshake(ours);
		BIO_write(SSL_get_rbio(ssl), out->buf, (int)out->len);
		out->len = 0;
	}
	if (state != 1 || !SSL_is_init_finished(ssl))
		errx(1, "the handshake has failed: %s", tls_stream_reason(ours));
	return ssl;
}

#endif
