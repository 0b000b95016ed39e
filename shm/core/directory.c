/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/core/directory.h"

#include <string.h>
#include <utlist.h>

struct waiter {
	uint32_t slot;
	uint8_t access;
	struct waiter *next;
};

struct shm_directory_page {
	uint64_t holders, recalled; /* sets of slots */
	bool is_exclusive;
	struct waiter *waiters; /* served in order, so none starves */
};

static void recall_conflicts(struct shm_directory *d, uint32_t page, const struct waiter *w)
{
	struct msg_shm_recall_req recall = { page, w->access == SHM_WRITE ? SHM_NONE : SHM_READ };
	struct shm_directory_page *p = &d->pages[page];

	if (w->access == SHM_READ && !p->is_exclusive)
		return;
	p->recalled = p->holders & ~shm_bit(w->slot);
	for (uint64_t left = p->recalled & ~d->disconnected; left; left &= left - 1)
		d->out.send(d->out.ctx, (uint32_t)__builtin_ctzll(left), MSG_shm_recall, &recall);
}

static void grant(struct shm_directory *d, uint32_t page, const struct waiter *w)
{
	struct msg_shm_grant_req msg = { page, w->access, d->versions[page] };
	struct shm_directory_page *p = &d->pages[page];

	if (msg.version && !(p->holders & shm_bit(w->slot)))
		msg.data = (struct wire_blob){ d->data + shm_bytes(page), SHM_PAGE };
	p->holders |= shm_bit(w->slot);
	p->is_exclusive = w->access == SHM_WRITE;
	d->out.send(d->out.ctx, w->slot, MSG_shm_grant, &msg);
}

static void serve(struct shm_directory *d, uint32_t page)
{
	struct shm_directory_page *p = &d->pages[page];

	while (p->waiters && !p->recalled && !d->is_paused) {
		struct waiter *w = p->waiters;

		recall_conflicts(d, page, w);
		if (p->recalled)
			return;
		grant(d, page, w);
		p->waiters = w->next;
		free(w);
	}
}

static void lower_access(struct shm_directory *d, uint32_t page, uint32_t slot, uint8_t access)
{
	struct shm_directory_page *p = &d->pages[page];

	p->recalled &= ~shm_bit(slot);
	p->is_exclusive = false;
	if (access == SHM_NONE)
		p->holders &= ~shm_bit(slot);
	serve(d, page);
}

int shm_directory_on_want(struct shm_directory *d, uint32_t slot,
			  const struct msg_shm_want_req *msg)
{
	struct waiter *w;

	if (msg->page >= d->nr_pages || (msg->access != SHM_READ && msg->access != SHM_WRITE))
		return -EPROTO;
	w = malloc(sizeof(*w));
	if (!w)
		return -ENOMEM;
	*w = (struct waiter){ slot, msg->access };
	LL_APPEND(d->pages[msg->page].waiters, w);
	serve(d, msg->page);
	return 0;
}

int shm_directory_on_update(struct shm_directory *d, const struct msg_shm_update_req *msg)
{
	if (msg->page >= d->nr_pages || msg->data.len != SHM_PAGE)
		return -EPROTO;
	if (msg->version <= d->versions[msg->page])
		return 0;
	d->versions[msg->page] = msg->version;
	memcpy(d->data + shm_bytes(msg->page), msg->data.p, SHM_PAGE);
	page_queue_push(&d->unsaved, msg->page);
	return 0;
}

int shm_directory_on_release(struct shm_directory *d, uint32_t slot,
			     const struct msg_shm_release_req *msg)
{
	if (msg->page >= d->nr_pages || msg->access > SHM_READ ||
	    !(d->pages[msg->page].recalled & shm_bit(slot)))
		return -EPROTO;
	lower_access(d, msg->page, slot, msg->access);
	return 0;
}

static void drop_waiters(struct shm_directory *d, uint64_t slots)
{
	for (uint32_t page = 0; page < d->nr_pages; page++) {
		for (struct waiter **link = &d->pages[page].waiters; *link;) {
			struct waiter *w = *link;

			if (slots & shm_bit(w->slot)) {
				*link = w->next;
				free(w);
			} else {
				link = &w->next;
			}
		}
	}
}

void shm_directory_cancel(struct shm_directory *d, uint32_t slot)
{
	d->disconnected |= shm_bit(slot);
	drop_waiters(d, shm_bit(slot));
}

void shm_directory_reclaim(struct shm_directory *d, uint32_t slot)
{
	for (uint32_t page = 0; page < d->nr_pages; page++)
		if (d->pages[page].holders & shm_bit(slot))
			lower_access(d, page, slot, SHM_NONE);
	d->disconnected &= ~shm_bit(slot);
}

void shm_directory_set_paused(struct shm_directory *d, bool is_paused)
{
	bool resumes = d->is_paused && !is_paused;

	d->is_paused = is_paused;
	for (uint32_t page = 0; resumes && page < d->nr_pages; page++)
		serve(d, page);
}

int shm_directory_init(struct shm_directory *d, uint32_t nr_pages, struct shm_outlet out)
{
	*d = (struct shm_directory){
		.out = out,
		.nr_pages = nr_pages,
		.versions = calloc(nr_pages, sizeof(*d->versions)),
		.data = calloc(nr_pages, SHM_PAGE),
		.pages = calloc(nr_pages, sizeof(*d->pages)),
	};
	if (!d->versions || !d->data || !d->pages)
		return -ENOMEM;
	return page_queue_init(&d->unsaved, nr_pages);
}

void shm_directory_release(struct shm_directory *d)
{
	if (d->pages)
		drop_waiters(d, UINT64_MAX);
	page_queue_release(&d->unsaved);
	free(d->versions);
	free(d->data);
	free(d->pages);
}
