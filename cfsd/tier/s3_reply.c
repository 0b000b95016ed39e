/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/s3_reply.h"

#include <ctype.h>
#include <errno.h>
#include <expat.h>
#include <stdlib.h>

#include "common/bytes.h"

struct parse {
	struct s3_reply reply;
	s3_take_key take_key;
	void *ctx;
	unsigned depth;
	char text[S3_TEXT_MAX];
	size_t len; /* may exceed the buffer */
	char key[S3_TEXT_MAX];
	int64_t size;
};

static void on_start(void *ctx, const char *name, const char **attributes)
{
	struct parse *p = ctx;

	(void)attributes;
	p->len = 0;
	if (!strcmp(name, "Contents")) {
		*p->key = '\0';
		p->size = -1;
	}
	if (p->depth++)
		return;
	if (!strcmp(name, "Error"))
		p->reply.kind = S3_ERROR;
	else if (!strcmp(name, "ListBucketResult"))
		p->reply.kind = S3_LISTING;
	else if (!strcmp(name, "DeleteResult"))
		p->reply.kind = S3_DELETION;
	else if (!strcmp(name, "VersioningConfiguration"))
		p->reply.kind = S3_VERSIONING;
}

static void on_text(void *ctx, const char *text, int len)
{
	struct parse *p = ctx;

	if (p->len + (size_t)len < sizeof(p->text))
		memcpy(p->text + p->len, text, (size_t)len);
	p->len += (size_t)len;
}

static const char *unescape_url(char *text)
{
	char *to = text;

	for (const char *from = text; *from; to++) {
		*to = *from++;
		if (*to != '%' || !isxdigit((uint8_t)from[0]) || !isxdigit((uint8_t)from[1]))
			continue;
		*to = (char)(strtol((char[]){ from[0], from[1], 0 }, NULL, 16) ?: '?');
		from += 2;
	}
	*to = '\0';
	return text;
}

static void take_code(struct s3_reply *reply, const char *code)
{
	size_t len = 0;

	if (reply->kind == S3_DELETION && !strcmp(code, "NoSuchKey"))
		return;
	for (; code[len] && len < sizeof(reply->code) - 1; len++)
		reply->code[len] = (char)(isalnum((uint8_t)code[len]) ? code[len] : '?');
	reply->code[len] = '\0';
}

static void on_end(void *ctx, const char *name)
{
	struct parse *p = ctx;

	p->depth--;
	p->text[p->len < sizeof(p->text) ? p->len : 0] = '\0';
	if (!strcmp(name, "Code"))
		take_code(&p->reply, p->text);
	else if (!strcmp(name, "IsTruncated"))
		p->reply.is_truncated = !strcasecmp(p->text, "true");
	else if (!strcmp(name, "Status"))
		p->reply.is_versioned = !strcmp(p->text, "Enabled");
	else if (!strcmp(name, "NextContinuationToken"))
		memcpy(p->reply.token, p->text, sizeof(p->text));
	else if (!strcmp(name, "Key"))
		memcpy(p->key, p->text, sizeof(p->text));
	else if (!strcmp(name, "Size"))
		p->size = strtoll(p->text, NULL, 10);
	else if (!strcmp(name, "Contents") && p->reply.kind == S3_LISTING)
		p->take_key(p->ctx, unescape_url(p->key), p->size);
	p->len = 0;
}

void s3_reply_parse(struct wire_blob xml, s3_take_key take_key, void *ctx,
		    struct s3_reply *ret_reply)
{
	struct parse p = { .take_key = take_key, .ctx = ctx };
	XML_Parser parser = XML_ParserCreate(NULL);

	*ret_reply = (struct s3_reply){ S3_UNREADABLE };
	if (!parser)
		return;
	XML_SetUserData(parser, &p);
	XML_SetElementHandler(parser, on_start, on_end);
	XML_SetCharacterDataHandler(parser, on_text);
	if (XML_Parse(parser, xml.p, (int)xml.len, true) == XML_STATUS_OK && p.reply.kind)
		*ret_reply = p.reply;
	XML_ParserFree(parser);
}

#define CHECK_CREDENTIALS "check the credentials"
#define CHECK_ADDRESS "check the endpoint and the region"
#define CHECK_SERVICE "check the service and the network"

struct s3_error s3_reply_judge(long http_status, const char *code)
{
	static const struct {
		const char *code;
		struct s3_error error;
	} known[] = {
		{ "NoSuchBucket", { -ENODEV, false, "check that the bucket exists" } },
		{ "InvalidAccessKeyId", { -EACCES, false, CHECK_CREDENTIALS } },
		{ "SignatureDoesNotMatch", { -EACCES, false, CHECK_CREDENTIALS } },
		{ "RequestTimeTooSkewed", { -ETIME, false, "set the node's clock" } },
		{ "InvalidObjectState",
		  { -ENOMEDIUM, false, "restore the objects that the bucket has archived" } },
		{ "QuotaExceeded", { -ENOSPC, false, "raise the bucket's quota" } },
		{ "XMinioAdminBucketQuotaExceeded",
		  { -ENOSPC, false, "raise the bucket's quota" } },
		{ "RequestTimeout", { -ETIMEDOUT, true, CHECK_SERVICE } },
		{ "BadDigest", { -EREMOTEIO, true, CHECK_SERVICE } },
		{ "IncompleteBody", { -EREMOTEIO, true, CHECK_SERVICE } },
		{ "InternalError", { -EREMOTEIO, true, CHECK_SERVICE } },
		{ "OperationAborted", { -EREMOTEIO, true, CHECK_SERVICE } },
		{ "SlowDown", { -EREMOTEIO, true, CHECK_SERVICE } },
	};

	for (size_t i = 0; i < ARRAY_LEN(known); i++)
		if (!strcmp(known[i].code, code))
			return known[i].error;
	if (http_status == 401 || http_status == 403 || !strcmp(code, "AccessDenied"))
		return (struct s3_error){ -EACCES, false,
					  "allow the credentials to put, get, list and delete" };
	if (http_status == 507)
		return (struct s3_error){ -ENOSPC, false, "give the service more space" };
	if (http_status == 200)
		return (struct s3_error){ -EPROTO, false, "check the service and the endpoint" };
	if (http_status == 408 || http_status == 429 || (http_status >= 500 && http_status != 501))
		return (struct s3_error){ -EREMOTEIO, true, CHECK_SERVICE };
	return (struct s3_error){ -EPROTO, false, CHECK_ADDRESS };
}
