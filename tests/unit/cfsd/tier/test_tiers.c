/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The tier_ops against a server on loopback that gives scripted replies. */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <errno.h>
#include <microhttpd.h>
#include <stdio.h>

#include "cfsd/tier/s3_backoff.h"
#include "cfsd/tier/tier_task.h"
#include "cfsd/tier/tiers.h"
#include "common/bytes.h"
#include "tests/lib/tier_sample.h"

#define FOLDER "p/cfs-0000000000000007/"
#define NAME(digit) "00000001-0000000000000000-0000000000000000-000000000000000" #digit
#define ERROR(code) "<Error><Code>" #code "</Code><Message>AKIA</Message></Error>"
#define KEY(key) "<Contents><Key>" key "</Key></Contents>"
#define SIZED_KEY(digit, size) \
	"<Contents><Key>" FOLDER NAME(digit) "</Key><Size>" #size "</Size></Contents>"
#define MORE(token) \
	"<IsTruncated>true</IsTruncated><NextContinuationToken>" token "</NextContinuationToken>"
#define PAGE(text) "<ListBucketResult>" text "</ListBucketResult>"
#define SCRIPT(...) (script = (struct reply[]){ __VA_ARGS__, { END } })

enum { END, HANG_UP, REQUESTS_MAX = 8 };

static const struct reply {
	unsigned status;
	const char *body; /* NULL: what was uploaded last */
	const char *header, *value;
} *script;

static struct MHD_Daemon *server;
static struct {
	char method[8], uri[512], date[17];
} requests[REQUESTS_MAX];
static size_t nr_requests;
static struct wire_writer uploaded, result;

static uv_loop_t loop;
static struct config_tier tier;
static struct tiers tiers;
static void *opened;
static char problem[S3_PROBLEM_MAX];

static void *on_uri(void *ctx, const char *uri, struct MHD_Connection *conn)
{
	(void)ctx, (void)conn;
	cr_assert_neq(script->status, END, "unexpected: %s", uri);
	snprintf(requests[nr_requests].uri, sizeof(requests->uri), "%s", uri);
	return NULL;
}

static enum MHD_Result on_request(void *ctx, struct MHD_Connection *conn, const char *url,
				  const char *method, const char *version, const char *bytes,
				  size_t *len, void **state)
{
	const struct reply *r = script;
	struct MHD_Response *response;

	(void)ctx, (void)url, (void)version;
	if (!*state && *method == 'P')
		uploaded.len = 0;
	if (!*state || *len) {
		if (*len)
			wire_put_bytes(&uploaded, bytes, *len);
		*state = conn;
		*len = 0;
		return MHD_YES;
	}
	snprintf(requests[nr_requests++].method, sizeof(requests->method), "%s", method);
	snprintf(requests[nr_requests - 1].date, sizeof(requests->date), "%s",
		 MHD_lookup_connection_value(conn, MHD_HEADER_KIND, "x-amz-date"));
	if (script++->status == HANG_UP)
		return MHD_NO;
	response = MHD_create_response_from_buffer(r->body ? strlen(r->body) : uploaded.len,
						   r->body ? (void *)r->body : uploaded.buf,
						   MHD_RESPMEM_MUST_COPY);
	MHD_add_response_header(response, "Location", "/elsewhere");
	if (r->header)
		MHD_add_response_header(response, r->header, r->value);
	MHD_queue_response(conn, r->status, response);
	MHD_destroy_response(response);
	return MHD_YES;
}

static void failed(void *ctx, uint32_t id, const char *text)
{
	(void)ctx;
	cr_assert_eq(id, tier.id);
	cr_assert_null(strstr(text, "AKIA"));
	snprintf(problem, sizeof(problem), "%s", text);
}

static void start(void)
{
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };

	server = MHD_start_daemon(MHD_USE_EPOLL, 0, NULL, NULL, on_request, NULL,
				  MHD_OPTION_SOCK_ADDR, &at, MHD_OPTION_URI_LOG_CALLBACK, on_uri,
				  NULL, MHD_OPTION_END);
	cr_assert(server);
	tier = tier_sample();
	snprintf(tier.access.endpoint, sizeof(tier.access.endpoint), "http://127.0.0.1:%u",
		 MHD_get_daemon_info(server, MHD_DAEMON_INFO_BIND_PORT)->port);
	uv_loop_init(&loop);
	tiers_init(&tiers, failed, NULL);
	cr_assert_eq(tiers.ops.open(&tiers.ops, &loop, &opened), 0);
}

static void stop(void)
{
	tiers.ops.close(opened);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0);
	MHD_stop_daemon(server);
	wire_writer_release(&uploaded);
	wire_writer_release(&result);
}

TestSuite(tiers, .init = start, .fini = stop, .timeout = 120);

static void done(void *status, int got, struct wire_blob bytes)
{
	cr_assert_eq(*(int *)status, 1);
	*(int *)status = got;
	result.len = 0;
	if (bytes.len)
		wire_put_bytes(&result, bytes.p, bytes.len);
}

static int begin(struct object_request rq, int *status)
{
	static const struct config c = { .tiers = &tier, .nr_tiers = 1 };

	rq.place = PLACE_TIER | 1;
	*status = 1;
	return tiers.ops.call(opened, &c, &rq, done, status);
}

/* Other credentials end the back-off. */
static void forget_failures(void)
{
	static unsigned nr;

	snprintf(tier.access.secret, sizeof(tier.access.secret), "secret%u", ++nr);
}

static int call(struct object_request rq)
{
	int status;
	const int r = begin(rq, &status);

	*problem = '\0';
	nr_requests = 0;
	while (!r && status == 1) {
		MHD_run_wait(server, 5);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	cr_assert(!script || script->status == END, "too few requests");
	return r ?: status;
}

static const char two_names[] = NAME(1) "\0" NAME(2);
static const struct object_request get = { OBJECT_GET, .name = { NAME(1) } };
static const struct object_request put = { OBJECT_PUT, .name = { NAME(1) }, .data = { "ab", 2 } };
static const struct object_request list = { OBJECT_LIST, .name = { NAME(0) } };
static const struct object_request deletion = { OBJECT_DELETE,
						.data = { two_names, sizeof(two_names) } };

Test(tiers, the_largest_object_survives_retries)
{
	static char bytes[OBJECT_SIZE_MAX] = "plain text";
	struct object_request rq = put;
	const uint64_t began = uv_hrtime();

	rq.data = (struct wire_blob){ bytes, sizeof(bytes) };
	SCRIPT({ HANG_UP }, { 503, ERROR(SlowDown) }, { 200, ERROR(InternalError) }, { 200, "" });
	cr_assert_eq(call(rq), 0);
	cr_assert_geq(uv_hrtime() - began, 690000000, "the pauses do not grow");
	cr_assert_str_empty(problem);
	cr_assert_null(memmem(uploaded.buf, uploaded.len, "plain text", 10));
	SCRIPT({ 429, "" }, { 200, "damaged on the way" }, { 200 });
	cr_assert_eq(call(get), 0);
	cr_assert_eq(result.len, sizeof(bytes));
	cr_assert_arr_eq(result.buf, bytes, sizeof(bytes));

	memset(wire_reserve(&uploaded, sizeof(bytes)), 0, sizeof(bytes));
	SCRIPT({ 200 }, { 200, "" }, { 200 }, { 200 });
	cr_assert_eq(call(get), -EIO);
	cr_assert_str_empty(problem);
}

Test(tiers, only_no_such_key_means_absent)
{
	const struct {
		struct reply reply;
		int status;
		const char *remedy;
	} cases[] = {
		{ { 404, ERROR(NoSuchKey) }, -ENOENT, "" },
		{ { 404, ERROR(NoSuchBucket) }, -ENODEV, "bucket exists" },
		{ { 404, "<html>Not found</html>" }, -EPROTO, "endpoint" },
		{ { 404, "<Error><Code>NoSuchKey</Code>" }, -EPROTO, "endpoint" },
		{ { 403, ERROR(AccessDenied) }, -EACCES, "allow" },
		{ { 403, ERROR(SignatureDoesNotMatch) }, -EACCES, "credentials" },
		{ { 403, ERROR(RequestTimeTooSkewed) }, -ETIME, "clock" },
		{ { 403, ERROR(InvalidObjectState) }, -ENOMEDIUM, "archived" },
		{ { 301, ERROR(PermanentRedirect) }, -EPROTO, "region" },
	};

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		SCRIPT(cases[i].reply);
		cr_assert_eq(call(get), cases[i].status, "%s", cases[i].reply.body);
		cr_assert(strstr(problem, cases[i].remedy), "%s", problem);
		forget_failures();
	}
	SCRIPT({ 500, "" }, { 502, "" }, { 400, ERROR(RequestTimeout) }, { 503, "" });
	cr_assert_eq(call(get), -EREMOTEIO);
}

Test(tiers, a_web_page_is_no_success)
{
	const struct object_request all[] = { put, get, list, deletion };

	for (size_t i = 0; i < ARRAY_LEN(all); i++) {
		SCRIPT({ 200, "<html>Back soon</html>" });
		cr_assert_eq(call(all[i]), -EPROTO);
	}
}

Test(tiers, a_listing_skips_empty_pages_and_foreign_keys)
{
	SCRIPT({ 200, PAGE(MORE("a/+&amp;")) },
	       { 200, PAGE(KEY(FOLDER NAME(1) "%00") KEY("other/" NAME(1)) MORE("b")) },
	       { 200, PAGE(KEY(FOLDER NAME(1)) KEY("p%2Fcfs-0000000000000007%2F" NAME(2))) });
	cr_assert_eq(call(list), 0);
	cr_assert_eq(result.len, sizeof(two_names));
	cr_assert_arr_eq(result.buf, two_names, sizeof(two_names));
	cr_assert(strstr(requests[0].uri, "&start-after=p%2Fcfs-0000000000000007%2F" NAME(0)));
	cr_assert(strstr(requests[1].uri, "?continuation-token=a%2F%2B%26&"));
	SCRIPT({ 200, PAGE("") });
	cr_assert_eq(call(list), 0);
	cr_assert_eq(result.len, 0);
}

Test(tiers, a_listing_gives_sizes_on_request)
{
	struct object_request rq = list;
	struct wire_blob names;

	rq.wants_sizes = true;
	SCRIPT({ 200, PAGE(SIZED_KEY(1, 1032) KEY(FOLDER NAME(2)) SIZED_KEY(3, 0)) });
	cr_assert_eq(call(rq), 0);
	names = wire_blob_of(&result);
	cr_assert_str_eq(object_names_next(&names), NAME(1) "                 1000");
	cr_assert_str_eq(object_names_next(&names), NAME(2) "                   -1");
	cr_assert_str_eq(object_names_next(&names), NAME(3) "                    0");
	cr_assert_null(object_names_next(&names));
}

Test(tiers, an_unsorted_listing_is_read_whole_and_sorted)
{
	SCRIPT({ 200, PAGE(KEY(FOLDER NAME(2)) KEY(FOLDER NAME(0)) MORE("a")) },
	       { 200, PAGE(KEY(FOLDER NAME(2)) KEY(FOLDER NAME(0)) MORE("a")) },
	       { 200, PAGE(KEY(FOLDER NAME(1))) });
	cr_assert_eq(call(list), 0);
	cr_assert_null(strstr(requests[1].uri, "start-after"));
	cr_assert_eq(result.len, sizeof(two_names));
	cr_assert_arr_eq(result.buf, two_names, sizeof(two_names));
}

Test(tiers, an_endless_listing_fails)
{
	SCRIPT({ 200, PAGE(MORE("a")) }, { 200, PAGE(MORE("a")) });
	cr_assert_eq(call(list), -EPROTO);
}

Test(tiers, a_deletion_looks_at_each_key)
{
	SCRIPT({ 200, "<DeleteResult>" ERROR(NoSuchKey) "</DeleteResult>" });
	cr_assert_eq(call(deletion), 0);
	SCRIPT({ 200, "<DeleteResult>" ERROR(AccessDenied) ERROR(NoSuchKey) "</DeleteResult>" });
	cr_assert_eq(call(deletion), -EACCES);
	SCRIPT({ 501, ERROR(NotImplemented) }, { 204, "" }, { 404, ERROR(NoSuchKey) });
	cr_assert_eq(call(deletion), 0);
	cr_assert_str_eq(requests[2].method, "DELETE");
	cr_assert_str_eq(requests[2].uri, "/examplebucket/" FOLDER NAME(2));
}

Test(tiers, some_calls_are_not_sent)
{
	cr_assert_eq(call((struct object_request){ OBJECT_DELETE, .data = { "../x", 5 } }),
		     -EINVAL);
	tier.is_read_only = true;
	cr_assert_eq(call(put), -EROFS);
	cr_assert_eq(call(deletion), -EROFS);
	tier.id = 2;
	cr_assert_eq(call(get), -ENXIO);
}

/* A proxy would be sent the whole URL. */
Test(tiers, the_environment_names_no_proxy)
{
	setenv("http_proxy", tier.access.endpoint, 1);
	unsetenv("no_proxy");
	unsetenv("NO_PROXY");
	SCRIPT({ 200, "" });
	cr_assert_eq(call(put), 0);
	cr_assert_str_eq(requests[0].uri, "/examplebucket/" FOLDER NAME(1));
}

Test(tiers, calls_to_a_silent_server_are_limited_and_cancelled)
{
	int statuses[200];
	size_t nr = 0;

	while (!begin(get, &statuses[nr]))
		cr_assert_lt(++nr, ARRAY_LEN(statuses));
	cr_assert_eq(nr, 128);
	uv_sleep(50);
	tiers.ops.close(opened);
	opened = NULL;
	while (nr--)
		cr_assert_eq(statuses[nr], -ECANCELED);
}

/* ---- the label ---- */

#define ABSENT 404, ERROR(NoSuchKey)
#define LABEL 200, NULL
#define VERSION_ID(id) "x-amz-version-id", id
#define VERSIONING(text) 200, "<VersioningConfiguration>" text "</VersioningConfiguration>"

static void put_label(void)
{
	static const uint8_t generation[8] = { [7] = 1 };

	tier.generation = 1;
	SCRIPT({ 200, "" });
	cr_assert_eq(call((struct object_request){ OBJECT_PUT, .name = s3_label_name(),
						   .data = { generation, 8 } }),
		     0);
}

Test(tiers, an_object_is_lost_only_while_the_label_can_be_read)
{
	put_label();
	SCRIPT({ ABSENT });
	cr_assert_eq(call(put), -ENODEV);
	tier.is_read_only = true;
	SCRIPT({ ABSENT }, { LABEL }, { ABSENT });
	cr_assert_eq(call(get), -ENOENT);
	SCRIPT({ 200, "junk" }, { LABEL }, { 200, "junk" });
	cr_assert_eq(call(get), -EIO);
	SCRIPT({ ABSENT }, { ABSENT });
	cr_assert_eq(call(get), -ENODEV);
	SCRIPT({ 200, "Back soon" }, { 200, "Back soon" }, { 200, "" },
	       { 200, "<p>Back soon</p>\n" });
	cr_assert_eq(call(get), -EPROTO);
	cr_assert_str_not_empty(problem);
}

static void renewed(void *has_stayed, int status, const struct msg_tier_task_rep *rep)
{
	cr_assert_eq(status, 0);
	cr_assert_str_empty(rep->problem);
	*(int *)has_stayed = rep->has_more;
}

/* Returns whether the old version has stayed. */
static int renew_label(void)
{
	struct s3_client *client;
	int has_stayed = -1;

	nr_requests = 0;
	cr_assert_eq(s3_client_new(&loop, &client), 0);
	tier_task_start(client, &(struct tier_order){ TIER_RENEW, &tier, 1, renewed, &has_stayed });
	while (has_stayed < 0) {
		MHD_run_wait(server, 5);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	s3_client_free(client);
	cr_assert_eq(script->status, END, "too few requests");
	return has_stayed;
}

Test(tiers, the_old_label_is_deleted_only_in_a_versioned_bucket)
{
	put_label();
	SCRIPT({ LABEL }, { 200, "" });
	cr_assert_not(renew_label());
	SCRIPT({ LABEL, VERSION_ID("a") }, { 200, "", VERSION_ID("b") }, { VERSIONING("") });
	cr_assert_not(renew_label());
	SCRIPT({ LABEL, VERSION_ID("a") }, { 200, "", VERSION_ID("b") },
	       { VERSIONING("<Status>Enabled</Status>") }, { 204, "" });
	cr_assert_not(renew_label());
	cr_assert_str_eq(requests[3].method, "DELETE");
	cr_assert_str_eq(strchr(requests[3].uri, '?'), "?versionId=a");
	SCRIPT({ LABEL, VERSION_ID("a") }, { 200, "", VERSION_ID("b") },
	       { 403, ERROR(AccessDenied) });
	cr_assert(renew_label());
}

/* ---- time ---- */

Test(tiers, requests_carry_the_time_of_the_service)
{
	SCRIPT({ 403, ERROR(RequestTimeTooSkewed), "Date", "Fri, 24 May 2013 12:00:00 GMT" },
	       { 200, "" });
	cr_assert_eq(call(put), 0);
	SCRIPT({ 200 });
	cr_assert_eq(call(get), 0);
	cr_assert_arr_eq(requests[0].date, "20130524T12", 11);
}

Test(tiers, pauses_outlast_a_call_and_follow_retry_after)
{
	uint64_t began = uv_hrtime();

	for (int i = 0; i < 4; i++) {
		SCRIPT({ 403, ERROR(AccessDenied) });
		cr_assert_eq(call(get), -EACCES);
	}
	cr_assert_geq(uv_hrtime() - began, 690000000);
	began = uv_hrtime();
	SCRIPT({ 503, ERROR(SlowDown), "Retry-After", "1" }, { 200, "" });
	cr_assert_eq(call(put), 0);
	cr_assert_geq(uv_hrtime() - began, 990000000);
}

Test(tiers, a_long_outage_gets_few_requests)
{
	struct s3_backoff b = { 0 };
	unsigned nr = 0;

	for (int i = 0; i < 100; i++)
		s3_backoff_failed(&b, 1, 2, 0, 0);
	cr_assert_eq(b.nr_failures, 1);
	for (uint64_t now; (now = s3_backoff_due_ms(&b)) < 3600000; nr++) {
		s3_backoff_started(&b, now);
		cr_assert_gt(s3_backoff_due_ms(&b), now, "a second request may start at once");
		s3_backoff_failed(&b, now, now, 0, nr * 977);
		cr_assert_leq(s3_backoff_due_ms(&b), now + S3_PAUSE_MAX_MS);
	}
	cr_assert_lt(nr, 730);
	s3_backoff_succeeded(&b);
	cr_assert_leq(s3_backoff_due_ms(&b), 3600000);
}
