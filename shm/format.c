/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/format.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

int shm_read_exact(int fd, void *buf, uint64_t len, uint64_t offset)
{
	for (uint64_t done = 0; done < len;) {
		ssize_t n = pread(fd, (char *)buf + done, len - done, (off_t)(offset + done));

		if (n <= 0)
			return n ? -errno : -EUCLEAN;
		done += (uint64_t)n;
	}
	return 0;
}

int shm_header_read(int fd, struct shm_header *ret_header)
{
	struct shm_header h = { 0 };
	struct stat st;
	int r;

	if (fstat(fd, &st) < 0)
		return -errno;
	if (!S_ISREG(st.st_mode) || st.st_size < (off_t)sizeof(h))
		return -EMEDIUMTYPE;
	r = shm_read_exact(fd, &h, sizeof(h), 0);
	if (r < 0)
		return r;
	if (h.magic != SHM_MAGIC)
		return -EMEDIUMTYPE;
	if (h.format != SHM_FORMAT)
		return -EPROTONOSUPPORT;
	if (!h.size || h.size > SHM_SIZE_MAX || (uint64_t)st.st_size != shm_file_size(h.size))
		return -EUCLEAN;
	*ret_header = h;
	return 0;
}

bool shm_state_is_valid(const struct shm_state *state)
{
	for (unsigned i = 0; i < SHM_PROCESSES; i++)
		if (state->processes[i].slot >= SHM_MEMBERS)
			return false;
	for (unsigned i = 0; i < SHM_MUTEXES; i++)
		if (state->mutexes[i].holder > SHM_PROCESSES)
			return false;
	return true;
}

int shm_state_read(int fd, struct shm_state *ret_state)
{
	int r = shm_read_exact(fd, ret_state, sizeof(*ret_state), SHM_STATE_OFFSET);

	return r < 0 || shm_state_is_valid(ret_state) ? r : -EUCLEAN;
}
