/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Offers the target a file that can travel as a copy, and sends the contents if the target wants
 * them. A move offers the files of the process, and a restart those in the checkpoint.
 */
#ifndef CFS_MIGRATE_FILE_OFFER_H
#define CFS_MIGRATE_FILE_OFFER_H

#include "migrate/guest/context.h"
#include "migrate/dump/saved.h"

/* Bits of move_file_offer.how: wire format. */
enum offer_how {
	OFFER_EXTERNAL = 1 << 0, /* the images do not have its path, so only an offer will do */
	OFFER_STAND_IN = 1 << 1, /* `head` and zeros take its place */
	OFFER_PROGRAM = 1 << 2, /* a target that lacks it lacks the package: refuse */
	OFFER_SAVED = 1 << 3, /* from a checkpoint: use it whatever the target lacks */
};

struct file_offer {
	struct service *svc;
	uint32_t node;
	struct msg_move_file_offer_req req; /* what it points to must live until DONE */
	/* [worker] Returns a new descriptor of the contents, or -errno. NULL: send nothing. */
	int (*open)(void *ctx, uint32_t nr);
	void (*wanted)(void *ctx, uint32_t nr); /* the target lacks these contents; may be NULL */
	const int *error; /* the sending ends when this is not 0 */
	/* STATUS: 0, or the error of the connection. REASON: why the target cannot have the file.
	 */
	void (*done)(void *ctx, int status, const char *reason);
	void *ctx;
};

/* DONE is called once, perhaps before this returns. */
void file_offer_send(const struct file_offer *offer);

/* ---- [worker] in a checkpoint ---- */

#define SAVED_OFFERS "offers" /* encoded messages; an older version neither writes nor reads it */

int file_offer_save(struct saved *saved, uint32_t nr, int fd);
void file_offer_remove(const struct saved *saved, uint32_t nr);
/* Returns an unnamed file in DIR with the verified contents, or -errno. */
int file_offer_extract(const struct saved *saved, uint32_t nr, const char *dir);
/* Finds the offer of file NR among the LEN bytes of SAVED_OFFERS. */
bool file_offer_find(const char *offers, size_t len, uint32_t nr,
		     struct msg_move_file_offer_req *ret_req);

#endif
