/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the replies of an S3 service say. Pure. */
#ifndef CFS_CFSD_TIER_S3_REPLY_H
#define CFS_CFSD_TIER_S3_REPLY_H

#include "wire/codec.h"

enum { S3_TEXT_MAX = 2048 };

/* An error's message is left out, because it may quote credentials. */
struct s3_reply {
	enum { S3_UNREADABLE, S3_ERROR, S3_LISTING, S3_DELETION, S3_VERSIONING } kind;
	char code[64]; /* of the error, or of a key that was not deleted; or "" */
	bool is_truncated, is_versioned;
	char token[S3_TEXT_MAX]; /* continues a listing */
};

/* Gets each key of a listing, without its URL encoding. SIZE is -1 if the listing has none. */
typedef void (*s3_take_key)(void *ctx, const char *key, int64_t size);

void s3_reply_parse(struct wire_blob xml, s3_take_key take_key, void *ctx,
		    struct s3_reply *ret_reply);

struct s3_error {
	int status; /* never -ENOENT or -EIO, which would say that an object is lost */
	bool is_transient;
	const char *remedy;
};

struct s3_error s3_reply_judge(long http_status, const char *code);

#endif
