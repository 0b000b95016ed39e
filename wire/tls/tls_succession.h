/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Succession notes, for the files of this folder. With a note, a key that is being replaced names
 * its successor. A note is a self-signed certificate of the old key whose common name is the hash
 * of the new one, so it travels in the handshake with the other certificates.
 */
#ifndef CFS_WIRE_TLS_TLS_SUCCESSION_H
#define CFS_WIRE_TLS_TLS_SUCCESSION_H

#include "wire/former_keys.h"
#include "wire/tls/tls_internal.h"

/* NULL: no memory. */
X509 *tls_succession_note_new(EVP_PKEY *old, EVP_PKEY *successor);
/* The valid notes in CERTS that lead to the key of CERT: borrowed, newest first. Their number. */
unsigned tls_succession_notes(STACK_OF(X509) * certs, X509 *cert, X509 *ret_notes[FORMER_KEYS_MAX]);
/* The keys that have signed those. */
void tls_succession_keys(STACK_OF(X509) * certs, X509 *cert, struct former_keys *ret_former);
/* Whether the keys of A and B are the same, one follows the other, or both follow a third. */
bool tls_succession_is_shared(STACK_OF(X509) * a_certs, X509 *a, STACK_OF(X509) * b_certs, X509 *b);

#endif
