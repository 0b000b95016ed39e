/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Lets no inotify event of a data directory get lost in a move. While the tree is frozen, home
 * begins to collect the events for the copy. That is a clean cut once the original has read all
 * earlier ones. Until then it runs on for a moment (source_dirs.c), and is frozen again.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/files/daemon/watches_image.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/watch/watch_feed.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"
#include "migrate/plan/plan_watches.h"

#define MODEST_WAIT_MS 500

/* ---- the source ---- */

struct leaving {
	bool is_cut;
	int status; /* of the last try; -EAGAIN: events were unread */
	uint64_t first_try_ms;
	struct watches list; /* the instances that have a watch at home, as of that try */
	struct watch_feed *feed; /* if this node is home */
	uv_work_t work;
};

static struct leaving *leaving_of(const struct source *s)
{
	return s->transfers.state[TRANSFER_watches];
}

static bool returns(const struct source *s)
{
	return source_dirs_of(s)->job && source_dirs_of(s)->home == s->p.target;
}

static void begin(struct source *s)
{
	struct leaving *l = source_state_new(s, TRANSFER_watches, sizeof(*l));

	if (l)
		l->status = -EAGAIN;
}

/* The first plan has assumed a move, whose target forwards events. */
static void check_target(struct source *s, struct reasons *reasons)
{
	struct plan_devs devs;

	if (!s->as_copies)
		return;
	plan_devs_of_tree(&s->tree, s->svc->conf.cfs_type, false, &devs);
	plan_watches_check(&devs, &s->tree, false, reasons);
}

/* Lists the instances that have a watch in a data directory. */
static int list_at_home(const struct source *s, const struct tree *tree, struct watches *list)
{
	struct plan_devs devs;
	size_t nr = 0;
	int r;

	watches_release(list);
	plan_devs_of_tree(tree, s->svc->conf.cfs_type, false, &devs);
	r = plan_watches_list(&devs, tree, list);
	for (size_t i = 0, end; i < list->nr; i = end) {
		bool is_kept = false;

		for (end = i; end < list->nr && list->v[end].instance == list->v[i].instance; end++)
			is_kept |= list->v[end].is_at_home && !r;
		for (; i < end; i++) {
			if (is_kept)
				list->v[nr++] = list->v[i];
			else
				free(list->v[i].path);
		}
	}
	list->nr = nr;
	return r == -EOPNOTSUPP ? 0 : r;
}

static bool are_modest(const struct watches *list)
{
	for (size_t i = 0; i < list->nr; i++)
		if (list->v[i].is_at_home && !plan_watch_is_modest(&list->v[i]))
			return false;
	return true;
}

static int check_queues(const struct watches *list)
{
	for (const struct watch *w = list->v; w < list->v + list->nr; w++) {
		_cleanup_close_ int fd = -1;
		int unread = 0;

		if (w > list->v && w->instance == w[-1].instance)
			continue;
		fd = held_dup(&(struct held){ .pid = w->pid, .fd = w->fd });
		if (fd < 0 || ioctl(fd, FIONREAD, &unread))
			return -EBADF;
		if (unread)
			return -EAGAIN;
	}
	return 0;
}

struct preparing {
	struct source *s;
	struct wire_writer list;
};

static int prepare_here(void *ctx)
{
	struct preparing *p = ctx;
	_cleanup_close_ int root = private_root(getpid());
	const struct wire_blob list = wire_blob_of(&p->list);

	return watch_feed_prepare(p->s->rec.move, root, wire_reader_of(&list), false,
				  &leaving_of(p->s)->feed);
}

static int prepare_through_job(const struct preparing *p)
{
	const struct source_dirs *dirs = source_dirs_of(p->s);
	const struct homefs_offer offer = { p->s->rec.move, returns(p->s) };
	_cleanup_close_ int homefs = homefs_open(dirs->job);
	int r = homefs_store(dirs->layers, HOMEFS_WATCHES, p->list.buf, p->list.len);

	return r ? r : ioctl(homefs, HOMEFS_IOCTL_NEXT_FEED, &offer) ? -errno : 0;
}

/* A job that returns gets whole instances, with their watches outside the data directories. */
static int prepare(struct source *s, const struct watches *list)
{
	struct preparing p = { .s = s };
	int r = 0;

	wire_writer_init(&p.list);
	for (const struct watch *w = list->v; w < list->v + list->nr && !r; w++) {
		if (!w->is_at_home && !returns(s))
			continue;
		if (w->path)
			watch_put(&p.list, w);
		else if (returns(s) || !plan_watch_is_modest(w))
			r = -ENOENT;
	}
	r = r ? r : p.list.err;
	if (!r && source_dirs_of(s)->job)
		r = prepare_through_job(&p);
	else if (!r)
		r = rights_use(&source_dirs_of(s)->user, prepare_here, &p);
	wire_writer_release(&p.list);
	return r;
}

static bool are_same(const struct watches *a, const struct watches *b)
{
	for (size_t i = 0; i < a->nr && a->nr == b->nr; i++) {
		const struct watch *x = &a->v[i], *y = &b->v[i];

		if (x->pid != y->pid || x->fd != y->fd || x->wd != y->wd || x->mask != y->mask)
			return false;
	}
	return a->nr == b->nr;
}

/*
 * The original's own watches go on beside the feed, so no event may come between its last read and
 * the restart of the feed. To keep that short, the feed of the last try serves again.
 */
static int cut_at_home(struct source *s, const struct tree *tree)
{
	struct leaving *l = leaving_of(s);
	_cleanup_watches_ struct watches before = { 0 };
	int r;

	if (l->feed) {
		watch_feed_restart(l->feed);
		if (check_queues(&l->list) == -EAGAIN)
			return -EAGAIN;
	}
	before = l->list;
	l->list = (struct watches){ 0 };
	r = list_at_home(s, tree, &l->list);
	if (!r && l->feed && are_same(&before, &l->list))
		return 0;
	watch_feed_close(TAKE_PTR(l->feed), true);
	return r || !l->list.nr ? r : prepare(s, &l->list) ?: check_queues(&l->list);
}

/* cfs-home holds back the events after the cut, so the original can catch up. */
static int cut_away(struct source *s, const struct tree *tree)
{
	struct watches *list = &leaving_of(s)->list;
	int r = list_at_home(s, tree, list);

	return r || !list->nr ? r : prepare(s, list) ?: check_queues(list);
}

/* [worker] */
static bool cut(struct source *s, const struct tree *tree)
{
	struct leaving *l = leaving_of(s);

	l->first_try_ms = l->first_try_ms ? l->first_try_ms : monotonic_ms();
	l->status = source_dirs_of(s)->job ? cut_away(s, tree) : cut_at_home(s, tree);
	l->is_cut = !l->status && l->list.nr;
	return l->status != -EAGAIN ||
	       (monotonic_ms() > l->first_try_ms + MODEST_WAIT_MS && are_modest(&l->list));
}

static void check_files(struct source *s, struct reasons *reasons)
{
	_cleanup_watches_ struct watches list = { 0 };

	check_target(s, reasons);
	if (!s->as_copies && (watches_list(&s->tree, &list) || list.nr_instances))
		source_dirs_of(s)->cut_watches = cut;
}

/* [worker] */
static void cut_once(uv_work_t *work)
{
	struct source *s = work->data;
	_cleanup_tree_ struct tree tree = { 0 };

	if (!tree_read(&tree, s->p.root))
		cut(s, &tree);
}

static void was_cut(uv_work_t *work, int status)
{
	(void)status;
	source_stage_release(work->data);
}

/* A tree that moves itself cannot run on, so it has one try. */
static void cut_if_inside(struct source *s)
{
	if (!source_dirs_of(s)->cut_watches || !s->from_inside)
		return;
	leaving_of(s)->work.data = s;
	source_stage_hold(s);
	uv_queue_work(s->svc->loop, &leaving_of(s)->work, cut_once, was_cut);
}

/* Without a cut the new cfs-home wakes the modest watches. At home nobody would. */
static void pack_files(struct source *s, struct reasons *reasons)
{
	struct leaving *l = leaving_of(s);
	int r = 0;

	check_target(s, reasons);
	if (s->as_copies)
		return;
	if (l->is_cut) {
		r = returns(s) ? watches_image_replace(s->images_path, &l->list) : 0;
	} else {
		watch_feed_close(TAKE_PTR(l->feed), true);
		r = list_at_home(s, &s->tree, &l->list);
		if (!r && l->list.nr && (returns(s) || !are_modest(&l->list)))
			r = l->status ?: -EAGAIN;
	}
	if (r == -EAGAIN)
		reasons_add(reasons,
			    "local-watch: the process has not read all its inotify events: "
			    "try again when it has, or when its files change less often");
	else if (r)
		reasons_add(reasons,
			    "local-watch: the home node cannot take over the inotify watches (%s): "
			    "try again when the program has ended them",
			    strerror(-r));
}

static void release_source(struct source *s)
{
	struct leaving *l = leaving_of(s);

	if (!l)
		return;
	watch_feed_close(l->feed, s->state != SOURCE_DONE);
	watches_release(&l->list);
	free(l);
}

/* ---- the target, if it is the home node ---- */

struct arriving {
	struct replaced_instances instances;
	size_t passed;
};

static struct arriving *arriving_of(const struct target *t)
{
	return t->transfers.state[TRANSFER_watches];
}

static int unpack_files(struct target *t, int images, int layers)
{
	struct arriving *a;

	(void)images;
	(void)layers;
	if (t->moves < 2)
		return 0;
	a = t->transfers.state[TRANSFER_watches] = calloc(1, sizeof(*a));
	return a ? watches_image_find(t->images_path, &a->instances) : -ENOMEM;
}

static void pass_next(struct target *t, int status);

static void passed(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct arriving *a = arriving_of(ctx);

	(void)fd;
	if (!status)
		a->instances.v[a->passed++].criu_fd = (int)rep->args.criu_fd;
	pass_next(ctx, status);
}

/* One after the other, because the socket of cfs-job has little room. */
static void pass_next(struct target *t, int status)
{
	const struct arriving *a = arriving_of(t);
	_cleanup_close_ int fd = -1;

	if (!status && a->passed < a->instances.nr) {
		const struct replaced_instance *i = &a->instances.v[a->passed];

		fd = t->guest ? watch_feed_instance(t->move, i->number) : -ECANCELED;
		status = fd < 0 ? fd : fcntl(fd, F_SETFL, i->flags) ? -errno : 0;
		if (!status) {
			guest_ask(t->guest, JOB_CRIU_FILE, NULL, fd, passed, t);
			return;
		}
	}
	if (status)
		target_fail(t, "cannot give the job its inotify watches: %s", strerror(-status));
	target_stage_release(t);
}

static void pass_instances(struct target *t)
{
	if (!arriving_of(t))
		return;
	target_stage_hold(t);
	pass_next(t, 0);
}

static int restore_options(struct target *t, struct criu_options *o)
{
	const struct arriving *a = arriving_of(t);
	char key[32];

	for (size_t i = 0; a && i < a->instances.nr; i++) {
		snprintf(key, sizeof(key), WATCHES_IMAGE_KEY, a->instances.v[i].number);
		criu_options_inherit(o, key, a->instances.v[i].criu_fd);
	}
	return 0;
}

static void release_target(struct target *t)
{
	if (!arriving_of(t))
		return;
	if (arriving_of(t)->instances.nr)
		watch_feed_forget(t->move);
	free(arriving_of(t)->instances.v);
	free(arriving_of(t));
}

const struct transfer watches_transfer = {
	.skips = SKIP_CHECKPOINTS | SKIP_EPOCHS | SKIP_VMS,
	.source_stage = { [SOURCE_STAGE_CHECK] = begin, [SOURCE_STAGE_STOPPED] = cut_if_inside },
	.check_files = check_files,
	.pack_files = pack_files,
	.source_release = release_source,
	.unpack_files = unpack_files,
	.target_stage[TARGET_STAGE_RESTORE] = pass_instances,
	.restore_options = restore_options,
	.target_release = release_target,
};
