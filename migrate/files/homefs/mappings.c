/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The kernel writes a mapping back in whole pages, which would undo what others have changed in
 * them. FUSE is not told of mmap(2). So while a file is open for reading and writing, each of its
 * cached pages has a clean copy (cluster/local/clean.h), and only the bytes that differ go home.
 */
#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/files/homefs/mappings.h"

enum { MEMORY_SHARE = 8, QUEUED_MAX = 256 };

bool mappings_are_possible(const struct node *n)
{
	const struct open_file *f;

	DL_FOREACH(n->files, f)
		if ((f->flags & O_ACCMODE) == O_RDWR)
			return true;
	return false;
}

void mappings_note_read(struct homefs *fs, struct node *n, const struct clean_fill *fill)
{
	clean_filled(&fs->clean, &n->clean, fill, mappings_are_possible(n));
}

/* Between the copy of write(2) and its request, another thread may have read the page again. */
void mappings_note_write(struct homefs *fs, struct node *n, uint64_t off, struct wire_blob data)
{
	if (!mappings_are_possible(n))
		return;
	if (clean_filled_since(&fs->clean, &n->clean, off, data.len, n->written_serial,
			       (uint32_t)fs->request.pid))
		notify_invalidate_range(fs, n, off, data.len);
	clean_written(&fs->clean, &n->clean, off, data);
	clean_add(&fs->clean, &n->clean, off, data);
	n->written_serial = fs->clean.serial;
}

/* For a home of version 0.4.0. A change there between the two calls is still undone. */
static int read_and_write(struct homefs *fs, struct open_file *f, const struct stores *s,
			  struct answer *ret)
{
	struct msg_home_file_req req = { .op = FILE_READ, .off = s->off, .len = s->len };
	_cleanup_free_ uint8_t *merged = malloc(s->len);
	const int r = merged ? backend_call_on(fs, f->node, f, req, ret) : -ENOMEM;

	if (r)
		return r;
	req.op = FILE_WRITE;
	req.data = (struct wire_blob){ merged, (uint32_t)MIN((size_t)(ret->data.end - ret->data.p),
							     s->len) };
	for (size_t i = 0; i < req.data.len; i++)
		merged[i] = stores_have(s, i) ? s->data[i] : ret->data.p[i];
	return backend_call_on(fs, f->node, f, req, ret);
}

static int send_stores(struct homefs *fs, struct open_file *f, const struct stores *s)
{
	const struct msg_home_file_req req = {
		.op = FILE_STORE,
		.off = s->off,
		.len = s->len,
		.data = { s->data, (uint32_t)(s->len + STORES_MASK_SIZE(s->len)) }
	};
	struct wire_hattr before;
	struct answer a;
	int r = backend_call_on(fs, f->node, f, req, &a);

	if (r == -EOPNOTSUPP)
		r = read_and_write(fs, f, s, &a);
	r = r ? r : wire_get_hattr(&a.data, &before);
	if (!r)
		copy_store(fs, f->node, &before, s);
	return r;
}

int mappings_write_back(struct homefs *fs, struct open_file *f, uint64_t off, struct wire_blob data)
{
	const size_t len = data.len, page = (size_t)getpagesize();
	/* From Linux 6.17 on, a write-back zeroes the last page beyond the size. */
	const struct clean_fill tail = { .off = off + len, .len = (page - len % page) % page };
	_cleanup_free_ uint8_t *sent = malloc(len + STORES_MASK_SIZE(len)), *clean = malloc(len);
	struct node *n = f->node;
	int r;

	if (!sent || !clean)
		return -ENOMEM;
	clean_get(&fs->clean, &n->clean, off, data, clean);
	stores_find(memcpy(sent, data.p, len), clean, len, sent + len);
	/* Home's file keeps its mask (lmdb.c). */
	if (n->is_masked && !off)
		sent[len] &= 0xf0;
	r = send_stores(fs, f, &(struct stores){ off, len, sent, sent + len });
	if (r)
		return r;
	clean_written_back(&fs->clean, &n->clean, off, data);
	clean_filled(&fs->clean, &n->clean, &tail, false);
	return 0;
}

/* The kernel drops a page without waiting for a write-back that it had begun before. */
bool mappings_are_written(const struct homefs *fs, struct write_back *w)
{
	struct pollfd kernel = { .fd = fuse_session_fd(fs->session), .events = POLLIN };

	return atomic_load(&w->is_done) && (!poll(&kernel, 1, 0) || w->rounds++ > QUEUED_MAX);
}

static bool takes_too_much(const struct homefs *fs)
{
	const uint64_t bytes = fs->clean.table.nr * (uint64_t)getpagesize();

	return bytes > CLEAN_BYTES_MAX &&
	       bytes * (MEMORY_SHARE - 1) >
		       text_file_number("/proc/meminfo", "MemAvailable:", 10) * 1024;
}

void mappings_trim(struct homefs *fs, bool may_begin)
{
	struct node *n;

	if (fs->trim_serial && !fs->waiting && mappings_are_written(fs, &fs->trim)) {
		DL_FOREACH(fs->nodes, n)
			clean_dropped(&fs->clean, &n->clean, fs->trim_serial);
		fs->trim_serial = 0;
		malloc_trim(0);
	}
	if (fs->trim_serial || !may_begin || home_is_awaited(fs) || !takes_too_much(fs))
		return;
	fs->trim = (struct write_back){ 0 };
	DL_FOREACH(fs->nodes, n)
		if (n->clean.pages)
			notify_invalidate(fs, n, NULL);
	if (notify_write_back(fs, NULL, &fs->trim.is_done))
		fs->trim_serial = fs->clean.serial;
}
