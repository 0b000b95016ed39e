/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/core/member.h"

#include <string.h>
#include <utlist.h>

#include "shm/core/page_queue.h"
#include "shm/core/prefetch.h"
#include "wire/errors.h"

/* No fetching ahead while this many pages are on their way. */
enum { WANTED_MAX = 1024 };

struct page {
	uint64_t version; /* of the private copy */
	uint64_t saved_by; /* The result of this ticket or a later one proves the copy durable. */
	uint64_t stays_until_us;
	uint8_t access, wanted, recalled_to; /* enum shm_access */
	bool is_writable; /* so the mapped page may differ from the copy */
};

struct call {
	struct msg_shm_call_req msg;
	uint64_t tag;
	uint64_t written_mark; /* `written` must be popped up to here before it is sent */
	struct call *prev, *next;
};

struct shm_member {
	struct shm_member_conf conf;
	enum { DISCONNECTED, UPLOADING, READY } phase;
	uint32_t next_upload, nr_wanted;
	struct page *pages;
	uint8_t *copies;
	struct page_queue written, recalled;
	struct prefetch reads, writes;
	struct call *sent, *unsent;
	uint64_t last_ticket, sent_ticket, answered_ticket;
	uint64_t new_until_us;
};

static void send_message(struct shm_member *m, enum msg_type type, const void *msg)
{
	if (m->phase != DISCONNECTED)
		m->conf.ops->send(m->conf.ctx, type, msg);
}

/* ---- pages ---- */

static uint8_t *copy_of(struct shm_member *m, uint32_t page)
{
	return m->copies + shm_bytes(page);
}

static void set_copy(struct shm_member *m, uint32_t page, uint64_t version, const void *data)
{
	memcpy(copy_of(m, page), data, SHM_PAGE);
	m->pages[page].version = version;
	m->pages[page].saved_by = m->sent_ticket + 1;
}

static void send_copy(struct shm_member *m, uint32_t page)
{
	struct msg_shm_update_req update = { page,
					     m->pages[page].version,
					     { copy_of(m, page), SHM_PAGE } };

	send_message(m, MSG_shm_update, &update);
}

/* Stops stores into PAGE, and sends it if it has changed. */
static void capture(struct shm_member *m, uint32_t page)
{
	struct page *p = &m->pages[page];
	uint8_t data[SHM_PAGE];

	if (!p->is_writable)
		return;
	p->is_writable = false;
	m->conf.ops->set_writable(m->conf.ctx, page, false);
	m->conf.ops->read(m->conf.ctx, page, data);
	if (!memcmp(data, copy_of(m, page), SHM_PAGE))
		return;
	set_copy(m, page, p->version + 1, data);
	send_copy(m, page);
}

static void note_writable(struct shm_member *m, uint32_t page)
{
	m->pages[page].is_writable = true;
	page_queue_push(&m->written, page);
}

static void send_want(struct shm_member *m, uint32_t page)
{
	send_message(m, MSG_shm_want, &(struct msg_shm_want_req){ page, m->pages[page].wanted });
}

static void want(struct shm_member *m, uint32_t page, enum shm_access access)
{
	struct page *p = &m->pages[page];

	if (p->access >= access || p->wanted >= access)
		return;
	m->nr_wanted += !p->wanted;
	p->wanted = (uint8_t)access;
	if (m->phase == READY)
		send_want(m, page);
}

bool shm_member_fault(struct shm_member *m, uint32_t page, enum shm_access access)
{
	uint32_t window;

	if (m->pages[page].access >= access) {
		if (access == SHM_WRITE) {
			note_writable(m, page);
			m->conf.ops->set_writable(m->conf.ctx, page, true);
		}
		return true;
	}
	want(m, page, access);
	window = prefetch_window(access == SHM_WRITE ? &m->writes : &m->reads, page);
	for (; window && ++page < m->conf.nr_pages && m->nr_wanted < WANTED_MAX; window--)
		want(m, page, access);
	return false;
}

static int on_grant(struct shm_member *m, const struct msg_shm_grant_req *g, uint64_t now_us)
{
	struct page *p = g->page < m->conf.nr_pages ? &m->pages[g->page] : NULL;

	if (!p || g->access <= p->access || g->access > p->wanted)
		return -EPROTO;
	if (g->data.len == SHM_PAGE && !p->access && g->version >= p->version)
		set_copy(m, g->page, g->version, g->data.p);
	else if (g->data.len || g->version != p->version)
		return -EPROTO;
	if (g->access == SHM_WRITE)
		note_writable(m, g->page);
	if (p->access)
		m->conf.ops->set_writable(m->conf.ctx, g->page, true);
	else
		m->conf.ops->map(m->conf.ctx, g->page, copy_of(m, g->page), p->is_writable);
	p->access = g->access;
	p->stays_until_us = now_us + SHM_STAY_US;
	if (p->wanted == p->access) {
		p->wanted = SHM_NONE;
		m->nr_wanted--;
	}
	return 0;
}

static int on_recall(struct shm_member *m, const struct msg_shm_recall_req *recall)
{
	if (recall->page >= m->conf.nr_pages || recall->access >= m->pages[recall->page].access)
		return -EPROTO;
	m->pages[recall->page].recalled_to = recall->access;
	page_queue_push(&m->recalled, recall->page);
	return 0;
}

static void release(struct shm_member *m, uint32_t page)
{
	struct page *p = &m->pages[page];

	capture(m, page);
	p->access = p->recalled_to;
	if (!p->access)
		m->conf.ops->unmap(m->conf.ctx, page, 1);
	send_message(m, MSG_shm_release, &(struct msg_shm_release_req){ page, p->access });
}

uint64_t shm_member_expire(struct shm_member *m, uint64_t now_us)
{
	uint64_t next_us = 0;

	for (uint64_t n = page_queue_len(&m->recalled); n; n--) {
		uint32_t page = page_queue_pop(&m->recalled);
		const struct page *p = &m->pages[page];

		/* A reader that waits to write gains nothing from the rest of its stay. */
		if (now_us >= p->stays_until_us || p->wanted) {
			release(m, page);
			continue;
		}
		page_queue_push(&m->recalled, page);
		if (!next_us || p->stays_until_us < next_us)
			next_us = p->stays_until_us;
	}
	return next_us;
}

/* ---- calls ---- */

static void cancel_calls(struct call **list, uint64_t process)
{
	struct call *c, *next;

	DL_FOREACH_SAFE(*list, c, next) {
		if (c->msg.process == process) {
			DL_DELETE(*list, c);
			free(c);
		}
	}
}

int shm_member_call(struct shm_member *m, uint64_t process, const struct shm_request *request)
{
	struct call *c = calloc(1, sizeof(*c));
	uint32_t op = request->op;

	if (!c)
		return -ENOMEM;
	if (op == SHM_OP_DETACH) {
		cancel_calls(&m->sent, process);
		cancel_calls(&m->unsent, process);
	}
	c->msg = (struct msg_shm_call_req){
		.ticket = ++m->last_ticket,
		.process = process,
		.op = (uint8_t)op,
		.object = request->object,
		.argument = request->argument,
		.deaths = request->deaths,
	};
	c->tag = request->tag;
	if (op != SHM_OP_ATTACH && op != SHM_OP_LOCK && op != SHM_OP_TRYLOCK)
		c->written_mark = m->written.nr_pushed;
	DL_APPEND(m->unsent, c);
	return 0;
}

static void on_result(struct shm_member *m, const struct msg_shm_result_req *result)
{
	struct call *c;

	if (result->ticket > m->answered_ticket)
		m->answered_ticket = result->ticket;
	DL_SEARCH_SCALAR(m->sent, c, msg.ticket, result->ticket);
	if (!c)
		return;
	DL_DELETE(m->sent, c);
	m->conf.ops->done(m->conf.ctx, c->msg.process, c->tag, wire_status_to_errno(result->status),
			  result->deaths);
	free(c);
}

/* ---- the connection ---- */

static void upload_next(struct shm_member *m)
{
	while (m->next_upload < m->conf.nr_pages) {
		uint32_t page = m->next_upload++;

		if (m->pages[page].saved_by > m->answered_ticket) {
			send_copy(m, page);
			return;
		}
	}
	m->phase = READY;
	send_message(m, MSG_shm_ready, &(struct msg_shm_ready_req){});
	for (uint32_t page = 0; page < m->conf.nr_pages; page++)
		if (m->pages[page].wanted)
			send_want(m, page);
}

bool shm_member_send_next(struct shm_member *m)
{
	struct call *c = m->unsent;

	if (m->phase == UPLOADING) {
		upload_next(m);
	} else if (m->phase == DISCONNECTED || !c) {
		return false;
	} else if (m->written.nr_popped < c->written_mark) {
		capture(m, page_queue_pop(&m->written));
	} else {
		DL_DELETE(m->unsent, c);
		DL_APPEND(m->sent, c);
		if (c->msg.ticket > m->sent_ticket)
			m->sent_ticket = c->msg.ticket;
		send_message(m, MSG_shm_call, &c->msg);
	}
	return true;
}

/*
 * Before its first result a member cannot know whether the file lists it. It may claim to be new
 * only while no manager can have expelled it, and counted its processes as dead.
 */
void shm_member_connect(struct shm_member *m, uint64_t now_us)
{
	struct msg_shm_join_req join = { m->conf.slot, m->conf.id, m->conf.node };

	if (!m->new_until_us)
		m->new_until_us = now_us + SHM_EXPEL_MS * 1000 * 3 / 4;
	join.is_new = !m->answered_ticket && now_us < m->new_until_us;
	m->phase = UPLOADING;
	m->next_upload = 0;
	send_message(m, MSG_shm_join, &join);
}

void shm_member_disconnect(struct shm_member *m)
{
	if (m->phase == DISCONNECTED)
		return;
	m->phase = DISCONNECTED;
	while (page_queue_len(&m->written))
		capture(m, page_queue_pop(&m->written));
	while (page_queue_len(&m->recalled))
		page_queue_pop(&m->recalled);
	m->conf.ops->unmap(m->conf.ctx, 0, m->conf.nr_pages);
	for (uint32_t page = 0; page < m->conf.nr_pages; page++)
		m->pages[page].access = SHM_NONE;
	DL_CONCAT(m->sent, m->unsent);
	m->unsent = m->sent;
	m->sent = NULL;
}

int shm_member_receive(struct shm_member *m, enum msg_type type, const void *msg, uint64_t now_us)
{
	switch (type) {
	case MSG_shm_grant:
		return on_grant(m, msg, now_us);
	case MSG_shm_recall:
		return on_recall(m, msg);
	case MSG_shm_result:
		on_result(m, msg);
		return 0;
	case MSG_shm_expelled:
		return -ESTALE;
	default:
		return -EPROTO;
	}
}

struct shm_member *shm_member_new(const struct shm_member_conf *conf)
{
	struct shm_member *m = calloc(1, sizeof(*m));

	if (!m)
		return NULL;
	m->conf = *conf;
	m->pages = calloc(conf->nr_pages, sizeof(*m->pages));
	m->copies = calloc(conf->nr_pages, SHM_PAGE);
	if (m->pages && m->copies && !page_queue_init(&m->written, conf->nr_pages) &&
	    !page_queue_init(&m->recalled, conf->nr_pages))
		return m;
	shm_member_free(m);
	return NULL;
}

void shm_member_free(struct shm_member *m)
{
	struct call *c, *next;

	if (!m)
		return;
	DL_CONCAT(m->sent, m->unsent);
	DL_FOREACH_SAFE(m->sent, c, next)
		free(c);
	page_queue_release(&m->written);
	page_queue_release(&m->recalled);
	free(m->pages);
	free(m->copies);
	free(m);
}
