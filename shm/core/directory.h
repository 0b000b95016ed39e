/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The manager's pages: their latest known contents, and one writer or many readers for each. */
#ifndef CFS_SHM_CORE_DIRECTORY_H
#define CFS_SHM_CORE_DIRECTORY_H

#include "shm/core/page_queue.h"
#include "shm/core/protocol.h"

struct shm_directory {
	struct shm_outlet out;
	uint32_t nr_pages;
	uint64_t *versions; /* 0: the page is all zeros */
	uint8_t *data;
	struct shm_directory_page *pages;
	struct page_queue unsaved;
	uint64_t disconnected; /* slots that give up all pages anyway, and so get no recalls */
	bool is_paused; /* requests only queue up */
};

/* D must be released even after a failure. */
int shm_directory_init(struct shm_directory *d, uint32_t nr_pages, struct shm_outlet out);
void shm_directory_release(struct shm_directory *d);

/* These return 0, -EPROTO or -ENOMEM. */
int shm_directory_on_want(struct shm_directory *d, uint32_t slot,
			  const struct msg_shm_want_req *msg);
int shm_directory_on_update(struct shm_directory *d, const struct msg_shm_update_req *msg);
int shm_directory_on_release(struct shm_directory *d, uint32_t slot,
			     const struct msg_shm_release_req *msg);

/* SLOT has lost its connection: drops its requests. It keeps its pages until the next call. */
void shm_directory_cancel(struct shm_directory *d, uint32_t slot);
/* SLOT has no access to any page. */
void shm_directory_reclaim(struct shm_directory *d, uint32_t slot);
void shm_directory_set_paused(struct shm_directory *d, bool is_paused);

#endif
