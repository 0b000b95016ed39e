/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/watch/watch_scanner.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/vfs.h>

#include "common/cleanup.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/files/watch/watches.h"

#define MS INT64_C(1000000)
#define PAUSE_MIN_NS (100 * MS)
#define PAUSE_MAX_NS (2000 * MS)
#define SOON_NS (2 * MS)
#define TICK_NS (10 * MS) /* The time of a thread that is running lags by at most this. */
#define BRIEF_WAIT_NS (20 * MS)
#define LONG_WAIT_NS (2000 * MS)
/* The scans get one part in so many of a processor, and can save up this much. */
#define SHARE 100
#define SAVINGS_MAX_NS (20 * MS)

struct watch_scanner {
	pid_t job;
	pthread_t thread;
	_Atomic uint64_t dev;
	_Atomic bool has_seen_inotify, has_result;
	/* The thread's own. */
	struct tree tree; /* of the last scan */
	uint64_t run_ns; /* tree_run_ns() before that scan */

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t changed;
	bool is_stopping, is_stale, is_asked;
	int64_t due_ns;
	int64_t solvent_ns; /* the time at which the scans so far are paid for */
	int64_t scanned_ns; /* the start of the last complete scan */
	struct scan last;
};

static void wait_until(struct watch_scanner *s, int64_t end_ns)
{
	const struct timespec end = nsec_to_timespec((uint64_t)end_ns);

	pthread_cond_clockwait(&s->changed, &s->lock, CLOCK_MONOTONIC, &end);
}

static int by_node(const void *a, const void *b)
{
	const struct scanned_file *x = a, *y = b;

	return (x->node > y->node) - (x->node < y->node);
}

const struct scanned_file *scan_find(const struct scan *scan, uint64_t node)
{
	const struct scanned_file key = { .node = node };

	return scan->nr ? bsearch(&key, scan->v, scan->nr, sizeof(key), by_node) : NULL;
}

static void merge_equal(struct scan *scan)
{
	size_t nr = 0;

	qsort(scan->v, scan->nr, sizeof(*scan->v), by_node);
	for (size_t i = 0; i < scan->nr; i++) {
		if (nr && scan->v[nr - 1].node == scan->v[i].node) {
			scan->v[nr - 1].mask |= scan->v[i].mask;
			scan->v[nr - 1].wds += scan->v[i].wds;
		} else {
			scan->v[nr++] = scan->v[i];
		}
	}
	scan->nr = nr;
}

static int look(struct watch_scanner *s, struct scan *scan)
{
	_cleanup_watches_ struct watches list = { 0 };
	int r;

	s->run_ns = tree_run_ns(&s->tree);
	r = tree_read(&s->tree, s->job);
	r = r == -ESRCH ? 0 : r ? r : watches_list(&s->tree, &list);
	scan->v = calloc(list.nr + 1, sizeof(*scan->v));
	if (r || !scan->v)
		return r ? r : -ENOMEM;
	s->has_seen_inotify = list.nr_instances;
	for (const struct watch *w = list.v; w < list.v + list.nr; w++)
		if (w->dev == s->dev)
			scan->v[scan->nr++] = (struct scanned_file){ watch_fuse_node(w), w->wd,
								     w->mask, w->pid };
	merge_equal(scan);
	return 0;
}

/* True if the main thread has to look at it. */
static bool publish(struct watch_scanner *s, struct scan *found, int64_t start_ns)
{
	const bool is_news = s->is_stale || found->nr != s->last.nr ||
			     (found->nr &&
			      memcmp(found->v, s->last.v, found->nr * sizeof(*found->v)) != 0);

	if (is_news) {
		found->before_ms = s->has_result ? s->last.before_ms :
						   (uint64_t)(s->scanned_ns / MS);
		free(s->last.v);
		s->last = *found;
		found->v = NULL;
		s->has_result = true;
	}
	s->is_stale = false;
	s->scanned_ns = start_ns;
	return is_news;
}

static void scan_once(struct watch_scanner *s)
{
	const int64_t start_ns = (int64_t)clock_ns(CLOCK_MONOTONIC);
	int64_t cost_ns = -(int64_t)clock_ns(CLOCK_THREAD_CPUTIME_ID);
	struct scan found = { 0 };
	struct statfs unused;
	bool is_news = !look(s, &found);

	cost_ns += (int64_t)clock_ns(CLOCK_THREAD_CPUTIME_ID);
	pthread_mutex_lock(&s->lock);
	is_news = is_news && publish(s, &found, start_ns);
	s->solvent_ns = MAX(s->solvent_ns, start_ns - SHARE * SAVINGS_MAX_NS) + SHARE * cost_ns;
	s->due_ns = MIN(s->due_ns,
			start_ns + MIN(MAX(2 * cost_ns * SHARE, PAUSE_MIN_NS), PAUSE_MAX_NS));
	pthread_cond_broadcast(&s->changed);
	pthread_mutex_unlock(&s->lock);
	free(found.v);
	if (is_news && s->has_result)
		statfs(PROC_PATH("%d/root/tmp", s->job), &unused);
}

/* A job without inotify cannot have got a watch unless it has run. */
static bool is_needless(const struct watch_scanner *s)
{
	return !s->is_asked && !s->is_stale && !s->has_seen_inotify && s->tree.nr &&
	       tree_run_ns(&s->tree) == s->run_ns;
}

static bool await_turn(struct watch_scanner *s)
{
	LOCK_SCOPE(&s->lock);
	while (!s->is_stopping) {
		const int64_t now_ns = (int64_t)clock_ns(CLOCK_MONOTONIC);

		if (now_ns >= s->due_ns && !is_needless(s))
			break;
		if (now_ns >= s->due_ns) {
			s->scanned_ns = now_ns - TICK_NS;
			s->due_ns = now_ns + PAUSE_MIN_NS;
		}
		wait_until(s, s->due_ns);
	}
	s->is_asked = false;
	s->due_ns = INT64_MAX;
	return !s->is_stopping;
}

static void *run(void *s)
{
	while (await_turn(s))
		scan_once(s);
	return NULL;
}

int watch_scanner_new(pid_t job, struct watch_scanner **ret_scanner)
{
	_cleanup_free_ struct watch_scanner *s = malloc(sizeof(*s));
	int r;

	if (!s)
		return -ENOMEM;
	*s = (struct watch_scanner){ .job = job,
				     .lock = PTHREAD_MUTEX_INITIALIZER,
				     .changed = PTHREAD_COND_INITIALIZER,
				     .due_ns = INT64_MAX };
	r = pthread_create(&s->thread, NULL, run, s);
	if (!r)
		*ret_scanner = TAKE_PTR(s);
	return -r;
}

void watch_scanner_free(struct watch_scanner *s)
{
	if (!s)
		return;
	pthread_mutex_lock(&s->lock);
	s->is_stopping = true;
	pthread_cond_broadcast(&s->changed);
	pthread_mutex_unlock(&s->lock);
	pthread_join(s->thread, NULL);
	tree_release(&s->tree);
	free(s->last.v);
	free(s);
}

void watch_scanner_begin(struct watch_scanner *s, uint64_t dev)
{
	s->dev = dev;
	watch_scanner_ask(s, SCAN_NOW);
}

void watch_scanner_ask(struct watch_scanner *s, enum scan_urgency urgency)
{
	const int64_t now_ns = (int64_t)clock_ns(CLOCK_MONOTONIC);
	const int64_t due_ns = now_ns + (urgency == SCAN_SOON ? SOON_NS : 0);
	const int64_t reserve_ns = urgency == SCAN_SOON ? SHARE * SAVINGS_MAX_NS / 2 : 0;
	const int64_t end_ns = now_ns + (urgency == SCAN_NOW ? LONG_WAIT_NS : BRIEF_WAIT_NS);

	LOCK_SCOPE(&s->lock);
	if (urgency != SCAN_NOW && s->solvent_ns + reserve_ns > now_ns)
		return;
	s->is_asked = true;
	if (due_ns < s->due_ns) {
		s->due_ns = due_ns;
		pthread_cond_broadcast(&s->changed);
	}
	while (urgency != SCAN_SOON && s->scanned_ns < now_ns &&
	       (int64_t)clock_ns(CLOCK_MONOTONIC) < end_ns)
		wait_until(s, end_ns);
	/* A scan that is stuck must not hold up each request. */
	if (urgency != SCAN_SOON && s->scanned_ns < now_ns)
		s->solvent_ns = MAX(s->solvent_ns, end_ns + PAUSE_MIN_NS);
}

bool watch_scanner_take(struct watch_scanner *s, struct scan *ret_scan)
{
	struct scanned_file *copy;

	if (!s->has_result)
		return false;
	LOCK_SCOPE(&s->lock);
	copy = calloc(s->last.nr + 1, sizeof(*copy));
	if (!copy)
		return false;
	*ret_scan = s->last;
	ret_scan->v = memcpy(copy, s->last.v, s->last.nr * sizeof(*copy));
	s->has_result = false;
	return true;
}

void watch_scanner_forget(struct watch_scanner *s)
{
	LOCK_SCOPE(&s->lock);
	s->is_stale = true;
}

bool watch_scanner_has_seen_inotify(const struct watch_scanner *s)
{
	return s->has_seen_inotify;
}
