/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/agent/file.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/file.h"

static int set_lock(int fd, uint32_t byte, short type)
{
	struct flock lock = { .l_type = type, .l_start = byte, .l_len = 1 };

	if (!fcntl(fd, F_OFD_SETLK, &lock))
		return 1;
	return errno == EAGAIN || errno == EACCES ? 0 : -errno;
}

int shm_file_lock(int fd, uint32_t byte)
{
	return set_lock(fd, byte, F_WRLCK);
}

int shm_file_take_slot(int fd)
{
	for (uint32_t slot = 0; slot < SHM_MEMBERS; slot++) {
		int r = shm_file_lock(fd, slot);

		if (r)
			return r < 0 ? r : (int)slot;
	}
	return -EUSERS;
}

/* It takes each lock instead of testing it, because that is what fences an absent node. */
int shm_file_find_dead(int fd, uint64_t slots, uint64_t *ret_dead)
{
	uint64_t dead = 0;

	for (uint32_t slot = 0; slot < SHM_MEMBERS; slot++) {
		int r = slots & shm_bit(slot) ? shm_file_lock(fd, slot) : 0;

		if (r > 0) {
			dead |= shm_bit(slot);
			r = set_lock(fd, slot, F_UNLCK);
		}
		if (r < 0)
			return r;
	}
	*ret_dead = dead;
	return 0;
}

static int sync_file(int fd)
{
	return fdatasync(fd) < 0 ? -errno : 0;
}

static int load_pages(int fd, uint64_t size, struct shm_directory *d)
{
	int r = shm_read_exact(fd, d->versions, d->nr_pages * sizeof(*d->versions),
			       SHM_VERSIONS_OFFSET);

	for (uint32_t first = 0, end; !r && first < d->nr_pages; first = end + 1) {
		end = first;
		while (end < d->nr_pages && d->versions[end])
			end++;
		r = shm_read_exact(fd, d->data + shm_bytes(first), shm_bytes(end - first),
				   shm_data_offset(size) + shm_bytes(first));
	}
	return r;
}

int shm_file_take_over(int fd, uint64_t size, uint32_t node, struct shm_manager *m)
{
	int r = file_write_all(fd, &node, sizeof(node), offsetof(struct shm_header, manager_node));

	/* This also covers what the previous manager wrote last. */
	r = r ?: sync_file(fd);
	r = r ?: shm_state_read(fd, &m->sync.state);
	return r ?: load_pages(fd, size, &m->directory);
}

/* Writes one item per page of C into the table at OFFSET, with one call for adjacent pages. */
static int write_items(int fd, const struct shm_commit *c, const void *items, size_t item_size,
		       uint64_t offset)
{
	int r = 0;

	for (uint32_t first = 0, end; !r && first < c->nr_pages; first = end) {
		end = first + 1;
		while (end < c->nr_pages && c->pages[end] == c->pages[end - 1] + 1)
			end++;
		r = file_write_all(fd, (const char *)items + first * item_size,
				   (end - first) * item_size,
				   offset + (uint64_t)c->pages[first] * item_size);
	}
	return r;
}

int shm_file_commit(int fd, uint64_t size, const struct shm_commit *c)
{
	int r = 0;

	if (c->nr_pages) {
		r = write_items(fd, c, c->data, SHM_PAGE, shm_data_offset(size));
		r = r ?: sync_file(fd);
		r = r ?: write_items(fd, c, c->versions, sizeof(*c->versions), SHM_VERSIONS_OFFSET);
	}
	if (!r && c->state_len)
		r = file_write_all(fd, c->state, c->state_len, SHM_STATE_OFFSET + c->state_offset);
	return !r && (c->nr_pages || c->state_len) ? sync_file(fd) : r;
}
