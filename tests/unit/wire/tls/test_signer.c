/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <stdio.h>

#include "common/cleanup.h"
#include "tests/lib/tmpdir.h"
#include "wire/tls/tls_signer.h"

static struct tls_identity *identity_new(uint8_t ret_key[32])
{
	_cleanup_free_ char *request = NULL, *cert = NULL, *path = NULL;
	struct tls_identity *id = NULL;
	struct tmpdir tmp;
	FILE *f;

	tmpdir_make(&tmp);
	cr_assert(!tls_ca_create(tmp.path, "test") && !tls_request_create(tmp.path, &request));
	cr_assert_eq(tls_ca_sign(tmp.path, request, 1, "node1", &cert), 0);
	cr_assert_gt(asprintf(&path, "%s/node.crt", tmp.path), 0);
	f = fopen(path, "w");
	cr_assert(f && fputs(cert, f) >= 0 && !fclose(f));
	cr_assert(!tls_identity_load(tmp.path, &id) && !tls_node_key(tmp.path, ret_key));
	tmpdir_remove(&tmp);
	return id;
}

Test(signer, a_signature_fits_one_key_and_one_text)
{
	const struct wire_blob text = { "text", 4 }, other_text = { "next", 4 };
	struct wire_blob keys[2], signatures[2];
	struct tls_identity *ids[2];
	struct tls_signer *s[2];
	uint8_t hashes[2][32];

	for (int i = 0; i < 2; i++) {
		ids[i] = identity_new(hashes[i]);
		cr_assert_eq(tls_signer_new(ids[i], &s[i]), 0);
		cr_assert_eq(tls_signer_sign(s[i], text, &keys[i], &signatures[i]), 0);
	}
	/* In the second round the key is cached. */
	for (int round = 0; round < 2; round++) {
		cr_assert_not(tls_signer_verify(s[0], text, hashes[1], keys[0], signatures[0]));
		cr_assert(tls_signer_verify(s[0], text, hashes[1], keys[1], signatures[1]));
		cr_assert_not(
			tls_signer_verify(s[0], other_text, hashes[1], keys[1], signatures[1]));
		cr_assert_not(tls_signer_verify(s[0], text, hashes[1], keys[1], text));
	}
	for (int i = 0; i < 2; i++) {
		tls_signer_free(s[i]);
		tls_identity_free(ids[i]);
	}
}
