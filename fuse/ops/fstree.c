/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The life of a tree, and what it does when its session is opened or lost. */
#include "fuse/ops/fstree.h"

#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/client/confwatch.h"
#include "common/log.h"
#include "fuse/ops/early.h"
#include "fuse/ops/local_read.h"
#include "fuse/restart/kept.h"
#include "fuse/coherence/append.h"
#include "fuse/coherence/lend.h"
#include "fuse/ops/ops.h"
#include "fuse/coherence/pages.h"
#include "fuse/delegation/refused_pages.h"
#include "fuse/delegation/ships.h"
#include "fuse/delegation/tenure.h"
#include "fuse/ops/writable.h"
#include "fuse/request/request.h"

/* A directory of a million files fits, with the way to it. That takes 270 MB, and only when so much was used. */
enum { CACHE_INODES = 1 << 20, CACHE_NAMES = 1 << 20 };

/* No server for longer than another takes to take over: then the log says, once, whom we wait for. */
enum { SILENCE_MS = 5000 };

static void note_open(void *ctx, uint64_t ino)
{
	(void)ino;
	*(bool *)ctx = true;
}

static bool is_in_use(struct fstree *t)
{
	struct mount *m = t->m;
	bool is_open = kept_next(m->kept, KEPT_DIR, t->fs, NULL);

	vnodes_for_each_open(t->vnodes, note_open, &is_open);
	return is_open || t == m->top || t->nr_users || t->nr_idle || ships_are_kept(t) ||
	       m->settlings || m->nr_closing || lend_wind_up(t);
}

/* What the kernel still knows of it belongs to no tree then, and is stale. */
static void remove_tree(struct fstree *t)
{
	struct mount *m = t->m;
	uint32_t tag = junction_tag(t->fs);

	log_info("mount", "filesystem %u is destroyed, and this mount has closed its last file", t->fs);
	LL_DELETE(m->trees, t);
	LL_DELETE2(m->by_tag[tag], t, below);
	if (!m->by_tag[tag])
		inval_dismiss(m->inval, tag);
	fstree_free(t);
	kept_drop_fs(m->kept, t->fs);
}

static void on_silence(uv_timer_t *timer)
{
	struct fstree *t = timer->data;
	char nodes[1500];

	if (client_is_gone(t->client)) {
		if (!is_in_use(t))
			remove_tree(t);
		return;
	}
	if (t->told_silence)
		return;
	t->told_silence = true;
	client_describe(t->client, nodes, sizeof(nodes));
	log_warn("mount", "%s waits for the cluster, and programs that use it block (see cfs status): %s", t->m->conf.dir, nodes);
}

static void silence_begins(struct fstree *t)
{
	t->told_silence = false;
	uv_timer_start(&t->silence, on_silence, SILENCE_MS, SILENCE_MS);
}

static void size_known(struct request *rq, int status, const void *rep_)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	const struct msg_getattr_rep *rep = rep_;

	if (!status && in && S_ISREG(rep->attr.mode)) {
		append_end_moved(rq->t, in, rep->attr.size);
		writable_note_return(rq->t, in, &rep->attr);
		pages_tell_size(rq->t, in, rep->attr.size, NULL, NULL);
	}
	request_free(rq);
}

/* What grew while there was no session nobody has told us. */
static void ask_size(void *ctx, uint64_t ino)
{
	struct fstree *t = ctx;

	append_end_moved(t, vnode_find(t->vnodes, ino), UINT64_MAX);
	request_own_getattr(t, ino, size_known);
}

/*
 * Files are told only if something was not synced; a copy as of one moment depends on the changes of others, too. But a node that is
 * given up, or damage, can take synced changes as well, so a sync of everything tells any mount that has made some.
 */
static void note_loss(struct fstree *t)
{
	log_warn("mount", "the servers lost recent changes in filesystem %u: changes that were not synced may be gone", t->fs);
	if (t->nr_changes || t->nr_changing)
		mount_note_loss(t->m);
	t->kept->nr_losses += t->nr_synced != t->nr_changes || t->nr_changing;
	t->kept->nr_any_losses += t->nr_changes || t->nr_changing;
}

/* For cfs status, which names the mounts that must be made again. */
static void tell_if_outdated(struct fstree *t)
{
	char dir[WIRE_NAME_MAX + 1];

	if (t != t->m->top || !t->m->conf.is_outdated)
		return;
	snprintf(dir, sizeof(dir), "%s", t->m->conf.dir);
	client_tell(t->client, MSG_mount_outdated, &(struct msg_mount_outdated_req){ FILEOP_LEVEL_POSIX - 1, (uint32_t)getpid(), dir });
}

static void on_opened(struct fstree *t, const struct msg_session_open_rep *rep)
{
	struct kept_tree *k = t->kept;
	const bool has_loss = k->was_open && (rep->loss.epoch != k->loss.epoch || rep->loss.lsn != k->loss.lsn);

	if (has_loss)
		note_loss(t);
	ships_opened(t, rep, has_loss);
	k->loss = rep->loss;
	k->was_open = true;
	t->nr_openings++;
	tell_if_outdated(t);
	uv_timer_stop(&t->silence);
	locks_lost(t, &rep->lost);
	vnodes_set_max(t->vnodes, rep->max_opens);
	vnodes_for_each_open(t->vnodes, ask_size, t);
}

static void invalidate_open(void *ctx, uint64_t ino)
{
	struct fstree *t = ctx;

	pages_lost(t, vnode_find(t->vnodes, ino));
}

static void drop_pages(void *ctx, uint64_t ino)
{
	struct fstree *t = ctx;

	inval_pages(t->m->inval, fstree_fuse_ino(t, ino), NULL, NULL);
}

void fstree_caught_up(struct fstree *t)
{
	client_caught_up(t->client);
	/* The tokens for them have died with that daemon. */
	vnodes_for_each_open(t->vnodes, drop_pages, t);
}

static void on_lost(struct fstree *t)
{
	tenure_give_up(t);
	/* Whoever has a file mapped would otherwise go on with pages that others may change unnoticed. */
	if (t->m->inval)
		vnodes_for_each_open(t->vnodes, invalidate_open, t);
	cache_clear(t->cache);
	lend_wind_up(t);
	silence_begins(t);
}

static void encode_holds(struct fstree *t, struct wire_writer *opens, struct wire_writer *locks)
{
	fuse_op_forget_idle(t);
	vnodes_encode_holds(t->vnodes, opens);
	if (t->ships)
		ships_encode_holds(t, opens);
	locks_encode(t, locks);
}

/* A write's reply record may survive a loss of power that takes its data, so a change counts from its first sending on. */
static int on_sending(struct fstree *t, struct client_op *op)
{
	int r;

	/* It has passed these checks when its program made it. */
	if (op->core.is_reapply)
		return 0;
	r = locks_refuse(t, op);
	pages_note_renewed(t, op);
	if (!op->sent_losses)
		op->sent_losses = t->kept->nr_losses + 1;
	if (!r)
		r = ships_refuse(t, op);
	if (!r && op->core.state == CORE_OP_SENT) {
		struct op_needs needs = op_needs(op->type, op->req);

		if (needs.carries)
			pages_write_sent(t, needs.inodes[0].ino, needs.pages);
	}
	return r;
}

static int open_session(struct fstree *t)
{
	static const struct client_events events = { on_opened, on_lost, encode_holds, on_sending, lend_wind_up };
	struct client_conf conf = { .loop = t->loop,
				    .rpc = t->m->rpc,
				    .watch = t->m->watch,
				    .node_id = t->m->conf.self->node_id,
				    .mount_name = t->m->conf.name,
				    .fs = t->fs,
				    .soft_ms = t->m->conf.soft_ms,
				    .session = t->kept->session,
				    .slots = t->kept->slots,
				    .events = &events,
				    .tree = t };

	/* The number need not be secret, but it must differ from every other mount's. */
	if (!conf.session && RAND_bytes((unsigned char *)&conf.session, sizeof(conf.session)) != 1)
		return -EIO;
	t->kept->session = conf.session;
	silence_begins(t);
	return client_new(&conf, &t->client);
}

static int higher_first(const struct fstree *a, const struct fstree *b)
{
	return a->floor > b->floor ? -1 : 1;
}

static int add_tree(struct mount *m, uint32_t fs, struct kept_tree *k)
{
	struct fstree *t = malloc(sizeof(*t));
	int r = -ENOMEM;

	if (!t)
		return r;
	if (!k->session)
		k->floor = kept_head(m->kept)->highest[junction_tag(fs)];
	*t = (struct fstree){ .m = m, .loop = m->loop, .fs = fs, .kept = k, .floor = k->floor };
	t->is_inherited = k->was_open;
	t->nr_changes = k->was_open; /* Nobody knows what an earlier daemon has left unsynced. */
	if (k->session)
		fstree_note_guess(t); /* The earlier daemon may have made one. */
	t->root = (struct wire_attr){ .ino = FUSE_ROOT_ID, .mode = S_IFDIR | 0700, .nlink = 2 };
	uv_timer_init(t->loop, &t->idle_timer);
	uv_timer_init(t->loop, &t->silence);
	uv_timer_init(t->loop, &t->atime_timer);
	t->idle_timer.data = t->silence.data = t->atime_timer.data = t;
	if (cache_new(CACHE_INODES, CACHE_NAMES, &t->cache) == 0 && vnodes_new(&t->vnodes) == 0 &&
	    walks_new(&kept_head(m->kept)->refusals, fs, &t->walks) == 0 && recent_new(&t->told) == 0 &&
	    recent_new(&t->stirred) == 0 && filelocks_new(&t->locks) == 0)
		r = vnodes_keep(t->vnodes, m->kept, fs);
	if (r == 0)
		r = fstree_give_ino(t, FUSE_ROOT_ID);
	/* The kernel never looks the root up, but an fsync of it has to know of its changes, too. */
	if (r == 0)
		r = vnode_lookup(t->vnodes, FUSE_ROOT_ID);
	if (r == 0)
		r = locks_keep(t);
	if (r == 0)
		r = lend_start(t);
	if (r == 0)
		r = open_session(t);
	if (r == 0)
		r = tenure_start(t);
	if (r < 0) {
		fstree_free(t);
		return r;
	}
	LL_PREPEND(m->trees, t);
	LL_INSERT_INORDER2(m->by_tag[junction_tag(fs)], t, higher_first, below);
	return 0;
}

/* Only the highest tree of a tag can give the kernel new numbers, so none that lives may come below another. */
static int begin_tree(struct mount *m, uint32_t fs)
{
	const struct fstree *highest = m->by_tag[junction_tag(fs)];
	struct kept_tree *k = kept_next(m->kept, KEPT_TREE, fs, NULL);

	if (!k && m->top && (config_fs_was_destroyed(confwatch_config(m->watch), fs) || (highest && !client_is_gone(highest->client)))) {
		confwatch_refresh(m->watch);
		return -ESTALE;
	}
	if (!k)
		k = kept_add(m->kept, KEPT_TREE, fs);
	return k ? add_tree(m, fs, k) : -ENFILE;
}

int fstree_get(struct mount *m, uint32_t fs, struct fstree **ret_tree)
{
	int r = !fs ? -ENXIO : fstree_find(m, fs) ? 0 : begin_tree(m, fs);

	if (r == 0)
		*ret_tree = fstree_find(m, fs);
	return r;
}

static void timer_closed(uv_handle_t *h)
{
	struct fstree *t = h->data;

	h->data = NULL;
	if (!t->idle_timer.data && !t->silence.data && !t->atime_timer.data)
		free(t);
}

void fstree_free(struct fstree *t)
{
	local_reads_stop(t);
	client_free(t->client);
	refused_pages_stop(t);
	tenure_stop(t);
	lend_stop(t);
	early_release(t);
	caller_reader_release(&t->io_reader);
	caller_reader_release(&t->call_reader);
	clean_pages_release(&t->clean);
	cache_free(t->cache);
	acl_cache_release(&t->acls);
	accesses_release(&t->accesses);
	vnodes_free(t->vnodes);
	walks_free(t->walks);
	recent_free(t->told);
	recent_free(t->stirred);
	filelocks_free(t->locks);
	shares_release(&t->lock_users);
	uv_close((uv_handle_t *)&t->idle_timer, timer_closed);
	uv_close((uv_handle_t *)&t->silence, timer_closed);
	uv_close((uv_handle_t *)&t->atime_timer, timer_closed);
}
