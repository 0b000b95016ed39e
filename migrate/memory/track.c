/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/track.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "common/cleanup.h"
#include "common/process/spawn.h"
#include "common/unix.h"

/* The kernel's interface, under names of our own: older headers lack it. */
#define FEATURE_WP_ASYNC (1u << 15)
#define SCAN_PROTECT 1u
enum {
	IS_TRACKED = 1 << 0,
	IS_WRITTEN = 1 << 1,
	IS_PRESENT = 1 << 3,
	IS_SWAPPED = 1 << 4,
	IS_ZERO_PAGE = 1 << 5,
	IS_GUARD = 1 << 8, /* Linux 6.15 */
};

struct scan_region {
	uint64_t start, end, categories;
};

struct scan_request {
	uint64_t size, flags, start, end, walk_end, regions, nr_regions, max_pages;
	uint64_t inverted, all_of, any_of, returned;
};

#define SCAN_IOCTL _IOWR('f', 16, struct scan_request)
#define REGIONS_MAX 512

static int enable(int uffd)
{
	/*
	 * Without the event, mremap(2) ends the tracking of the moved area and of all that merge
	 * with it, but leaves the latter's pages marked. Later writes to those would never be seen.
	 */
	struct uffdio_api api = { .api = UFFD_API,
				  .features = FEATURE_WP_ASYNC | UFFD_FEATURE_EVENT_REMAP };

	return ioctl(uffd, UFFDIO_API, &api) ? -errno : 0;
}

int track_open(const char *program, pid_t pid, pid_t spared)
{
	const char *args[] = { "cfs-pages", "track", SPAWN_NUMBER("%d", pid),
			       SPAWN_NUMBER("%d", spared), NULL };
	_cleanup_close_ int uffd = -1;
	int pair[2], status = 0, r;
	pid_t child;
	char byte;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -errno;
	child = spawn_without_loop(program, args, pair[1], false);
	r = child < 0 ? child : 0;
	while (!r && waitpid(child, &status, 0) < 0 && errno == EINTR)
		;
	unix_recv_fds(pair[0], &byte, 1, MSG_DONTWAIT, &uffd, 1);
	close(pair[0]);
	close(pair[1]);
	if (!r && uffd < 0)
		r = WIFEXITED(status) && WEXITSTATUS(status) ? -WEXITSTATUS(status) : -EIO;
	if (!r)
		r = enable(uffd);
	return r ? r : TAKE_FD(uffd);
}

static bool register_range(int uffd, const struct range *range)
{
	struct uffdio_register reg = { .range = { range->start, range->end - range->start },
				       .mode = UFFDIO_REGISTER_MODE_WP };

	return !ioctl(uffd, UFFDIO_REGISTER, &reg);
}

void track_register(int uffd, const struct ranges *around)
{
	for (size_t i = 0; i < around->nr; i++)
		register_range(uffd, &around->v[i]);
}

void track_unregister(int uffd, const struct ranges *around)
{
	for (const struct range *r = around->v; r != around->v + around->nr; r++) {
		struct uffdio_range range = { r->start, r->end - r->start };

		/* Registering fails for the areas of another userfaultfd, which must stay. */
		if (register_range(uffd, r))
			ioctl(uffd, UFFDIO_UNREGISTER, &range);
	}
}

/* Adds every region that matches RQ to ALL, and the tracked, unwritten ones to UNWRITTEN. */
static int scan_range(int pagemap, struct scan_request rq, struct ranges *all,
		      struct ranges *unwritten)
{
	struct scan_region regions[REGIONS_MAX] = { 0 };

	rq.regions = (uintptr_t)regions;
	rq.nr_regions = REGIONS_MAX;
	while (rq.start < rq.end) {
		int nr = ioctl(pagemap, SCAN_IOCTL, &rq);

		if (nr < 0)
			return -errno;
		for (const struct scan_region *r = regions; r < regions + nr; r++) {
			ranges_add(all, r->start, r->end);
			if (r->categories == IS_TRACKED)
				ranges_add(unwritten, r->start, r->end);
		}
		/* Some kernels leave walk_end too low after a complete walk. */
		rq.start = nr == REGIONS_MAX ? regions[nr - 1].end : rq.end;
	}
	return all->err ? all->err : unwritten->err;
}

static int scan(int pagemap, struct scan_request rq, const struct ranges *within,
		struct ranges *all, struct ranges *unwritten)
{
	int r = within->err;

	rq.size = sizeof(rq);
	for (size_t i = 0; i < within->nr && !r; i++) {
		rq.start = within->v[i].start;
		rq.end = within->v[i].end;
		r = scan_range(pagemap, rq, all, unwritten);
	}
	return r;
}

int track_find_untracked(int pagemap, const struct ranges *within, struct ranges *untracked)
{
	struct scan_request rq = { .inverted = IS_TRACKED,
				   .all_of = IS_TRACKED,
				   .returned = IS_TRACKED };

	return scan(pagemap, rq, within, untracked, untracked);
}

static uint64_t guard_category(int pagemap)
{
	struct scan_request rq = { .size = sizeof(rq), .all_of = IS_GUARD };

	return ioctl(pagemap, SCAN_IOCTL, &rq) < 0 ? 0 : IS_GUARD;
}

int track_scan(int pagemap, const struct ranges *within, bool protect, struct ranges *present,
	       struct ranges *unwritten)
{
	uint64_t without = IS_ZERO_PAGE | guard_category(pagemap);
	/* Protecting an absent page would leave a marker that looks like a page in swap. */
	struct scan_request rq = { .flags = protect ? SCAN_PROTECT : 0,
				   .inverted = without,
				   .all_of = without,
				   .any_of = IS_PRESENT | IS_SWAPPED,
				   .returned = IS_TRACKED | IS_WRITTEN };

	return scan(pagemap, rq, within, present, unwritten);
}

/* Tracks PAGE of this process for a moment. 1: it counted as written; 0: it did not; or -errno. */
static int try_tracking(const uint8_t *page)
{
	_cleanup_close_ int pagemap = open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC);
	_cleanup_close_ int uffd = (int)syscall(SYS_userfaultfd, O_CLOEXEC | UFFD_USER_MODE_ONLY);
	struct range range = { (uintptr_t)page, (uintptr_t)page + PAGE_BYTES };
	struct ranges within = { .v = &range, .nr = 1 }, present = { 0 }, unwritten = { 0 };
	int r = uffd < 0 ? -ENOSYS : enable(uffd);

	if (r)
		return r;
	track_register(uffd, &within);
	r = track_scan(pagemap, &within, true, &present, &unwritten) ?: present.nr && !unwritten.nr;
	ranges_release(&present);
	ranges_release(&unwritten);
	return r;
}

const char *track_kernel_problem(void)
{
	uint8_t *page = mmap(NULL, PAGE_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS,
			     -1, 0);
	int r = 1;

	if (page == MAP_FAILED)
		return "there is no free memory";
	/* Some kernels leave a page marked after the first time, and miss all later writes to it.
	 */
	for (uint8_t time = 1; time <= 2 && r == 1; time++) {
		*page = time;
		r = try_tracking(page);
	}
	munmap(page, PAGE_BYTES);
	if (r == -ENOSYS)
		return "the kernel offers no userfaultfd";
	return r == 1 ? NULL : "the kernel cannot track writes to memory (see cfs doctor)";
}
