/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A BIO of our own stands between OpenSSL and the buffers: reads come from the bytes lent by the transport, writes are
 * appended to its output, so that no bytes wait in queues of OpenSSL's. That is only for the handshake. Then the stream takes the
 * traffic secrets, as kernel TLS would, and makes and opens the records itself (tls_record.h).
 *
 * SSL_get_error(3) wants the thread's error queue empty beforehand; emptying it costs more than a short read, looking
 * into it does not.
 */
#include "wire/tls/tls_stream.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "wire/tls/tls_internal.h"
#include "wire/tls/tls_record.h"
#include "wire/tls/tls_succession.h"

enum { KEY_UPDATE_LEN = 5 };
/* RFC 8446, 5.5 allows AES-GCM 2^24.5 full records under one key. */
enum { RECORDS_PER_KEY = 1 << 24 };

struct tls_stream {
	SSL *ssl;
	const uint8_t *in; /* borrowed */
	size_t in_len;
	struct wire_writer *out; /* borrowed */
	const char *reason;
	int err; /* has ended the stream after the handshake */
	struct tls_keys sending, receiving;
	uint64_t records_per_key;
	unsigned nr_secrets;
	/* A record that came in pieces, or whose content did not fit the reader's buffer. NULL during the handshake. */
	uint8_t *record;
	size_t nr_gathered;	 /* bytes of an incomplete record */
	struct wire_blob unread; /* content, in `record` */
};

static int bio_read(BIO *bio, char *buf, size_t len, size_t *ret_n)
{
	struct tls_stream *s = BIO_get_data(bio);
	size_t n = len < s->in_len ? len : s->in_len;

	BIO_clear_retry_flags(bio);
	if (!n) {
		BIO_set_retry_read(bio);
		return 0;
	}
	memcpy(buf, s->in, n);
	s->in += n;
	s->in_len -= n;
	*ret_n = n;
	return 1;
}

static int bio_write(BIO *bio, const char *buf, size_t len, size_t *ret_n)
{
	struct tls_stream *s = BIO_get_data(bio);
	uint8_t *p = wire_reserve(s->out, len);

	BIO_clear_retry_flags(bio);
	if (!p)
		return 0;
	memcpy(p, buf, len);
	*ret_n = len;
	return 1;
}

static long bio_ctrl(BIO *bio, int cmd, long num, void *ptr)
{
	(void)bio, (void)num, (void)ptr;
	return cmd == BIO_CTRL_FLUSH;
}

BIO_METHOD *tls_stream_bio_method(void)
{
	BIO_METHOD *m = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "cfs stream");

	if (m && BIO_meth_set_read_ex(m, bio_read) && BIO_meth_set_write_ex(m, bio_write) &&
	    BIO_meth_set_ctrl(m, bio_ctrl))
		return m;
	BIO_meth_free(m);
	return NULL;
}

int tls_stream_new(struct tls_identity *id, bool server, struct wire_writer *out, struct tls_stream **ret_s)
{
	struct tls_stream *s = calloc(1, sizeof(*s));
	BIO *bio = NULL;

	if (!s)
		return -ENOMEM;
	s->out = out;
	s->records_per_key = RECORDS_PER_KEY;
	s->ssl = tls_identity_new_ssl(id);
	if (s->ssl)
		bio = BIO_new(tls_identity_bio(id));
	if (!bio) {
		tls_stream_free(s);
		return -ENOMEM;
	}
	BIO_set_data(bio, s);
	BIO_set_init(bio, 1);
	SSL_set_bio(s->ssl, bio, bio);
	if (server)
		SSL_set_accept_state(s->ssl);
	else
		SSL_set_connect_state(s->ssl);
	*ret_s = s;
	return 0;
}

void tls_stream_free(struct tls_stream *s)
{
	if (!s)
		return;
	SSL_free(s->ssl);
	tls_keys_release(&s->sending);
	tls_keys_release(&s->receiving);
	free(s->record);
	free(s);
}

void tls_stream_set_output(struct tls_stream *s, struct wire_writer *out)
{
	s->out = out;
}

void tls_stream_set_records_per_key(struct tls_stream *s, uint64_t nr)
{
	s->records_per_key = nr;
}

void tls_stream_lend(struct tls_stream *s, const uint8_t *bytes, size_t len)
{
	assert(!s->in_len);
	s->in = bytes;
	s->in_len = len;
}

/* The other end refused us: the alert it sent says why (RFC 8446, 6.2). */
static int alert_errno(int reason)
{
	switch (reason) {
	case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
		return -EKEYREVOKED;
	case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
	case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
	case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
	case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
	case SSL_R_TLSV1_ALERT_ACCESS_DENIED:
	case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
	case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
		return -EKEYREJECTED;
	default:
		return 0;
	}
}

/* What OpenSSL has to say -> errno; OTHERWISE when it is neither side's certificate. */
static int failure(struct tls_stream *s, int ssl_error, int otherwise)
{
	unsigned long e = ERR_peek_last_error();
	long verify = SSL_get_verify_result(s->ssl);
	int r = otherwise;

	if (ssl_error == SSL_ERROR_ZERO_RETURN) {
		s->reason = "closed by the other end";
		return -ECONNRESET;
	}
	s->reason = ERR_reason_error_string(e);
	if (verify != X509_V_OK) {
		s->reason = X509_verify_cert_error_string(verify);
		r = tls_verify_errno(verify);
	} else if (s->out->err) {
		s->reason = "no memory";
		r = s->out->err;
	} else if (alert_errno(ERR_GET_REASON(e))) {
		r = alert_errno(ERR_GET_REASON(e));
	}
	ERR_clear_error();
	return r;
}

static void forget_errors(void)
{
	if (ERR_peek_error())
		ERR_clear_error();
}

void tls_stream_note_secret(const SSL *ssl, const char *line)
{
	static const char client[] = "CLIENT_TRAFFIC_SECRET_0 ", server[] = "SERVER_TRAFFIC_SECRET_0 ";
	struct tls_stream *s = BIO_get_data(SSL_get_rbio(ssl));
	bool is_server = !strncmp(line, server, strlen(server));
	struct tls_keys *k = is_server == SSL_is_server(ssl) ? &s->sending : &s->receiving;
	size_t len;

	if (!is_server && strncmp(line, client, strlen(client)) != 0)
		return;
	if (OPENSSL_hexstr2buf_ex(k->secret, sizeof(k->secret), &len, strrchr(line, ' ') + 1, 0) && len == sizeof(k->secret))
		s->nr_secrets++;
}

/* Both sequences start at 0, because OpenSSL sends no tickets here and does not read ahead. */
static int take_over(struct tls_stream *s)
{
	const EVP_CIPHER *cipher = EVP_get_cipherbynid(SSL_CIPHER_get_cipher_nid(SSL_get_current_cipher(s->ssl)));

	s->reason = "the handshake has left no usable keys";
	if (s->nr_secrets != 2 || !cipher || SSL_has_pending(s->ssl))
		return -EPROTO;
	s->reason = "no memory";
	if (tls_keys_start(&s->sending, cipher, true) < 0 || tls_keys_start(&s->receiving, cipher, false) < 0)
		return -ENOMEM;
	SSL_free_buffers(s->ssl);
	s->record = malloc(TLS_RECORD_MAX);
	if (!s->record)
		return -ENOMEM;
	s->reason = NULL;
	return 0;
}

int tls_stream_handshake(struct tls_stream *s)
{
	int r, e;

	if (s->record || s->err)
		return s->err ?: 1;
	forget_errors();
	r = SSL_do_handshake(s->ssl);
	if (r == 1) {
		s->err = take_over(s);
		return s->err ?: 1;
	}
	e = SSL_get_error(s->ssl, r);
	return e == SSL_ERROR_WANT_READ ? 0 : failure(s, e, -EPROTO);
}

/* ---- after the handshake ---- */

static int fail(struct tls_stream *s, int err, const char *reason)
{
	s->reason = reason;
	return s->err = err;
}

static int send_record(struct tls_stream *s, enum tls_type type, const void *content, size_t len)
{
	int r = tls_record_seal(&s->sending, type, content, len, s->out);

	return r < 0 ? fail(s, r, r == -ENOMEM ? "no memory" : "the cipher has failed") : 0;
}

static int refuse(struct tls_stream *s, uint8_t alert, const char *reason)
{
	send_record(s, TLS_TYPE_ALERT, (uint8_t[]){ SSL3_AL_FATAL, alert }, 2);
	return fail(s, -EBADMSG, reason);
}

/* A client learns only now that the server has refused its certificate. */
static int take_alert(struct tls_stream *s, uint8_t alert)
{
	int reason = SSL_AD_REASON_OFFSET + alert;

	if (alert == SSL_AD_CLOSE_NOTIFY)
		return fail(s, -ECONNRESET, "closed by the other end");
	return fail(s, alert_errno(reason) ?: -EBADMSG, ERR_reason_error_string(ERR_PACK(ERR_LIB_SSL, 0, reason)));
}

/* It asks for no update in return, because each end counts its own records. */
static int send_key_update(struct tls_stream *s)
{
	static const uint8_t update[KEY_UPDATE_LEN] = { SSL3_MT_KEY_UPDATE, 0, 0, 1, SSL_KEY_UPDATE_NOT_REQUESTED };

	if (send_record(s, TLS_TYPE_HANDSHAKE, update, sizeof(update)) < 0)
		return s->err;
	return tls_keys_update(&s->sending) < 0 ? fail(s, -ENOMEM, "no memory") : 0;
}

static int take_key_update(struct tls_stream *s, bool is_requested)
{
	if (is_requested && send_key_update(s) < 0)
		return s->err;
	return tls_keys_update(&s->receiving) < 0 ? fail(s, -ENOMEM, "no memory") : 0;
}

/* Content that is not data. Nobody resumes a session, so a server's tickets are dropped. */
static int take_message(struct tls_stream *s, uint8_t type, const uint8_t *p, size_t len)
{
	static const uint8_t key_update[] = { SSL3_MT_KEY_UPDATE, 0, 0, 1 };

	if (type == TLS_TYPE_ALERT && len == 2)
		return take_alert(s, p[1]);
	if (type == TLS_TYPE_HANDSHAKE && len == KEY_UPDATE_LEN && !memcmp(p, key_update, sizeof(key_update)) &&
	    p[len - 1] <= SSL_KEY_UPDATE_REQUESTED)
		return take_key_update(s, p[len - 1]);
	if (type == TLS_TYPE_HANDSHAKE && len && p[0] == SSL3_MT_NEWSESSION_TICKET && !SSL_is_server(s->ssl))
		return 0;
	return refuse(s, SSL_AD_UNEXPECTED_MESSAGE, "unexpected message");
}

static const uint8_t *take_lent(struct tls_stream *s, size_t len)
{
	s->in += len;
	s->in_len -= len;
	return s->in - len;
}

/* True: `record` has LEN bytes or more. */
static bool gather(struct tls_stream *s, size_t len)
{
	size_t n = len > s->nr_gathered ? MIN(len - s->nr_gathered, s->in_len) : 0;

	if (n)
		memcpy(s->record + s->nr_gathered, take_lent(s, n), n);
	s->nr_gathered += n;
	return s->nr_gathered >= len;
}

/* Returns its length; 0: it is incomplete; or -EBADMSG. */
static ssize_t next_record(struct tls_stream *s, const uint8_t **ret_record)
{
	ssize_t len = !s->nr_gathered && s->in_len >= TLS_HEADER_LEN ? tls_record_len(s->in) : 0;

	if (len > 0 && (size_t)len <= s->in_len) {
		*ret_record = take_lent(s, (size_t)len);
		return len;
	}
	len = gather(s, TLS_HEADER_LEN) ? tls_record_len(s->record) : 0;
	if (len <= 0 || !gather(s, (size_t)len))
		return MIN(len, 0);
	s->nr_gathered = 0;
	*ret_record = s->record;
	return len;
}

/* Returns how much data it has put into BUF, or -errno. Data that may not fit goes to `unread`. */
static ssize_t open_record(struct tls_stream *s, const uint8_t *record, size_t record_len, uint8_t *buf, size_t len)
{
	uint8_t type, *to = record_len - TLS_OVERHEAD <= len ? buf : s->record + TLS_HEADER_LEN;
	ssize_t n = tls_record_open(&s->receiving, record, record_len, to, &type);

	if (n < 0)
		return refuse(s, SSL_AD_BAD_RECORD_MAC, "decryption failed or bad record mac");
	if (type != TLS_TYPE_DATA)
		return take_message(s, type, to, (size_t)n);
	if (to == buf)
		return n;
	s->unread = (struct wire_blob){ to, (uint32_t)n };
	return 0;
}

ssize_t tls_stream_read(struct tls_stream *s, void *buf, size_t len)
{
	assert(s->record || s->err);
	while (!s->err && !s->unread.len) {
		const uint8_t *record = NULL;
		ssize_t n = next_record(s, &record);

		if (n <= 0)
			return n ? refuse(s, SSL_AD_DECODE_ERROR, "not a TLS record") : 0;
		n = open_record(s, record, (size_t)n, buf, len);
		if (n)
			return n;
	}
	if (s->err)
		return s->err;
	len = MIN(len, s->unread.len);
	memcpy(buf, s->unread.p, len);
	s->unread = (struct wire_blob){ (const uint8_t *)s->unread.p + len, s->unread.len - (uint32_t)len };
	return (ssize_t)len;
}

int tls_stream_write(struct tls_stream *s, const void *buf, size_t len)
{
	assert(s->record || s->err);
	for (size_t done = 0; !s->err && done < len; done += TLS_CONTENT_MAX) {
		if (s->sending.sequence >= s->records_per_key && send_key_update(s) < 0)
			break;
		send_record(s, TLS_TYPE_DATA, (const uint8_t *)buf + done, MIN(len - done, TLS_CONTENT_MAX));
	}
	return s->err;
}

uint32_t tls_cert_node(X509 *cert)
{
	X509_NAME *name = X509_get_subject_name(cert);
	int at = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
	const ASN1_STRING *cn;
	uint64_t id = 0;

	if (at < 0)
		return 0;
	cn = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at));
	for (int i = 0; i < ASN1_STRING_length(cn); i++) {
		unsigned char c = ASN1_STRING_get0_data(cn)[i];

		if (c < '0' || c > '9')
			return 0;
		id = id * 10 + (uint64_t)(c - '0');
		if (id > UINT32_MAX)
			return 0;
	}
	return (uint32_t)id;
}

uint32_t tls_stream_peer_node(const struct tls_stream *s, uint8_t ret_key[32])
{
	X509 *cert = SSL_get0_peer_certificate(s->ssl);

	return cert && tls_key_hash(X509_get0_pubkey(cert), ret_key) == 0 ? tls_cert_node(cert) : 0;
}

void tls_stream_peer_former_keys(const struct tls_stream *s, struct former_keys *ret_former)
{
	X509 *cert = SSL_get0_peer_certificate(s->ssl);

	ret_former->nr = 0;
	if (cert)
		tls_succession_keys(SSL_get_peer_cert_chain(s->ssl), cert, ret_former);
}

bool tls_stream_binding(const struct tls_stream *s, uint8_t ret_binding[32])
{
	static const char label[] = "EXPORTER-Channel-Binding";

	return SSL_export_keying_material(s->ssl, ret_binding, 32, label, strlen(label), NULL, 0, 0) == 1;
}

const char *tls_stream_reason(const struct tls_stream *s)
{
	return s->reason ? s->reason : "unknown";
}
