/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The processor time of CFS's TLS records against SSL_write() and SSL_read(). Both seal into a
 * buffer and open from it, without a socket. They take turns, and the table shows the medians.
 */
#include <string.h>
#include <time.h>

#include "tests/lib/openssl_peer.h"

enum { ROUNDS = 101, LARGEST = 1 << 20 };

static struct wire_writer wire;
static size_t nr_taken;
static uint8_t text[LARGEST], got[LARGEST];
static struct tls_stream *streams[2];
static SSL *ssls[2];

/* OpenSSL's memory BIO would clear its buffer as well. */
static int bio_write(BIO *bio, const char *buf, int len)
{
	(void)bio;
	wire_put_bytes(&wire, buf, (size_t)len);
	return len;
}

static int bio_read(BIO *bio, char *buf, int len)
{
	(void)bio;
	memcpy(buf, wire.buf + nr_taken, (size_t)len);
	nr_taken += (size_t)len;
	return len;
}

/* Without it, OpenSSL would record several errors for each record. */
static long bio_ctrl(BIO *bio, int cmd, long num, void *ptr)
{
	(void)bio, (void)num, (void)ptr;
	return cmd == BIO_CTRL_FLUSH;
}

static void connect_all(void)
{
	struct tls_identity *id = lone_identity();
	SSL_CTX *ctx = openssl_peer_context(id, lone_identity());
	BIO_METHOD *method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "bench");
	static struct wire_writer out[2];
	BIO *bios[2];

	BIO_new_bio_pair(&bios[0], 0, &bios[1], 0);
	for (int i = 0; i < 2; i++) {
		tls_stream_new(id, i, &out[i], &streams[i]);
		ssls[i] = SSL_new(ctx);
		SSL_set_bio(ssls[i], bios[i], bios[i]);
		(i ? SSL_set_accept_state : SSL_set_connect_state)(ssls[i]);
	}
	for (int turn = 0, i = 0; turn < 4; turn++, i = !i) {
		SSL_do_handshake(ssls[i]);
		tls_stream_lend(streams[i], out[!i].buf, out[!i].len);
		tls_stream_handshake(streams[i]);
		out[!i].len = 0;
	}
	BIO_meth_set_write(method, bio_write);
	BIO_meth_set_read(method, bio_read);
	BIO_meth_set_ctrl(method, bio_ctrl);
	SSL_set0_wbio(ssls[0], BIO_new(method));
	SSL_set0_rbio(ssls[1], BIO_new(method));
	tls_stream_set_output(streams[0], &wire);
}

static void transfer(bool with_openssl, size_t len)
{
	wire.len = nr_taken = 0;
	if (with_openssl) {
		SSL_write(ssls[0], text, (int)len);
	} else {
		tls_stream_write(streams[0], text, len);
		tls_stream_lend(streams[1], wire.buf, wire.len);
	}
	for (size_t at = 0; at < len;) {
		ssize_t n = with_openssl ? SSL_read(ssls[1], got + at, (int)(len - at)) :
					   tls_stream_read(streams[1], got + at, len - at);

		if (n <= 0)
			errx(1, "a read has failed");
		at += (size_t)n;
	}
}

static double ns_per_byte(bool with_openssl, size_t len)
{
	const size_t nr = MIN(4 * (LARGEST / len), 2000);
	clock_t start;

	memset(got, 0, len);
	start = clock();
	for (size_t i = 0; i < nr; i++)
		transfer(with_openssl, len);
	const double seconds = (double)(clock() - start) / CLOCKS_PER_SEC;

	if (memcmp(got, text, len) != 0)
		errx(1, "the bytes have changed");
	return seconds * 1e9 / (double)(nr * len);
}

static int by_value(const void *a_, const void *b_)
{
	const double *a = a_, *b = b_;

	return (*a > *b) - (*a < *b);
}

static double median(double values[ROUNDS])
{
	qsort(values, ROUNDS, sizeof(*values), by_value);
	return values[ROUNDS / 2];
}

int main(void)
{
	static const size_t sizes[] = { 128, 4096, 128 << 10, LARGEST };

	memset(text, 'x', sizeof(text));
	connect_all();
	puts("| bytes in a message | CFS, ns for a byte | OpenSSL | ratio "
	     "|\n|---:|---:|---:|---:|");
	for (size_t i = 0; i < sizeof(sizes) / sizeof(*sizes); i++) {
		double ours[ROUNDS], theirs[ROUNDS];

		for (int round = 0; round < ROUNDS; round++) {
			ours[round] = ns_per_byte(false, sizes[i]);
			theirs[round] = ns_per_byte(true, sizes[i]);
		}
		printf("| %zu | %.2f | %.2f | %.2f |\n", sizes[i], median(ours), median(theirs),
		       median(ours) / median(theirs));
	}
	return 0;
}
