/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Identities: key, certificate and CA in one SSL_CTX, used for both ends of connections. Any number of loops may
 * share one. When the node's key is replaced, the next connection gets a new SSL_CTX.
 *
 * A server asks every client for a certificate and verifies it if there is one; a client without one (it is just
 * joining) may say only what is open to ANY (wire/rpc/rpc.c). A joining client knows the CA by its fingerprint only: the
 * server sends the CA's certificate along, and it becomes the trust anchor if, and only if, the fingerprint is right.
 *
 * A good certificate says that its holder had the CA's key or somebody who has it sign for him, no more: nodes that were
 * removed may have that key. Who belongs to the cluster, and with which key, the configuration says (rpc_set_gate()). So
 * dates are not looked at, either.
 */
#include "wire/tls/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "wire/tls/tls_files.h"
#include "wire/tls/tls_succession.h"

/* Immutable. Streams and signers may still use one that was replaced, so it stays to the end. */
struct tls_context {
	struct tls_context *older;
	SSL_CTX *ssl;
	struct tls_keyring own;
	uint8_t ca_sha256[TLS_FINGERPRINT_LEN]; /* when joining */
};

struct tls_identity {
	struct tls_context *_Atomic context;
	BIO_METHOD *bio; /* between a stream's buffers and OpenSSL (tls_stream.c) */
	char *dir; /* absolute; NULL when joining */
	bool is_manual;
	void (*be_root)(bool yes);
	pthread_mutex_t lock; /* for a reload; guards `seen` */
	struct stat seen; /* node.key, before it was last read */
};

int tls_node_key(const char *dir, uint8_t ret_sha256[32])
{
	_cleanup_keyring_ struct tls_keyring k = { 0 };

	return tls_keyring_load_node(&k, dir) ?: tls_key_hash(X509_get0_pubkey(tls_keyring_cert(&k)), ret_sha256);
}

int tls_verify_errno(long verify_result)
{
	switch (verify_result) {
	case X509_V_ERR_CERT_REVOKED:
		return -EKEYREVOKED;
	default:
		return -EKEYREJECTED;
	}
}

static void contexts_free(struct tls_context *c)
{
	while (c) {
		struct tls_context *older = c->older;

		SSL_CTX_free(c->ssl);
		tls_keyring_release(&c->own);
		free(c);
		c = older;
	}
}

static struct tls_context *context_new(void)
{
	struct tls_context *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->ssl = SSL_CTX_new(TLS_method());
	if (!c->ssl || !SSL_CTX_set_min_proto_version(c->ssl, TLS1_3_VERSION) ||
	    !SSL_CTX_set_ciphersuites(c->ssl, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256") ||
	    /* Connections live for days: nothing is resumed. */
	    !SSL_CTX_set_num_tickets(c->ssl, 0)) {
		contexts_free(c);
		return NULL;
	}
	SSL_CTX_set_keylog_callback(c->ssl, tls_stream_note_secret);
	SSL_CTX_set_session_cache_mode(c->ssl, SSL_SESS_CACHE_OFF);
	/* A server without SSL_VERIFY_FAIL_IF_NO_PEER_CERT: see the top of the file. */
	SSL_CTX_set_verify(c->ssl, SSL_VERIFY_PEER, NULL);
	X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(c->ssl), X509_V_FLAG_NO_CHECK_TIME);
	return c;
}

static int identity_new(struct tls_identity **ret_id)
{
	struct tls_identity *id = calloc(1, sizeof(*id));

	if (!id)
		return -ENOMEM;
	pthread_mutex_init(&id->lock, NULL);
	id->bio = tls_stream_bio_method();
	id->context = context_new();
	if (!id->bio || !id->context) {
		tls_identity_free(id);
		return -ENOMEM;
	}
	*ret_id = id;
	return 0;
}

void tls_identity_free(struct tls_identity *id)
{
	if (!id)
		return;
	contexts_free(id->context);
	BIO_meth_free(id->bio);
	pthread_mutex_destroy(&id->lock);
	free(id->dir);
	free(id);
}

BIO_METHOD *tls_identity_bio(const struct tls_identity *id)
{
	return id->bio;
}

uint32_t tls_identity_node(const struct tls_identity *id, uint8_t ret_key[32])
{
	X509 *cert = tls_keyring_cert(&id->context->own);

	return cert && tls_key_hash(X509_get0_pubkey(cert), ret_key) == 0 ? tls_cert_node(cert) : 0;
}

/* Ordinary verification, with a CA that came along as the only anchor. */
static int verify_under(X509_STORE_CTX *sc, X509 *ca)
{
	STACK_OF(X509) *anchors = sk_X509_new_null();
	int ok = 0;

	if (anchors && sk_X509_push(anchors, ca)) {
		X509_STORE_CTX_set0_trusted_stack(sc, anchors);
		ok = X509_verify_cert(sc) == 1;
	} else {
		X509_STORE_CTX_set_error(sc, X509_V_ERR_OUT_OF_MEM);
	}
	X509_STORE_CTX_set0_trusted_stack(sc, NULL);
	sk_X509_free(anchors);
	return ok;
}

/* SSL_CTX_set_cert_verify_callback(3). One of the two ends may have missed a replacement of the CA. */
static int verify_member(X509_STORE_CTX *sc, void *arg)
{
	const struct tls_keyring *own = arg;
	STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(sc);
	X509 *ca = sk_X509_value(sent, 1);

	if (ca && X509_cmp(ca, tls_keyring_ca(own)) && tls_succession_is_shared(sent, ca, own->certs, tls_keyring_ca(own)))
		return verify_under(sc, ca);
	return X509_verify_cert(sc) == 1;
}

/* The certificate must be good for our own CA, otherwise everybody would refuse us, less clearly. */
static int check_own(X509_STORE *store, X509 *cert)
{
	X509_STORE_CTX *sc = X509_STORE_CTX_new();
	int r = -ENOMEM;

	if (sc && X509_STORE_CTX_init(sc, store, cert, NULL)) {
		X509_STORE_CTX_set_flags(sc, X509_V_FLAG_NO_CHECK_TIME);
		r = X509_verify_cert(sc) == 1 ? 0 : tls_verify_errno(X509_STORE_CTX_get_error(sc));
	}
	X509_STORE_CTX_free(sc);
	return r;
}

static int context_load(struct tls_context *c, const char *dir)
{
	X509_STORE *store = SSL_CTX_get_cert_store(c->ssl);
	int r = tls_keyring_load_node(&c->own, dir);
	X509 *cert = tls_keyring_cert(&c->own);

	if (r < 0)
		return r;
	if (!X509_STORE_add_cert(store, tls_keyring_ca(&c->own)))
		return -ENOMEM;
	if (!SSL_CTX_use_certificate(c->ssl, cert) || !SSL_CTX_use_PrivateKey(c->ssl, c->own.key))
		return -EKEYREJECTED;
	/* Sent along for those who know only the CA's fingerprint, or former keys. */
	for (int i = 1; i < sk_X509_num(c->own.certs); i++)
		if (!SSL_CTX_add1_chain_cert(c->ssl, sk_X509_value(c->own.certs, i)))
			return -ENOMEM;
	SSL_CTX_set_cert_verify_callback(c->ssl, verify_member, &c->own);
	return check_own(store, cert);
}

static int stat_key(const struct tls_identity *id, struct stat *ret_st)
{
	char path[PATH_MAX];

	return tls_path(id->dir, "node.key", path) ?: stat(path, ret_st) < 0 ? -errno : 0;
}

int tls_identity_load(const char *dir, struct tls_identity **ret_id)
{
	struct tls_identity *id;
	int r = identity_new(&id);

	if (r < 0)
		return r;
	id->dir = realpath(dir, NULL);
	r = id->dir ? stat_key(id, &id->seen) ?: context_load(id->context, dir) : -errno;
	ERR_clear_error();
	if (r < 0)
		tls_identity_free(id);
	else
		*ret_id = id;
	return r;
}

/* A directory that was emptied, and then joined a cluster again, is that of another node. */
static bool replaces(const struct tls_keyring *new, const struct tls_keyring *old)
{
	return new->is_one_file && tls_cert_node(tls_keyring_cert(new)) == tls_cert_node(tls_keyring_cert(old));
}

static int reload_locked(struct tls_identity *id)
{
	struct tls_context *c;
	struct stat st;
	int r = stat_key(id, &st);

	if (r < 0 || (st.st_ino == id->seen.st_ino && st.st_size == id->seen.st_size &&
		      !memcmp(&st.st_mtim, &id->seen.st_mtim, sizeof(st.st_mtim))))
		return r;
	c = context_new();
	r = c ? context_load(c, id->dir) : -ENOMEM;
	if (!r)
		id->seen = st;
	if (!r && replaces(&c->own, &id->context->own)) {
		c->older = id->context;
		id->context = c;
	} else {
		contexts_free(c);
	}
	return r;
}

int tls_identity_reload(struct tls_identity *id)
{
	int r;

	pthread_mutex_lock(&id->lock);
	r = reload_locked(id);
	if (r == -EACCES && id->be_root) {
		id->be_root(true);
		r = reload_locked(id);
		id->be_root(false);
	}
	pthread_mutex_unlock(&id->lock);
	ERR_clear_error();
	return r;
}

void tls_identity_reload_manually(struct tls_identity *id)
{
	id->is_manual = true;
}

void tls_identity_reload_as_root(struct tls_identity *id, void (*be_root)(bool yes))
{
	id->be_root = be_root;
}

static struct tls_context *present_context(struct tls_identity *id)
{
	/* After a failure the key in memory is the best there is. */
	if (id->dir && !id->is_manual)
		tls_identity_reload(id);
	return id->context;
}

SSL *tls_identity_new_ssl(struct tls_identity *id)
{
	return SSL_new(present_context(id)->ssl);
}

EVP_PKEY *tls_identity_private_key(struct tls_identity *id)
{
	return present_context(id)->own.key;
}

static X509 *find_by_fingerprint(STACK_OF(X509) *certs, const uint8_t sha256[TLS_FINGERPRINT_LEN])
{
	uint8_t digest[EVP_MAX_MD_SIZE];
	unsigned len;

	for (int i = 0; i < sk_X509_num(certs); i++) {
		X509 *cert = sk_X509_value(certs, i);

		if (X509_digest(cert, EVP_sha256(), digest, &len) && len == TLS_FINGERPRINT_LEN &&
		    !memcmp(digest, sha256, TLS_FINGERPRINT_LEN))
			return cert;
	}
	return NULL;
}

/* SSL_CTX_set_cert_verify_callback(3). */
static int verify_joining(X509_STORE_CTX *sc, void *ca_sha256)
{
	X509 *ca = find_by_fingerprint(X509_STORE_CTX_get0_untrusted(sc), ca_sha256);

	if (ca)
		return verify_under(sc, ca);
	X509_STORE_CTX_set_error(sc, X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN);
	return 0;
}

int tls_identity_joining(const uint8_t ca_sha256[32], struct tls_identity **ret_id)
{
	struct tls_identity *id;
	int r = identity_new(&id);

	if (r < 0)
		return r;
	memcpy(id->context->ca_sha256, ca_sha256, TLS_FINGERPRINT_LEN);
	SSL_CTX_set_cert_verify_callback(id->context->ssl, verify_joining, id->context->ca_sha256);
	*ret_id = id;
	return 0;
}
