/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/recording.h"

#include <errno.h>
#include <fcntl.h>

#include "common/cleanup.h"
#include "migrate/dump/saved.h"
#include "migrate/net/guest/guest_address.h"
#include "migrate/files/private.h"
#include "migrate/move/file_copy.h"
#include "migrate/move/source_state.h"

static int put(struct wire_writer *w, enum msg_type type, const void *req)
{
	return wire_put_u16(w, &(uint16_t){ (uint16_t)type }) ?: saved_put_message(w, type, req);
}

/* With these, the copy uses the local files of its own node, as a job that has come home does. */
static int put_dirs(const struct source *s, uint32_t standby, struct wire_writer *w)
{
	struct msg_move_dirs_req dirs = { s->rec.move, { standby, "" } };
	struct data_dirs list = { 0 };
	_cleanup_close_ int images = open(s->images_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	int r = images < 0 ? -errno : private_base_write(images, &dirs.origin, NULL);

	data_dirs_add(&list, DATA_DIR, "tmp"); /* The list must not be empty. */
	dirs.dirs = (struct wire_blob){ list.text, (uint32_t)list.len };
	r = r ?: images_write(s->images_path, PRIVATE_ARCHIVE, 0, "", 0);
	return r ?: put(w, MSG_move_dirs, &dirs);
}

static int put_address(const struct source *s, struct wire_writer *w)
{
	const struct guest_address *a = guest_address_of(s->p.guest);

	if (!a)
		return 0;
	return put(w, MSG_move_address,
		   &(struct msg_move_address_req){
			   s->rec.move, JOB_IPS_TEXT(&a->ips), { a->link->mac, MAC_LEN }, a->uid });
}

int recording_begin(struct source *s, uint32_t standby, struct wire_writer *w,
		    struct wire_writer *end)
{
	struct msg_move_restore_req restore;
	struct msg_move_begin_req begin;
	char limits[LIMITS_LEN];
	int r;

	w->len = end->len = 0;
	w->level = end->level = s->svc->config->level;
	source_begin_message(s, limits, &begin);
	source_restore_message(s, &restore);
	r = put(w, MSG_move_begin, &begin);
	r = r ?: put_dirs(s, standby, w);
	r = r ?: put_address(s, w);
	for (size_t i = 0; i < source_files_count(s) && !r; i++) {
		const struct msg_move_file_req file = source_files_request(s, i);

		r = put(w, MSG_move_file, &file);
	}
	return r ?: put(end, MSG_move_restore, &restore);
}

int recording_finish(struct wire_writer *w, const char *path, const struct wire_writer *end)
{
	_cleanup_free_ void *piece = malloc(IMAGES_PIECE);
	struct images images = { .dir = -1, .fd = -1 };
	struct msg_move_chunk_req chunk = { 0 }; /* the takeover fills in `move` */
	int r = piece ? images_open(&images, path) : -ENOMEM;
	size_t len;

	r = r ?: images_complete(&images, path);
	while (!r && (r = images_next(&images, piece, &chunk.file, &chunk.off, &len)) > 0) {
		chunk.data = (struct wire_blob){ piece, (uint32_t)len };
		r = put(w, MSG_move_chunk, &chunk);
	}
	images_release(&images);
	return r ?: wire_put_bytes(w, end->buf, end->len);
}

int recording_next(struct wire_reader *r, struct recorded *ret)
{
	uint16_t type = 0;

	if (r->p == r->end)
		return 0;
	wire_get_u16(r, &type);
	switch (type) {
	case MSG_move_begin:
	case MSG_move_dirs:
	case MSG_move_address:
	case MSG_move_file:
	case MSG_move_chunk:
	case MSG_move_restore:
		ret->type = type;
		return saved_next_message(r, type, &ret->req) ?: -EBADMSG;
	default:
		return -EBADMSG;
	}
}
