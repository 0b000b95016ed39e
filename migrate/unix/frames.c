/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Acts on the frames that the other end sends for a channel. */
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <termios.h>

#include "common/bytes.h"
#include "migrate/unix/relay.h"

static void take_open(struct relay_end *e, struct link_frame *f)
{
	struct channel_spec spec;
	struct channel *c = spec_decode(&f->body, &spec) ? NULL : channel_new(e, f->channel, &spec);

	if (c)
		job_end_open(e, c);
	else
		relay_put(e, FRAME_CLOSE, f->channel, NULL, 0);
}

/* C is NULL if the channel is closed here. */
static void take_data(struct relay_end *e, struct channel *c, struct wire_reader *body)
{
	struct inbox_piece piece;

	if (wire_get_u32(body, &piece.sender.uid) || wire_get_u32(body, &piece.sender.gid) ||
	    wire_get_blob(body, &piece.passed) || piece.passed.len > 4 * CHANNEL_PASSED_MAX) {
		if (c)
			channel_cut(e, c, "the other end of the relay sent an invalid frame");
		return;
	}
	piece.data = (struct wire_blob){ body->p, (uint32_t)(body->end - body->p) };
	if (c && !inbox_put(&c->inbox, &piece)) {
		/* A terminal must show its output before the client reads a later message. */
		channel_serve(e, c, false);
		return;
	}
	channel_drop_passed(e, piece.passed);
	if (c)
		channel_cut(e, c, "out of memory");
}

static void take_credit(struct relay_end *e, struct channel *c, uint64_t offset)
{
	if (offset <= c->credit || offset > c->sent)
		return;
	if (e->is_home && c->spec.flags & CHANNEL_SHARED)
		shared_consume(e, c, offset - c->credit);
	c->credit = offset;
}

/* The job's terminal echoes, so the real one must not while it supplies the input. */
static void take_settings(struct channel *c, const struct wire_reader *body)
{
	uint8_t settings[JOB_TTY_SETTINGS];
	uint32_t local_modes;

	if (body->end - body->p != sizeof(settings))
		return;
	memcpy(settings, body->p, sizeof(settings));
	local_modes = get_le32(settings + 12);
	c->wants_input = !(local_modes & ICANON);
	if (c->wants_input)
		put_le32(settings + 12, local_modes & ~(uint32_t)ECHO);
	job_tty_set(c->fd, settings, sizeof(settings));
	c->can_read = true;
}

/* Keys cannot be put back into a terminal, so those beyond OFFSET miss its next reader. */
static void take_input_end(struct channel *c, uint64_t offset)
{
	c->wants_input = false;
	c->has_lost_keys = offset < c->sent;
}

static void take_size(struct channel *c, uint32_t size)
{
	struct winsize window = { .ws_row = (uint16_t)(size >> 16), .ws_col = (uint16_t)size };

	c->spec.size = size;
	ioctl(c->fd, TIOCSWINSZ, &window);
}

/* The writer gets EPIPE. A shared socket at home stays as it is, for its other readers. */
static void take_stop(const struct relay_end *e, struct channel *c)
{
	c->got_stop = true;
	if (c->fd >= 0 && (!e->is_home || channel_is_connection(c)))
		shutdown(c->fd, SHUT_RD);
}

static void take_unlinked(struct channel *c)
{
	c->spec.flags |= CHANNEL_UNLINKED;
	home_end_remove_file(c);
}

void channel_take_frame(struct relay_end *e, struct link_frame *f)
{
	struct channel *c = channel_find(e, f->channel);
	uint64_t offset;
	uint32_t value;

	if (f->type == FRAME_OPEN && !c && !e->is_home)
		take_open(e, f);
	else if (f->type == FRAME_DATA)
		take_data(e, c, &f->body);
	else if (f->type == FRAME_REOPENED && !e->is_home)
		reopen_take_frame(e, f);
	else if (!c)
		return;
	else if (f->type == FRAME_CREDIT && !wire_get_u64(&f->body, &offset))
		take_credit(e, c, offset);
	else if (f->type == FRAME_EOF)
		c->got_eof = true;
	else if (f->type == FRAME_STOP)
		take_stop(e, c);
	else if (f->type == FRAME_CLOSE)
		c->got_close = true;
	else if (f->type == FRAME_RETIRE && c->spec.kind == CHANNEL_LISTENER)
		home_end_retire(e, c);
	else if (f->type == FRAME_RETURNED)
		c->is_dead = true;
	else if (f->type == FRAME_SETTINGS && c->spec.kind == CHANNEL_TERMINAL)
		take_settings(c, &f->body);
	else if (f->type == FRAME_INPUT_ENDS && c->spec.kind == CHANNEL_TERMINAL &&
		 !wire_get_u64(&f->body, &offset))
		take_input_end(c, offset);
	else if (f->type == FRAME_SIZE && !wire_get_u32(&f->body, &value))
		take_size(c, value);
	else if (f->type == FRAME_RIGHTS)
		home_end_set_rights(c, &f->body);
	else if (f->type == FRAME_UNLINKED)
		take_unlinked(c);
	else if (f->type == FRAME_TAKEN && c->nr_waiting)
		c->nr_waiting--;
}
