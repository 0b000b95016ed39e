/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/volume/data_loss.h"

#include <errno.h>

#include "cfsd/store/damage.h"
#include "cfsd/volume/commit.h"
#include "cfsd/volume/handover.h"
#include "cluster/config/config_recover.h"
#include "cluster/events/event.h"
#include "common/bytes.h"
#include "common/log.h"
#include "common/nsec.h"

#define KEY_DATA_LOSS KEY_SYSTEM("data_loss")
enum { VALUE_VERSION = 1, VALUE_LEN = 21 };
enum { BEYOND_CODE = 1 << 30 }; /* among the causes of a shard volume: its loss shows */

struct data_loss {
	uint64_t number; /* counts the losses */
	uint64_t found_s; /* the date of the first that is not acknowledged */
	uint32_t causes; /* of all those; 0: there is none */
};

/* A value that a repair has left torn counts as a loss. */
static int load(struct store *s, struct data_loss *ret_loss)
{
	VIEW_VALUE(val);
	int r = view_get(store_view(s), KEY_DATA_LOSS, &val);
	const uint8_t *p = val.p;

	*ret_loss = (struct data_loss){ 0 };
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	if (val.len < VALUE_LEN)
		*ret_loss = (struct data_loss){ .number = 1, .causes = LOSS_METADATA };
	else
		*ret_loss = (struct data_loss){ get_le64(p + 1), get_le64(p + 9),
						get_le32(p + 17) };
	return 0;
}

static int put(struct batch *b, const struct data_loss *loss)
{
	uint8_t val[VALUE_LEN] = { VALUE_VERSION };

	put_le64(val + 1, loss->number);
	put_le64(val + 9, loss->found_s);
	put_le32(val + 17, loss->causes);
	return batch_put_key(b, KEY_DATA_LOSS, val, sizeof(val));
}

/* An earlier record that cannot be read must not hide this loss. */
static int add(struct store *s, unsigned causes, struct batch *b)
{
	struct data_loss loss;

	load(s, &loss);
	if (!loss.causes)
		loss.found_s = nsec_now() / NSEC_PER_SEC;
	loss.number++;
	loss.causes |= causes;
	return put(b, &loss);
}

void data_loss_note(struct volume *v, unsigned causes)
{
	v->data_loss.unsaved |= causes;
}

bool data_loss_is_open(struct volume *v)
{
	struct data_loss loss;

	return v->data_loss.unsaved || load(v->store, &loss) < 0 || loss.causes;
}

int data_loss_store(struct store *s, unsigned causes)
{
	BATCH_SCOPE(b);

	if (causes)
		add(s, causes, &b);
	return meta_commit(store_meta(s), &b, false);
}

static unsigned shown_causes(const struct volume *v, unsigned causes)
{
	return repl_config(v->repl)->stripe && !(causes & BEYOND_CODE) ?
		       0 :
		       causes & ~(unsigned)BEYOND_CODE;
}

unsigned data_loss_of_shards(struct volume *v, uint64_t *ret_number)
{
	struct data_loss loss;

	load(v->store, &loss);
	*ret_number = loss.number;
	return loss.causes | v->data_loss.unsaved;
}

void data_loss_note_beyond_code(struct volume *v)
{
	struct data_loss loss;

	if (load(v->store, &loss) < 0 || loss.causes & BEYOND_CODE)
		return;
	if (!loss.causes)
		loss = (struct data_loss){ loss.number, nsec_now() / NSEC_PER_SEC, LOSS_BLOCKS };
	loss.causes |= BEYOND_CODE;
	if (!commit_txn(v, put(&v->txn.meta, &loss)))
		v->data_loss.is_announced = false;
}

void data_loss_settle(struct volume *v, uint64_t number)
{
	struct data_loss loss;

	if (!load(v->store, &loss) && loss.number == number && loss.causes &&
	    !shown_causes(v, loss.causes))
		commit_txn(v, put(&v->txn.meta, &(struct data_loss){ .number = number }));
}

static void post_event(struct volume *v, enum event_kind kind, unsigned causes)
{
	const struct file_service_conf *conf = &v->svc->conf;
	struct event_draft d;

	event_begin(&d, kind);
	event_add(&d, "fs", v->name);
	event_add(&d, "server", file_service_node(v->svc, conf->self));
	if (causes)
		event_add(&d, "reason", loss_cause_text(causes));
	if (conf->post_event)
		conf->post_event(conf->event_ctx, &d);
}

/* Each new server tells of it again, because a node forgets its events when cfsd ends. */
static void announce(struct volume *v)
{
	struct data_loss loss;

	v->data_loss.is_announced = true;
	v->data_loss.generation = v->generation;
	if (load(v->store, &loss) < 0)
		return;
	/* The sweep must wait, because another node's replica may yet be exported. */
	if (!loss.number && repl_config(v->repl)->stale_epoch == CONFIG_RECOVER_EMPTIED)
		data_loss_note(v, LOSS_STALE);
	loss.causes = shown_causes(v, loss.causes);
	if (!loss.causes)
		return;
	log_error("fs", "%s: DATA LOSS: %s. Check the files, then run 'cfs fs acknowledge-loss %s'",
		  v->name, loss_cause_text(loss.causes), v->name);
	post_event(v, EVENT_FS_DATA_LOSS, loss.causes);
}

static void save(struct volume *v)
{
	if (!v->data_loss.unsaved || handover_is_under_way(v) ||
	    commit_txn(v, add(v->store, v->data_loss.unsaved, &v->txn.meta)) < 0)
		return;
	v->data_loss.unsaved = 0;
	v->data_loss.is_announced = false;
}

void data_loss_warn_uncertain(struct volume *v)
{
	if (v->data_loss.has_warned && v->data_loss.warned_generation == v->generation)
		return;
	v->data_loss.has_warned = true;
	v->data_loss.warned_generation = v->generation;
	post_event(v, EVENT_FS_UNCERTAIN_BLOCKS, 0);
}

void data_loss_tick(struct volume *v)
{
	if (!v->serves)
		return;
	if (store_damage(v->store)->uncertain.ino)
		data_loss_warn_uncertain(v);
	save(v);
	if (!v->data_loss.is_announced || v->data_loss.generation != v->generation)
		announce(v);
}

json_t *data_loss_json(struct volume *v)
{
	struct data_loss loss;

	save(v);
	if (load(v->store, &loss) < 0)
		return NULL;
	loss.causes = shown_causes(v, loss.causes | v->data_loss.unsaved);
	if (!loss.causes)
		return json_null();
	return json_pack("{sIsIsI}", "number", (json_int_t)loss.number, "found",
			 (json_int_t)loss.found_s, "causes", (json_int_t)loss.causes);
}

int data_loss_acknowledge(struct volume *v, uint64_t number)
{
	struct data_loss loss;
	int r = load(v->store, &loss);

	if (r < 0)
		return r;
	if (loss.number != number || v->data_loss.unsaved)
		return -ESTALE;
	if (!shown_causes(v, loss.causes))
		return 0;
	r = commit_txn(v, put(&v->txn.meta, &(struct data_loss){ .number = number }));
	if (r < 0)
		return r;
	log_info("fs", "%s: an administrator has acknowledged the loss of data", v->name);
	post_event(v, EVENT_FS_LOSS_ACKNOWLEDGED, 0);
	return 0;
}
