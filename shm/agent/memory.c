/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/agent/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <unistd.h>
#include <utlist.h>

#include "common/proc.h"
#include "shm/format.h"
#include "shm/local.h"
#include "shm/mapping.h"

int shm_memory_init(struct shm_memory *m, uint32_t nr_pages)
{
	void *address = NULL;

	*m = (struct shm_memory){ memfd_create("cfs-shm", MFD_CLOEXEC | MFD_ALLOW_SEALING),
				  nr_pages };
	if (m->fd < 0 || ftruncate(m->fd, (off_t)shm_bytes(nr_pages)) < 0 ||
	    fcntl(m->fd, F_ADD_SEALS, SHM_MEMFD_SEALS) < 0)
		return -errno;
	m->own.uffd = shm_mapping_create(m->fd, shm_bytes(nr_pages), PROT_READ, &address);
	m->own.address = (uintptr_t)address;
	return m->own.uffd < 0 ? m->own.uffd : 0;
}

static struct uffdio_range range_of(const struct shm_view *view, uint32_t first, uint32_t count)
{
	return (struct uffdio_range){ view->address + shm_bytes(first), shm_bytes(count) };
}

static int control(const struct shm_view *view, unsigned long request, void *argument)
{
	return ioctl(view->uffd, request, argument) < 0 ? -errno : 0;
}

/* The process has exited, or has unmapped the page. */
static bool is_gone(int err)
{
	return err == -ESRCH || err == -ENOENT;
}

/* Making a page writable also wakes the threads that wait for it. */
static int set_writable(const struct shm_view *view, uint32_t page, bool is_writable)
{
	struct uffdio_writeprotect wp = { range_of(view, page, 1),
					  is_writable ? 0 : UFFDIO_WRITEPROTECT_MODE_WP };
	int r = control(view, UFFDIO_WRITEPROTECT, &wp);

	return is_gone(r) ? 0 : r;
}

static int wake(const struct shm_view *view, uint32_t page)
{
	struct uffdio_range range = range_of(view, page, 1);

	return control(view, UFFDIO_WAKE, &range);
}

static int fill(const struct shm_view *view, uint32_t page, const void *data, bool is_writable)
{
	struct uffdio_copy copy = {
		.dst = view->address + shm_bytes(page),
		.src = (uintptr_t)data,
		.len = SHM_PAGE,
		.mode = is_writable ? 0 : UFFDIO_COPY_MODE_WP,
	};

	return control(view, UFFDIO_COPY, &copy);
}

static bool is_userfaultfd(int fd)
{
	char target[32] = "";

	return readlink(FD_PATH(fd), target, sizeof(target) - 1) > 0 &&
	       !strcmp(target, "anon_inode:[userfaultfd]");
}

int shm_memory_add_view(struct shm_memory *m, struct shm_view *view)
{
	struct uffdio_writeprotect wp = { range_of(view, 0, m->nr_pages),
					  UFFDIO_WRITEPROTECT_MODE_WP };
	int r = is_userfaultfd(view->uffd) ? control(view, UFFDIO_WRITEPROTECT, &wp) : -EBADF;

	if (!r)
		DL_APPEND(m->views, view);
	return r;
}

void shm_memory_remove_view(struct shm_memory *m, struct shm_view *view)
{
	DL_DELETE(m->views, view);
}

/* The page appears in all mappings at once, so the others need their protection before that. */
int shm_memory_map(struct shm_memory *m, uint32_t page, const void *data, bool is_writable)
{
	const struct shm_view *first = m->views ?: &m->own;
	int r = 0;

	for (const struct shm_view *v = first->next; v && !r && !is_writable; v = v->next)
		r = set_writable(v, page, false);
	r = r ?: fill(first, page, data, is_writable);
	/* ENOMEM: the process's cgroup is full, which must not end the other processes. */
	if (is_gone(r) || r == -ENOMEM) {
		r = set_writable(first, page, false);
		r = r ?: fill(&m->own, page, data, false);
		r = r ?: wake(first, page);
	}
	for (const struct shm_view *v = first->next; v && !r; v = v->next)
		r = is_writable ? set_writable(v, page, true) : wake(v, page);
	return r;
}

int shm_memory_set_writable(struct shm_memory *m, uint32_t page, bool is_writable)
{
	int r = 0;

	for (const struct shm_view *v = m->views; v && !r; v = v->next)
		r = set_writable(v, page, is_writable);
	return r;
}

int shm_memory_wake(struct shm_memory *m, const struct shm_view *view, uint32_t page)
{
	off_t offset = (off_t)shm_bytes(page);

	return lseek(m->fd, offset, SEEK_DATA) == offset ? wake(view, page) : -ENODATA;
}

int shm_memory_unmap(struct shm_memory *m, uint32_t first, uint32_t count)
{
	int r = fallocate(m->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
			  (off_t)shm_bytes(first), (off_t)shm_bytes(count));

	return r < 0 ? -errno : 0;
}
