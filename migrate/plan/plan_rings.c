/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/plan_rings.h"

#include <fcntl.h>
#include <linux/io_uring.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/proc.h"

/* The target counts a new ring up to the same number during the pause, at about 40 ns each. */
enum { REQUESTS_MAX = 50000000, INFO_TRIES = 20 };

struct ring {
	uint32_t nr_entries;
	uint32_t nr_requests; /* since it was made, submitted or not */
};

bool plan_is_ring(const struct held *h)
{
	return !strcmp(h->link, "anon_inode:[io_uring]");
}

static long long number_in(const char *info, const char *key)
{
	const char *at = strstr(info, key);

	return at ? strtoll(at + strlen(key), NULL, 0) : INT64_MIN;
}

/* Later kernels show nothing while a thread submits. False: it has more than a plain ring. */
static bool read_info(const struct held *fd, struct ring *ret_ring)
{
	for (int i = 0; i < INFO_TRIES; i++, usleep(1000)) {
		_cleanup_free_ char *info = NULL;

		if (proc_load(AT_FDCWD, PROC_PATH("%d/fdinfo/%d", fd->pid, fd->fd), &info))
			return false;
		if (!strstr(info, "\nSqMask:"))
			continue;
		*ret_ring = (struct ring){ (uint32_t)number_in(info, "\nSqMask:") + 1,
					   (uint32_t)number_in(info, "\nSqTail:") };
		return number_in(info, "\nSqThread:") == -1 && !number_in(info, "\nUserFiles:") &&
		       !number_in(info, "\nUserBufs:") && !strstr(info, "\nPersonalities:");
	}
	return false;
}

/* The program may be filling the latest entry just now, and has then zeroed it. */
static bool has_only_epoll_requests(const struct held *fd, const struct ring *ring)
{
	const size_t len = ring->nr_entries * sizeof(struct io_uring_sqe);
	const uint32_t nr_used = MIN(ring->nr_requests, ring->nr_entries);
	_cleanup_close_ int own = held_dup(fd);
	struct io_uring_sqe *sqes = mmap(NULL, len, PROT_READ, MAP_SHARED, own, IORING_OFF_SQES);
	uint32_t nr_epoll = 0, nr_zeroed = 0;

	if (sqes == MAP_FAILED)
		return false;
	for (uint32_t i = 0; i < ring->nr_entries; i++) {
		nr_epoll += sqes[i].opcode == IORING_OP_EPOLL_CTL && !sqes[i].flags;
		nr_zeroed += sqes[i].opcode == IORING_OP_NOP;
	}
	munmap(sqes, len);
	return nr_epoll + nr_zeroed == ring->nr_entries && nr_epoll + (nr_epoll > 0) >= nr_used;
}

static bool is_for_epoll(const struct held *fd, struct ring *ret_ring)
{
	return read_info(fd, ret_ring) && has_only_epoll_requests(fd, ret_ring);
}

/* A ring without any request is judged by the others of its process. */
static int is_used_twin(void *empty_ring, const struct held *fd)
{
	struct ring ring;

	return plan_is_ring(fd) && is_for_epoll(fd, &ring) && ring.nr_requests &&
	       ring.nr_entries == ((const struct ring *)empty_ring)->nr_entries;
}

static int is_descriptor_of(void *map, pid_t pid, int fd, uint64_t dev, uint64_t ino)
{
	(void)pid, (void)fd;
	return dev == ((const struct held *)map)->dev && ino == ((const struct held *)map)->ino;
}

void plan_ring_check(const struct held *h, struct reasons *reasons)
{
	struct held map = *h;
	struct ring ring;

	if (h->kind == HELD_MAP) {
		if (!held_fd_inodes(h->pid, is_descriptor_of, &map))
			reasons_add(reasons, "io_uring map of %d", h->pid);
	} else if (!is_for_epoll(h, &ring) ||
		   (!ring.nr_requests && !held_fds_cached(h->pid, is_used_twin, &ring))) {
		reasons_add(reasons, "io_uring fd %d of %d", h->fd, h->pid);
	} else if (ring.nr_requests > REQUESTS_MAX) {
		reasons_add(reasons,
			    "io_uring fd %d of %d has had over 50 million requests: restart the "
			    "program",
			    h->fd, h->pid);
	}
}
