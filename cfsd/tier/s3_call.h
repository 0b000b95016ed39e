/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One object_request as a series of S3 requests. It does no I/O, and has no clock. */
#ifndef CFS_CFSD_TIER_S3_CALL_H
#define CFS_CFSD_TIER_S3_CALL_H

#include "cfsd/tier/s3_reply.h"
#include "cfsd/tier/s3_sign.h"
#include "cfsd/tier/seal.h"
#include "fs/objects/object.h"

enum { S3_PROBLEM_MAX = 256, S3_VERSION_MAX = 1025, S3_BODY_MAX = OBJECT_SIZE_MAX + SEAL_OVERHEAD };

struct s3_outcome {
	int status;
	struct wire_blob result;
	char problem[S3_PROBLEM_MAX]; /* with its remedy; "" unless the tier is at fault */
	const char *version; /* the id that the service gave with the object; may be NULL */
};

struct s3_call {
	struct config_tier tier;
	enum object_verb verb;
	struct object_name name;
	char folder[TIER_FOLDER_MAX];
	struct wire_writer body, names;
	bool is_sealed, wants_sizes;
	/* The label is read before a put or a deletion, and before an object counts as lost. */
	bool awaits_label;
	int suspected_loss; /* -ENOENT or -EIO, if the last get of the object gave that */
	struct wire_blob undeleted; /* in `names`, for a service that deletes only one at a time */
	char token[S3_TEXT_MAX];
	bool is_unsorted, lists_all; /* Keys in no order make the listing read the whole folder. */

	struct wire_writer received; /* the reply's body, which the caller fills in */
	char version[S3_VERSION_MAX]; /* the same for its header x-amz-version-id */
	struct s3_outcome outcome; /* if the call ended now */
};

enum s3_next { S3_DONE, S3_CONTINUE, S3_RETRY };

/* The label holds a generation of the tier, as 8 bytes in big-endian order. */
struct object_name s3_label_name(void);

/* Copies T and RQ. 0, -EINVAL, -ENOMEM, or -EROFS. Release C in any case. */
int s3_call_init(struct s3_call *c, const struct config_tier *t, const struct object_request *rq);
void s3_call_release(struct s3_call *c);
/* Fills RQ with what is to be sent next, and empties `received`. 0 or -errno. */
int s3_call_prepare(struct s3_call *c, struct s3_request *rq);
enum s3_next s3_call_answered(struct s3_call *c, long http_status);
enum s3_next s3_call_failed(struct s3_call *c, const char *what, struct s3_error error);

#endif
