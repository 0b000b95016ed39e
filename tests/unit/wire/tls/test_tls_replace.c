/* SPDX-License-Identifier: GPL-2.0-or-later */
/* New keys and CAs, and what running programs and outdated peers make of them. */
#include "wire/tls/tls_replace.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "tests/unit/wire/rpc/rpc_fixture.h"
#include "wire/tls/tls_files.h"
#include "wire/tls/tls_succession.h"

static struct net net;
static char server[128], client[128], ca[128];
static uint8_t pinned[3][32]; /* by node */

static int gate(void *ctx, uint32_t node, const uint8_t key[32])
{
	(void)ctx;
	return memcmp(pinned[node], key, 32) ? -EKEYREJECTED : 0;
}

static void setup(void)
{
	net_init(&net, true);
	snprintf(server, sizeof(server), "%s/node1", net.dir);
	snprintf(client, sizeof(client), "%s/node2", net.dir);
	snprintf(ca, sizeof(ca), "%s/ca", net.dir);
	cr_assert_eq(tls_node_key(server, pinned[1]), 0);
	cr_assert_eq(tls_node_key(client, pinned[2]), 0);
	rpc_set_gate(net.server.rpc, gate, NULL);
	rpc_set_gate(net.client.rpc, gate, NULL);
}

static void teardown(void)
{
	net_release(&net);
}

TestSuite(replace, .init = setup, .fini = teardown, .timeout = 240);

static struct wire_blob blob_of(const char *text)
{
	return (struct wire_blob){ text, (uint32_t)strlen(text) };
}

static struct tls_summary summary_of(const char *dir)
{
	struct tls_summary s;

	cr_assert_eq(tls_summary_load(dir, &s), 0);
	return s;
}

/* The CA in ISSUER certifies a new key for NODE. WANTED may be NULL: that CA. */
static int renew(const char *dir, uint32_t node, const char *issuer, const uint8_t *wanted)
{
	_cleanup_keyring_ struct tls_keyring k = { 0 };
	_cleanup_free_ char *cert = NULL, *ca_cert = NULL;
	struct tls_new_key *key = tls_new_key_new();
	uint8_t actual[32];
	int r;

	cr_assert_eq(tls_ca_issue(issuer, tls_new_key_request(key), node, "", &cert, &ca_cert), 0);
	cr_assert_eq(tls_keyring_parse_certs(&k, ca_cert, strlen(ca_cert)), 0);
	cr_assert_eq(tls_cert_fingerprint(tls_keyring_cert(&k), actual), 0);
	r = tls_new_key_install(key, dir, blob_of(cert), blob_of(ca_cert), wanted ?: actual);
	tls_new_key_free(key);
	return r;
}

static void replace_ca(const char *dir, uint32_t serial)
{
	uint8_t chosen[32];

	cr_assert_eq(tls_candidate_create(dir, serial, "test", chosen), 0);
	cr_assert_eq(tls_candidate_settle(dir, serial, chosen), 0);
}

static void copy(const char *from, const char *to, const char *file)
{
	_cleanup_free_ char *text = NULL;
	size_t len;

	cr_assert(mkdir(to, 0700) == 0 || errno == EEXIST);
	cr_assert_eq(file_load(from, file, TLS_PEM_MAX, &text, &len), 0);
	cr_assert_eq(file_replace(to, file, text, len, 0600), 0);
}

static void must_be_refused(void)
{
	const unsigned nr_up = net.client.seen.nr_up;

	dial(&net);
	cr_assert_eq(net.client.seen.nr_up, nr_up);
	cr_assert_eq(net.client.seen.err, -EKEYREJECTED);
}

Test(replace, both_ends_take_up_new_keys_and_outdated_gates_accept_them)
{
	struct rpc_conn *conn;

	cr_assert_eq(renew(server, 1, ca, NULL), 0);
	cr_assert_eq(renew(client, 2, ca, NULL), 0);
	conn = dial(&net);
	cr_assert(conn);
	cr_assert_arr_eq(rpc_conn_peer(conn)->key, summary_of(server).key, 32);
	cr_assert_arr_neq(rpc_conn_peer(conn)->key, pinned[1], 32);
	cr_assert(rpc_peer_has_key(rpc_conn_peer(conn), pinned[1]));
	cr_assert_not(rpc_peer_has_key(rpc_conn_peer(conn), pinned[2]));
	cr_assert_eq(tls_node_key(client, pinned[2]), 0);
	cr_assert(dial(&net));
}

Test(replace, the_old_key_is_refused_once_the_new_one_is_recorded)
{
	tls_identity_reload_manually(net.client.tls);
	cr_assert_eq(renew(client, 2, ca, NULL), 0);
	cr_assert(dial(&net));
	cr_assert_eq(tls_node_key(client, pinned[2]), 0);
	rpc_check_gate(net.server.rpc);
	cr_assert(run_until(&net, &net.client.seen.nr_down, 1), "its connection ends");
	must_be_refused();
	cr_assert_eq(tls_identity_reload(net.client.tls), 0);
	cr_assert(dial(&net));
}

Test(replace, a_connection_stays_if_both_ends_prove_their_new_keys)
{
	struct rpc_conn *conn = dial(&net);
	struct result ping = { 0 };

	cr_assert(conn && run_until(&net, &net.server.seen.nr_up, 1));
	cr_assert_eq(renew(server, 1, ca, NULL), 0);
	cr_assert_eq(renew(client, 2, ca, NULL), 0);
	cr_assert_eq(tls_node_key(server, pinned[1]), 0);
	cr_assert_eq(tls_node_key(client, pinned[2]), 0);
	rpc_check_gate(net.server.rpc);
	rpc_check_gate(net.client.rpc);
	/* The second answer follows both proofs. */
	for (unsigned i = 1; i <= 2; i++) {
		cr_assert_eq(rpc_call(conn, MSG_ping, &(struct msg_ping_req){ 0 }, 0, record_done,
				      &ping),
			     0);
		cr_assert(run_until(&net, &ping.nr_done, i) && ping.status == 0);
	}
	cr_assert_arr_eq(rpc_conn_peer(conn)->key, pinned[1], 32);
	cr_assert_arr_eq(rpc_conn_peer(net.server.seen.conn)->key, pinned[2], 32);
}

Test(replace, a_second_successor_of_the_old_key_is_refused)
{
	char other[128];

	snprintf(other, sizeof(other), "%s/copy", net.dir);
	copy(client, other, "node.key");
	copy(client, other, "node.crt");
	copy(client, other, "ca.crt");
	cr_assert_eq(renew(other, 2, ca, NULL), 0);
	cr_assert_eq(tls_node_key(other, pinned[2]), 0);
	cr_assert_eq(renew(client, 2, ca, NULL), 0);
	must_be_refused();
}

Test(replace, a_peer_may_miss_eight_replacements)
{
	for (uint32_t i = 1; i <= FORMER_KEYS_MAX; i++) {
		replace_ca(ca, i);
		cr_assert_eq(renew(server, 1, ca, NULL), 0);
	}
	cr_assert(dial(&net));
	cr_assert_eq(renew(server, 1, ca, NULL), 0);
	must_be_refused();
}

Test(replace, two_successors_of_a_ca_accept_each_other)
{
	char other[128];

	snprintf(other, sizeof(other), "%s/ca2", net.dir);
	copy(ca, other, "ca.key");
	copy(ca, other, "ca.crt");
	replace_ca(ca, 1);
	replace_ca(other, 2);
	cr_assert_eq(renew(server, 1, ca, NULL), 0);
	cr_assert_eq(renew(client, 2, other, NULL), 0);
	cr_assert(dial(&net));
}

Test(replace, an_unrelated_ca_is_refused)
{
	char other[128];

	snprintf(other, sizeof(other), "%s/ca2", net.dir);
	cr_assert_eq(tls_ca_create(other, "test"), 0);
	replace_ca(other, 1);
	cr_assert_eq(renew(server, 1, other, NULL), 0);
	must_be_refused();
}

Test(replace, a_note_counts_only_with_the_signature_of_its_key)
{
	_cleanup_keyring_ struct tls_keyring old = { 0 }, new = { 0 };
	struct former_keys former;
	X509 *note;

	cr_assert_eq(tls_keyring_load_node(&old, server), 0);
	cr_assert_eq(tls_keyring_load_node(&new, client), 0);
	note = tls_succession_note_new(old.key, new.key);
	cr_assert_eq(tls_keyring_add(&new, note), 0);
	tls_succession_keys(new.certs, tls_keyring_cert(&new), &former);
	cr_assert(former.nr == 1 && former_keys_have(&former, pinned[1]));
	cr_assert(X509_sign(note, new.key, EVP_sha256()));
	tls_succession_keys(new.certs, tls_keyring_cert(&new), &former);
	cr_assert_eq(former.nr, 0);
	X509_free(note);
}

Test(replace, a_wrong_certificate_changes_nothing)
{
	struct tls_new_key *key = tls_new_key_new();
	const struct tls_summary before = summary_of(client);
	_cleanup_free_ char *cert = NULL, *ca_cert = NULL;
	size_t len;

	cr_assert_eq(renew(client, 1, ca, NULL), -EKEYREJECTED, "another node's");
	cr_assert_eq(renew(client, 2, ca, pinned[0]), -ESTALE, "another CA's");
	cr_assert_eq(file_load(client, "node.crt", TLS_PEM_MAX, &cert, &len), 0);
	cr_assert_eq(file_load(ca, "ca.crt", TLS_PEM_MAX, &ca_cert, &len), 0);
	cr_assert_eq(tls_new_key_install(key, client, blob_of(cert), blob_of(ca_cert), before.ca),
		     -EKEYREJECTED, "another key's");
	cr_assert_eq(tls_new_key_install(key, client, blob_of(cert), blob_of(""), before.ca),
		     -EKEYREJECTED);
	cr_assert_arr_eq(summary_of(client).key, before.key, 32);
	tls_new_key_free(key);
}

Test(replace, outdated_copies_do_no_harm_and_are_updated)
{
	char old[128];
	uint8_t fingerprint[32];

	snprintf(old, sizeof(old), "%s/old", net.dir);
	copy(client, old, "node.crt");
	copy(client, old, "ca.crt");
	replace_ca(ca, 1);
	cr_assert_eq(renew(client, 2, ca, NULL), 0);
	copy(old, client, "node.crt");
	copy(old, client, "ca.crt");
	tls_identity_free(load_node(net.dir, "node2"));
	cr_assert_eq(tls_copies_update(client), 0);
	cr_assert_eq(tls_ca_fingerprint(client, fingerprint), 0);
	cr_assert_arr_eq(fingerprint, summary_of(client).ca, 32);
}

Test(replace, a_candidate_is_made_once_and_deleted_if_another_wins)
{
	uint8_t first[32], again[32];
	char path[160];

	copy(ca, server, "ca.key");
	cr_assert_eq(tls_candidate_create(server, 1, "test", first), 0);
	cr_assert_eq(tls_candidate_create(server, 1, "test", again), 0);
	cr_assert_arr_eq(first, again, 32);
	cr_assert_eq(tls_candidate_settle(server, 1, pinned[0]), 0);
	snprintf(path, sizeof(path), "%s/ca.key.1", server);
	cr_assert_lt(access(path, F_OK), 0);
	cr_assert_arr_eq(summary_of(server).ca_of_key, summary_of(server).ca, 32);
	cr_assert_eq(tls_candidate_create(client, 1, "test", first), -ENOENT, "no ca.key there");
}

Test(replace, the_key_of_a_former_ca_can_still_make_a_successor)
{
	const struct tls_summary before = summary_of(server);

	copy(ca, server, "ca.key");
	replace_ca(ca, 1);
	cr_assert_eq(renew(server, 1, ca, NULL), 0);
	cr_assert_arr_eq(summary_of(server).ca_of_key, before.ca, 32);
	replace_ca(server, 2);
	cr_assert_eq(renew(server, 1, server, NULL), 0);
	cr_assert(dial(&net));
}

Test(replace, a_signature_outlasts_its_key_and_ca)
{
	uint8_t signature[TLS_SIGNATURE_MAX], key[32];
	_cleanup_free_ char *cert = NULL;
	uint32_t node;
	size_t len;

	cr_assert_eq(tls_sign(client, "data", 4, signature, &len, &cert), 0);
	cr_assert_null(strstr(cert, "PRIVATE"));
	replace_ca(ca, 1);
	cr_assert_eq(renew(server, 1, ca, NULL), 0);
	cr_assert_eq(tls_check_signature(server, cert, "data", 4, signature, len, &node, key), 0);
	cr_assert(node == 2 && !memcmp(key, pinned[2], 32));
	cr_assert_eq(tls_check_signature(server, cert, "date", 4, signature, len, &node, key),
		     -EKEYREJECTED);
}

Test(replace, a_program_does_not_become_another_node)
{
	cr_assert_eq(renew(server, 1, ca, NULL), 0);
	copy(server, client, "node.key");
	cr_assert(dial(&net), "it is still node 2");
}
