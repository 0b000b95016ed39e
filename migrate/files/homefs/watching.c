/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/homefs/watching.h"

#include <linux/fuse.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "migrate/files/homefs/replay.h"
#include "migrate/files/watch/watch_scanner.h"
#include "migrate/process/tell_user.h"

/* Home is asked for events less and less often while it has none. */
enum { POLL_MIN_MS = 2, POLL_MAX_MS = 64 };
enum { ADDING_MS = 1000, CUT_MS = 1000, WARNING_PAUSE_MS = 10000, SLEEP_TRIES = 20, SLEEP_US = 50 };
#define BACKLOG_MAX (4u << 20) /* bytes of events that wait here; further ones wait at home */
#define OWN_ID (UINT32_C(1) << 31) /* The kernel's ids are below it. */

/* Where the feed of a move begins. The job gets no later event while the source keeps asking. */
struct cut {
	uint64_t move; /* 0: none */
	struct watch_position at;
	uint64_t until_ms;
	char *list; /* HOMEFS_WATCHES */
	size_t list_len;
};

struct watching {
	struct cut cut;
	struct watched_table table;
	struct watch_scanner *scanner;
	struct replay *replay;
	uint64_t received; /* bytes of the feed */
	uint64_t fetched_ms; /* the feed was complete up to then */
	uint64_t due_ms, warned_ms;
	char warned_of[256];
	unsigned pause_ms;
	uint32_t last_own_id;
	uint32_t last_event_id; /* the watch that has got home's latest event */
	bool has_told_of_order;
	bool has_unsent;
	bool is_home_old;
};

#define WATCHED_FOREACH(all, w, next) \
	for (struct watched *w = (all)->table.nodes, *next; w && (next = w->by_node.next, 1); \
	     w = next)

static bool is_online(const struct homefs *fs)
{
	return fs->is_greeted && !fs->is_offline && !fs->is_restoring;
}

static int ask(struct homefs *fs, enum file_op op, uint64_t off, struct answer *ret)
{
	return backend_ask_home(fs, (struct msg_home_file_req){ .op = (uint8_t)op, .off = off },
				ret);
}

static void warn(struct homefs *fs, const struct watched *w, const char *what)
{
	struct watching *all = fs->watching;

	if (!strcmp(all->warned_of, what) && monotonic_ms() < all->warned_ms + WARNING_PAUSE_MS)
		return;
	snprintf(all->warned_of, sizeof(all->warned_of), "%s", what);
	all->warned_ms = monotonic_ms();
	tell_user("home", w->pid, "the process watches /%s with inotify, and %s",
		  w->node->path ? w->node->path : "(deleted)", what);
}

/* ---- the table ---- */

/* With 0, W gets an id of cfs-home's own. */
static void set_id(struct watching *all, struct watched *w, uint32_t id)
{
	if (w->id)
		HASH_DELETE(by_id, all->table.ids, w);
	w->is_fed = id;
	w->id = id ? id : OWN_ID | ++all->last_own_id;
	HASH_ADD(by_id, all->table.ids, id, sizeof(w->id), w);
}

static struct watched *enter(struct watching *all, struct node *n, uint64_t blind_ms)
{
	struct watched *w = watched_of(&all->table, n);

	if (w || !(w = calloc(1, sizeof(*w))))
		return w;
	w->node = n;
	w->blind_ms = blind_ms;
	n->lookups++;
	HASH_ADD(by_node, all->table.nodes, node, sizeof(void *), w);
	set_id(all, w, 0);
	return w;
}

static void leave(struct homefs *fs, struct watched *w)
{
	struct watched_table *t = &fs->watching->table;
	struct answer a;

	HASH_DELETE(by_node, t->nodes, w);
	HASH_DELETE(by_id, t->ids, w);
	if (w->is_fed && !watched_by_id(t, w->id) && is_online(fs))
		ask(fs, FILE_UNWATCH, w->id, &a);
	w->node->lookups--;
	node_put(fs, w->node);
	free(w);
}

/* ---- the feed ---- */

static void wake(struct watching *all, const struct watched *w)
{
	replay_add(all->replay, &(struct watch_event){ w->id, IN_MODIFY, 0, "" });
}

static int make_feed(struct homefs *fs)
{
	struct msg_home_file_req req = { .op = FILE_FEED, .flags = 1 };
	struct answer a;
	int r;

	if (getrandom(&req.off, sizeof(req.off), 0) < 0)
		return -errno;
	r = backend_ask_home(fs, req, &a);
	fs->feed = r ? 0 : req.off;
	fs->watching->received = fs->watching->cut.move = 0;
	fs->watching->fetched_ms = monotonic_ms();
	fs->watching->is_home_old = r == -EOPNOTSUPP;
	return r;
}

/* Home's cfs-migrated was restarted, or the connection was down for long. */
static void lose_feed(struct homefs *fs)
{
	struct watching *all = fs->watching;

	fs->feed = all->cut.move = 0;
	all->has_unsent = true;
	WATCHED_FOREACH(all, w, next)
	{
		if (w->is_fed)
			w->blind_ms = all->fetched_ms;
		w->was_lost |= w->is_fed;
		w->sent_mask = 0;
		set_id(all, w, 0);
	}
}

static int ask_to_watch(struct homefs *fs, struct watched *w, uint32_t *ret_has_changed)
{
	const struct node *n = w->node;
	const struct open_file *f = n->files && n->files->where == OPEN_AT_HOME ? n->files : NULL;
	const struct msg_home_file_req req = {
		.op = FILE_WATCH,
		.handle = f ? f->handle : 0,
		.path = f ? NULL : n->path,
		.mode = w->mask,
		.flags = w->was_lost,
		.len = w->blind_ms ? monotonic_ms() - w->blind_ms + 1 : 0,
	};
	struct watch_event missed;
	struct answer a;
	uint32_t id;
	int r = fs->feed ? 0 : make_feed(fs);

	r = r ? r : f || n->path ? backend_ask_home(fs, req, &a) : -ENOENT;
	r = r ? r : wire_get_u32(&a.data, &id) ?: wire_get_u32(&a.data, ret_has_changed);
	if (!r && !node_is(n, &a.attr))
		r = -ENOENT;
	if (r)
		return r;
	set_id(fs->watching, w, id);
	w->was_lost = false;
	while (watch_event_get(&a.data, &missed))
		replay_add(fs->watching->replay, &missed);
	return 0;
}

/* For the watch of a file's contents, one IN_MODIFY stands for any number of them. */
static bool is_modest(const struct watched *w)
{
	return S_ISREG(w->node->attr.mode) && w->mask == IN_MODIFY;
}

static void send_watch(struct homefs *fs, struct watched *w)
{
	uint32_t has_changed = 0;
	int r = ask_to_watch(fs, w, &has_changed);
	char what[256];

	if (r == -ESRCH)
		lose_feed(fs);
	if (r == -ESRCH || is_disconnected(r)) {
		fs->watching->has_unsent = true;
		return;
	}
	w->sent_mask |= w->mask;
	w->blind_ms = 0;
	if (has_changed && S_ISREG(w->node->attr.mode))
		wake(fs->watching, w);
	if (has_changed && !is_modest(w))
		warn(fs, w,
		     "it changed on the home node just before the watch took effect there: let "
		     "the process read the files again");
	if (!r || (is_modest(w) && w->node->files))
		return;
	snprintf(
		what, sizeof(what),
		"misses the changes made on its home node (%s): move it home, or watch a directory "
		"on /cluster",
		r == -EOPNOTSUPP ? "that runs an older version of CFS" : strerror(-r));
	warn(fs, w, what);
}

static void send_all(struct homefs *fs)
{
	struct watching *all = fs->watching;

	if (!all->has_unsent || !is_online(fs))
		return;
	all->has_unsent = false;
	WATCHED_FOREACH(all, w, next)
	if (w->mask & ~w->sent_mask && !w->is_gone)
		send_watch(fs, w);
}

/*
 * The job's call holds the lock of its directory, which a replay needs. So the call cannot wait for
 * the earlier events. A program that only follows the contents of a file does not mind.
 */
static void warn_of_order(struct homefs *fs)
{
	struct watching *all = fs->watching;
	const struct watched *w = watched_by_id(&all->table, all->last_event_id);

	if (!w || is_modest(w) || all->has_told_of_order)
		return;
	all->has_told_of_order = true;
	tell_user("home", w->pid,
		  "the process watches /%s with inotify, and has got a change on its home node "
		  "after a later one of its own: if the order matters, move it home",
		  w->node->path ? w->node->path : "(deleted)");
}

static void take_event(struct homefs *fs, const struct watch_event *e)
{
	struct watching *all = fs->watching;
	struct watched *w = watched_by_id(&all->table, e->id);

	if (e->mask & IN_Q_OVERFLOW && all->table.nodes)
		warn(fs, all->table.nodes,
		     "has missed changes on its home node, which came too fast: let it read the "
		     "files again");
	else if (e->mask == WATCH_OVERTAKEN)
		warn_of_order(fs);
	else if (w && e->mask & IN_UNMOUNT)
		warn(fs, w, "its filesystem was unmounted at home: mount it, and watch again");
	else if (w && e->mask & IN_IGNORED)
		w->is_gone = true;
	else if (w)
		replay_add(all->replay, e);
	if (w && w->mask & e->mask)
		all->last_event_id = w->id;
}

/* Returns the bytes that have come, or -errno. */
static ssize_t fetch_piece(struct homefs *fs)
{
	const uint64_t now_ms = monotonic_ms();
	struct watch_event e;
	struct answer a;
	int r = ask(fs, FILE_EVENTS, fs->watching->received, &a);
	size_t len = r ? 0 : (size_t)(a.data.end - a.data.p);
	struct cut *cut = &fs->watching->cut;

	if (r && !is_disconnected(r))
		lose_feed(fs);
	if (r)
		return r;
	if (now_ms > cut->until_ms)
		cut->move = 0;
	if (cut->move) {
		len = MIN(len, cut->at.bytes - fs->watching->received);
		a.data.end = a.data.p + len;
	}
	while (watch_event_get(&a.data, &e))
		take_event(fs, &e);
	fs->watching->received += len;
	if (!cut->move)
		fs->watching->fetched_ms = now_ms;
	return (ssize_t)len;
}

static int fetch(struct homefs *fs)
{
	struct watching *all = fs->watching;
	ssize_t len = WATCH_FEED_PIECE;

	while (len >= WATCH_FEED_PIECE && replay_backlog(all->replay) < BACKLOG_MAX)
		len = fetch_piece(fs);
	all->pause_ms = len > 0 ? POLL_MIN_MS : MIN(2 * all->pause_ms, POLL_MAX_MS);
	all->due_ms = monotonic_ms() + all->pause_ms;
	return (int)MIN(len, 0);
}

/* ---- finding the watches ---- */

/* The kernel gives a directory that was removed and made again the node that it had. */
static void renew(struct watching *all, struct watched *w, uint64_t blind_ms)
{
	w->is_gone = w->was_lost = false;
	w->sent_mask = 0;
	w->blind_ms = blind_ms;
	set_id(all, w, 0);
}

static void note_scanned(struct watching *all, struct node *n, const struct scanned_file *found,
			 uint64_t before_ms)
{
	struct watched *w = enter(all, n, before_ms);

	if (!w)
		return;
	if (w->is_gone && w->wds && w->wds != found->wds)
		renew(all, w, before_ms);
	w->mask = found->mask & IN_ALL_EVENTS;
	w->pid = found->pid;
	w->wds = found->wds;
	all->has_unsent = true;
}

/* The kernel may have forgotten a node of the scan by now, so its number is not trusted. */
static void take_scan(struct homefs *fs)
{
	struct watching *all = fs->watching;
	const struct scanned_file *found;
	struct scan scan;
	struct node *n;

	if (!watch_scanner_take(all->scanner, &scan))
		return;
	DL_FOREACH(fs->nodes, n)
		if ((found = scan_find(&scan, (uintptr_t)n)))
			note_scanned(all, n, found, scan.before_ms);
	WATCHED_FOREACH(all, w, next)
	{
		if (scan_find(&scan, (uintptr_t)w->node))
			continue;
		if (w->kept_until_ms > monotonic_ms())
			watch_scanner_forget(all->scanner);
		else
			leave(fs, w);
	}
	free(scan.v);
}

static void scan(struct homefs *fs, enum scan_urgency urgency)
{
	watch_scanner_ask(fs->watching->scanner, urgency);
	take_scan(fs);
	send_all(fs);
}

/* The call shows only once the thread has gone to sleep. */
static struct thread_call call_of(const struct watching *all, pid_t thread)
{
	struct thread_call call = tree_thread_call(thread, thread);

	for (int i = 0;
	     call.is_running && i < SLEEP_TRIES && watch_scanner_has_seen_inotify(all->scanner);
	     i++) {
		usleep(SLEEP_US);
		call = tree_thread_call(thread, thread);
	}
	return call;
}

void watching_note_lookup(struct homefs *fs, struct node *n)
{
	struct watching *all = fs->watching;
	struct thread_call call;
	struct watched *w;

	if (fs->is_restoring || !fs->request.pid || !n->path ||
	    (!S_ISDIR(n->attr.mode) && !watch_scanner_has_seen_inotify(all->scanner)))
		return;
	/* Programs look at a directory before they watch it. Once cached, it causes no lookup. */
	if (!n->uncached_until_ms && watch_scanner_has_seen_inotify(all->scanner))
		n->uncached_until_ms = monotonic_ms() + ADDING_MS;
	watch_scanner_ask(all->scanner, SCAN_SOON);
	call = call_of(all, fs->request.pid);
	if (call.nr != SYS_inotify_add_watch || !(w = enter(all, n, 0)))
		return;
	if (w->is_gone)
		renew(all, w, 0);
	w->mask |= (uint32_t)call.args[2] & IN_ALL_EVENTS;
	w->kept_until_ms = monotonic_ms() + ADDING_MS;
	watch_scanner_forget(all->scanner);
	/* N may be only on the way, and unreadable. The scan reports a failure that matters. */
	if (is_online(fs) && w->mask & ~w->sent_mask && !ask_to_watch(fs, w, &(uint32_t){ 0 }))
		w->sent_mask |= w->mask;
	else if (!w->is_fed && !w->blind_ms)
		w->blind_ms = monotonic_ms();
}

/* ---- the main loop ---- */

int watching_start(struct homefs *fs)
{
	struct watching *all = calloc(1, sizeof(*all));

	fs->watching = all;
	if (!all)
		return -ENOMEM;
	all->pause_ms = POLL_MIN_MS;
	return watch_scanner_new(fs->job, &all->scanner) ?:
							   replay_new(fs, &all->table, &all->replay);
}

void watching_stop(struct homefs *fs)
{
	struct watching *all = fs->watching;
	struct answer a;

	if (!all)
		return;
	watch_scanner_free(all->scanner);
	replay_free(all->replay);
	if (fs->feed && is_online(fs))
		ask(fs, FILE_FEED, 0, &a);
	WATCHED_FOREACH(all, w, next)
	{
		w->is_fed = false;
		leave(fs, w);
	}
	free(all->cut.list);
	free(TAKE_PTR(fs->watching));
}

/* By the inode, since the file may have been renamed during the move. */
static bool find_prepared(struct homefs *fs, struct watched *w)
{
	const struct msg_home_file_req req = { .op = FILE_FIND_WATCH,
					       .off = w->node->attr.dev,
					       .len = w->node->attr.ino };
	struct answer a;
	uint32_t id;

	if (!fs->feed || backend_ask_home(fs, req, &a) || wire_get_u32(&a.data, &id))
		return false;
	set_id(fs->watching, w, id);
	w->sent_mask = w->mask;
	return true;
}

void watching_resume(struct homefs *fs)
{
	struct watching *all = fs->watching;
	struct answer a;

	watch_scanner_begin(all->scanner, homefs_device(fs->job));
	take_scan(fs);
	all->fetched_ms = monotonic_ms();
	if (all->table.nodes && is_online(fs) && !ask(fs, FILE_FEED, fs->move, &a))
		fs->feed = fs->move;
	WATCHED_FOREACH(all, w, next)
	{
		w->blind_ms = 0;
		/* A fixed directory has no attributes until somebody asks for them. */
		if (!w->node->attr.dev && fs->feed)
			backend_call_on(fs, w->node, NULL,
					(struct msg_home_file_req){ .op = FILE_STAT }, &a);
		if (find_prepared(fs, w))
			continue;
		w->blind_ms = all->fetched_ms;
		if (is_modest(w))
			wake(all, w);
	}
	send_all(fs);
}

int watching_work(struct homefs *fs)
{
	struct watching *all = fs->watching;
	struct answer a;

	take_scan(fs);
	if (fs->feed && is_online(fs) && !all->table.nodes && !ask(fs, FILE_FEED, 0, &a))
		fs->feed = 0;
	if (fs->feed && is_online(fs) && monotonic_ms() >= all->due_ms &&
	    is_disconnected(fetch(fs)) && backend_recover(fs))
		fetch(fs);
	send_all(fs);
	replay_work(all->replay);
	if (!(fs->feed || all->has_unsent) || !is_online(fs))
		return INT_MAX;
	return (int)(MAX(all->due_ms, monotonic_ms() + 1) - monotonic_ms());
}

/* What the job does after it has added a watch can lead to a change at home, or show one. */
static bool may_follow_watch(uint32_t opcode)
{
	return opcode == FUSE_OPENDIR || opcode == FUSE_WRITE || opcode == FUSE_CREATE ||
	       opcode == FUSE_MKDIR || opcode == FUSE_RENAME || opcode == FUSE_UNLINK;
}

bool watching_handle(struct homefs *fs, const struct fuse_buf *buf)
{
	const struct fuse_in_header *in = buf->mem;

	if (replay_answer(fs->watching->replay, in))
		return true;
	if (!fs->is_restoring && may_follow_watch(in->opcode))
		scan(fs, SCAN_IF_CHEAP);
	return false;
}

void watching_note_change(struct homefs *fs, const struct node *n)
{
	const struct watched *w = watched_of(&fs->watching->table, n);

	if (w && !w->is_fed)
		wake(fs->watching, w);
}

/* ---- the next move ---- */

static int ask_position(struct homefs *fs, struct msg_home_file_req req,
			struct watch_position *ret_position)
{
	struct answer a;
	int r;

	req.op = FILE_NEXT_FEED;
	r = backend_ask_home(fs, req, &a);
	r = r ? r : wire_get_u64(&a.data, &ret_position->bytes);
	return r ? r : wire_get_u64(&a.data, &ret_position->nr_own);
}

/* The next feed would repeat what the job has done itself since the cut. */
static bool is_cut_valid(struct homefs *fs, uint64_t move, const char *list, size_t len)
{
	const struct cut *cut = &fs->watching->cut;
	struct watch_position now;

	return cut->move == move && cut->list_len == len && !memcmp(cut->list, list, len) &&
	       !ask_position(fs, (struct msg_home_file_req){ 0 }, &now) &&
	       now.nr_own == cut->at.nr_own;
}

int watching_hand_over(struct homefs *fs, const struct homefs_offer *offer)
{
	struct watching *all = fs->watching;
	_cleanup_free_ char *list = NULL;
	const ssize_t len = homefs_load(fs->layers, HOMEFS_WATCHES, &list);
	const struct msg_home_file_req req = { .off = offer->move,
					       .flags = !!offer->returns,
					       .data = { list, (uint32_t)len } };
	int r = 0;

	if (len < 0 || len > FILE_DATA_MAX)
		return len < 0 ? (int)len : -E2BIG;
	if (!is_online(fs))
		return -EHOSTDOWN;
	if (!is_cut_valid(fs, offer->move, list, (size_t)len)) {
		free(all->cut.list);
		all->cut = (struct cut){ .list = TAKE_PTR(list), .list_len = (size_t)len };
		r = ask_position(fs, req, &all->cut.at);
		all->cut.move = r ? 0 : offer->move;
	}
	all->cut.until_ms = monotonic_ms() + CUT_MS;
	r = r || !fs->feed ? r : fetch(fs);
	if (!r && (!all->cut.move || replay_is_busy(all->replay)))
		r = -EAGAIN;
	return r;
}

void watching_tell_path(fuse_req_t req, const void *in, size_t in_size)
{
	struct homefs *fs = homefs_of(req);
	struct homefs_watched q = { 0 };
	const struct watched *w;

	if (in_size == sizeof(q))
		memcpy(&q.node, in, sizeof(q.node));
	if (!watched_of(&fs->watching->table, node_of(req, q.node)))
		scan(fs, SCAN_NOW);
	w = watched_of(&fs->watching->table, node_of(req, q.node));
	if (w && w->node->path)
		snprintf(q.path, sizeof(q.path), "/%s", w->node->path);
	if (fs->watching->is_home_old)
		fuse_reply_err(req, EOPNOTSUPP);
	else
		fuse_reply_ioctl(req, 0, &q, sizeof(q));
}
