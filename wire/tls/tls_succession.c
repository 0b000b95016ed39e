/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/tls/tls_succession.h"

#include <openssl/err.h>
#include <stdio.h>

enum { NAME_LEN = 2 * TLS_FINGERPRINT_LEN };

static bool name_of(EVP_PKEY *key, char ret_name[NAME_LEN + 1])
{
	uint8_t sha256[TLS_FINGERPRINT_LEN];

	return tls_key_hash(key, sha256) == 0 &&
	       OPENSSL_buf2hexstr_ex(ret_name, NAME_LEN + 1, NULL, sha256, sizeof(sha256), '\0');
}

X509 *tls_succession_note_new(EVP_PKEY *old, EVP_PKEY *successor)
{
	X509 *note = tls_cert_new(old);
	char name[NAME_LEN + 1];

	if (note && name_of(successor, name) &&
	    X509_NAME_add_entry_by_NID(X509_get_subject_name(note), NID_commonName, MBSTRING_ASC,
				       (const unsigned char *)name, -1, -1, 0) &&
	    X509_set_issuer_name(note, X509_get_subject_name(note)) &&
	    X509_sign(note, old, EVP_sha256()))
		return note;
	X509_free(note);
	return NULL;
}

/* Only the first note for a key counts, which bounds the work that a stranger can cause. */
static X509 *find_note(STACK_OF(X509) * certs, X509 *successor)
{
	char wanted[NAME_LEN + 1] = "", name[NAME_LEN + 2];

	for (int i = 0; i < sk_X509_num(certs); i++) {
		X509 *note = sk_X509_value(certs, i);

		if (X509_NAME_get_text_by_NID(X509_get_subject_name(note), NID_commonName, name,
					      sizeof(name)) != NAME_LEN)
			continue;
		if (!*wanted && !name_of(X509_get0_pubkey(successor), wanted))
			return NULL;
		if (!strcmp(name, wanted))
			return X509_verify(note, X509_get0_pubkey(note)) == 1 ? note : NULL;
	}
	return NULL;
}

unsigned tls_succession_notes(STACK_OF(X509) * certs, X509 *cert, X509 *ret_notes[FORMER_KEYS_MAX])
{
	unsigned nr = 0;

	ERR_set_mark();
	while (nr < FORMER_KEYS_MAX && (cert = find_note(certs, cert)))
		ret_notes[nr++] = cert;
	ERR_pop_to_mark();
	return nr;
}

void tls_succession_keys(STACK_OF(X509) * certs, X509 *cert, struct former_keys *ret_former)
{
	X509 *notes[FORMER_KEYS_MAX];
	unsigned nr = tls_succession_notes(certs, cert, notes), i = 0;

	while (i < nr && tls_key_hash(X509_get0_pubkey(notes[i]), ret_former->sha256[i]) == 0)
		i++;
	ret_former->nr = i;
}

bool tls_succession_is_shared(STACK_OF(X509) * a_certs, X509 *a, STACK_OF(X509) * b_certs, X509 *b)
{
	X509 *as[FORMER_KEYS_MAX + 1] = { a }, *bs[FORMER_KEYS_MAX + 1] = { b };
	unsigned nr_a = 1 + tls_succession_notes(a_certs, a, as + 1);
	unsigned nr_b = 1 + tls_succession_notes(b_certs, b, bs + 1);

	for (unsigned i = 0; i < nr_a; i++)
		for (unsigned k = 0; k < nr_b; k++)
			if (X509_PUBKEY_eq(X509_get_X509_PUBKEY(as[i]),
					   X509_get_X509_PUBKEY(bs[k])) == 1)
				return true;
	return false;
}
