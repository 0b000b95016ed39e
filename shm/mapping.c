/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/mapping.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>

#include "common/cleanup.h"
#include "shm/format.h"

static int open_userfaultfd(void)
{
	/* Without EVENT_REMAP, mremap(2) would silently end the registration. */
	struct uffdio_api api = { .api = UFFD_API,
				  .features = UFFD_FEATURE_MISSING_SHMEM |
					      UFFD_FEATURE_WP_HUGETLBFS_SHMEM |
					      UFFD_FEATURE_EVENT_REMAP };
	/* Root gets USER_MODE_ONLY too, so that a program behaves the same for every user. */
	_cleanup_close_ int fd = (int)syscall(SYS_userfaultfd,
					      O_CLOEXEC | O_NONBLOCK | UFFD_USER_MODE_ONLY);

	if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOMEM))
		return -errno;
	if (fd < 0 || ioctl(fd, UFFDIO_API, &api) < 0 || sysconf(_SC_PAGESIZE) != SHM_PAGE)
		return -EOPNOTSUPP;
	return TAKE_FD(fd);
}

int shm_mapping_create(int memfd, size_t len, int prot, void **ret_address)
{
	struct uffdio_register reg = { .mode = UFFDIO_REGISTER_MODE_MISSING |
					       UFFDIO_REGISTER_MODE_WP };
	_cleanup_close_ int uffd = open_userfaultfd();
	void *address;

	if (uffd < 0)
		return uffd;
	/* PROT_NONE until it is registered: mlockall(2) would fill the holes with zeros. */
	address = mmap(NULL, len, PROT_NONE, MAP_SHARED, memfd, 0);
	if (address == MAP_FAILED)
		return -errno;
	reg.range = (struct uffdio_range){ (uintptr_t)address, len };
	/* This fails only in a kernel without huge pages. */
	madvise(address, len, MADV_NOHUGEPAGE);
	if (madvise(address, len, MADV_DONTFORK) < 0 || madvise(address, len, MADV_DONTDUMP) < 0 ||
	    ioctl(uffd, UFFDIO_REGISTER, &reg) < 0 || mprotect(address, len, prot) < 0) {
		int r = -errno;

		munmap(address, len);
		return r;
	}
	*ret_address = address;
	return TAKE_FD(uffd);
}
