/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/agent/file.h"

#include <fcntl.h>
#include <string.h>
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

/* The header was valid when the agent started. */
static int reread_header(const struct shm_file *f, struct shm_header *ret_header)
{
	int r = shm_header_read(f->fd, ret_header);

	if (r == -EMEDIUMTYPE || r == -EPROTONOSUPPORT || r == -EUCLEAN)
		return SHM_OVERWRITTEN;
	return !r && ret_header->size != f->size ? SHM_OVERWRITTEN : r;
}

static int read_stamp(const struct shm_file *f, struct shm_stamp *ret_stamp)
{
	int r = shm_read_exact(f->fd, ret_stamp, sizeof(*ret_stamp), shm_stamp_offset(f->size));

	return r == -EUCLEAN ? SHM_OVERWRITTEN : r;
}

/* Sets one FIELD of f->stamp, also in the file. */
static int write_stamp(struct shm_file *f, uint64_t *field, uint64_t value)
{
	size_t offset = (size_t)((char *)field - (char *)&f->stamp);

	*field = value;
	return file_write_all(f->fd, field, sizeof(*field), shm_stamp_offset(f->size) + offset);
}

static int check_own_stamp(const struct shm_file *f)
{
	struct shm_stamp stamp;
	int r = read_stamp(f, &stamp);

	return !r && memcmp(&stamp, &f->stamp, sizeof(stamp)) != 0 ? SHM_OVERWRITTEN : r;
}

int shm_file_check(const struct shm_file *f, uint64_t number, struct shm_header *ret_header)
{
	struct shm_stamp stamp = { 0 };
	int r = reread_header(f, ret_header) ?: read_stamp(f, &stamp);

	if (r || !number)
		return r;
	return stamp.inode == f->inode && shm_last_commit(&stamp) >= number ? 0 : SHM_OVERWRITTEN;
}

int shm_file_take_over(struct shm_file *f, uint64_t number, uint32_t node, struct shm_manager *m)
{
	struct shm_header header;
	/* The check follows the read, so that the stamp of a replaced file is never adopted. */
	int r = read_stamp(f, &f->stamp) ?: shm_file_check(f, number, &header);

	r = r ?: write_stamp(f, &f->stamp.inode, f->inode);
	r = r	  ?:
		    file_write_all(f->fd, &node, sizeof(node),
				   offsetof(struct shm_header, manager_node));
	/* This also covers what the previous manager wrote last. */
	r = r ?: sync_file(f->fd);
	r = r ?: shm_state_read(f->fd, &m->sync.state);
	r = r ?: load_pages(f->fd, f->size, &m->directory);
	return r ?: check_own_stamp(f);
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

static int write_changes(int fd, uint64_t size, const struct shm_commit *c)
{
	int r = 0;

	if (c->nr_pages) {
		r = write_items(fd, c, c->data, SHM_PAGE, shm_data_offset(size));
		r = r ?: sync_file(fd);
		r = r ?: write_items(fd, c, c->versions, sizeof(*c->versions), SHM_VERSIONS_OFFSET);
	}
	if (!r && c->state_len)
		r = file_write_all(fd, c->state, c->state_len, SHM_STATE_OFFSET + c->state_offset);
	return r;
}

/* A header without a size makes every open fail with EUCLEAN. */
static int mark_damaged(int fd)
{
	struct shm_header header = { .magic = SHM_MAGIC, .format = SHM_FORMAT };

	return file_write_all(fd, &header, sizeof(header), 0) ?: sync_file(fd);
}

int shm_file_commit(struct shm_file *f, const struct shm_commit *c)
{
	uint64_t number = shm_last_commit(&f->stamp) + 1;
	struct shm_header header;
	int r = reread_header(f, &header) ?: check_own_stamp(f);

	if (r || (!c->nr_pages && !c->state_len))
		return r;
	r = write_changes(f->fd, f->size, c);
	r = r ?: write_stamp(f, &f->stamp.commits[number % 2], number);
	r = r ?: sync_file(f->fd);
	r = r ?: check_own_stamp(f);
	/* The file may now be a mixture of its new contents and this commit. */
	if (r == SHM_OVERWRITTEN)
		return mark_damaged(f->fd) ?: r;
	return r;
}
