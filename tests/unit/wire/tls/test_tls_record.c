/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Our records against OpenSSL's, which older versions use: in both roles, with both ciphers. */
#include "wire/tls/tls_record.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "tests/lib/openssl_peer.h"
#include "wire/tls/tls_internal.h"
#include "wire/tls/tls_stream.h"

enum { LEN = 3 * TLS_CONTENT_MAX + 77, ROOM = 2 * LEN, NR_VARIANTS = 4 };

static struct tls_identity *id, *their_id;
static struct tls_stream *ours;
static struct wire_writer out;
static SSL_CTX *their_ctx;
static SSL *theirs;
static uint8_t text[LEN], got[ROOM], wire[ROOM];

static void up(void)
{
	id = lone_identity();
	their_id = lone_identity();
	their_ctx = openssl_peer_context(id, their_id);
	for (size_t i = 0; i < LEN; i++)
		text[i] = (uint8_t)(i % 1000 < 500 ? i * 7 >> 2 : 0);
}

static void disconnect(void)
{
	tls_stream_free(ours);
	wire_writer_release(&out);
	SSL_free(theirs);
}

static void down(void)
{
	disconnect();
	tls_identity_free(id);
	tls_identity_free(their_id);
}

TestSuite(tls_record, .init = up, .fini = down, .timeout = 240);

/* Moves what they have sent into `wire`. */
static size_t take_theirs(void)
{
	int n = BIO_read(SSL_get_wbio(theirs), wire, sizeof(wire));

	return (size_t)MAX(n, 0);
}

static void give_ours(void)
{
	BIO_write(SSL_get_rbio(theirs), out.buf, (int)out.len);
	out.len = 0;
}

static void connect_variant(int variant)
{
	bool we_serve = variant & 1;

	disconnect();
	cr_assert_eq(tls_stream_new(id, we_serve, &out, &ours), 0);
	theirs = openssl_peer_connect(their_ctx, ours, &out, we_serve, variant & 2);
}

/* Reads LEN bytes of `wire` in pieces of PIECE, at most MOST at a time. Returns the sum or an
 * error. */
static ssize_t receive(size_t len, size_t piece, size_t most)
{
	size_t nr_got = 0;
	ssize_t n = 0;

	for (size_t at = 0; !n && at < len; at += piece) {
		tls_stream_lend(ours, wire + at, MIN(piece, len - at));
		while ((n = tls_stream_read(ours, got + nr_got, MIN(most, ROOM - nr_got))) > 0)
			nr_got += (size_t)n;
	}
	return n ?: (ssize_t)nr_got;
}

static void they_send(size_t len, size_t piece, size_t most)
{
	cr_assert_eq(SSL_write(theirs, text, (int)len), (int)len);
	memset(got, 0xff, len);
	cr_assert_eq(receive(take_theirs(), piece, most), (ssize_t)len, "%zu, %zu", piece, most);
	cr_assert(!memcmp(got, text, len));
}

static void we_send(size_t len)
{
	cr_assert_eq(tls_stream_write(ours, text, len), 0);
	give_ours();
	for (int at = 0, n; at < (int)len; at += n)
		cr_assert_gt(n = SSL_read(theirs, got + at, ROOM - at), 0);
	cr_assert(!memcmp(got, text, len));
}

Test(tls_record, data_arrives_however_it_is_cut)
{
	static const size_t sizes[] = { 1,
					4,
					5,
					24,
					4096,
					TLS_CONTENT_MAX - 1,
					TLS_CONTENT_MAX,
					TLS_RECORD_MAX - 1,
					TLS_RECORD_MAX,
					TLS_RECORD_MAX + 1,
					LEN };
	enum { NR = sizeof(sizes) / sizeof(*sizes) };

	/* This also takes the sequence numbers beyond one byte. */
	for (int variant = 0; variant < NR_VARIANTS; variant++) {
		connect_variant(variant);
		for (size_t i = 0; i < NR * NR; i++) {
			they_send(LEN, sizes[i / NR], sizes[i % NR]);
			we_send(sizes[i % NR]);
			we_send(LEN);
		}
	}
}

Test(tls_record, padding_is_removed)
{
	for (int variant = 0; variant < NR_VARIANTS; variant++) {
		connect_variant(variant);
		SSL_set_block_padding(theirs, 512);
		for (size_t len = 1; len < 1100; len++)
			they_send(len, ROOM, len % 2 ? len : ROOM);
	}
}

Test(tls_record, keys_are_renewed)
{
	for (int variant = 0; variant < NR_VARIANTS; variant++) {
		connect_variant(variant);
		for (int i = 0; i < 4; i++) {
			cr_assert(SSL_key_update(theirs, i % 2 ? SSL_KEY_UPDATE_REQUESTED :
								 SSL_KEY_UPDATE_NOT_REQUESTED));
			they_send(LEN, ROOM, ROOM);
			cr_assert_eq(out.len > 0, i % 2);
			we_send(LEN);
		}
	}
}

static void count_key_update(int is_sent, int version, int type, const void *message, size_t len,
			     SSL *ssl, void *counter)
{
	(void)version, (void)ssl;
	if (!is_sent && type == SSL3_RT_HANDSHAKE && len &&
	    *(const uint8_t *)message == SSL3_MT_KEY_UPDATE)
		++*(unsigned *)counter;
}

Test(tls_record, the_sender_renews_its_key_at_the_limit)
{
	enum { LIMIT = 3, RECORDS_PER_WRITE = LEN / TLS_CONTENT_MAX + 1 };

	for (int variant = 0; variant < NR_VARIANTS; variant++) {
		unsigned nr_updates = 0;

		connect_variant(variant);
		tls_stream_set_records_per_key(ours, LIMIT);
		SSL_set_msg_callback(theirs, count_key_update);
		SSL_set_msg_callback_arg(theirs, &nr_updates);
		for (unsigned i = 1; i <= 100; i++) {
			we_send(LEN);
			cr_assert_eq(nr_updates, (i * RECORDS_PER_WRITE - 1) / LIMIT);
			they_send(LEN, ROOM, ROOM);
		}
		SSL_set_msg_callback(theirs, NULL);
	}
}

static void assert_refused(size_t len)
{
	memset(got, 0xff, sizeof(got));
	cr_assert_eq(receive(len, ROOM, ROOM), -EBADMSG);
	cr_assert(memcmp(got + 8, text + 8, 8) != 0, "unchecked bytes are left");
	cr_assert_eq(tls_stream_read(ours, got, ROOM), -EBADMSG);
	cr_assert_eq(tls_stream_write(ours, text, 1), -EBADMSG);
	give_ours();
	cr_assert_leq(SSL_read(theirs, got, ROOM), 0);
	cr_assert(SSL_get_shutdown(theirs) & SSL_RECEIVED_SHUTDOWN, "no alert has come");
}

Test(tls_record, every_changed_byte_ends_the_stream)
{
	enum { SHORT = 20 };

	for (int variant = 0; variant < NR_VARIANTS; variant++) {
		for (size_t at = 0; at < SHORT + TLS_OVERHEAD; at++) {
			size_t len;

			connect_variant(variant);
			SSL_write(theirs, text, SHORT);
			SSL_write(theirs, text, LEN);
			len = take_theirs();
			wire[at] ^= 1;
			assert_refused(len);
		}
	}
}

Test(tls_record, a_repeated_or_missing_record_ends_the_stream)
{
	connect_variant(0);
	they_send(100, ROOM, ROOM);
	assert_refused(100 + TLS_OVERHEAD);

	connect_variant(0);
	SSL_write(theirs, text, 100);
	take_theirs();
	SSL_write(theirs, text, 100);
	assert_refused(take_theirs());
}

Test(tls_record, impossible_lengths_are_refused)
{
	static const size_t lengths[] = { 0, TLS_TAG_LEN, TLS_RECORD_MAX - TLS_HEADER_LEN + 1,
					  0xffff };

	for (size_t i = 0; i < sizeof(lengths) / sizeof(*lengths); i++) {
		const uint8_t header[] = { TLS_TYPE_DATA, 3, 3, (uint8_t)(lengths[i] >> 8),
					   (uint8_t)lengths[i] };

		connect_variant(1);
		memcpy(wire, header, sizeof(header));
		assert_refused(sizeof(header));
	}
}

Test(tls_record, a_close_is_no_error_of_the_protocol)
{
	connect_variant(0);
	SSL_shutdown(theirs);
	cr_assert_eq(receive(take_theirs(), ROOM, ROOM), -ECONNRESET);
}
