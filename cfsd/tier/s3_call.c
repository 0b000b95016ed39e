/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/s3_call.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/tier/compression.h"
#include "common/bytes.h"
#include "common/input.h"

enum { PAGE_KEYS_MAX = 1000 };

struct object_name s3_label_name(void)
{
	return object_name(0, &(struct wire_object){ 0 });
}

static bool is_label(const char *name)
{
	return !strcmp(name, s3_label_name().text);
}

/* The label and the test objects are also used while the folder has no label. */
static bool needs_label(const struct s3_call *c)
{
	struct wire_object object;
	uint32_t fs;

	return c->tier.generation && c->verb != OBJECT_DELETE &&
	       object_name_parse(c->name.text, &fs, &object) && fs;
}

static int put_text(struct wire_writer *w, const char *text)
{
	return wire_put_bytes(w, text, strlen(text));
}

static int init_put(struct s3_call *c, struct wire_blob data)
{
	if (!object_name_is_valid(c->name.text) || data.len > OBJECT_SIZE_MAX)
		return -EINVAL;
	if (wire_reserve(&c->body, data.len + SEAL_OVERHEAD) && data.len)
		memcpy(c->body.buf + SEAL_HEAD, data.p, data.len);
	return c->body.err;
}

static int init_delete(struct s3_call *c, struct wire_blob names)
{
	if (!names.len || names.len > OBJECT_NAMES_MAX * sizeof(c->name))
		return -EINVAL;
	wire_put_bytes(&c->names, names.p, names.len);
	put_text(&c->body, "<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	while (names.len) {
		const char *name = object_names_next(&names);

		if (!name || !object_name_is_valid(name))
			return -EINVAL;
		put_text(&c->body, "<Object><Key>");
		put_text(&c->body, c->folder);
		put_text(&c->body, name);
		put_text(&c->body, "</Key></Object>");
	}
	return put_text(&c->body, "<Quiet>true</Quiet></Delete>") ?: c->names.err;
}

int s3_call_init(struct s3_call *c, const struct config_tier *t, const struct object_request *rq)
{
	*c = (struct s3_call){ .tier = *t, .verb = rq->verb, .name = rq->name };
	c->wants_sizes = rq->wants_sizes;
	config_tier_folder(t, c->folder);
	if (rq->verb == OBJECT_LIST || rq->verb == OBJECT_GET_VERSIONING)
		return 0;
	if (rq->verb == OBJECT_GET)
		return object_name_is_valid(c->name.text) ? 0 : -EINVAL;
	if (t->is_read_only)
		return -EROFS;
	if (rq->verb == OBJECT_DELETE_VERSION) {
		if (!rq->data.len || rq->data.len >= sizeof(c->token))
			return -EINVAL;
		memcpy(c->token, rq->data.p, rq->data.len);
		return 0;
	}
	c->awaits_label = t->generation && !is_label(c->name.text);
	return rq->verb == OBJECT_PUT ? init_put(c, rq->data) : init_delete(c, rq->data);
}

void s3_call_release(struct s3_call *c)
{
	wire_writer_release(&c->body);
	wire_writer_release(&c->names);
	wire_writer_release(&c->received);
}

/* ---- requests ---- */

/* Without encoding-type, one foreign key with a control character would spoil the XML. */
static int prepare_list(struct s3_call *c, const char *after, struct s3_request *rq)
{
	int r = *c->token ? s3_query_add(rq, "continuation-token", c->token) : 0;
	char count[16];

	if (!c->lists_all)
		c->names.len = 0;
	snprintf(count, sizeof(count), "%d", c->lists_all ? PAGE_KEYS_MAX : OBJECT_NAMES_MAX);
	r = r ?: s3_query_add(rq, "encoding-type", "url");
	r = r ?: s3_query_add(rq, "list-type", "2");
	r = r ?: s3_query_add(rq, "max-keys", count);
	r = r ?: s3_query_add(rq, "prefix", c->folder);
	return r || *c->token || c->lists_all || !*c->name.text ?
		       r :
		       s3_query_add(rq, "start-after", after);
}

static int seal_body(struct s3_call *c)
{
	const bool is_compressed = c->tier.compresses && tier_compress(&c->body);

	c->is_sealed = true;
	return seal_close(c->tier.key, c->name.text, c->body.buf, c->body.len, is_compressed);
}

int s3_call_prepare(struct s3_call *c, struct s3_request *rq)
{
	const char *name = c->undeleted.len ? c->undeleted.p : c->name.text;
	char key[S3_KEY_MAX];
	int r;

	c->received.len = 0;
	*c->version = '\0';
	*rq = (struct s3_request){ .method = c->undeleted.len ? "DELETE" : "GET" };
	if (c->awaits_label) {
		snprintf(rq->key, sizeof(rq->key), "%s%s", c->folder, s3_label_name().text);
		return 0;
	}
	snprintf(key, sizeof(key), "%s%.59s", c->folder, name);
	if (c->verb == OBJECT_LIST)
		return prepare_list(c, key, rq);
	if (c->verb == OBJECT_GET_VERSIONING)
		return s3_query_add(rq, "versioning", "");
	if (c->verb == OBJECT_DELETE && !c->undeleted.len) {
		rq->method = "POST";
		rq->body = wire_blob_of(&c->body);
		return s3_query_add(rq, "delete", "");
	}
	memcpy(rq->key, key, sizeof(key));
	if (c->verb == OBJECT_DELETE_VERSION) {
		rq->method = "DELETE";
		return s3_query_add(rq, "versionId", c->token);
	}
	if (c->verb != OBJECT_PUT)
		return 0;
	rq->method = "PUT";
	r = c->is_sealed ? 0 : seal_body(c);
	rq->body = wire_blob_of(&c->body);
	return r;
}

/* ---- replies ---- */

enum s3_next s3_call_failed(struct s3_call *c, const char *what, struct s3_error error)
{
	if (c->suspected_loss)
		c->awaits_label = false;
	c->suspected_loss = 0;
	c->outcome = (struct s3_outcome){ error.status };
	snprintf(c->outcome.problem, sizeof(c->outcome.problem), "%s: %s", what, error.remedy);
	return error.is_transient ? S3_RETRY : S3_DONE;
}

static enum s3_next refused(struct s3_call *c, long http_status, const char *code)
{
	char what[128];

	snprintf(what, sizeof(what), "the service answers %ld %s", http_status,
		 *code ? code : "without an S3 reply");
	return s3_call_failed(c, what, s3_reply_judge(http_status, code));
}

static enum s3_next pass_label(struct s3_call *c)
{
	c->awaits_label = false;
	c->outcome = (struct s3_outcome){ 0 };
	return S3_CONTINUE;
}

static enum s3_next label_is_lost(struct s3_call *c, int status)
{
	return s3_call_failed(c, "the bucket lacks the tier's label",
			      (struct s3_error){
				      -ENODEV, status == -EIO,
				      "check the endpoint, and that nothing else deletes objects. "
				      "cfs tier set with --claim restores the label" });
}

/*
 * Another server may answer in the place of the service, and bytes can be damaged on the way. So an
 * object is lost only if it fails alike before and after a successful read of the label.
 */
static enum s3_next suspect_loss(struct s3_call *c, int status)
{
	if (c->awaits_label || is_label(c->name.text))
		return label_is_lost(c, status);
	c->outcome.status = status;
	if (!needs_label(c))
		return status == -EIO ? S3_RETRY : S3_DONE;
	if (c->suspected_loss == status)
		return S3_DONE;
	if (c->suspected_loss)
		return s3_call_failed(c, "the service gives changing answers for an object",
				      (struct s3_error){ -EREMOTEIO, true, "check the service" });
	c->suspected_loss = status;
	c->awaits_label = true;
	return S3_CONTINUE;
}

/* One server behind a load balancer can send a page while the others send the label. */
static bool is_web_page(const struct wire_writer *w)
{
	struct text t = input_trim(text_of(w->len ? (const char *)w->buf : "", w->len));

	return text_len(t) && *t.p == '<' && t.end[-1] == '>';
}

static enum s3_next open_object(struct s3_call *c, const char *name)
{
	struct wire_writer *w = &c->received;

	c->outcome.status = seal_open(c->tier.key, name, w->buf, w->len);
	if (c->outcome.status > 0)
		c->outcome.status = tier_decompress(w);
	if (c->outcome.status)
		return c->outcome.status == -EIO ? suspect_loss(c, -EIO) : S3_RETRY;
	if (c->awaits_label && c->verb == OBJECT_GET)
		return pass_label(c);
	c->outcome.result = (struct wire_blob){ w->buf + SEAL_HEAD,
						(uint32_t)(w->len - SEAL_OVERHEAD) };
	if (is_label(name) && !c->tier.is_read_only && c->outcome.result.len == sizeof(uint64_t) &&
	    get_be64(c->outcome.result.p) > c->tier.generation)
		return s3_call_failed(
			c, "another copy of this cluster has used the bucket",
			(struct s3_error){
				-EROFS, false,
				"if that copy is gone for good, run cfs tier set with --claim" });
	return c->awaits_label ? pass_label(c) : S3_DONE;
}

/* Keeps the first OBJECT_NAMES_MAX names, sorted and without duplicates. All have one length. */
static void insert_name(struct wire_writer *names, const char *name)
{
	const size_t size = strlen(name) + 1, most = OBJECT_NAMES_MAX * size;
	size_t at = names->len;
	int order = 1;

	while (at && (order = strcmp(name, (char *)names->buf + at - size)) < 0)
		at -= size;
	if (!order || at == most || (names->len < most && !wire_reserve(names, size)))
		return;
	memmove(names->buf + at + size, names->buf + at, names->len - at - size);
	memcpy(names->buf + at, name, size);
}

static void take_key(void *ctx, const char *key, int64_t size)
{
	struct s3_call *c = ctx;
	const size_t skip = strlen(c->folder);
	char entry[sizeof(c->name) + 32];
	const char *last;
	size_t len;

	if (c->verb != OBJECT_LIST || strncmp(key, c->folder, skip) != 0 ||
	    !object_name_is_valid(key + skip))
		return;
	size = size < 0 ? -1 : MAX(size - SEAL_OVERHEAD, 0);
	len = (size_t)snprintf(entry, sizeof(entry), "%.59s %20" PRId64, key + skip, size) + 1;
	if (!c->wants_sizes)
		len = sizeof(c->name);
	entry[len - 1] = '\0';
	last = c->names.len ? (char *)c->names.buf + c->names.len - len : c->name.text;
	c->is_unsorted |= strcmp(key + skip, last) <= 0;
	if (strcmp(key + skip, c->name.text) > 0)
		insert_name(&c->names, entry);
}

/* A page may be empty, or have only foreign keys, while more follow. */
static enum s3_next listed(struct s3_call *c, const struct s3_reply *reply)
{
	const bool goes_on = (c->lists_all || !c->names.len) && reply->is_truncated;

	if (c->is_unsorted && !c->lists_all) {
		c->lists_all = true;
		*c->token = '\0';
		return S3_CONTINUE;
	}
	if (goes_on && (!*reply->token || !strcmp(reply->token, c->token)))
		return s3_call_failed(c, "the service does not continue its listing",
				      (struct s3_error){ -EPROTO, false,
							 "use a general purpose bucket" });
	memcpy(c->token, reply->token, sizeof(c->token));
	c->outcome = (struct s3_outcome){ c->names.err, wire_blob_of(&c->names) };
	return goes_on ? S3_CONTINUE : S3_DONE;
}

enum s3_next s3_call_answered(struct s3_call *c, long http_status)
{
	const bool is_get = c->awaits_label || c->verb == OBJECT_GET;
	struct s3_reply reply;
	bool is_good, is_absent;

	c->outcome = (struct s3_outcome){ .version = *c->version ? c->version : NULL };
	if (is_get && http_status == 200 && !is_web_page(&c->received))
		return open_object(c, c->awaits_label ? s3_label_name().text : c->name.text);
	s3_reply_parse(wire_blob_of(&c->received), take_key, c, &reply);
	is_good = http_status == 200 && !*reply.code;
	is_absent = http_status == 404 && !strcmp(reply.code, "NoSuchKey");
	/* A tier that is being added or purged has no label. */
	if (c->awaits_label && is_absent && !needs_label(c))
		return pass_label(c);
	if (is_get)
		return is_absent ? suspect_loss(c, -ENOENT) : refused(c, http_status, reply.code);
	if (c->verb == OBJECT_GET_VERSIONING && is_good && reply.kind == S3_VERSIONING) {
		if (reply.is_versioned)
			c->outcome.result = wire_blob_of(&c->received);
		return S3_DONE;
	}
	/* The local copy goes after a put, so some web server's page must not pass for success. */
	if (c->verb == OBJECT_PUT && is_good && !c->received.len)
		return S3_DONE;
	if (c->verb == OBJECT_LIST && is_good && reply.kind == S3_LISTING)
		return listed(c, &reply);
	if ((c->undeleted.len || c->verb == OBJECT_DELETE_VERSION) &&
	    ((is_good && !c->received.len) || is_absent || http_status == 204)) {
		object_names_next(&c->undeleted);
		return c->undeleted.len ? S3_CONTINUE : S3_DONE;
	}
	if (c->verb == OBJECT_DELETE && is_good && reply.kind == S3_DELETION)
		return S3_DONE;
	if (c->verb == OBJECT_DELETE && !c->undeleted.len &&
	    (http_status == 405 || http_status == 501 || !strcmp(reply.code, "NotImplemented"))) {
		c->undeleted = wire_blob_of(&c->names);
		return S3_CONTINUE;
	}
	return refused(c, http_status, reply.code);
}
