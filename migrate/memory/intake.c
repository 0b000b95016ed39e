/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/intake.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <utlist.h>

#include "common/bytes.h"

void intake_release(struct intake *in)
{
	struct intake_process *proc, *next;

	LL_FOREACH_SAFE(in->procs, proc, next) {
		page_store_release(&proc->store);
		ranges_release(&proc->areas);
		ranges_release(&proc->pages);
		ranges_release(&proc->exit_pages);
		free(proc);
	}
	*in = (struct intake){ 0 };
}

struct intake_process *intake_find(const struct intake *in, uint32_t pid)
{
	struct intake_process *proc;

	LL_SEARCH_SCALAR(in->procs, proc, pid, pid);
	return proc;
}

static struct intake_process *get_process(struct intake *in, uint32_t pid)
{
	struct intake_process *proc = intake_find(in, pid);

	if (proc)
		return proc;
	proc = calloc(1, sizeof(*proc));
	if (!proc)
		return NULL;
	proc->pid = pid;
	LL_APPEND(in->procs, proc);
	return proc;
}

static int read_all(int fd, struct iovec *parts, size_t nr)
{
	while (nr) {
		struct msghdr msg = { .msg_iov = parts, .msg_iovlen = nr };
		ssize_t got = recvmsg(fd, &msg, MSG_WAITALL);
		size_t len = got > 0 ? (size_t)got : 0;

		if (!len && (!got || errno != EINTR))
			return got ? -errno : -ECONNRESET;
		for (; nr && len >= parts->iov_len; nr--, parts++)
			len -= parts->iov_len;
		if (nr)
			*parts = (struct iovec){ (uint8_t *)parts->iov_base + len,
						 parts->iov_len - len };
	}
	return 0;
}

static int receive_list(int fd, struct page_list *list)
{
	uint8_t buf[BATCH_HEAD + 8 * BATCH_PAGES];
	int r = read_all(fd, &(struct iovec){ buf, BATCH_HEAD }, 1);
	size_t nr = r ? 0 : get_le32(buf + 4);

	if (nr > BATCH_PAGES)
		return -EBADMSG;
	if (nr)
		r = read_all(fd, &(struct iovec){ buf + BATCH_HEAD, 8 * nr }, 1);
	if (!r)
		r = page_list_decode(buf, BATCH_HEAD + 8 * nr, list);
	return r < 0 ? r : 0;
}

static int receive_contents(struct store *store, int fd, const struct page_list *list)
{
	struct iovec parts[BATCH_PAGES];
	size_t nr = 0;

	for (size_t i = 0; i < list->nr; i++) {
		if (list->address[i] & BATCH_ZERO) {
			if (page_store_settle(store, list->address[i] & ~BATCH_ZERO, PAGE_ZERO))
				return -ENOMEM;
			continue;
		}
		parts[nr] = (struct iovec){ page_store_put(store, list->address[i]), PAGE_BYTES };
		if (!parts[nr++].iov_base)
			return -ENOMEM;
	}
	return read_all(fd, parts, nr);
}

int intake_receive(struct intake *in, int fd)
{
	for (;;) {
		struct intake_process *proc;
		struct page_list list = { 0 };
		int r = receive_list(fd, &list);

		if (r || !list.pid)
			return r;
		proc = get_process(in, list.pid);
		r = proc ? receive_contents(&proc->store, fd, &list) : -ENOMEM;
		if (r)
			return r;
	}
}

int intake_seal(struct intake *in, const char *images)
{
	struct range_table areas = { 0 }, pages = { 0 }, exit_pages = { 0 };
	struct intake_process *proc;
	int r = range_table_read(&areas, images, AREAS_FILE);

	if (!r)
		r = range_table_read(&pages, images, PAGES_FILE);
	if (!r)
		r = range_table_read(&exit_pages, images, EXIT_FILE);
	for (size_t i = 0; i < areas.nr && !r; i++) {
		proc = get_process(in, areas.rows[i].pid);
		if (!proc) {
			r = -ENOMEM;
			break;
		}
		ranges_unite(&proc->areas, &areas.rows[i].ranges);
		ranges_unite(&proc->pages, range_table_get(&pages, proc->pid));
		ranges_unite(&proc->exit_pages, range_table_get(&exit_pages, proc->pid));
		r = proc->areas.err || proc->pages.err || proc->exit_pages.err ? -ENOMEM : 0;
	}
	LL_FOREACH(in->procs, proc) {
		uint64_t bytes = ranges_bytes(&proc->pages);

		in->total += bytes;
		in->absent += bytes - page_store_keep_only(&proc->store, &proc->pages);
	}
	range_table_release(&areas);
	range_table_release(&pages);
	range_table_release(&exit_pages);
	return r;
}

void intake_list_absent(const struct intake_process *proc, uint64_t *at, uint32_t max,
			struct page_list *ret)
{
	const struct ranges *pages = &proc->pages;

	ret->pid = proc->pid;
	ret->nr = 0;
	for (size_t i = ranges_find(pages, *at); i < pages->nr && ret->nr < max; i++) {
		if (*at < pages->v[i].start)
			*at = pages->v[i].start;
		for (; *at < pages->v[i].end && ret->nr < max; *at += PAGE_BYTES)
			if (page_store_state(&proc->store, *at) == PAGE_ABSENT)
				ret->address[ret->nr++] = *at;
	}
}

static int add_page(struct store *store, uint64_t address, const uint8_t *contents)
{
	uint8_t *slot;

	if (!contents)
		return page_store_settle(store, address, PAGE_ZERO);
	slot = page_store_put(store, address);
	if (slot)
		memcpy(slot, contents, PAGE_BYTES);
	return slot ? 0 : -ENOMEM;
}

int intake_add_fetched(struct intake *in, const uint8_t *batch, size_t len)
{
	struct page_list list;
	int head = page_list_decode(batch, len, &list), r = 0;
	struct intake_process *proc = head < 0 ? NULL : intake_find(in, list.pid);

	if (!proc || len != (size_t)head + page_list_contents(&list))
		return -EBADMSG;
	batch += head;
	for (size_t i = 0; i < list.nr && !r; i++) {
		uint64_t address = list.address[i] & ~BATCH_ZERO;
		bool is_zero = list.address[i] & BATCH_ZERO;

		if (ranges_contain(&proc->pages, address) &&
		    page_store_state(&proc->store, address) == PAGE_ABSENT) {
			r = add_page(&proc->store, address, is_zero ? NULL : batch);
			in->absent -= PAGE_BYTES;
		}
		batch += is_zero ? 0 : PAGE_BYTES;
	}
	return r;
}
