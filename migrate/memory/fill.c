/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A space is one address space that still needs pages: a restored process, or a child that it has
 * forked since. A page is copied into all spaces of its process at once, and then dropped.
 *
 * While a fork or a change of the mappings is unreported, the kernel refuses every copy into that
 * space with EAGAIN. So a copy that succeeds was made by the current layout.
 */
#include "migrate/memory/fill.h"

#include <errno.h>
#include <linux/userfaultfd.h>
#include <poll.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>
#include <utlist.h>

#include "common/process/handle.h"
#include "migrate/memory/job_threads.h"
#include "migrate/memory/layout.h"

#define STEP_PAGES 64u /* a fault waits for at most one step */
#define FAULT_PAGES 16u /* a program seldom wants only one page */
#define EVENTS_MAX 32
#define SETTLE_MS 100 /* for a thread with a report to get a processor and fall asleep */
#define GUARD_SLACK 64 /* descriptors of ended processes that may stay queued */

struct fault {
	uint64_t address;
	uint64_t asked; /* the origin that was `wanted`; 0: none */
	struct fault *next;
};

struct space {
	uv_poll_t poll;
	int uffd;
	struct fill *fill;
	struct intake_process *proc;
	struct layout layout;
	bool is_child; /* it was forked after the move */
	struct fault *faults;
	/* Since the layout was confirmed, missing pages were freed. These threads waited each time.
	 */
	bool has_freed_missing;
	struct tids freers;
	bool is_gone; /* the process has ended or called exec */
	struct space *prev, *next;
};

struct fill {
	struct fill_conf conf;
	uv_idle_t idle;
	void *unreadable; /* a page */
	struct space *spaces;
	size_t nr_spaces;
	bool is_started, is_over;
	struct intake_process *proc; /* the work in the background has come to here */
	uint64_t at;
};

static void finish(struct fill *f, int status)
{
	if (f->is_over)
		return;
	f->is_over = true;
	uv_idle_stop(&f->idle);
	f->conf.done(f->conf.ctx, status);
}

/* ---- reports that may have crossed ---- */

/*
 * Changes nothing, because the copy fails. Returns 0 if the area at ADDRESS is one that we fill,
 * -EAGAIN while a report is outstanding, -ENOENT, or -ESRCH if the space is gone.
 */
static int probe(const struct space *s, uint64_t address)
{
	struct uffdio_copy copy = { .dst = address,
				    .src = (uintptr_t)s->fill->unreadable,
				    .len = PAGE_BYTES };

	return ioctl(s->uffd, UFFDIO_COPY, &copy) && errno != EFAULT ? -errno : 0;
}

/* The address of a page of PIECE that is in STATE; 0: none. */
static uint64_t find_page(const struct space *s, const struct piece *piece, enum page_state state)
{
	const struct ranges *pages = &s->proc->pages;
	uint64_t at = piece->origin, end = at + (piece->end - piece->start);

	for (size_t i = ranges_find(pages, at); i < pages->nr && at < end; i++) {
		if (at < pages->v[i].start)
			at = pages->v[i].start;
		for (; at < pages->v[i].end && at < end; at += PAGE_BYTES)
			if (page_store_state(&s->proc->store, at) == state)
				return piece->start + (at - piece->origin);
	}
	return 0;
}

static uint64_t find_missing(const struct space *s, const struct piece *piece)
{
	return find_page(s, piece, PAGE_STORED) ?: find_page(s, piece, PAGE_ABSENT);
}

/*
 * A piece that is still there has the pages that we gave it, whereas an area that has grown over
 * its place has none. If we gave it none, only a job without threads leaves no doubt.
 */
static int resolve_doubt(struct space *s)
{
	const struct piece *piece = &s->layout.doubts.v[0];
	uint64_t placed = find_page(s, piece, PAGE_PLACED);
	uint64_t missing = find_missing(s, piece);
	struct uffdio_zeropage zero = { .range = { placed, PAGE_BYTES } };
	int r = 0;

	if (missing && placed)
		r = ioctl(s->uffd, UFFDIO_ZEROPAGE, &zero) ? -errno : 0;
	else if (missing)
		r = probe(s, missing);
	if (r == -ENOENT)
		r = probe(s, missing) == -EAGAIN ? -EAGAIN : 0; /* a change has just begun */
	else if (!r && missing && !placed && job_threads_exist(s->fill->conf.job))
		r = -ENOTUNIQ;
	if (r && r != -EEXIST)
		return r;
	layout_resolve(&s->layout, r == -EEXIST);
	return layout_error(&s->layout);
}

/* Reports can cross only if there are threads. Then the job must not go on. */
static int refuse_crossing(const struct fill *f)
{
	return job_threads_exist(f->conf.job) ? -ENOTUNIQ : 0;
}

/* PARENT has reported these before the fork of CHILD, but may have freed them after it. */
static bool may_lack_pages(const struct space *parent, const struct space *child)
{
	const struct layout *l = &parent->layout;

	for (size_t i = 0; i < l->discarded.nr; i++)
		if (find_missing(parent, &l->discarded.v[i]))
			return true;
	for (size_t i = 0; i < l->unmapped.nr; i++) {
		const uint64_t missing = find_missing(parent, &l->unmapped.v[i]);

		if (missing && probe(child, missing) != -ENOENT)
			return true;
	}
	return false;
}

static bool has_tid(const struct tids *tids, pid_t tid)
{
	for (size_t i = 0; i < tids->nr; i++)
		if (tids->v[i] == tid)
			return true;
	return false;
}

/* Keeps those of TIDS that are in OTHERS, or with IS_IN false those that are not. */
static void keep_tids(struct tids *tids, const struct tids *others, bool is_in)
{
	size_t nr = 0;

	for (size_t i = 0; i < tids->nr; i++)
		if (has_tid(others, tids->v[i]) == is_in)
			tids->v[nr++] = tids->v[i];
	tids->nr = nr;
}

static bool has_report(const struct space *s)
{
	return probe(s, (uintptr_t)s->fill->unreadable) == -EAGAIN;
}

/* The threads that wait for their reports to be read. Each report that is read wakes them all. */
static struct job_waiters find_waiters(const struct space *s)
{
	const struct fill_conf *conf = &s->fill->conf;
	struct job_waiters w = { 0 };

	for (int ms = 0; ms < SETTLE_MS && has_report(s) && job_threads_exist(conf->job); ms++) {
		w = job_threads_waiting(conf->job, conf->intake, s->is_child ? 0 : s->proc->pid);
		if (w.freeing.nr || w.forking.nr)
			break;
		usleep(1000);
	}
	return w;
}

/* The pieces of LIST from FIRST on were freed by a report. WAITING waited before it was read. */
static void note_freers(struct space *s, const struct pieces *list, size_t first,
			const struct tids *waiting)
{
	for (size_t i = first; i < list->nr; i++) {
		if (!find_missing(s, &list->v[i]))
			continue;
		if (!s->has_freed_missing)
			s->freers = *waiting;
		s->has_freed_missing = true;
		keep_tids(&s->freers, waiting, true);
	}
}

/*
 * A thread that waited for a report has begun its fork afterwards. That excuses one fork, because
 * the next report may be that of a forking thread which was not asleep just now.
 */
static bool fork_follows_freeing(struct space *s, const struct tids *forking)
{
	const size_t nr = s->freers.nr;

	keep_tids(&s->freers, forking, false);
	return forking->nr && nr - s->freers.nr == forking->nr;
}

/* Comes before each use of the layout. Returns as copy_range() does. */
static int confirm_layout(struct space *s)
{
	int r;

	if (!s->layout.needs_confirming || s->is_gone)
		return 0;
	r = probe(s, (uintptr_t)s->fill->unreadable);
	r = r == -ENOENT ? 0 : r;
	while (!r && s->layout.doubts.nr)
		r = resolve_doubt(s);
	s->is_gone = r == -ESRCH;
	if (r)
		return s->is_gone ? 0 : r;
	layout_confirm(&s->layout);
	s->has_freed_missing = false;
	s->freers.nr = 0;
	return layout_error(&s->layout);
}

/* ---- copying ---- */

/* 0, -EAGAIN while the layout is outdated, or another -errno. */
static int copy_range(struct space *s, uint64_t to, const uint8_t *data, uint64_t len)
{
	uint64_t done = 0, most = len;
	bool is_doubtful = false;

	while (done < len && !s->is_gone) {
		struct uffdio_copy copy = { .dst = to + done,
					    .src = (uintptr_t)(data + done),
					    .len = len - done < most ? len - done : most };
		int error = ioctl(s->uffd, UFFDIO_COPY, &copy) ? errno : 0;

		if (copy.copy > 0) {
			done += (uint64_t)copy.copy;
		} else if (error == ESRCH) {
			s->is_gone = true;
		} else if (error == ENOENT && !is_doubtful) {
			/* Two areas, or a change that has just begun: the next try tells. */
			most = PAGE_BYTES;
			is_doubtful = true;
			continue;
		} else if (error == EEXIST || error == ENOENT) {
			done += PAGE_BYTES;
		} else {
			return error ? -error : -EIO;
		}
		is_doubtful = false;
	}
	return 0;
}

static int copy_into(struct space *s, uint64_t origin, const uint8_t *data, uint64_t len)
{
	int r = confirm_layout(s);

	for (size_t i = 0; i < s->layout.pieces.nr && !r; i++) {
		const struct piece *p = &s->layout.pieces.v[i];
		uint64_t start = p->origin > origin ? p->origin : origin;
		uint64_t end = p->origin + (p->end - p->start);

		if (end > origin + len)
			end = origin + len;
		if (p->kind == PIECE_ORIGINAL && start < end)
			r = copy_range(s, p->start + (start - p->origin), data + (start - origin),
				       end - start);
	}
	return r;
}

/* Places some stored pages from ORIGIN on. */
static int place(struct fill *f, struct intake_process *proc, uint64_t origin, bool is_fault)
{
	const uint8_t *data = NULL;
	size_t nr = page_store_run(&proc->store, origin, is_fault ? FAULT_PAGES : STEP_PAGES,
				   &data);
	struct space *s;
	int r = 0;

	DL_FOREACH(f->spaces, s)
		if (s->proc == proc && !r)
			r = copy_into(s, origin, data, nr * PAGE_BYTES);
	/* The store frees whole chunks, which faults seldom empty. The job may be near its limit.
	 */
	if (!r && is_fault)
		madvise((void *)(uintptr_t)data, nr * PAGE_BYTES, MADV_DONTNEED);
	for (size_t i = 0; i < nr && !r; i++)
		r = page_store_settle(&proc->store, origin + i * PAGE_BYTES, PAGE_PLACED);
	return r;
}

/* ---- faults ---- */

/* EEXIST: the page was placed after the fault. */
static int give_zeros(const struct space *s, uint64_t address)
{
	struct uffdio_zeropage zero = { .range = { address, PAGE_BYTES } };

	if (!ioctl(s->uffd, UFFDIO_ZEROPAGE, &zero))
		return 0;
	return errno == EEXIST || errno == ENOENT || errno == ESRCH ? 0 : -errno;
}

static void ask_for(struct space *s, struct fault *fault, uint64_t origin)
{
	const struct fill_conf *conf = &s->fill->conf;
	struct page_list list;

	if (fault->asked == origin)
		return;
	fault->asked = origin;
	intake_list_absent(s->proc, &origin, FAULT_PAGES, &list);
	conf->wanted(conf->ctx, &list);
}

/* 0: the thread runs again; -EINPROGRESS: its page is on the way; or as of copy_range(). */
static int serve_fault(struct space *s, struct fault *fault)
{
	struct uffdio_range range = { fault->address, PAGE_BYTES };
	enum page_state state = PAGE_ZERO;
	uint64_t origin = 0;
	int r;

	if (layout_origin(&s->layout, fault->address, &origin) &&
	    ranges_contain(&s->proc->pages, origin))
		state = page_store_state(&s->proc->store, origin);
	if (state == PAGE_ABSENT) {
		ask_for(s, fault, origin);
		return -EINPROGRESS;
	}
	r = state == PAGE_STORED ? place(s->fill, s->proc, origin, true) :
				   give_zeros(s, fault->address);
	if (!r)
		ioctl(s->uffd, UFFDIO_WAKE, &range);
	return r;
}

static int serve_faults(struct space *s)
{
	int result = confirm_layout(s);

	if (result)
		return result;
	for (struct fault **link = &s->faults, *fault; (fault = *link);) {
		int r = serve_fault(s, fault);

		if (r && r != -EAGAIN && r != -EINPROGRESS)
			return r;
		if (r == -EAGAIN)
			result = r;
		if (r) {
			link = &fault->next;
		} else {
			*link = fault->next;
			free(fault);
		}
	}
	return result;
}

/* ---- spaces ---- */

static void space_closed(uv_handle_t *handle)
{
	struct space *s = handle->data;
	struct fault *fault, *next;

	LL_FOREACH_SAFE(s->faults, fault, next)
		free(fault);
	layout_release(&s->layout);
	free(s);
}

static void remove_space(struct fill *f, struct space *s)
{
	DL_DELETE(f->spaces, s);
	f->nr_spaces--;
	uv_close((uv_handle_t *)&s->poll, space_closed);
	close(s->uffd);
}

static int remove_gone(struct fill *f)
{
	struct guard_queue *guard = f->conf.guard;
	size_t nr_old = guard->nr_queued;
	struct space *s, *next;
	int r = 0;

	DL_FOREACH_SAFE(f->spaces, s, next)
		if (s->is_gone)
			remove_space(f, s);
	if (nr_old < 2 * f->nr_spaces + GUARD_SLACK)
		return 0;
	DL_FOREACH(f->spaces, s)
		r = r ? r : guard_add(guard, s->uffd);
	if (!r)
		guard_drop(guard, nr_old);
	return r;
}

static void on_readable(uv_poll_t *poll, int status, int events);

/* LAYOUT NULL: a restored process. On failure UFFD stays open until the job is dead. */
static int add_space(struct fill *f, struct intake_process *proc, const struct layout *layout,
		     int uffd)
{
	int r = guard_add(f->conf.guard, uffd);
	struct space *s = r ? NULL : calloc(1, sizeof(*s));

	if (!s)
		return r ? r : -ENOMEM;
	*s = (struct space){ .uffd = uffd, .fill = f, .proc = proc, .is_child = layout != NULL };
	r = uv_poll_init(f->conf.loop, &s->poll, uffd);
	if (r) {
		free(s);
		return r;
	}
	s->poll.data = s;
	DL_APPEND(f->spaces, s);
	f->nr_spaces++;
	if (layout)
		layout_copy(&s->layout, layout);
	else
		layout_init(&s->layout, &proc->areas);
	r = layout_error(&s->layout);
	return r ? r : uv_poll_start(&s->poll, UV_READABLE, on_readable);
}

/* ---- events ---- */

/* FREEING: the threads that were seen waiting in such a call while the event was queued. */
static int take_event(struct space *s, const struct uffd_msg *m, const struct tids *freeing)
{
	const size_t nr_discarded = s->layout.discarded.nr, nr_unmapped = s->layout.unmapped.nr;
	struct fault *fault;

	switch (m->event) {
	case UFFD_EVENT_PAGEFAULT:
		fault = calloc(1, sizeof(*fault));
		if (!fault)
			return -ENOMEM;
		fault->address = m->arg.pagefault.address & ~(PAGE_BYTES - 1);
		LL_APPEND(s->faults, fault);
		return 0;
	case UFFD_EVENT_REMAP:
		layout_move(&s->layout, m->arg.remap.from, m->arg.remap.to, m->arg.remap.len);
		break;
	case UFFD_EVENT_REMOVE:
		layout_discard(&s->layout, m->arg.remove.start, m->arg.remove.end);
		break;
	case UFFD_EVENT_UNMAP:
		layout_unmap(&s->layout, m->arg.remove.start, m->arg.remove.end);
		break;
	default:
		return -EPROTO;
	}
	note_freers(s, &s->layout.discarded, nr_discarded, freeing);
	note_freers(s, &s->layout.unmapped, nr_unmapped, freeing);
	return layout_error(&s->layout) ?: s->layout.is_ambiguous ? refuse_crossing(s->fill) : 0;
}

/* 0, -EAGAIN if there is none, or another -errno. */
static int read_event(const struct space *s, struct uffd_msg *ret)
{
	return read(s->uffd, ret, sizeof(*ret)) < 0 ? -errno : 0;
}

/*
 * The same, but -EMFILE for a fork. That event needs a descriptor. If there is none to be had, the
 * kernel queues it again, and the parent goes on waiting.
 */
static int read_unless_fork(const struct space *s, struct uffd_msg *ret)
{
	struct rlimit files;
	int r;

	if (getrlimit(RLIMIT_NOFILE, &files) ||
	    setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0, files.rlim_max }))
		return -errno ?: -EIO;
	r = read_event(s, ret);
	setrlimit(RLIMIT_NOFILE, &files);
	return r;
}

/* Takes events up to a fork. RET_WAITERS are from before the last one was read. */
static int take_events(struct space *s, struct job_waiters *ret_waiters)
{
	struct uffd_msg m;
	int r = 0;

	for (int i = 0; i < EVENTS_MAX && !r; i++) {
		if (poll(&(struct pollfd){ s->uffd, POLLIN, 0 }, 1, 0) < 1)
			return -EAGAIN;
		*ret_waiters = find_waiters(s);
		r = read_unless_fork(s, &m) ?: take_event(s, &m, &ret_waiters->freeing);
	}
	return r;
}

/*
 * The kernel does not report MADV_WIPEONFORK and MADV_DONTFORK, so this looks them up while the
 * parent waits. The events that come first were queued after the fork.
 */
static int take_fork(struct space *s, const struct tids *forking)
{
	const struct fill_conf *conf = &s->fill->conf;
	struct ranges uninherited = { 0 };
	struct layout child;
	struct uffd_msg m;
	int r = job_threads_uninherited(conf->job, conf->intake, s->is_child ? 0 : s->proc->pid,
					&uninherited);

	layout_copy(&child, &s->layout);
	for (size_t i = 0; i < uninherited.nr; i++)
		layout_unmap(&child, uninherited.v[i].start, uninherited.v[i].end);
	while (!r && !(r = read_event(s, &m)) && m.event != UFFD_EVENT_FORK)
		r = take_event(s, &m, &(struct tids){ 0 });
	if (!r)
		r = add_space(s->fill, s->proc, &child, (int)m.arg.fork.ufd);
	if (!r && may_lack_pages(s, s->fill->spaces->prev) && !fork_follows_freeing(s, forking))
		r = refuse_crossing(s->fill);
	ranges_release(&uninherited);
	layout_release(&child);
	return r;
}

/* Reading an event lets the kernel accept copies again, so all are applied before any fault. */
static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct space *s = poll->data;
	struct job_waiters waiters = { 0 };
	int r = status ? status : take_events(s, &waiters);

	(void)events;
	if (r == -EMFILE)
		r = take_fork(s, &waiters.forking);
	if (r == -EAGAIN)
		r = 0;
	if (!r)
		r = serve_faults(s);
	if (r == -EAGAIN)
		fill_continue(s->fill);
	else if (r)
		finish(s->fill, r);
}

/* ---- the background ---- */

static bool is_missing(const struct intake_process *proc, uint64_t origin)
{
	enum page_state state = page_store_state(&proc->store, origin);

	return state == PAGE_ABSENT || state == PAGE_STORED;
}

/* Moves on to the next page that is missing. False: there is none. */
static bool find_work(struct fill *f)
{
	for (; f->proc; f->proc = f->proc->next, f->at = 0) {
		const struct ranges *pages = &f->proc->pages;

		for (size_t i = ranges_find(pages, f->at); i < pages->nr; i++) {
			if (f->at < pages->v[i].start)
				f->at = pages->v[i].start;
			for (; f->at < pages->v[i].end; f->at += PAGE_BYTES)
				if (is_missing(f->proc, f->at))
					return true;
		}
	}
	return false;
}

static void on_idle(uv_idle_t *idle)
{
	struct fill *f = idle->data;
	struct space *s;
	bool is_busy = false;
	int r = remove_gone(f);

	DL_FOREACH(f->spaces, s) {
		is_busy |= r == -EAGAIN;
		if (!r || r == -EAGAIN)
			r = serve_faults(s);
	}
	if (f->is_started && (!r || r == -EAGAIN)) {
		is_busy |= r == -EAGAIN;
		if (!f->spaces || !find_work(f)) {
			finish(f, 0);
			return;
		}
		if (page_store_state(&f->proc->store, f->at) == PAGE_STORED) {
			r = place(f, f->proc, f->at, false);
			is_busy = true;
		}
	}
	if (r == -EAGAIN)
		sched_yield(); /* the process has to finish its call */
	else if (r)
		finish(f, r);
	else if (!is_busy)
		uv_idle_stop(idle);
}

struct fill *fill_new(const struct fill_conf *conf)
{
	struct fill *f = calloc(1, sizeof(*f));

	if (!f)
		return NULL;
	f->unreadable = mmap(NULL, PAGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (f->unreadable == MAP_FAILED) {
		free(f);
		return NULL;
	}
	f->conf = *conf;
	f->proc = conf->intake->procs;
	uv_idle_init(conf->loop, &f->idle);
	f->idle.data = f;
	return f;
}

void fill_free(struct fill *f)
{
	struct space *s, *next;

	DL_FOREACH_SAFE(f->spaces, s, next)
		remove_space(f, s);
	munmap(f->unreadable, PAGE_BYTES);
	uv_close((uv_handle_t *)&f->idle, handle_free_owner);
}

int fill_add_process(struct fill *f, uint32_t pid, int uffd)
{
	struct intake_process *proc = intake_find(f->conf.intake, pid);

	return proc && proc->areas.nr ? add_space(f, proc, NULL, uffd) : -EPROTO;
}

/* A thread that ends does not wait for a page, and would leave its robust mutexes locked. */
static int place_exit_pages(struct fill *f, struct intake_process *proc)
{
	const struct ranges *pages = &proc->exit_pages;
	int r = 0;

	for (size_t i = 0; i < pages->nr; i++)
		for (uint64_t at = pages->v[i].start; at < pages->v[i].end && !r; at += PAGE_BYTES)
			if (page_store_state(&proc->store, at) == PAGE_STORED)
				r = place(f, proc, at, true);
	return r;
}

void fill_start(struct fill *f)
{
	struct intake_process *proc;

	LL_FOREACH(f->conf.intake->procs, proc) {
		int r = place_exit_pages(f, proc);

		if (r && r != -EAGAIN)
			finish(f, r);
	}
	f->is_started = true;
	fill_continue(f);
}

void fill_continue(struct fill *f)
{
	if (!f->is_over)
		uv_idle_start(&f->idle, on_idle);
}

void fill_ask_again(struct fill *f)
{
	struct fault *fault;
	struct space *s;

	DL_FOREACH(f->spaces, s)
		LL_FOREACH(s->faults, fault)
			fault->asked = 0;
	fill_continue(f);
}
