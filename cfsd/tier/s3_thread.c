/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/s3_thread.h"

#include <errno.h>
#include <sys/param.h>
#include <sys/random.h>
#include <utlist.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/worker.h"

enum {
	CONNECT_S = 10,
	STALL_S = 20,
	CALL_MS = 300000,
	TRIES = 4,
	RETRY_WITHIN_MS = 30000, /* of the call's start */
	FIRST_PAUSE_MS = 200,
	IDLE_MS = 3600000,
};

struct s3_thread {
	pthread_t thread;
	CURLM *multi;
	uv_async_t *wake;
	struct s3_transfer *running; /* the thread's own */

	pthread_mutex_t lock; /* for the rest */
	struct s3_transfer *added, *ended;
	bool stops;
};

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl's prototype */
static size_t receive(char *bytes, size_t size, size_t len, void *ctx)
{
	struct wire_writer *w = ctx;

	(void)size;
	return w->len > S3_BODY_MAX || wire_put_bytes(w, bytes, len) < 0 ? 0 : len;
}

static bool add_header(struct s3_transfer *x, const char *line)
{
	struct curl_slist *longer = curl_slist_append(x->headers, line);

	x->headers = longer ?: x->headers;
	return longer;
}

/* libcurl by default follows no redirection, reads no .netrc, and verifies certificates. */
static bool set_options(struct s3_transfer *x, const struct s3_request *rq, const char *url)
{
	const long left_ms = CALL_MS - (long)(monotonic_ms() - x->began_ms);
	const struct {
		CURLoption option;
		long value;
	} numbers[] = {
		{ CURLOPT_NOSIGNAL, 1 },
		{ CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1 },
		{ CURLOPT_CONNECTTIMEOUT, CONNECT_S },
		{ CURLOPT_LOW_SPEED_LIMIT, 1 },
		{ CURLOPT_LOW_SPEED_TIME, STALL_S },
		{ CURLOPT_TIMEOUT_MS, MAX(left_ms, 1) },
		{ CURLOPT_BUFFERSIZE, 256 << 10 },
		{ CURLOPT_POSTFIELDSIZE, rq->body.len },
	};
	CURL *e = x->easy;

	for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
		if (curl_easy_setopt(e, numbers[i].option, numbers[i].value))
			return false;
	return !(curl_easy_setopt(e, CURLOPT_URL, url) || curl_easy_setopt(e, CURLOPT_PROXY, "") ||
		 curl_easy_setopt(e, CURLOPT_USERAGENT, "cfs/" PACKAGE_VERSION) ||
		 curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, rq->method) ||
		 curl_easy_setopt(e, CURLOPT_HTTPHEADER, x->headers) ||
		 curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, receive) ||
		 curl_easy_setopt(e, CURLOPT_WRITEDATA, &x->call.received) ||
		 curl_easy_setopt(e, CURLOPT_PRIVATE, x) ||
		 (rq->body.len && curl_easy_setopt(e, CURLOPT_POSTFIELDS, rq->body.p)));
}

static int start_request(struct s3_thread *th, struct s3_transfer *x)
{
	struct s3_request rq;
	struct s3_signed s;
	const int r = s3_call_prepare(&x->call, &rq) ?: s3_sign(&x->call.tier, &rq, time(NULL), &s);

	if (r)
		return r;
	for (size_t i = 0; i < s.nr_headers; i++)
		if (!add_header(x, s.headers[i]))
			return -ENOMEM;
	x->easy = curl_easy_init();
	if (!x->easy || !set_options(x, &rq, s.url) || curl_multi_add_handle(th->multi, x->easy))
		return -ENOMEM;
	return 0;
}

static void end_request(struct s3_thread *th, struct s3_transfer *x)
{
	if (x->easy)
		curl_multi_remove_handle(th->multi, x->easy);
	curl_easy_cleanup(TAKE_PTR(x->easy));
	curl_slist_free_all(TAKE_PTR(x->headers));
}

static void hand_back(struct s3_thread *th, struct s3_transfer *x)
{
	LOCK_SCOPE(&th->lock);

	DL_DELETE(th->running, x);
	DL_APPEND(th->ended, x);
	uv_async_send(th->wake);
}

static enum s3_next judge(struct s3_transfer *x, CURLcode code)
{
	struct s3_error error = { -EHOSTUNREACH, true, "check the service and the network" };
	long http_status = 0;

	curl_easy_getinfo(x->easy, CURLINFO_RESPONSE_CODE, &http_status);
	if (code == CURLE_OK || x->call.received.len > S3_BODY_MAX)
		return s3_call_answered(&x->call, http_status);
	if (code == CURLE_OPERATION_TIMEDOUT)
		error.status = -ETIMEDOUT;
	if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE)
		error = (struct s3_error){ -EKEYREJECTED, false,
					   "check the endpoint, and that the node trusts its CA" };
	return s3_call_failed(&x->call, curl_easy_strerror(code), error);
}

/* It doubles, and half of it is random, so that calls that failed together spread out. */
static uint32_t pause_ms(unsigned nr_failures)
{
	const uint32_t half = (uint32_t)FIRST_PAUSE_MS << nr_failures >> 2;
	uint32_t chance;

	if (getrandom(&chance, sizeof(chance), GRND_NONBLOCK) < 0)
		chance = 0;
	return half + chance % half;
}

static void request_ended(struct s3_thread *th, struct s3_transfer *x, CURLcode code)
{
	const uint64_t age_ms = monotonic_ms() - x->began_ms;
	enum s3_next next = judge(x, code);

	if (next == S3_CONTINUE && age_ms >= CALL_MS)
		next = judge(x, CURLE_OPERATION_TIMEDOUT);
	end_request(th, x);
	if (next == S3_RETRY && ++x->nr_failures < TRIES && age_ms < RETRY_WITHIN_MS)
		x->due_ms = monotonic_ms() + pause_ms(x->nr_failures);
	else if (next != S3_CONTINUE)
		hand_back(th, x);
}

static void advance_requests(struct s3_thread *th)
{
	int nr;

	curl_multi_perform(th->multi, &nr);
	for (const CURLMsg *m; (m = curl_multi_info_read(th->multi, &nr));) {
		char *x;

		if (m->msg == CURLMSG_DONE &&
		    !curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &x))
			request_ended(th, (struct s3_transfer *)x, m->data.result);
	}
}

/* Returns the time until the next one is due. */
static int start_due_requests(struct s3_thread *th)
{
	const uint64_t now = monotonic_ms();
	uint64_t wait_ms = IDLE_MS;
	struct s3_transfer *x, *next;

	DL_FOREACH_SAFE(th->running, x, next) {
		const int r = x->easy || x->due_ms > now ? 0 : start_request(th, x);

		if (x->due_ms > now)
			wait_ms = MIN(wait_ms, x->due_ms - now);
		if (!r)
			continue;
		x->call.outcome = (struct s3_outcome){ r };
		end_request(th, x);
		hand_back(th, x);
	}
	return (int)wait_ms;
}

/* False: the thread is to stop. */
static bool take_added(struct s3_thread *th)
{
	LOCK_SCOPE(&th->lock);

	DL_CONCAT(th->running, th->added);
	th->added = NULL;
	return !th->stops;
}

static void *run(void *arg)
{
	struct s3_thread *th = arg;

	pthread_setname_np(pthread_self(), "cfs-tier");
	while (take_added(th)) {
		advance_requests(th);
		curl_multi_poll(th->multi, NULL, 0, start_due_requests(th), NULL);
	}
	for (struct s3_transfer *x = th->running; x; x = x->next)
		end_request(th, x);
	return NULL;
}

static void init_curl(void)
{
	curl_global_init(CURL_GLOBAL_DEFAULT);
}

int s3_thread_new(uv_async_t *ended, struct s3_thread **ret_thread)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	_cleanup_free_ struct s3_thread *th = malloc(sizeof(*th));
	int r;

	if (!th)
		return -ENOMEM;
	pthread_once(&once, init_curl);
	*th = (struct s3_thread){ .multi = curl_multi_init(),
				  .wake = ended,
				  .lock = PTHREAD_MUTEX_INITIALIZER };
	r = th->multi ? worker_start_plain(run, th, &th->thread) : -ENOMEM;
	if (r < 0)
		curl_multi_cleanup(th->multi);
	else
		*ret_thread = TAKE_PTR(th);
	return r;
}

void s3_thread_free(struct s3_thread *th)
{
	if (!th)
		return;
	pthread_mutex_lock(&th->lock);
	th->stops = true;
	pthread_mutex_unlock(&th->lock);
	curl_multi_wakeup(th->multi);
	pthread_join(th->thread, NULL);
	curl_multi_cleanup(th->multi);
	free(th);
}

void s3_thread_add(struct s3_thread *th, struct s3_transfer *x)
{
	LOCK_SCOPE(&th->lock);

	x->began_ms = monotonic_ms();
	DL_APPEND(th->added, x);
	curl_multi_wakeup(th->multi);
}

struct s3_transfer *s3_thread_take(struct s3_thread *th)
{
	LOCK_SCOPE(&th->lock);
	struct s3_transfer *x = th->ended;

	if (x)
		DL_DELETE(th->ended, x);
	return x;
}
