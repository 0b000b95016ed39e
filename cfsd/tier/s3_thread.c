/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/s3_thread.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>
#include <utlist.h>

#include "cfsd/tier/s3_backoff.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/input.h"
#include "common/worker.h"

enum {
	CONNECT_S = 10,
	STALL_S = 20,
	CALL_MS = 300000,
	TRIES = 4,
	RETRY_WITHIN_MS = 30000, /* of the call's start */
	QUEUED_MS = S3_PAUSE_MAX_MS + 2000,
	SKEW_S = 60,
	IDLE_MS = 3600000,
};

/* What the thread has learned of a tier's service. New credentials or addresses start afresh. */
struct s3_peer {
	struct s3_peer *next;
	uint64_t folder;
	struct tier_access access;
	unsigned nr_transfers;
	uint64_t used_ms;
	time_t clock_offset_s; /* Its clock is so far ahead of ours. */
	/* For each verb, since a full bucket must not slow down reads. */
	struct s3_backoff backoffs[NR_OBJECT_VERBS];
	struct s3_outcome failures[NR_OBJECT_VERBS];
};

struct s3_thread {
	pthread_t thread;
	CURLM *multi;
	uv_async_t *wake;
	struct s3_transfer *running; /* the thread's own */
	struct s3_peer *peers; /* too */

	pthread_mutex_t lock; /* for the rest */
	struct s3_transfer *added, *ended;
	bool stops;
};

static bool is_peer_of(const struct s3_peer *p, const struct config_tier *t)
{
	const struct tier_access *a = &p->access, *b = &t->access;

	return p->folder == t->folder && !strcmp(a->endpoint, b->endpoint) &&
	       !strcmp(a->region, b->region) && a->is_virtual_host == b->is_virtual_host &&
	       !strcmp(a->key_id, b->key_id) && !strcmp(a->secret, b->secret);
}

static int attach_peer(struct s3_thread *th, struct s3_transfer *x)
{
	const struct config_tier *t = &x->call.tier;

	for (struct s3_peer **link = &th->peers, *p; (p = *link);) {
		if (!p->nr_transfers && x->began_ms > p->used_ms + IDLE_MS) {
			*link = p->next;
			free(p);
			continue;
		}
		if (is_peer_of(p, t))
			x->peer = p;
		link = &p->next;
	}
	if (!x->peer) {
		x->peer = malloc(sizeof(*x->peer));
		if (!x->peer)
			return -ENOMEM;
		*x->peer = (struct s3_peer){ th->peers, t->folder, t->access };
		th->peers = x->peer;
	}
	x->peer->nr_transfers++;
	x->peer->used_ms = x->began_ms;
	return 0;
}

/* NAME ends in a colon. False: LINE is another header, or its value does not fit. */
static bool copy_header(struct text line, const char *name, char *value, size_t size)
{
	if (text_len(line) < strlen(name) || strncasecmp(line.p, name, strlen(name)) != 0)
		return false;
	line = input_trim((struct text){ line.p + strlen(name), line.end });
	if (text_len(line) >= size)
		return false;
	*(char *)mempcpy(value, line.p, text_len(line)) = '\0';
	return true;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl's prototype */
static size_t receive_header(char *bytes, size_t size, size_t len, void *ctx)
{
	const struct text line = text_of(bytes, len);
	struct s3_transfer *x = ctx;
	char date[64];

	(void)size;
	if (copy_header(line, "Date:", date, sizeof(date)))
		x->date_s = curl_getdate(date, NULL);
	copy_header(line, "Retry-After:", x->retry_after, sizeof(x->retry_after));
	copy_header(line, "x-amz-version-id:", x->call.version, sizeof(x->call.version));
	return len;
}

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
		 curl_easy_setopt(e, CURLOPT_HEADERFUNCTION, receive_header) ||
		 curl_easy_setopt(e, CURLOPT_HEADERDATA, x) ||
		 curl_easy_setopt(e, CURLOPT_PRIVATE, x) ||
		 (rq->body.len && curl_easy_setopt(e, CURLOPT_POSTFIELDS, rq->body.p)));
}

static int start_request(struct s3_thread *th, struct s3_transfer *x)
{
	struct s3_request rq;
	struct s3_signed s;
	int r;

	x->signed_s = time(NULL) + x->peer->clock_offset_s;
	x->date_s = 0;
	*x->retry_after = '\0';
	r = s3_call_prepare(&x->call, &rq) ?: s3_sign(&x->call.tier, &rq, x->signed_s, &s);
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

	if (x->peer)
		x->peer->nr_transfers--;
	DL_DELETE(th->running, x);
	DL_APPEND(th->ended, x);
	uv_async_send(th->wake);
}

/* Services differ in how they refuse a wrong time, but all replies carry their own time. */
static bool correct_clock(struct s3_transfer *x, long http_status)
{
	if ((http_status != 400 && http_status != 401 && http_status != 403) ||
	    x->has_corrected_clock || x->date_s <= 0 || llabs(x->date_s - x->signed_s) < SKEW_S)
		return false;
	x->peer->clock_offset_s = x->date_s - time(NULL);
	x->has_corrected_clock = true;
	return true;
}

static enum s3_next judge(struct s3_transfer *x, CURLcode code)
{
	struct s3_error error = { -EHOSTUNREACH, true, "check the service and the network" };
	long http_status = 0;

	curl_easy_getinfo(x->easy, CURLINFO_RESPONSE_CODE, &http_status);
	if (correct_clock(x, http_status))
		return S3_CONTINUE;
	if (code == CURLE_OK || x->call.received.len > S3_BODY_MAX)
		return s3_call_answered(&x->call, http_status);
	if (code == CURLE_OPERATION_TIMEDOUT)
		error.status = -ETIMEDOUT;
	if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE)
		error = (struct s3_error){ -EKEYREJECTED, false,
					   "check the endpoint, and that the node trusts its CA" };
	return s3_call_failed(&x->call, curl_easy_strerror(code), error);
}

/* The header has seconds or a date. */
static uint64_t retry_after_s(const struct s3_transfer *x)
{
	const time_t now = x->date_s > 0 ? x->date_s : x->signed_s,
		     date = curl_getdate(x->retry_after, NULL);
	uint64_t seconds;

	if (!input_number(input_of(x->retry_after), 0, UINT32_MAX, &seconds))
		return seconds;
	return date > now ? (uint64_t)(date - now) : 0;
}

/* Returns how often the service has failed in a row. */
static unsigned note_outcome(struct s3_transfer *x)
{
	struct s3_backoff *b = &x->peer->backoffs[x->call.verb];
	uint32_t random;

	/* An archived object says nothing about the others. */
	if (!*x->call.outcome.problem || x->call.outcome.status == -ENOMEDIUM) {
		s3_backoff_succeeded(b);
		return 0;
	}
	if (getrandom(&random, sizeof(random), GRND_NONBLOCK) < 0)
		random = 0;
	s3_backoff_failed(b, x->tried_ms, monotonic_ms(), retry_after_s(x), random);
	x->peer->failures[x->call.verb] = x->call.outcome;
	return b->nr_failures;
}

static void request_ended(struct s3_thread *th, struct s3_transfer *x, CURLcode code)
{
	const uint64_t age_ms = monotonic_ms() - x->began_ms;
	enum s3_next next = judge(x, code);

	if (next == S3_CONTINUE && age_ms >= CALL_MS)
		next = judge(x, CURLE_OPERATION_TIMEDOUT);
	end_request(th, x);
	if (next == S3_CONTINUE)
		return;
	if (note_outcome(x) < TRIES && next == S3_RETRY && ++x->nr_failures < TRIES &&
	    age_ms < RETRY_WITHIN_MS)
		x->queued_ms = monotonic_ms();
	else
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

/* Starts the next request of X, or ends X. If it must wait, returns for how long. */
static uint64_t start_if_due(struct s3_thread *th, struct s3_transfer *x, uint64_t now)
{
	int r = x->peer ? 0 : attach_peer(th, x);

	if (!r && x->queued_ms) {
		struct s3_backoff *b = &x->peer->backoffs[x->call.verb];
		const uint64_t due_ms = s3_backoff_due_ms(b), end_ms = x->queued_ms + QUEUED_MS;

		if (now < due_ms && now < end_ms)
			return MIN(due_ms, end_ms) - now;
		if (now < due_ms) {
			x->call.outcome = x->peer->failures[x->call.verb];
			hand_back(th, x);
			return IDLE_MS;
		}
		s3_backoff_started(b, now);
		x->queued_ms = 0;
		x->tried_ms = now;
	}
	r = r ?: start_request(th, x);
	if (r) {
		x->call.outcome = (struct s3_outcome){ r };
		end_request(th, x);
		hand_back(th, x);
	}
	return IDLE_MS;
}

/* Returns the time until the next one is due. */
static int start_due_requests(struct s3_thread *th)
{
	uint64_t wait_ms = IDLE_MS;
	struct s3_transfer *x, *next;

	DL_FOREACH_SAFE(th->running, x, next) {
		const uint64_t ms = x->easy ? IDLE_MS : start_if_due(th, x, monotonic_ms());

		wait_ms = MIN(wait_ms, ms);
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
	for (struct s3_peer *p = th->peers, *next; p; p = next) {
		next = p->next;
		free(p);
	}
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

	x->began_ms = x->queued_ms = monotonic_ms();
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
