/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Addresses a request to a bucket, and signs it with AWS Signature Version 4. What libcurl's own
 * signer does with queries and payloads depends on its version. Pure.
 */
#ifndef CFS_CFSD_TIER_S3_SIGN_H
#define CFS_CFSD_TIER_S3_SIGN_H

#include <time.h>

#include "cluster/config/config_tier.h"

enum { S3_KEY_MAX = 400, S3_QUERY_MAX = 8192, S3_HEADERS_MAX = 6 };

struct s3_request {
	const char *method;
	char key[S3_KEY_MAX]; /* needs no escaping; "": the request is for the bucket */
	char query[S3_QUERY_MAX]; /* escaped, and sorted by name */
	struct wire_blob body;
};

struct s3_signed {
	char url[S3_QUERY_MAX + 1024];
	char headers[S3_HEADERS_MAX][640];
	size_t nr_headers;
};

/* Appends NAME=VALUE to the query. 0 or -E2BIG. */
int s3_query_add(struct s3_request *rq, const char *name, const char *value);
/* 0, or -ENOMEM if OpenSSL fails. */
int s3_sign(const struct config_tier *t, const struct s3_request *rq, time_t now,
	    struct s3_signed *ret_signed);

#endif
