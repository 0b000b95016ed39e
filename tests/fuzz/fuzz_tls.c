/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The TLS records after a real handshake. Random bytes would never pass the tag, so the input
 * describes records, which the harness seals with the peer's key and may then damage. The stream
 * must deliver exactly the data before the first bad record, and then fail for good.
 *
 * Input: flags, the size of the pieces, the size of the reads; then for each record a struct plan
 * and its first bytes.
 */
#include <assert.h>
#include <string.h>

#include "tests/lib/fuzz.h"
#include "tests/lib/openssl_peer.h"

enum { RECORDS_MAX = 8, WE_SERVE = 1, USES_CHACHA = 2 };
enum damage { FLIP = 1, DROP, REPEAT };

struct plan {
	uint8_t type, nr_bytes;
	uint8_t nr_blocks; /* of 128 zeros behind the bytes; they are padding if the type is 0 */
	uint8_t damage, damage_at;
};

static struct peer {
	struct tls_keys keys;
	struct wire_writer sent, expected;
	bool we_serve, must_fail;
} peer;

static void note_secret(const SSL *ssl, const char *line)
{
	const char *label = SSL_is_server(ssl) ? "SERVER_TRAFFIC_SECRET_0" :
						 "CLIENT_TRAFFIC_SECRET_0";

	if (!strncmp(line, label, strlen(label)))
		OPENSSL_hexstr2buf_ex(peer.keys.secret, TLS_SECRET_LEN, NULL,
				      strrchr(line, ' ') + 1, 0);
}

static void expect(uint8_t type, const uint8_t *content, size_t len)
{
	while (!type && len)
		type = content[--len];
	if (type == TLS_TYPE_DATA) {
		if (len && !peer.must_fail)
			wire_put_bytes(&peer.expected, content, len);
	} else if (type == TLS_TYPE_HANDSHAKE && len == 5 && !memcmp(content, "\x18\0\0\1", 4) &&
		   content[4] <= 1) {
		tls_keys_update(&peer.keys);
	} else if (type != TLS_TYPE_HANDSHAKE || !len || *content != SSL3_MT_NEWSESSION_TICKET ||
		   peer.we_serve) {
		peer.must_fail = true;
	}
}

static void send_record(struct plan p, const uint8_t *bytes)
{
	const size_t len = MIN(p.nr_bytes + p.nr_blocks * 128u, TLS_CONTENT_MAX);
	const size_t start = peer.sent.len, size = len + TLS_OVERHEAD;
	uint8_t content[TLS_RECORD_MAX] = { 0 };

	memcpy(content, bytes, p.nr_bytes);
	tls_record_seal(&peer.keys, p.type, content, len, &peer.sent);
	peer.must_fail |= p.damage == FLIP || p.damage == DROP;
	expect(p.type, content, len);
	if (p.damage == FLIP) {
		peer.sent.buf[start + p.damage_at % size] ^= (uint8_t)(1u << p.nr_bytes % 8);
	} else if (p.damage == DROP) {
		peer.sent.len = start;
	} else if (p.damage == REPEAT) {
		wire_put_bytes(&peer.sent, memcpy(content, peer.sent.buf + start, size), size);
		peer.must_fail = true;
	}
}

static void send_all(const uint8_t *data, const uint8_t *end)
{
	struct plan p;

	for (int i = 0; i < RECORDS_MAX && (size_t)(end - data) >= sizeof(p); i++) {
		memcpy(&p, data, sizeof(p));
		data += sizeof(p);
		p.nr_bytes = (uint8_t)MIN(p.nr_bytes, end - data);
		send_record(p, data);
		data += p.nr_bytes;
	}
	/* A full record reveals a dropped one, and completes one whose length has grown. */
	send_record((struct plan){ TLS_TYPE_DATA, .nr_blocks = UINT8_MAX }, data);
}

/* The buffers are exact allocations, so that ASan sees one byte too far. */
static void receive_all(struct tls_stream *s, size_t piece, size_t most)
{
	uint8_t *lent = malloc(piece), *got = malloc(most);
	size_t nr_got = 0;
	ssize_t n = 0;

	assert(lent && got);
	for (size_t at = 0; !n && at < peer.sent.len; at += piece) {
		const size_t len = MIN(piece, peer.sent.len - at);

		tls_stream_lend(s, memcpy(lent + piece - len, peer.sent.buf + at, len), len);
		for (; (n = tls_stream_read(s, got, most)) > 0; nr_got += (size_t)n)
			assert(nr_got + (size_t)n <= peer.expected.len &&
			       !memcmp(got, peer.expected.buf + nr_got, (size_t)n));
	}
	assert(nr_got == peer.expected.len && (n < 0) == peer.must_fail);
	assert(tls_stream_read(s, got, most) == n && tls_stream_write(s, "x", 1) == n);
	free(lent);
	free(got);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static struct tls_identity *ours, *theirs;
	static SSL_CTX *ctx;
	struct wire_writer out = { 0 };
	struct tls_stream *s;

	if (len < 3)
		return 0;
	if (!theirs) {
		ours = lone_identity();
		theirs = lone_identity();
		ctx = openssl_peer_context(ours, theirs);
		SSL_CTX_set_keylog_callback(ctx, note_secret);
	}
	peer = (struct peer){ .we_serve = data[0] & WE_SERVE };
	if (tls_stream_new(ours, peer.we_serve, &out, &s) < 0)
		abort();
	SSL_free(openssl_peer_connect(ctx, s, &out, peer.we_serve, data[0] & USES_CHACHA));
	tls_keys_start(&peer.keys,
		       data[0] & USES_CHACHA ? EVP_chacha20_poly1305() : EVP_aes_128_gcm(), true);
	send_all(data + 3, data + len);
	receive_all(s, 1 + (size_t)data[1] * data[1], 1 + (size_t)data[2] * data[2]);
	tls_stream_free(s);
	tls_keys_release(&peer.keys);
	wire_writer_release(&out);
	wire_writer_release(&peer.sent);
	wire_writer_release(&peer.expected);
	return 0;
}
