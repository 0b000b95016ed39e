/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The memfd that an agent's processes share. A page without access is a hole, and a page without
 * write access is write-protected in every mapping. The functions return 0 or -errno.
 */
#ifndef CFS_SHM_AGENT_MEMORY_H
#define CFS_SHM_AGENT_MEMORY_H

#include <stdbool.h>
#include <stdint.h>

/* One process's mapping. */
struct shm_view {
	int uffd;
	uint64_t address;
	struct shm_view *prev, *next;
};

struct shm_memory {
	int fd;
	uint32_t nr_pages;
	struct shm_view *views;
	struct shm_view own; /* fills a page if the process has just exited */
};

int shm_memory_init(struct shm_memory *m, uint32_t nr_pages);
int shm_memory_add_view(struct shm_memory *m, struct shm_view *view);
void shm_memory_remove_view(struct shm_memory *m, struct shm_view *view);

int shm_memory_map(struct shm_memory *m, uint32_t page, const void *data, bool is_writable);
int shm_memory_set_writable(struct shm_memory *m, uint32_t page, bool is_writable);
/* Lets the threads retry that have faulted on a mapped page. -ENODATA: a process has removed it. */
int shm_memory_wake(struct shm_memory *m, const struct shm_view *view, uint32_t page);
int shm_memory_unmap(struct shm_memory *m, uint32_t first, uint32_t count);

#endif
