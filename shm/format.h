/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The file of a segment: the header, the state, a version for each page, the pages, and a tail.
 * Numbers have the machine's byte order, like the data. Users can write to the file, so every
 * reader checks it.
 */
#ifndef CFS_SHM_FORMAT_H
#define CFS_SHM_FORMAT_H

#include <stdbool.h>
#include <stdint.h>

#define SHM_MAGIC UINT64_C(0x0a6d68732d736663) /* "cfs-shm\n" */
#define SHM_SIZE_MAX (UINT64_C(4) << 30)

enum {
	SHM_FORMAT = 1,
	SHM_PAGE = 4096,
	SHM_MEMBERS = 64, /* a set of members is one uint64_t */
	SHM_PROCESSES = 1024,
	SHM_MUTEXES = 1024,
	SHM_STATE_OFFSET = SHM_PAGE,
	SHM_VERSIONS_OFFSET = 16 * SHM_PAGE,
	SHM_TAIL = 83, /* The odd size lets a search skip most other files without opening them. */
	SHM_MANAGER_LOCK = SHM_MEMBERS, /* The manager locks this byte, and member N byte N. */
};

struct shm_header {
	uint64_t magic;
	uint32_t format;
	uint32_t manager_node;
	uint64_t size;
};

/*
 * The start of the tail. It shows whether the file was truncated or overwritten. Commit N writes
 * only commits[N % 2], so that it cannot hide a change that happens at the same time.
 */
struct shm_stamp {
	uint64_t inode;
	uint64_t commits[2];
};

struct shm_member_entry {
	uint64_t id; /* 0: the slot is free */
	uint32_t node, unused;
};

struct shm_process_entry {
	uint64_t id; /* unique within its member; 0: the entry is free */
	uint64_t passed; /* the ticket of the last barrier that it passed */
	uint32_t slot, is_writer;
};

struct shm_mutex_entry {
	uint16_t holder; /* 1 + its index in `processes`; 0: unlocked */
	uint16_t is_abandoned;
	uint32_t thread;
};

/* What a new manager must know. It is all zero in a new segment. */
struct shm_state {
	uint32_t deaths, unused;
	struct shm_member_entry members[SHM_MEMBERS];
	struct shm_mutex_entry mutexes[SHM_MUTEXES];
	struct shm_process_entry processes[SHM_PROCESSES];
};

_Static_assert(SHM_STATE_OFFSET + sizeof(struct shm_state) <= SHM_VERSIONS_OFFSET,
	       "the state overlaps the versions");

static inline uint64_t shm_last_commit(const struct shm_stamp *stamp)
{
	return stamp->commits[stamp->commits[1] > stamp->commits[0]];
}

static inline uint64_t shm_bit(uint32_t slot)
{
	return UINT64_C(1) << slot;
}

static inline uint32_t shm_pages(uint64_t size)
{
	return (uint32_t)((size + SHM_PAGE - 1) / SHM_PAGE);
}

static inline uint64_t shm_bytes(uint32_t nr_pages)
{
	return (uint64_t)nr_pages * SHM_PAGE;
}

static inline uint64_t shm_data_offset(uint64_t size)
{
	return SHM_VERSIONS_OFFSET + shm_bytes(shm_pages(shm_pages(size) * sizeof(uint64_t)));
}

static inline uint64_t shm_stamp_offset(uint64_t size)
{
	return shm_data_offset(size) + shm_bytes(shm_pages(size));
}

static inline uint64_t shm_file_size(uint64_t size)
{
	return shm_stamp_offset(size) + SHM_TAIL;
}

/* -EMEDIUMTYPE: not a segment; -EPROTONOSUPPORT: another format; -EUCLEAN: damaged. */
int shm_header_read(int fd, struct shm_header *ret_header);
int shm_state_read(int fd, struct shm_state *ret_state);
bool shm_state_is_valid(const struct shm_state *state);
/* Reads exactly LEN bytes. -EUCLEAN: the file is too short. */
int shm_read_exact(int fd, void *buf, uint64_t len, uint64_t offset);

#endif
