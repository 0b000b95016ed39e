/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/memory/keep.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "common/cleanup.h"
#include "common/process/proc_maps.h"
#include "migrate/memory/ranges.h"

#define FAULT_TIMEOUT_MS 10000

struct reader {
	pid_t pid;
	struct iovec ours, theirs;
};

static void *read_forever(void *arg)
{
	const struct reader *r = arg;

	process_vm_readv(r->pid, &r->ours, 1, &r->theirs, 1, 0);
	/* The memory is not kept. Nobody must take it for kept. */
	_exit(EFAULT);
}

/* A writable anonymous page, such as one of its stack. */
static int find_readable(pid_t pid, uint64_t *ret_address)
{
	_cleanup_proc_maps_ struct proc_map map = proc_maps_open(PROC_PATH("%d/maps", pid));

	while (proc_maps_next(&map)) {
		if (!strcmp(map.mode, "rw-p") && !map.offset && !map.dev && !map.ino) {
			*ret_address = map.start;
			return 0;
		}
	}
	return map.err ? map.err : -EFAULT;
}

/* Returns the userfaultfd that holds up every access to *RET_PAGE, or -errno. */
static int make_trap(void **ret_page)
{
	_cleanup_close_ int uffd = (int)syscall(SYS_userfaultfd, O_CLOEXEC | O_NONBLOCK);
	void *page = uffd < 0 ? MAP_FAILED :
				mmap(NULL, PAGE_BYTES, PROT_READ | PROT_WRITE,
				     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	struct uffdio_api api = { .api = UFFD_API };
	struct uffdio_register reg = { .range = { (uintptr_t)page, PAGE_BYTES },
				       .mode = UFFDIO_REGISTER_MODE_MISSING };

	if (page == MAP_FAILED || ioctl(uffd, UFFDIO_API, &api) ||
	    ioctl(uffd, UFFDIO_REGISTER, &reg))
		return -errno;
	*ret_page = page;
	return TAKE_FD(uffd);
}

int keep_memory(pid_t pid)
{
	_cleanup_free_ struct reader *reader = calloc(1, sizeof(*reader));
	struct pollfd trap = { .events = POLLIN };
	uint64_t address = 0;
	pthread_t thread;
	int r = reader ? find_readable(pid, &address) : -ENOMEM;

	if (r)
		return r;
	*reader = (struct reader){ pid, { NULL, 1 }, { (void *)(uintptr_t)address, 1 } };
	trap.fd = make_trap(&reader->ours.iov_base);
	r = trap.fd < 0 ? trap.fd : -pthread_create(&thread, NULL, read_forever, TAKE_PTR(reader));
	if (r)
		return r;
	return poll(&trap, 1, FAULT_TIMEOUT_MS) == 1 ? 0 : -ETIMEDOUT;
}
