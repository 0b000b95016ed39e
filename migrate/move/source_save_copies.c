/* SPDX-License-Identifier: GPL-2.0-or-later */
/* [worker] Puts a tree's program and libraries into its checkpoint, after the tree has resumed. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "common/proc.h"
#include "migrate/move/file_copy.h"
#include "migrate/move/file_offer.h"
#include "migrate/move/source_internal.h"
#include "migrate/plan/digest.h"
#include "migrate/plan/replaced.h"

struct saving {
	const struct source *s;
	struct saved *saved;
	uint64_t room;
	const char *unreadable;
	struct wire_writer offers;
};

static int open_to_read(void *ctx)
{
	int fd;

	fd = open(FD_PATH(*(const int *)ctx), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	return fd < 0 ? -errno : fd;
}

/* The owner of the checkpoint can read the copy, so the file is opened with that user's rights. */
static int open_unchanged(const struct saving *sv, const struct wire_blob *digest, int held)
{
	const struct rights *owner = &sv->saved->owner;
	_cleanup_close_ int fd = owner->uid ? rights_use(owner, open_to_read, &held) :
					      open_to_read(&held);
	struct digest now;
	int r = fd < 0 ? fd : digest_get(sv->s->svc->digests, fd, DIGEST_MAX, &now);

	if (r)
		return r;
	return memcmp(now.sha256, digest->p, DIGEST_LEN) != 0 ? -ETXTBSY : TAKE_FD(fd);
}

/* A file that cannot be copied is left out if it has a name: a restart may still find it. */
static int save_file(struct saving *sv, struct msg_move_file_offer_req *offer, int held)
{
	_cleanup_close_ int fd = -1;
	int r = 0;

	offer->how |= OFFER_SAVED;
	if (!(offer->how & OFFER_STAND_IN)) {
		fd = offer->size > sv->room ? -EFBIG : open_unchanged(sv, &offer->digest, held);
		if (fd < 0) {
			log_warn("migrate", "checkpoint %s has no copy of %s: %s", sv->s->p.save,
				 offer->path, strerror(-fd));
			if (!(offer->how & OFFER_EXTERNAL))
				return 0;
			sv->unreadable = offer->path;
			return fd;
		}
		sv->room -= offer->size;
		r = file_offer_save(sv->saved, offer->nr, fd);
	}
	return r ? r : saved_put_message(&sv->offers, MSG_move_file_offer, offer);
}

static int save_files(struct saving *sv, bool external)
{
	struct msg_move_file_offer_req offer;
	int r = 0, held;

	for (size_t i = 0; i < source_files_count(sv->s) && !r; i++)
		if (source_files_offer(sv->s, i, &offer, &held) &&
		    (bool)(offer.how & OFFER_EXTERNAL) == external)
			r = save_file(sv, &offer, held);
	return r;
}

int source_save_copies(const struct source *s, struct saved *saved, const char **ret_path)
{
	struct saving sv = { .s = s, .saved = saved, .room = REPLACED_MAX };
	int r;

	wire_writer_init(&sv.offers);
	sv.offers.level = s->svc->config->level;
	/* Those that exist nowhere else get their room first. */
	r = save_files(&sv, true);
	if (!r)
		r = save_files(&sv, false);
	if (!r)
		r = saved_add(saved, SAVED_OFFERS, sv.offers.buf, sv.offers.len);
	wire_writer_release(&sv.offers);
	for (uint32_t i = 0; r && i < source_files_count(s); i++)
		file_offer_remove(saved, i);
	if (sv.unreadable)
		*ret_path = sv.unreadable;
	return r;
}
