/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The table of nodes may be ahead of the events, since the job can look a name up at any time. So a
 * step acts on a stand-in, a node without a name, unless the real one has to see the event or to
 * keep its entry. The kernel asks again before the job uses an entry, and never shows it a
 * stand-in.
 */
#include "migrate/files/homefs/replay.h"

#include <inttypes.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/files/watch/replayer.h"

#define LOOK_AHEAD 256 /* events in which the close of an open is searched */
#define FOR_EVER_S 1000000000

enum { PIN_FROM, PIN_TO, PIN_SUBJECT, PINS };

struct replay {
	struct homefs *fs;
	const struct watched_table *table;
	struct replayer *replayer;
	struct wire_writer queue;
	size_t done; /* bytes of it */
	bool is_awake;
	struct node attic, porch;

	/* The current step. */
	struct replay_step step;
	struct node *pins[PINS]; /* each counts as a lookup */
	bool is_renamed; /* the subject's path follows the step */
};

/* ---- from events to steps ---- */

static struct wire_reader rest_of(const struct replay *r)
{
	return (struct wire_reader){ r->queue.buf + r->done, r->queue.buf + r->queue.len };
}

static struct node *pin(struct replay *r, int which, struct node *n)
{
	n->lookups++;
	r->pins[which] = n;
	return n;
}

static void set_place(struct replay_place *p, const struct node *dir, const char *path,
		      const char *name)
{
	p->dir = (uintptr_t)dir;
	snprintf(p->path, sizeof(p->path), "%s", path);
	snprintf(p->name, sizeof(p->name), "%s", name);
}

static void place_in_attic(struct replay *r, struct replay_place *p, const struct node *n)
{
	char name[32];

	snprintf(name, sizeof(name), "%" PRIxPTR, (uintptr_t)n);
	set_place(p, &r->attic, REPLAY_ATTIC, name);
}

/* A directory that has lost its name is reached through the attic. */
static void place_in(struct replay *r, int which, struct node *dir, const char *name)
{
	struct replay_place *p = which == PIN_FROM ? &r->step.from : &r->step.to;

	set_place(p, pin(r, which, dir), dir->path ? dir->path : "", name);
	if (!dir->path)
		snprintf(p->path, sizeof(p->path), REPLAY_ATTIC "/%" PRIxPTR, (uintptr_t)dir);
}

static void place_on_porch(struct replay *r, struct replay_place *p, const char *dir)
{
	set_place(p, &r->porch, dir, "outside");
	strncat(p->path, "/" REPLAY_PORCH_NAME, sizeof(p->path) - strlen(p->path) - 1);
}

static struct node *stand_in(struct homefs *fs, uint32_t mask)
{
	struct node *n = calloc(1, sizeof(*n));

	if (!n)
		return NULL;
	n->copy.fd = -1;
	n->attr.mode = mask & IN_ISDIR ? S_IFDIR | 0700 : S_IFREG | 0600;
	DL_APPEND(fs->nodes, n);
	return n;
}

/* The node whose own event MASK comes next, which is then taken from REST. Else NULL. */
static struct node *take_self(const struct replay *r, struct wire_reader *rest, uint32_t mask)
{
	struct wire_reader after = *rest;
	const struct watched *w;
	struct watch_event e;

	if (!watch_event_get(&after, &e) || *e.name || (e.mask ^ mask) & IN_ALL_EVENTS ||
	    !(w = watched_by_id(r->table, e.id)))
		return NULL;
	*rest = after;
	return w->node;
}

/* The job's entry for that name, if the event can go through it and reach no other watch. */
static struct node *find_entry(const struct replay *r, const struct node *dir,
			       const struct watch_event *e)
{
	char path[PATH_MAX];
	struct node *n = node_join(dir, e->name, path) ? NULL : node_at(r->fs, path);
	const struct watched *w = n ? watched_of(r->table, n) : NULL;

	if (!n || S_ISDIR(n->attr.mode) != !!(e->mask & IN_ISDIR))
		return NULL;
	if (!S_ISDIR(n->attr.mode) && !S_ISREG(n->attr.mode) && !(e->mask & IN_ATTRIB))
		return NULL;
	return w && w->mask & e->mask & ~(unsigned)IN_CREATE ? NULL : n;
}

/* The mode of the replayed open decides which close it can become. */
static bool will_write(struct wire_reader rest, const struct watch_event *open)
{
	struct watch_event e;

	for (int i = 0; i < LOOK_AHEAD && watch_event_get(&rest, &e); i++)
		if (e.id == open->id && !strcmp(e.name, open->name) &&
		    e.mask & (IN_CLOSE | IN_MODIFY | IN_ACCESS))
			return e.mask & (IN_CLOSE_WRITE | IN_MODIFY);
	return false;
}

/* No rename leads from one of the job's mounts to another. */
static const char *mount_of(const struct homefs *fs, const struct node *dir)
{
	const char *found = NULL;

	DATA_DIRS_FOREACH(&fs->dirs, DATA_DIR, path)
		if (path_is_within(dir->path ? dir->path : REPLAY_ATTIC, path) &&
		    (!found || strlen(path) > strlen(found)))
			found = path;
	return found;
}

/* Returns the subject if that is watched. */
static struct node *plan_rename(struct replay *r, struct node *dir, const struct watch_event *from,
				struct wire_reader *rest)
{
	struct wire_reader after = *rest;
	const struct watched *w = NULL;
	struct watch_event to;
	struct node *subject;

	r->step.mask |= IN_MOVE;
	if (from->mask & IN_MOVED_TO) {
		place_in(r, PIN_TO, dir, from->name);
		place_on_porch(r, &r->step.from, r->step.to.path);
		return NULL;
	}
	place_in(r, PIN_FROM, dir, from->name);
	if (watch_event_get(&after, &to) && to.mask & IN_MOVED_TO && to.cookie == from->cookie)
		w = watched_by_id(r->table, to.id);
	if (!w || mount_of(r->fs, dir) != mount_of(r->fs, w->node)) {
		place_on_porch(r, &r->step.to, r->step.from.path);
		return NULL;
	}
	*rest = after;
	place_in(r, PIN_TO, w->node, to.name);
	subject = take_self(r, rest, IN_MOVE_SELF);
	r->is_renamed = subject;
	return subject;
}

/* For an event with a name. Returns the subject, or NULL for a stand-in. */
static struct node *plan_entry(struct replay *r, struct node *dir, const struct watch_event *e,
			       struct wire_reader *rest)
{
	struct node *subject;

	if (e->mask & IN_MOVE)
		return plan_rename(r, dir, e, rest);
	place_in(r, PIN_FROM, dir, e->name);
	if (e->mask & IN_DELETE)
		return NULL;
	subject = e->mask & IN_CREATE ? NULL : take_self(r, rest, e->mask);
	return subject ? subject : find_entry(r, dir, e);
}

/* The kernel ends the watches of a file without links when it drops any of its entries. */
static bool is_open_and_removed(struct homefs *fs, struct node *n)
{
	struct answer a;

	if (n->files)
		backend_call_on(fs, n, NULL, (struct msg_home_file_req){ .op = FILE_STAT }, &a);
	return n->files && !n->attr.nlink;
}

/* For an event of the watched file itself. */
static void plan_self(struct replay *r, struct node *n, const struct watch_event *e)
{
	struct replay_step *s = &r->step;
	const bool is_dir = S_ISDIR(n->attr.mode);

	if (e->mask & IN_MOVE_SELF) {
		s->mask = IN_MOVE;
		set_place(&s->to, &r->attic, REPLAY_ATTIC, "moved");
		/* Its name is free for another directory. */
		if (is_dir && n->path)
			nodes_remove(r->fs, strdupa(n->path));
	} else if (is_dir && !(e->mask & IN_DELETE_SELF)) {
		place_in(r, PIN_FROM, n, "");
		return;
	} else if (!(e->mask & (IN_ATTRIB | IN_DELETE_SELF))) {
		s->file = (uintptr_t)n;
		return;
	}
	place_in_attic(r, &s->from, n);
	s->removed = e->mask & IN_DELETE_SELF ? (uintptr_t)n : 0;
	s->drops_entry = s->removed || !is_open_and_removed(r->fs, n);
}

static bool watches_opens(const struct replay *r, const struct node *n)
{
	const struct watched *w = watched_of(r->table, n);

	return w && w->mask & IN_OPEN;
}

/* False: the event needs no step. */
static bool plan(struct replay *r, const struct watch_event *e, struct wire_reader *rest)
{
	const struct watched *w = watched_by_id(r->table, e->id);
	struct node *subject;

	if (!w || (w->node->is_fixed && e->mask & (IN_MOVE_SELF | IN_DELETE_SELF)))
		return false;
	r->step.mask = e->mask;
	r->step.will_write = e->mask & IN_OPEN && will_write(*rest, e);
	subject = *e->name ? plan_entry(r, w->node, e, rest) : w->node;
	subject = subject ? subject : stand_in(r->fs, e->mask);
	if (!subject)
		return false;
	pin(r, PIN_SUBJECT, subject);
	if (!*e->name)
		plan_self(r, subject, e);
	r->step.are_opens_watched = watches_opens(r, w->node) || watches_opens(r, subject);
	return true;
}

static void end_step(struct replay *r)
{
	for (int i = 0; i < PINS; i++) {
		struct node *n = TAKE_PTR(r->pins[i]);

		if (n) {
			n->lookups--;
			node_put(r->fs, n);
		}
	}
	r->step = (struct replay_step){ 0 };
	r->is_renamed = false;
}

static bool next_step(struct replay *r)
{
	struct wire_reader rest = rest_of(r);
	struct watch_event e;
	bool has_step = false;

	end_step(r);
	while (!has_step && watch_event_get(&rest, &e))
		if (!(has_step = plan(r, &e, &rest)))
			end_step(r);
	r->done = has_step ? (size_t)(rest.p - r->queue.buf) : r->queue.len;
	if (r->done > r->queue.len / 2) {
		r->queue.len -= r->done;
		memmove(r->queue.buf, r->queue.buf + r->done, r->queue.len);
		r->done = 0;
	}
	return has_step;
}

/* ---- the requests of a step ---- */

static bool reply(const struct replay *r, const struct fuse_in_header *in, int error, void *data,
		  size_t len)
{
	struct fuse_out_header out = { .len = (uint32_t)(sizeof(out) + len),
				       .error = error,
				       .unique = in->unique };
	const struct iovec parts[] = { { &out, sizeof(out) }, { data, len } };

	return writev(fuse_session_fd(r->fs->session), parts, 2) > 0;
}

static struct fuse_attr attr_of(const struct replay *r, const struct node *n)
{
	const struct stat st = node_stat(n);
	const bool is_removed = r->step.removed == (uintptr_t)n;

	return (struct fuse_attr){
		.ino = st.st_ino,
		.size = (uint64_t)st.st_size,
		.blocks = (uint64_t)st.st_blocks,
		.atime = (uint64_t)st.st_atim.tv_sec,
		.mtime = (uint64_t)st.st_mtim.tv_sec,
		.ctime = (uint64_t)st.st_ctim.tv_sec,
		.atimensec = (uint32_t)st.st_atim.tv_nsec,
		.mtimensec = (uint32_t)st.st_mtim.tv_nsec,
		.ctimensec = (uint32_t)st.st_ctim.tv_nsec,
		.mode = st.st_mode,
		.nlink = is_removed  ? 0 :
			 st.st_nlink ? (uint32_t)st.st_nlink :
				       1,
		.uid = st.st_uid,
		.gid = st.st_gid,
	};
}

static void reply_entry(const struct replay *r, const struct fuse_in_header *in, struct node *n)
{
	struct fuse_entry_out out = { .nodeid = (uintptr_t)n };

	if (!n) {
		reply(r, in, -ENOENT, NULL, 0);
		return;
	}
	out.attr = attr_of(r, n);
	out.entry_valid = n->is_fixed && n->path ? FOR_EVER_S : 0;
	n->lookups += reply(r, in, 0, &out, sizeof(out));
}

static bool is_place(const struct replay_place *p, const struct node *dir, const char *name)
{
	return p->dir == (uintptr_t)dir && !strcmp(p->name, name);
}

static struct node *look_up(struct replay *r, const struct node *dir, const char *name)
{
	char path[PATH_MAX];

	if (is_place(&r->step.from, dir, name))
		return r->step.mask & IN_CREATE ? NULL : r->pins[PIN_SUBJECT];
	if (is_place(&r->step.to, dir, name))
		return NULL;
	if (!strcmp(name, REPLAY_ATTIC_NAME) || !strcmp(name, REPLAY_PORCH_NAME))
		return strcmp(name, REPLAY_ATTIC_NAME) ? &r->porch : &r->attic;
	for (int i = 0; dir == &r->attic && i < PINS; i++)
		if ((uintptr_t)r->pins[i] == strtoull(name, NULL, 16))
			return r->pins[i];
	if (node_join(dir, name, path))
		return NULL;
	/* A directory on the way, which the kernel may have forgotten. */
	return node_at(r->fs, path) ?: node_enter(r->fs, path, &r->fs->root.attr);
}

static void follow_rename(struct replay *r)
{
	const struct node *subject = r->pins[PIN_SUBJECT];
	char from[PATH_MAX], to[PATH_MAX];

	if (r->is_renamed && subject->path &&
	    !node_join(r->pins[PIN_FROM], r->step.from.name, from) &&
	    !node_join(r->pins[PIN_TO], r->step.to.name, to) && !strcmp(subject->path, from))
		nodes_rename(r->fs, from, to, false);
}

/* The kernel does not say who has closed a file. Those of the job have a handle. */
static bool is_ours(const struct replay *r, const struct fuse_in_header *in)
{
	if (in->opcode == FUSE_RELEASE)
		return !((const struct fuse_release_in *)(in + 1))->fh;
	return in->pid && (pid_t)in->pid == replayer_thread(r->replayer);
}

bool replay_answer(struct replay *r, const struct fuse_in_header *in)
{
	/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
	struct node *n = in->nodeid == FUSE_ROOT_ID ? &r->fs->root : (void *)(uintptr_t)in->nodeid;

	if (!is_ours(r, in))
		return false;
	switch (in->opcode) {
	case FUSE_STATFS:
		r->is_awake = next_step(r);
		reply(r, in, r->is_awake ? 0 : -ENODATA, &(struct fuse_statfs_out){ 0 },
		      r->is_awake ? sizeof(struct fuse_statfs_out) : 0);
		break;
	case FUSE_LOOKUP:
		reply_entry(r, in, look_up(r, n, (const char *)(in + 1)));
		break;
	case FUSE_MKNOD:
	case FUSE_MKDIR:
		reply_entry(r, in, r->pins[PIN_SUBJECT]);
		break;
	case FUSE_GETATTR:
	case FUSE_SETATTR:
		reply(r, in, 0, &(struct fuse_attr_out){ .attr = attr_of(r, n) },
		      sizeof(struct fuse_attr_out));
		break;
	case FUSE_OPEN:
	case FUSE_OPENDIR:
		/* The main thread waits for children that close their copies (tell_user()). */
		reply(r, in, 0,
		      &(struct fuse_open_out){ .open_flags = FOPEN_KEEP_CACHE | FOPEN_NOFLUSH },
		      sizeof(struct fuse_open_out));
		break;
	case FUSE_RENAME:
		follow_rename(r);
		reply(r, in, 0, NULL, 0);
		break;
	case FUSE_UNLINK:
	case FUSE_RMDIR:
	case FUSE_FLUSH:
	case FUSE_RELEASE:
	case FUSE_RELEASEDIR:
		reply(r, in, 0, NULL, 0);
		break;
	default:
		reply(r, in, -ENODATA, NULL, 0);
	}
	return true;
}

/* ---- the queue ---- */

int replay_new(struct homefs *fs, const struct watched_table *table, struct replay **ret_replay)
{
	_cleanup_free_ struct replay *r = calloc(1, sizeof(*r));
	int status;

	if (!r)
		return -ENOMEM;
	r->fs = fs;
	r->table = table;
	r->attic = r->porch = fs->root;
	wire_writer_init(&r->queue);
	status = replayer_new(fs->job, fs->session, &r->step, &r->replayer);
	if (!status)
		*ret_replay = TAKE_PTR(r);
	return status;
}

void replay_free(struct replay *r)
{
	if (!r)
		return;
	replayer_free(r->replayer);
	end_step(r);
	wire_writer_release(&r->queue);
	free(r);
}

void replay_add(struct replay *r, const struct watch_event *e)
{
	if (strlen(e->name) <= NAME_MAX && !strchr(e->name, '/'))
		watch_event_put(&r->queue, e);
}

size_t replay_backlog(const struct replay *r)
{
	return r->queue.len - r->done;
}

bool replay_is_busy(const struct replay *r)
{
	return r->is_awake || replay_backlog(r);
}

void replay_work(struct replay *r)
{
	if (r->is_awake || !replay_backlog(r))
		return;
	r->is_awake = true;
	replayer_wake(r->replayer);
}
