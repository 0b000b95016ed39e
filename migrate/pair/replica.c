/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/replica.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "migrate/memory/batch.h"

struct replica_process {
	uint32_t pid;
	int memory; /* a sparse file, in which each page lies at its address */
	struct ranges stored;
	struct ranges named; /* by the batches or the list at hand */
	uint64_t taken; /* the address up to which the pages have left */
	struct replica_process *next;
};

static void remove_process(struct replica *r, struct replica_process *proc)
{
	LL_DELETE(r->procs, proc);
	cleanup_close_p(&proc->memory);
	ranges_release(&proc->stored);
	ranges_release(&proc->named);
	free(proc);
}

static struct replica_process *get_process(struct replica *r, uint32_t pid)
{
	struct replica_process *proc;

	LL_SEARCH_SCALAR(r->procs, proc, pid, pid);
	if (proc)
		return proc;
	proc = calloc(1, sizeof(*proc));
	if (!proc)
		return NULL;
	proc->pid = pid;
	proc->memory = memfd_create("cfs-pair", MFD_CLOEXEC);
	LL_PREPEND(r->procs, proc);
	return ftruncate(proc->memory, ADDRESS_END) ? NULL : proc;
}

static int clear(const struct replica_process *proc, uint64_t start, uint64_t end)
{
	const int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;

	return fallocate(proc->memory, mode, (off_t)start, (off_t)(end - start)) ? -errno : 0;
}

static int store_batch(struct replica_process *proc, const struct page_list *list,
		       const uint8_t *contents)
{
	int r = 0;

	for (size_t i = 0; i < list->nr && !r;) {
		const uint64_t first = list->address[i], start = first & ~BATCH_ZERO;
		uint64_t len = 0;

		for (; i < list->nr && list->address[i] == first + len; i++)
			len += PAGE_BYTES;
		ranges_add(&proc->named, start, start + len);
		if (first & BATCH_ZERO) {
			r = clear(proc, start, start + len);
		} else {
			r = file_write_all(proc->memory, contents, len, start);
			contents += len;
		}
	}
	ranges_unite(&proc->stored, &proc->named);
	ranges_release(&proc->named);
	return r ?: proc->stored.err;
}

int replica_store(struct replica *r, const uint8_t *batches, size_t len)
{
	for (size_t at = 0; at < len;) {
		struct page_list list;
		const int head = page_list_decode(batches + at, len - at, &list);
		struct replica_process *proc;
		int error;

		if (head < 0 || page_list_contents(&list) > len - at - (size_t)head)
			return -EBADMSG;
		proc = get_process(r, list.pid);
		error = proc ? store_batch(proc, &list, batches + at + head) : -ENOMEM;
		if (error)
			return error;
		at += (size_t)head + page_list_contents(&list);
	}
	return 0;
}

void replica_list_add(struct wire_writer *list, uint32_t pid, const struct ranges *pages)
{
	for (size_t i = 0; i < pages->nr; i++) {
		wire_put_u64(list, &(uint64_t){ pid });
		wire_put_u64(list, &pages->v[i].start);
		wire_put_u64(list, &pages->v[i].end);
	}
}

static int keep_named(struct replica_process *proc)
{
	struct ranges surplus = proc->stored;
	const uint64_t stored = ranges_bytes(&surplus);
	int r;

	proc->stored = proc->named;
	proc->named = (struct ranges){ 0 };
	ranges_subtract(&surplus, &proc->stored);
	r = surplus.err;
	if (!r && stored - ranges_bytes(&surplus) != ranges_bytes(&proc->stored))
		r = -ENODATA;
	for (size_t i = 0; i < surplus.nr && !r; i++)
		r = clear(proc, surplus.v[i].start, surplus.v[i].end);
	ranges_release(&surplus);
	return r;
}

int replica_keep_only(struct replica *r, const struct wire_blob *list)
{
	struct wire_reader rd = { list->p, (const uint8_t *)list->p + list->len };
	struct replica_process *proc, *next;
	uint64_t pid, start, end;
	int error = 0;

	while (rd.p != rd.end) {
		if (wire_get_u64(&rd, &pid) || wire_get_u64(&rd, &start) ||
		    wire_get_u64(&rd, &end) || start >= end || (start | end) % PAGE_BYTES)
			return -EBADMSG;
		LL_SEARCH_SCALAR(r->procs, proc, pid, pid);
		if (!proc)
			return -ENODATA;
		ranges_add(&proc->named, start, end);
	}
	LL_FOREACH_SAFE(r->procs, proc, next) {
		error = error ?: keep_named(proc);
		if (!proc->stored.nr)
			remove_process(r, proc);
	}
	return error;
}

ssize_t replica_take_batch(struct replica *r, uint8_t *buf)
{
	while (r->procs) {
		struct replica_process *proc = r->procs;
		struct page_list list = { .pid = proc->pid };
		size_t len;

		page_list_fill(&list, &proc->stored, &proc->taken);
		if (!list.nr) {
			remove_process(r, proc);
			continue;
		}
		len = batch_read(proc->memory, &list, buf, &proc->named);
		clear(proc, 0, proc->taken);
		return proc->named.nr || proc->named.err ? -EIO : (ssize_t)len;
	}
	return 0;
}

void replica_release(struct replica *r)
{
	while (r->procs)
		remove_process(r, r->procs);
}
