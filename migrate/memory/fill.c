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
#include <sched.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <unistd.h>
#include <utlist.h>

#include "migrate/memory/layout.h"

#define STEP_PAGES 64u /* a fault waits for at most one step */
#define FAULT_PAGES 16u /* a program seldom wants only one page */
#define EVENTS_MAX 32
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
	struct fault *faults;
	bool is_gone; /* the process has ended or called exec */
	struct space *prev, *next;
};

struct fill {
	struct fill_conf conf;
	uv_idle_t idle;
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
	int r = 0;

	for (size_t i = 0; i < s->layout.nr && !r; i++) {
		const struct piece *p = &s->layout.v[i];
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
		r = page_store_settle(&proc->store, origin + i * PAGE_BYTES);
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
	enum page_state state = PAGE_SETTLED;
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
	int result = 0;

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

/* PARENT NULL: a restored process. On failure UFFD stays open until the job is dead. */
static int add_space(struct fill *f, struct intake_process *proc, const struct space *parent,
		     int uffd)
{
	int r = guard_add(f->conf.guard, uffd);
	struct space *s = r ? NULL : calloc(1, sizeof(*s));

	if (!s)
		return r ? r : -ENOMEM;
	*s = (struct space){ .uffd = uffd, .fill = f, .proc = proc };
	r = uv_poll_init(f->conf.loop, &s->poll, uffd);
	if (r) {
		free(s);
		return r;
	}
	s->poll.data = s;
	DL_APPEND(f->spaces, s);
	f->nr_spaces++;
	if (parent)
		layout_copy(&s->layout, &parent->layout);
	else
		layout_init(&s->layout, &proc->areas);
	return s->layout.err ? s->layout.err : uv_poll_start(&s->poll, UV_READABLE, on_readable);
}

static int take_event(struct space *s, const struct uffd_msg *m)
{
	struct fault *fault;

	switch (m->event) {
	case UFFD_EVENT_PAGEFAULT:
		fault = calloc(1, sizeof(*fault));
		if (!fault)
			return -ENOMEM;
		fault->address = m->arg.pagefault.address & ~(PAGE_BYTES - 1);
		LL_APPEND(s->faults, fault);
		return 0;
	case UFFD_EVENT_FORK:
		return add_space(s->fill, s->proc, s, (int)m->arg.fork.ufd);
	case UFFD_EVENT_REMAP:
		layout_move(&s->layout, m->arg.remap.from, m->arg.remap.to, m->arg.remap.len);
		return s->layout.err;
	case UFFD_EVENT_REMOVE:
		layout_discard(&s->layout, m->arg.remove.start, m->arg.remove.end);
		return s->layout.err;
	case UFFD_EVENT_UNMAP:
		layout_unmap(&s->layout, m->arg.remove.start, m->arg.remove.end);
		return s->layout.err;
	default:
		return -EPROTO;
	}
}

/* Reading an event lets the kernel accept copies again, so all are applied before any fault. */
static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct uffd_msg messages[EVENTS_MAX];
	struct space *s = poll->data;
	ssize_t len = read(s->uffd, messages, sizeof(messages));
	int r = len < 0 && errno != EAGAIN ? -errno : status;

	(void)events;
	for (ssize_t i = 0; i < len / (ssize_t)sizeof(*messages) && !r; i++)
		r = take_event(s, &messages[i]);
	if (!r)
		r = serve_faults(s);
	if (r == -EAGAIN)
		fill_continue(s->fill);
	else if (r)
		finish(s->fill, r);
}

/* ---- the background ---- */

/* Moves on to the next page that is not settled. False: there is none. */
static bool find_work(struct fill *f)
{
	for (; f->proc; f->proc = f->proc->next, f->at = 0) {
		const struct ranges *pages = &f->proc->pages;

		for (size_t i = ranges_find(pages, f->at); i < pages->nr; i++) {
			if (f->at < pages->v[i].start)
				f->at = pages->v[i].start;
			for (; f->at < pages->v[i].end; f->at += PAGE_BYTES)
				if (page_store_state(&f->proc->store, f->at) != PAGE_SETTLED)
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
	f->conf = *conf;
	f->proc = conf->intake->procs;
	uv_idle_init(conf->loop, &f->idle);
	f->idle.data = f;
	return f;
}

static void fill_closed(uv_handle_t *handle)
{
	free(handle->data);
}

void fill_free(struct fill *f)
{
	struct space *s, *next;

	DL_FOREACH_SAFE(f->spaces, s, next)
		remove_space(f, s);
	uv_close((uv_handle_t *)&f->idle, fill_closed);
}

int fill_add_process(struct fill *f, uint32_t pid, int uffd)
{
	struct intake_process *proc = intake_find(f->conf.intake, pid);

	return proc && proc->areas.nr ? add_space(f, proc, NULL, uffd) : -EPROTO;
}

void fill_start(struct fill *f)
{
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
