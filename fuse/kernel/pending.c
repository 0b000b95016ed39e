/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The memory is a sparse array of slots, each as long as the longest request. The kernel writes
 * into slot 0. A request that is still unanswered at the next read is copied to another slot.
 *
 * Nothing marks a request as answered, because no store can be atomic with the answer. The kernel
 * knows, and tells in its reaction to the reply to an interrupt. So a slot holds a pending request
 * exactly if the kernel waits for the number in the slot's header.
 */
#include "fuse/kernel/pending.h"

#include <errno.h>
#include <linux/fuse.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/array.h"

enum { FIRST_SLOTS = 16 };
#define INTERRUPT_BIT UINT64_C(1) /* FUSE_INT_REQ_BIT of the kernel */

struct copy {
	uint64_t unique;
	size_t slot;
};

struct pending {
	int memory, device;
	uint8_t *slots;
	size_t request_max, slot_size, nr_slots;
	bool has_latest; /* Slot 0 has a request that may be unanswered. */
	struct copy *copies; /* the requests in the other slots, the oldest first */
	size_t nr_copies;
	size_t nr_left, nr_repeated; /* of the first copies, which earlier daemons have left */
	size_t *spare; /* the slots that are free; it has room for all */
	size_t nr_spare;
	size_t nr_clean; /* The first so many of those take no memory. */
};

static struct fuse_in_header *slot_at(const struct pending *p, size_t slot)
{
	return (struct fuse_in_header *)(void *)(p->slots + slot * p->slot_size);
}

/*
 * Only ENOENT says that the kernel does not wait. The ERROR 0 has no effect. With -EAGAIN the
 * kernel repeats the request's interrupt, or fails with EINVAL if there was none.
 */
static bool is_awaited(const struct pending *p, uint64_t unique, int error)
{
	struct fuse_out_header out = { sizeof(out), error, unique | INTERRUPT_BIT };

	return write(p->device, &out, sizeof(out)) >= 0 || errno != ENOENT;
}

bool pending_needs_answer(const struct fuse_in_header *in)
{
	return in->unique && in->opcode != FUSE_FORGET && in->opcode != FUSE_BATCH_FORGET &&
	       in->opcode != FUSE_INTERRUPT;
}

/* ---- slots ---- */

static int map_slots(struct pending *p, size_t nr)
{
	size_t size = nr * p->slot_size;
	void *slots;

	if (ARRAY_RESERVE(p->spare, nr) || ARRAY_RESERVE(p->copies, nr))
		return -ENOMEM;
	if (ftruncate(p->memory, (off_t)size) < 0)
		return -errno;
	slots = p->slots ? mremap(p->slots, p->nr_slots * p->slot_size, size, MREMAP_MAYMOVE) :
			   mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, p->memory, 0);
	if (slots == MAP_FAILED)
		return -errno;
	p->slots = slots;
	p->nr_slots = nr;
	return 0;
}

static void drop_answered(struct pending *p)
{
	size_t nr = 0;

	for (size_t i = 0; i < p->nr_copies; i++) {
		if (is_awaited(p, p->copies[i].unique, 0))
			p->copies[nr++] = p->copies[i];
		else
			p->spare[p->nr_spare++] = p->copies[i].slot;
	}
	p->nr_copies = nr;
}

/* Half of the slots are free afterwards, so a request costs two questions to the kernel at most. */
static int make_spare(struct pending *p)
{
	size_t nr = p->nr_slots;
	int r;

	if (!p->nr_left)
		drop_answered(p);
	if (p->nr_spare >= nr / 2)
		return 0;
	r = map_slots(p, 2 * nr);
	for (size_t slot = p->nr_slots; slot > nr; slot--)
		p->spare[p->nr_spare++] = slot - 1;
	return p->nr_spare ? 0 : r;
}

/* The number is stored last. Until then the slot has that of an answered request. */
static int copy_latest(struct pending *p)
{
	struct fuse_in_header head = *slot_at(p, 0), *to;
	uint64_t unique = head.unique;
	int r = p->nr_spare ? 0 : make_spare(p);
	size_t slot;

	if (r < 0)
		return r;
	slot = p->spare[--p->nr_spare];
	p->nr_clean = MIN(p->nr_clean, p->nr_spare);
	to = slot_at(p, slot);
	memcpy(to + 1, slot_at(p, 0) + 1, head.len - sizeof(head));
	head.unique = to->unique;
	*to = head;
	__atomic_store_n(&to->unique, unique, __ATOMIC_RELEASE);
	p->copies[p->nr_copies++] = (struct copy){ unique, slot };
	return 0;
}

bool pending_has_copies(const struct pending *p)
{
	return p->nr_copies || p->nr_clean < p->nr_spare;
}

bool pending_trim(struct pending *p)
{
	if (!p->nr_left)
		drop_answered(p);
	for (; p->nr_clean < p->nr_spare; p->nr_clean++)
		madvise(slot_at(p, p->spare[p->nr_clean]), p->slot_size, MADV_REMOVE);
	return p->nr_copies;
}

/* ---- reading ---- */

static ssize_t repeat(struct pending *p, void *buf)
{
	const struct fuse_in_header *in = slot_at(p, p->copies[p->nr_repeated].slot);

	if (++p->nr_repeated == p->nr_left)
		p->nr_left = 0;
	memcpy(buf, in, in->len);
	return in->len;
}

bool pending_has_left(const struct pending *p)
{
	return p->nr_left;
}

ssize_t pending_read(struct pending *p, void *buf, bool *ret_is_again)
{
	ssize_t n;

	*ret_is_again = p->nr_left;
	if (p->nr_left)
		return repeat(p, buf);
	if (p->has_latest && is_awaited(p, slot_at(p, 0)->unique, 0) && (n = copy_latest(p)) < 0)
		return n;
	n = read(p->device, p->slots, p->request_max);
	p->has_latest = n > 0 && pending_needs_answer(slot_at(p, 0));
	if (n < 0)
		return -errno;
	memcpy(buf, p->slots, (size_t)n);
	return n;
}

/* ---- life ---- */

static int by_unique(const void *a, const void *b)
{
	uint64_t x = ((const struct copy *)a)->unique, y = ((const struct copy *)b)->unique;

	return (x > y) - (x < y);
}

/* An interrupt that an earlier daemon has read is lost with it, so the kernel is to repeat that. */
static bool is_left(const struct pending *p, size_t slot)
{
	return pending_needs_answer(slot_at(p, slot)) &&
	       is_awaited(p, slot_at(p, slot)->unique, -EAGAIN);
}

static int find_left(struct pending *p)
{
	bool is_copied = false;
	int r = 0;

	for (size_t slot = p->nr_slots - 1; slot > 0; slot--) {
		uint64_t unique = slot_at(p, slot)->unique;

		is_copied |= unique == slot_at(p, 0)->unique;
		if (is_left(p, slot))
			p->copies[p->nr_copies++] = (struct copy){ unique, slot };
		else
			p->spare[p->nr_spare++] = slot;
	}
	if (!is_copied && is_left(p, 0))
		r = copy_latest(p);
	qsort(p->copies, p->nr_copies, sizeof(*p->copies), by_unique);
	p->nr_left = p->nr_copies;
	return r;
}

int pending_new(int memory, int device, size_t request_max, struct pending **ret_pending)
{
	struct pending *p = malloc(sizeof(*p));
	struct stat st;
	int r;

	if (!p)
		return -ENOMEM;
	*p = (struct pending){ .memory = memory, .device = device, .request_max = request_max };
	p->slot_size = roundup(request_max, (size_t)getpagesize());
	r = fstat(memory, &st) < 0 ? -errno : 0;
	if (!r)
		r = map_slots(p, MAX((size_t)st.st_size / p->slot_size, (size_t)FIRST_SLOTS));
	if (!r)
		r = find_left(p);
	if (r < 0) {
		pending_free(p);
		return r;
	}
	/* A page fault in the read of a killed daemon would fail the request with EIO. */
	madvise(p->slots, p->slot_size, MADV_POPULATE_WRITE);
	*ret_pending = p;
	return 0;
}

void pending_free(struct pending *p)
{
	if (!p)
		return;
	if (p->slots)
		munmap(p->slots, p->nr_slots * p->slot_size);
	free(p->copies);
	free(p->spare);
	free(p);
}
