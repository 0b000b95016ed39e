/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/clients/replay.h"

#include <errno.h>

#include "cfsd/volume/commit.h"
#include "cfsd/clients/grown.h"
#include "cfsd/volume/reply.h"
#include "common/bytes.h"
#include "fs/inode/inode.h"
#include "fs/kv/meta_key.h"

enum { RECORD_HEADER = 10 };

int replay_commit(struct request *r)
{
	const struct msg_info *info = msg_info((uint16_t)r->kind->type);
	const struct wire_ophdr *h = r->msg;
	struct wire_writer w;
	int s;

	wire_writer_init(&w);
	/* The next server reads this reply, and may be of an older version. */
	w.level = r->v->svc->config->level;
	wire_put_u64(&w, &h->seq);
	wire_put_u16(&w, &info->number);
	info->encode_rep(&w, r->rep);
	s = commit_txn(r->v, w.err ? w.err : batch_put_key(&r->v->txn.meta, KEY_REPLY(h->session, h->slot), w.buf, w.len));
	wire_writer_release(&w);
	if (!s) {
		session_slot_done(r->v->serving->sessions, h->session, h->slot);
		r->has_slot = false;
	}
	return s;
}

static int load_record(struct request *r)
{
	const struct wire_ophdr *h = r->msg;
	const struct fs_view *view = store_view(r->v->store);
	struct wire_reader rd;
	size_t len;
	int s = view->get(view->keys, KEY_REPLY(h->session, h->slot), &r->own, &len);

	if (s < 0)
		return s;
	if (len < RECORD_HEADER || get_le64(r->own) != h->seq)
		return -EBADMSG;
	/* Only a broken client uses the same slot and seq for something else. */
	if (get_le16((uint8_t *)r->own + 8) != r->kind->type)
		return -EINVAL;
	rd = (struct wire_reader){ (uint8_t *)r->own + RECORD_HEADER, (uint8_t *)r->own + len };
	return msg_info((uint16_t)r->kind->type)->decode_rep(&rd, r->rep);
}

/* The mount did not have the file open meanwhile, so nobody has told it that the file has grown. */
static int open_created(struct request *r, struct msg_create_rep *rep)
{
	struct inode in;

	if (!inode_load(store_view(r->v->store), rep->attr.ino, &in))
		inode_to_attr(&in, &rep->attr);
	return session_hold(r->v->serving->sessions, r->session, rep->attr.ino);
}

static int replay(struct request *r)
{
	struct op_outcome out;
	int s = load_record(r);

	if (s < 0)
		return s;
	out = op_outcome(r->kind->type, r->msg, r->rep);
	if (out.misfit)
		return -EINVAL;
	grown_replayed(r);
	r->counted = out.opens;
	return out.opens ? open_created(r, r->rep) : 0; /* no other change opens */
}

/* If the same change waits in that queue, it keeps its place and gets R's message: the old one's sender is gone. */
static void swap_with_waiting(struct request *r, enum request_wait wait)
{
	const struct wire_ophdr *h = r->msg;
	struct rpc_req *rq = r->rq;

	for (struct request *old = r->v->queues[wait]; old; old = old->next) {
		const struct wire_ophdr *was = old->msg;

		if (old->kind != r->kind || !old->has_slot || was->session != h->session || was->slot != h->slot)
			continue;
		r->rq = old->rq;
		old->rq = rq;
		old->msg = r->msg;
		old->needs = r->needs;
		return;
	}
}

bool replay_is_new(struct request *r)
{
	const struct wire_ophdr *h = r->msg;
	enum session_slot_state state;
	int s = session_slot_begin(r->v->serving->sessions, h->session, h->slot, h->seq, &state);

	if (s < 0) {
		reply_now(r, s);
		return false;
	}
	if (state == SESSION_NEW) {
		r->has_slot = true;
	} else if (state == SESSION_REPLIED) {
		reply_when_committed(r, replay(r));
	} else {
		swap_with_waiting(r, WAIT_TOKENS);
		swap_with_waiting(r, WAIT_OWNERS);
		swap_with_waiting(r, WAIT_ROOM);
		swap_with_waiting(r, WAIT_USAGE);
		swap_with_waiting(r, WAIT_CAP);
		swap_with_waiting(r, WAIT_SNAPSHOT);
		swap_with_waiting(r, WAIT_OBJECTS);
		request_refuse(r, -EREMCHG);
	}
	return state == SESSION_NEW;
}

static uint64_t opened_by(const uint8_t *record, size_t len)
{
	static const union op_request unknown;
	uint16_t type = len > RECORD_HEADER ? get_le16(record + 8) : 0;
	union op_reply rep;

	if (!op_is_change(type) || msg_info(type)->decode_rep(&(struct wire_reader){ record + RECORD_HEADER, record + len }, &rep) < 0)
		return 0;
	return op_outcome(type, &unknown, &rep).opens;
}

int replay_keep_created(struct volume *v, uint64_t session)
{
	VIEW_SCAN(s, store_view(v->store), KEY_REPLY(session, 0), VIEW_SAME_NUMBER);

	while (view_next(&s)) {
		uint64_t ino = opened_by(s.at.val, s.at.vlen);

		if (ino)
			s.err = session_linger(v->serving->sessions, ino, volume_patience_ms(v));
	}
	return s.err;
}
