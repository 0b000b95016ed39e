/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A TLS identity of node 1 with a CA of its own, for programs that connect to themselves. */
#ifndef TESTS_LIB_LONE_IDENTITY_H
#define TESTS_LIB_LONE_IDENTITY_H

#include <err.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/file_tree.h"
#include "wire/tls/tls.h"

static inline struct tls_identity *lone_identity(void)
{
	char dir[] = "/tmp/cfs-identity-XXXXXX", path[64], *csr, *cert;
	struct tls_identity *id;
	FILE *f;

	if (!mkdtemp(dir) || tls_ca_create(dir, "test") || tls_request_create(dir, &csr) ||
	    tls_ca_sign(dir, csr, 1, "one", &cert))
		errx(1, "cannot make certificates in %s", dir);
	snprintf(path, sizeof(path), "%s/node.crt", dir);
	f = fopen(path, "w");
	if (!f || fputs(cert, f) < 0 || fclose(f) || tls_identity_load(dir, &id))
		errx(1, "cannot use %s", path);
	free(csr);
	free(cert);
	file_remove_tree(dir);
	return id;
}

#endif
