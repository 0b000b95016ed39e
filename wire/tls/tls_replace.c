/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/tls/tls_replace.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/fault.h"
#include "common/file.h"
#include "wire/tls/tls_files.h"
#include "wire/tls/tls_succession.h"

enum { CANDIDATE_NAME_MAX = 32 };

struct tls_new_key {
	EVP_PKEY *key;
	char *request;
};

int tls_summary_load(const char *dir, struct tls_summary *ret_summary)
{
	_cleanup_keyring_ struct tls_keyring own = { 0 }, ca = { 0 };
	struct tls_summary s = { 0 };
	int r = tls_keyring_load_node(&own, dir);

	if (r < 0)
		return r;
	tls_succession_keys(own.certs, tls_keyring_cert(&own), &s.former);
	r = tls_keyring_load_ca(&ca, dir, "ca.key");
	s.has_ca_key = !r;
	if (!r)
		r = tls_cert_fingerprint(tls_keyring_cert(&ca), s.ca_of_key);
	else if (r == -ENOENT || r == -EKEYREJECTED)
		r = 0;
	if (!r)
		r = tls_key_hash(own.key, s.key) ?:
						   tls_cert_fingerprint(tls_keyring_ca(&own), s.ca);
	if (!r)
		*ret_summary = s;
	return r;
}

/* Adds up to MAX of the notes in FROM that lead to CERT. */
static int add_notes(struct tls_keyring *to, const struct tls_keyring *from, X509 *cert,
		     unsigned max)
{
	X509 *notes[FORMER_KEYS_MAX];
	unsigned nr = tls_succession_notes(from->certs, cert, notes);
	int r = 0;

	for (unsigned i = 0; !r && i < nr && i < max; i++)
		r = tls_keyring_add(to, notes[i]);
	return r;
}

/* Adds the notes that lead from OLD, and the keys before it, to the key of TO. */
static int add_succession(struct tls_keyring *to, const struct tls_keyring *old)
{
	X509 *note = tls_succession_note_new(old->key, to->key);
	int r = tls_keyring_add(to, note);

	X509_free(note);
	return r ?: add_notes(to, old, tls_keyring_cert(old), FORMER_KEYS_MAX - 1);
}

/* ---- the node's key ---- */

struct tls_new_key *tls_new_key_new(void)
{
	struct tls_new_key *k = calloc(1, sizeof(*k));

	if (!k)
		return NULL;
	k->key = EVP_EC_gen("P-256");
	if (k->key && tls_request_for(k->key, &k->request) == 0)
		return k;
	tls_new_key_free(k);
	return NULL;
}

void tls_new_key_free(struct tls_new_key *k)
{
	if (!k)
		return;
	EVP_PKEY_free(k->key);
	free(k->request);
	free(k);
}

const char *tls_new_key_request(const struct tls_new_key *k)
{
	return k->request;
}

/* Both cfsd and the cfs command may write. Returns a descriptor that holds the lock. */
static int lock_dir(const char *dir)
{
	_cleanup_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 || flock(fd, LOCK_EX | LOCK_NB) < 0 ? -errno : TAKE_FD(fd);
}

/* A bare ca.key relies on ca.crt. If that changes, the key may still have to sign a successor. */
static int detach_ca_key(const char *dir, X509 *next_ca)
{
	_cleanup_keyring_ struct tls_keyring ca = { 0 };
	int r = tls_keyring_load_ca(&ca, dir, "ca.key");

	if (r < 0)
		return r == -ENOENT || r == -EKEYREJECTED ? 0 : r;
	return X509_cmp(tls_keyring_cert(&ca), next_ca) ? tls_keyring_store(&ca, dir, "ca.key") : 0;
}

static int store_copies(const char *dir, const struct tls_keyring *own)
{
	_cleanup_keyring_ struct tls_keyring cert = { 0 }, ca = { 0 };
	int r = tls_keyring_add(&cert, tls_keyring_cert(own));

	if (!r)
		r = tls_keyring_add(&ca, tls_keyring_ca(own));
	if (!r)
		r = add_notes(&ca, own, tls_keyring_ca(own), FORMER_KEYS_MAX);
	if (!r)
		r = detach_ca_key(dir, tls_keyring_ca(own));
	if (!r)
		r = tls_keyring_store(&ca, dir, "ca.crt");
	return r ?: tls_keyring_store(&cert, dir, "node.crt");
}

static int check_issued(const struct tls_keyring *new, const struct tls_keyring *old,
			const uint8_t wanted_ca[32])
{
	X509 *cert = tls_keyring_cert(new), *ca = tls_keyring_ca(new);
	uint8_t sha256[32];
	int r = tls_cert_fingerprint(ca, sha256);

	if (r < 0 || memcmp(sha256, wanted_ca, sizeof(sha256)) != 0)
		return r ?: -ESTALE;
	if (!X509_check_private_key(cert, new->key) || X509_verify(cert, X509_get0_pubkey(ca)) != 1)
		return -EKEYREJECTED;
	return tls_cert_node(cert) == tls_cert_node(tls_keyring_cert(old)) ? 0 : -EKEYREJECTED;
}

int tls_new_key_install(const struct tls_new_key *k, const char *dir, struct wire_blob cert,
			struct wire_blob ca, const uint8_t wanted_ca[32])
{
	_cleanup_keyring_ struct tls_keyring old = { 0 }, new = { .key = EVP_PKEY_dup(k->key) };
	_cleanup_close_ int lock = lock_dir(dir);
	int r = lock < 0 ? lock : new.key ? tls_keyring_load_node(&old, dir) : -ENOMEM;

	if (!r)
		r = tls_keyring_parse_certs(&new, cert.p, cert.len);
	if (!r)
		r = tls_keyring_parse_certs(&new, ca.p, ca.len);
	if (!r)
		r = check_issued(&new, &old, wanted_ca);
	if (!r)
		r = add_succession(&new, &old);
	if (!r)
		r = tls_keyring_store(&new, dir, "node.key");
	if (!r)
		r = fault_hit(FAULT_key_stored);
	return r ?: store_copies(dir, &new);
}

int tls_copies_update(const char *dir)
{
	_cleanup_keyring_ struct tls_keyring own = { 0 };
	_cleanup_close_ int lock = lock_dir(dir);
	int r = lock < 0 ? lock : tls_keyring_load_node(&own, dir);

	return r < 0 || !own.is_one_file ? r : store_copies(dir, &own);
}

int tls_copies_adopt(const char *dir)
{
	_cleanup_keyring_ struct tls_keyring old = { 0 }, new = { 0 };
	int r = tls_keyring_load_node(&old, dir);

	if (r < 0 || !old.is_one_file)
		return r;
	new.key = TAKE_PTR(old.key);
	r = tls_keyring_load_certs(&new, dir, "node.crt");
	if (!r)
		r = tls_keyring_load_certs(&new, dir, "ca.crt");
	if (!r)
		r = add_notes(&new, &old, tls_keyring_cert(&old), FORMER_KEYS_MAX);
	return r ?: tls_keyring_store(&new, dir, "node.key");
}

/* ---- the CA ---- */

static const char *candidate_name(uint32_t serial, char buf[CANDIDATE_NAME_MAX])
{
	snprintf(buf, CANDIDATE_NAME_MAX, "ca.key.%u", serial);
	return buf;
}

static int make_successor(const char *dir, const char *cluster_name, struct tls_keyring *new)
{
	_cleanup_keyring_ struct tls_keyring old = { 0 };
	int r = tls_keyring_load_ca(&old, dir, "ca.key");
	X509 *cert;

	if (r < 0)
		return r;
	new->key = EVP_EC_gen("P-256");
	cert = new->key ? tls_ca_cert_new(new->key, cluster_name) : NULL;
	r = tls_keyring_add(new, cert);
	X509_free(cert);
	return r ?: add_succession(new, &old);
}

int tls_candidate_create(const char *dir, uint32_t serial, const char *cluster_name,
			 uint8_t ret_ca[32])
{
	_cleanup_keyring_ struct tls_keyring ca = { 0 };
	char name[CANDIDATE_NAME_MAX];
	/* One that exists may have been proposed already. */
	int r = tls_keyring_load_ca(&ca, dir, candidate_name(serial, name));

	if (r == -ENOENT)
		r = make_successor(dir, cluster_name, &ca) ?: tls_keyring_store(&ca, dir, name);
	return r ?: tls_cert_fingerprint(tls_keyring_cert(&ca), ret_ca);
}

int tls_candidate_settle(const char *dir, uint32_t serial, const uint8_t chosen[32])
{
	_cleanup_keyring_ struct tls_keyring ca = { 0 };
	char name[CANDIDATE_NAME_MAX], from[PATH_MAX], to[PATH_MAX];
	uint8_t sha256[32];
	int r = tls_keyring_load_ca(&ca, dir, candidate_name(serial, name));

	if (r < 0)
		return r == -ENOENT ? 0 : r;
	r = tls_cert_fingerprint(tls_keyring_cert(&ca), sha256);
	if (!r)
		r = tls_path(dir, name, from) ?: tls_path(dir, "ca.key", to);
	if (!r)
		r = fault_hit(FAULT_ca_chosen);
	if (!r && (memcmp(sha256, chosen, sizeof(sha256)) ? unlink(from) : rename(from, to)) < 0)
		r = -errno;
	return r ?: file_sync_dir(dir);
}
