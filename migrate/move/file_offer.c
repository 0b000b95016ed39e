/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/file_offer.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "wire/errors.h"

#define TIMEOUT_MS 120000
#define PIECE (256u << 10)
#define NAME_SIZE 32

/* One piece is under way at a time: a worker reads it, and the loop sends it. */
struct sending {
	struct file_offer offer;
	uv_work_t work;
	int fd;
	uint8_t *piece;
	uint64_t off;
	ssize_t len; /* of the piece, or -errno */
};

static void finish(struct sending *s, int status, const char *reason)
{
	s->offer.done(s->offer.ctx, status, reason);
	cleanup_close_p(&s->fd);
	free(s->piece);
	free(s);
}

static void fail(struct sending *s, int error)
{
	char reason[REASON_MAX];

	format_line(reason, sizeof(reason), "other-file %.600s: its copy cannot be made: %s",
		    s->offer.req.path,
		    error == -EKEYREJECTED ? "the checkpoint was changed since it was saved" :
					     strerror(-error));
	finish(s, 0, reason);
}

/* [worker] */
static void read_piece(uv_work_t *work)
{
	struct sending *s = work->data;
	uint64_t left = s->offer.req.size - s->off;

	if (s->fd < 0)
		s->fd = s->offer.open(s->offer.ctx, s->offer.req.nr);
	if (!s->piece)
		s->piece = malloc(PIECE);
	if (s->fd < 0 || !s->piece) {
		s->len = s->fd < 0 ? s->fd : -ENOMEM;
		return;
	}
	s->len = pread(s->fd, s->piece, left < PIECE ? left : PIECE, (off_t)s->off);
	if (s->len <= 0)
		s->len = s->len ? -errno : -ENODATA;
}

static void send_rest(struct sending *s);

static void piece_taken(void *ctx, int status, const void *rep)
{
	struct sending *s = ctx;

	(void)rep;
	s->off += (uint64_t)s->len;
	if (status == -ENOSPC || status == -ENOMEM)
		fail(s, status);
	else if (status)
		finish(s, status, NULL);
	else
		send_rest(s);
}

static void piece_read(uv_work_t *work, int status)
{
	struct sending *s = work->data;
	const struct msg_move_file_data_req req = { .move = s->offer.req.move,
						    .nr = s->offer.req.nr,
						    .off = s->off,
						    .data = { s->piece, (uint32_t)s->len } };

	if (status || s->len < 0)
		fail(s, status ? status : (int)s->len);
	else
		service_call(s->offer.svc, s->offer.node, MSG_move_file_data, &req, TIMEOUT_MS,
			     piece_taken, s);
}

static void send_rest(struct sending *s)
{
	if (*s->offer.error || s->off == s->offer.req.size)
		finish(s, 0, NULL);
	else if (uv_queue_work(s->offer.svc->loop, &s->work, read_piece, piece_read))
		fail(s, -ENOMEM);
}

static void answered(void *ctx, int status, const void *msg)
{
	const struct msg_move_file_offer_rep *rep = msg;
	struct sending *s = ctx;

	if (!status && !rep->error && rep->wanted && s->offer.wanted)
		s->offer.wanted(s->offer.ctx, s->offer.req.nr);
	if (status || rep->error)
		finish(s, status, status ? NULL : rep->reason);
	else if (rep->wanted && s->offer.open)
		send_rest(s);
	else
		finish(s, 0, NULL);
}

void file_offer_send(const struct file_offer *offer)
{
	struct sending *s = calloc(1, sizeof(*s));

	if (!s) {
		offer->done(offer->ctx, -ENOMEM, NULL);
		return;
	}
	s->offer = *offer;
	s->fd = -1;
	s->work.data = s;
	service_call(offer->svc, offer->node, MSG_move_file_offer, &offer->req, TIMEOUT_MS,
		     answered, s);
}

/* ---- in a checkpoint ---- */

static const char *saved_name(uint32_t nr, char ret_name[NAME_SIZE])
{
	snprintf(ret_name, NAME_SIZE, "library.%u", nr);
	return ret_name;
}

int file_offer_save(struct saved *saved, uint32_t nr, int fd)
{
	char name[NAME_SIZE];

	return saved_add_file(saved, saved_name(nr, name), fd);
}

void file_offer_remove(const struct saved *saved, uint32_t nr)
{
	char name[NAME_SIZE];

	saved_remove_file(saved, saved_name(nr, name));
}

int file_offer_extract(const struct saved *saved, uint32_t nr, const char *dir)
{
	_cleanup_close_ int fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	char name[NAME_SIZE];
	int r = fd < 0 ? -errno : saved_extract(saved, saved_name(nr, name), fd);

	return r ? r : TAKE_FD(fd);
}

bool file_offer_find(const char *offers, size_t len, uint32_t nr,
		     struct msg_move_file_offer_req *ret_req)
{
	struct wire_reader rd;

	if (!offers)
		return false;
	rd = (struct wire_reader){ (const uint8_t *)offers, (const uint8_t *)offers + len };
	while (saved_next_message(&rd, MSG_move_file_offer, ret_req) > 0)
		if (ret_req->nr == nr)
			return true;
	return false;
}
