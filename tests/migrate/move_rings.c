/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Rings of io_uring that batch epoll_ctl(2): one in use, with a request that is not yet submitted
 * or a completion that is not yet taken, and one that is used only at the end. The program keeps
 * its own counters, as liburing does.
 */
#include <linux/io_uring.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/syscall.h>

#include "tests/migrate/mover.h"

enum { ENTRIES = 256 };

struct ring {
	int fd;
	struct io_uring_params p;
	char *queues;
	struct io_uring_sqe *sqes;
	uint32_t count;
};

static volatile uint32_t *field(const struct ring *r, size_t offset)
{
	return (volatile uint32_t *)(void *)(r->queues + offset);
}

static void *map(const struct ring *r, size_t len, off_t part)
{
	void *p = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_SHARED, r->fd, part);

	CHECK(p != MAP_FAILED, "mmap");
	return p;
}

static void make(struct ring *r)
{
	r->fd = (int)syscall(SYS_io_uring_setup, ENTRIES, &r->p);
	CHECK(r->fd >= 0, "io_uring_setup");
	r->queues = map(r, r->p.sq_off.array + ENTRIES * sizeof(uint32_t), IORING_OFF_SQ_RING);
	r->sqes = map(r, ENTRIES * sizeof(*r->sqes), IORING_OFF_SQES);
}

/* Gives the watch a new value through the ring, with pauses for a move to fall into. */
static void turn(struct ring *r, int epoll, int watched, useconds_t pause)
{
	struct epoll_event event = { EPOLLOUT, { .u32 = r->count } }, seen;
	const uint32_t slot = r->count % ENTRIES;
	const volatile struct io_uring_cqe *cqes = (void *)(r->queues + r->p.cq_off.cqes);

	r->sqes[slot] = (struct io_uring_sqe){ .opcode = IORING_OP_EPOLL_CTL,
					       .fd = epoll,
					       .off = (unsigned)watched,
					       .len = EPOLL_CTL_MOD,
					       .addr = (uintptr_t)&event,
					       .user_data = r->count };
	field(r, r->p.sq_off.array)[slot] = slot;
	*field(r, r->p.sq_off.tail) = r->count + 1;
	if (pause)
		usleep(pause);
	CHECK(syscall(SYS_io_uring_enter, r->fd, 1, 1, IORING_ENTER_GETEVENTS, NULL, 0) == 1,
	      "request %u is not submitted", r->count);
	if (pause)
		usleep(pause);
	CHECK(*field(r, r->p.cq_off.head) == r->count, "the head at request %u", r->count);
	CHECK(*field(r, r->p.cq_off.tail) == r->count + 1, "the tail at request %u", r->count);
	cqes += r->count % r->p.cq_entries;
	CHECK(cqes->user_data == r->count && !cqes->res, "completion %u", r->count);
	CHECK(epoll_wait(epoll, &seen, 1, 0) == 1 && seen.data.u32 == r->count, "the watch");
	*field(r, r->p.cq_off.head) = ++r->count;
}

int main(int argc, char **argv)
{
	const double end = mover_end(argc, argv);
	const int epoll = epoll_create1(0), watched = eventfd(0, 0);
	struct ring used = { 0 }, unused = { 0 };

	CHECK(!epoll_ctl(epoll, EPOLL_CTL_ADD, watched, &(struct epoll_event){ 0 }), "epoll_ctl");
	make(&used);
	while (used.count < 5 * ENTRIES)
		turn(&used, epoll, watched, 0);
	make(&unused);
	while (mover_goes_on(end))
		turn(&used, epoll, watched, 5000);
	turn(&unused, epoll, watched, 0);
	CHECK(mmap(NULL, 1 << 30, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) != MAP_FAILED,
	      "the address space is still filled");
	return mover_pass();
}
