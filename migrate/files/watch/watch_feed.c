/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/watch/watch_feed.h"

#include <errno.h>
#include <stdalign.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <utlist.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/files/private.h"
#include "migrate/files/watch/watch_gap.h"

#ifndef INOTIFY_IOC_SETNEXTWD
#define INOTIFY_IOC_SETNEXTWD _IOW('I', 0, int32_t)
#endif

#define LINGER_MS 300000
#define BACKLOG_MAX (16u << 20)
#define CATCH_UP_MAX (1u << 20) /* bytes of one answer */
/* The kernel charges the watches to root, whose other programs must still get some. */
#define MARKS_MAX 65536

struct mark {
	uint32_t id;
	struct mark_key {
		uint64_t dev, ino;
	} key;
	UT_hash_handle by_id, by_key;
};

struct instance {
	uint32_t number;
	int fd;
};

struct watch_feed {
	/* Under feeds_lock. */
	uint64_t key, closed_ms;
	uid_t uid;
	unsigned users;
	struct instance *instances;
	size_t nr_instances;
	struct watch_feed *next;

	pthread_mutex_t lock; /* guards the rest */
	int inotify;
	uint32_t mask; /* of all its watches */
	struct mark *ids, *keys;
	struct wire_writer events;
	uint64_t forgotten; /* bytes before those */
	uint64_t nr_own;
	bool has_unread; /* events that cfs-home has not fetched, and that nothing has overtaken */
	bool has_overflowed;
};

static pthread_mutex_t feeds_lock = PTHREAD_MUTEX_INITIALIZER;
static struct watch_feed *feeds;

void watch_event_put(struct wire_writer *w, const struct watch_event *e)
{
	wire_put_u32(w, &e->id);
	wire_put_u32(w, &e->mask);
	wire_put_u32(w, &e->cookie);
	wire_put_str(w, &e->name);
}

bool watch_event_get(struct wire_reader *r, struct watch_event *ret_event)
{
	return !wire_get_u32(r, &ret_event->id) && !wire_get_u32(r, &ret_event->mask) &&
	       !wire_get_u32(r, &ret_event->cookie) && !wire_get_str(r, &ret_event->name);
}

/* ---- the feeds of this process ---- */

static void feed_free(struct watch_feed *feed)
{
	struct mark *m = feed->ids, *next;

	HASH_CLEAR(by_key, feed->keys);
	HASH_CLEAR(by_id, feed->ids);
	for (; m; m = next) {
		next = m->by_id.next;
		free(m);
	}
	for (size_t i = 0; i < feed->nr_instances; i++)
		close(feed->instances[i].fd);
	free(feed->instances);
	cleanup_close_p(&feed->inotify);
	wire_writer_release(&feed->events);
	pthread_mutex_destroy(&feed->lock);
	free(feed);
}

int watch_feed_open(uint64_t key, struct watch_feed **ret_feed)
{
	struct watch_feed *feed;

	LOCK_SCOPE(&feeds_lock);
	LL_SEARCH_SCALAR(feeds, feed, key, key);
	if (!key || !feed || feed->uid != (uid_t)setfsuid((uid_t)-1))
		return -ESRCH;
	feed->users++;
	*ret_feed = feed;
	return 0;
}

int watch_feed_new(uint64_t key, struct watch_feed **ret_feed)
{
	_cleanup_close_ int inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	struct watch_feed *feed = inotify < 0 ? NULL : malloc(sizeof(*feed));

	if (!feed)
		return inotify < 0 ? -errno : -ENOMEM;
	*feed = (struct watch_feed){ .key = key,
				     .uid = (uid_t)setfsuid((uid_t)-1),
				     .users = 1,
				     .lock = PTHREAD_MUTEX_INITIALIZER,
				     .inotify = TAKE_FD(inotify) };
	wire_writer_init(&feed->events);
	LOCK_SCOPE(&feeds_lock);
	LL_PREPEND(feeds, feed);
	*ret_feed = feed;
	return 0;
}

static struct watch_feed *take_expired(void)
{
	struct watch_feed *feed;

	LOCK_SCOPE(&feeds_lock);
	LL_FOREACH(feeds, feed) {
		if (!feed->users && (!feed->key || monotonic_ms() > feed->closed_ms + LINGER_MS)) {
			LL_DELETE(feeds, feed);
			break;
		}
	}
	return feed;
}

void watch_feeds_expire(void)
{
	for (struct watch_feed *feed; (feed = take_expired());)
		feed_free(feed);
}

void watch_feed_close(struct watch_feed *feed, bool is_over)
{
	if (!feed)
		return;
	pthread_mutex_lock(&feeds_lock);
	feed->users--;
	feed->closed_ms = monotonic_ms();
	if (is_over)
		feed->key = 0;
	pthread_mutex_unlock(&feeds_lock);
	watch_feeds_expire();
}

/* ---- watches ---- */

static struct mark *mark_of(const struct watch_feed *feed, uint32_t id)
{
	struct mark *m;

	HASH_FIND(by_id, feed->ids, &id, sizeof(id), m);
	return m;
}

/* cfs-home follows a watched file through renames, and pairs each open with its close. */
static uint32_t widen(uint32_t mask)
{
	return (mask & IN_ALL_EVENTS) | IN_MOVE_SELF | IN_DELETE_SELF |
	       (mask & IN_OPEN ? IN_CLOSE : 0);
}

int watch_feed_add(struct watch_feed *feed, int fd, uint32_t mask)
{
	_cleanup_free_ struct mark *m = calloc(1, sizeof(*m));
	struct stat st;
	int id;

	if (!m || fstat(fd, &st))
		return -errno;
	LOCK_SCOPE(&feed->lock);
	if (HASH_CNT(by_id, feed->ids) >= MARKS_MAX)
		return -ENOSPC;
	id = inotify_add_watch(feed->inotify, FD_PATH(fd), widen(mask) | IN_MASK_ADD);
	if (id < 0)
		return -errno;
	feed->mask |= widen(mask);
	if (!mark_of(feed, (uint32_t)id)) {
		m->id = (uint32_t)id;
		m->key = (struct mark_key){ st.st_dev, st.st_ino };
		HASH_ADD(by_id, feed->ids, id, sizeof(m->id), m);
		HASH_ADD(by_key, feed->keys, key, sizeof(m->key), m);
		m = NULL;
	}
	return id;
}

int watch_feed_find(struct watch_feed *feed, uint64_t dev, uint64_t ino)
{
	struct mark_key key;
	struct mark *m;

	memset(&key, 0, sizeof(key)); /* It is hashed byte by byte. */
	key.dev = dev;
	key.ino = ino;
	LOCK_SCOPE(&feed->lock);
	HASH_FIND(by_key, feed->keys, &key, sizeof(key), m);
	return m ? (int)m->id : -ENOENT;
}

void watch_feed_remove(struct watch_feed *feed, uint32_t id)
{
	struct mark *m;

	LOCK_SCOPE(&feed->lock);
	m = mark_of(feed, id);
	if (!m)
		return;
	inotify_rm_watch(feed->inotify, (int)id);
	HASH_DELETE(by_id, feed->ids, m);
	HASH_DELETE(by_key, feed->keys, m);
	free(m);
}

static bool is_between(int dir, const char *name, uint64_t from_ns, uint64_t to_ns)
{
	struct stat st;

	return !fstatat(dir, name, &st, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT) &&
	       nsec_of(st.st_ctim) > from_ns && nsec_of(st.st_ctim) < to_ns;
}

bool watch_has_changed(int fd, uint64_t from_ns, uint64_t to_ns)
{
	_cleanup_dir_ DIR *dir = dir_from_fd(openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	bool has_changed = is_between(fd, "", from_ns, to_ns);

	DIR_FOREACH(dir, e)
		has_changed = has_changed ||
			      (e->d_type != DT_DIR && is_between(fd, e->d_name, from_ns, to_ns));
	return has_changed;
}

/* ---- events ---- */

static bool is_own(const struct watch_feed *feed, const struct watch_own *own,
		   const struct watch_event *e)
{
	const struct mark *m = own && e->mask & own->mask ? mark_of(feed, e->id) : NULL;

	for (size_t i = 0; m && i < own->nr; i++) {
		const struct watch_own_file *f = &own->files[i];

		if (m->key.dev == f->dev && m->key.ino == (*e->name ? f->dir : f->ino) &&
		    (!*e->name || !strcmp(e->name, f->name)))
			return true;
	}
	return false;
}

static void keep(struct watch_feed *feed, const struct watch_event *e)
{
	const struct watch_event overflow = { .mask = IN_Q_OVERFLOW, .name = "" };
	const bool is_full = feed->events.len > BACKLOG_MAX;

	if (!is_full || !feed->has_overflowed)
		watch_event_put(&feed->events, is_full ? &overflow : e);
	feed->has_overflowed = is_full;
	feed->has_unread |= e->mask & IN_ALL_EVENTS;
}

static void leave_out(struct watch_feed *feed)
{
	feed->nr_own++;
	if (feed->has_unread)
		keep(feed, &(struct watch_event){ .mask = WATCH_OVERTAKEN, .name = "" });
	feed->has_unread = false;
}

/* Empties the kernel's queue. OWN may be NULL. */
static void collect(struct watch_feed *feed, const struct watch_own *own)
{
	alignas(struct inotify_event) char buf[16384];
	ssize_t len;

	do {
		/* NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): IN_NONBLOCK */
		len = read(feed->inotify, buf, sizeof(buf));
		for (ssize_t at = 0; at < len;) {
			const struct inotify_event *k = (const void *)(buf + at);
			const struct watch_event e = { (uint32_t)k->wd, k->mask, k->cookie,
						       k->len ? k->name : "" };

			if (is_own(feed, own, &e))
				leave_out(feed);
			else
				keep(feed, &e);
			at += (ssize_t)(sizeof(*k) + k->len);
		}
	} while (len > (ssize_t)sizeof(buf) / 2);
}

int watch_feed_read(struct watch_feed *feed, uint64_t off, struct wire_writer *out)
{
	struct wire_writer *all = &feed->events;
	const size_t end = out->len + WATCH_FEED_PIECE;
	struct wire_reader rest;
	struct watch_event e;

	LOCK_SCOPE(&feed->lock);
	if (off < feed->forgotten || off - feed->forgotten > all->len)
		return -EINVAL;
	if (off > feed->forgotten) {
		all->len -= off - feed->forgotten;
		memmove(all->buf, all->buf + (off - feed->forgotten), all->len);
		feed->forgotten = off;
	}
	collect(feed, NULL);
	rest = wire_reader_of(&(struct wire_blob){ all->buf, (uint32_t)all->len });
	while (out->len < end && watch_event_get(&rest, &e))
		watch_event_put(out, &e);
	feed->has_unread &= rest.p != rest.end;
	return all->err;
}

/* What the kernel has not reported of M, in the events from byte FROM on. */
static uint32_t unreported(const struct watch_feed *feed, size_t from, uint32_t id,
			   const struct watch_missed *m)
{
	struct wire_reader rest;
	struct watch_event e;
	uint32_t mask = m->mask;

	if (from == feed->events.len)
		return mask;
	rest = (struct wire_reader){ feed->events.buf + from, feed->events.buf + feed->events.len };
	while (watch_event_get(&rest, &e))
		if (e.id == id && !strcmp(e.name, m->name))
			mask = e.mask & (IN_CREATE | IN_MOVED_TO) ? 0 : mask & ~e.mask;
	return mask;
}

int watch_feed_catch_up(struct watch_feed *feed, uint32_t id, int dir, uint32_t mask,
			uint64_t from_ns, struct wire_writer *out)
{
	static const uint32_t order[] = { IN_CREATE, IN_MODIFY, IN_CLOSE_WRITE };
	struct watch_gap gap = { 0 };
	const int r = watch_gap_read(&gap, dir, mask, from_ns);
	size_t from;

	LOCK_SCOPE(&feed->lock);
	from = feed->events.len;
	collect(feed, NULL);
	for (size_t i = 0; i < gap.nr && out->len < CATCH_UP_MAX; i++) {
		const struct watch_missed *m = &gap.v[i];
		const uint32_t missed = unreported(feed, from, id, m);

		for (size_t k = 0; k < ARRAY_LEN(order); k++) {
			const struct watch_event e = { id, order[k] | (m->mask & IN_ISDIR), 0,
						       m->name };

			if (missed & order[k])
				watch_event_put(out, &e);
		}
	}
	free(gap.v);
	return r;
}

bool watch_own_begin(struct watch_feed *feed, const struct watch_own *own)
{
	if (!feed)
		return false;
	LOCK_SCOPE(&feed->lock);
	if (!(feed->mask & own->mask))
		return false;
	collect(feed, NULL);
	return true;
}

void watch_own_add_entry(struct watch_own *own, int dir, const char *name)
{
	struct watch_own_file *f = &own->files[own->nr];
	struct stat st;

	if (fstat(dir, &st))
		return;
	*f = (struct watch_own_file){ .dev = st.st_dev, .dir = st.st_ino };
	f->ino = fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) ? 0 : st.st_ino;
	snprintf(f->name, sizeof(f->name), "%s", name);
	own->nr++;
}

/* The kernel tells the directory through which the file was opened, even if it is removed. */
void watch_own_add_file(struct watch_own *own, int fd)
{
	static const char removed[] = " (deleted)";
	struct watch_own_file *f = &own->files[own->nr];
	char path[PATH_MAX], *name;
	struct stat st;
	size_t len;

	if (fstat(fd, &st) || !text_file_read_link(FD_PATH(fd), path, sizeof(path)) ||
	    !(name = strrchr(path, '/')))
		return;
	len = strlen(name);
	if (len > strlen(removed) && !strcmp(name + len - strlen(removed), removed) &&
	    faccessat(AT_FDCWD, path, F_OK, AT_EACCESS | AT_SYMLINK_NOFOLLOW))
		name[len - strlen(removed)] = 0;
	*name++ = 0;
	*f = (struct watch_own_file){ .dev = st.st_dev, .ino = st.st_ino };
	f->dir = stat(path, &st) ? 0 : st.st_ino;
	snprintf(f->name, sizeof(f->name), "%s", name);
	own->nr++;
}

void watch_own_end(struct watch_feed *feed, const struct watch_own *own)
{
	LOCK_SCOPE(&feed->lock);
	collect(feed, own);
}

/* ---- in a move ---- */

struct watch_position watch_feed_position(struct watch_feed *feed)
{
	if (!feed)
		return (struct watch_position){ 0 };
	LOCK_SCOPE(&feed->lock);
	collect(feed, NULL);
	return (struct watch_position){ feed->forgotten + feed->events.len, feed->nr_own };
}

void watch_feed_restart(struct watch_feed *feed)
{
	LOCK_SCOPE(&feed->lock);
	collect(feed, NULL);
	feed->events.len = 0;
	feed->has_unread = false;
}

void watch_put(struct wire_writer *list, const struct watch *w)
{
	wire_put_u32(list, &w->instance);
	wire_put_u32(list, &w->wd);
	wire_put_u32(list, &w->mask);
	wire_put_str(list, &(const char *){ w->path + 1 });
}

static int instance_for(struct watch_feed *feed, uint32_t number)
{
	_cleanup_close_ int fd = -1;

	LOCK_SCOPE(&feeds_lock);
	if (feed->nr_instances && feed->instances[feed->nr_instances - 1].number == number)
		return feed->instances[feed->nr_instances - 1].fd;
	fd = inotify_init1(IN_CLOEXEC);
	if (fd < 0)
		return -errno;
	return ARRAY_ADD(feed->instances, feed->nr_instances, (struct instance){ number, fd }) ?:
		       TAKE_FD(fd);
}

static int add_as(struct watch_feed *feed, const struct watch *w, int fd)
{
	int inotify = instance_for(feed, w->instance), wd;

	if (inotify < 0)
		return inotify;
	if (ioctl(inotify, INOTIFY_IOC_SETNEXTWD, (unsigned long)w->wd))
		return -errno;
	wd = inotify_add_watch(inotify, FD_PATH(fd), w->mask);
	return wd < 0 ? -errno : (uint32_t)wd == w->wd ? 0 : -EEXIST;
}

static int add_listed(struct watch_feed *feed, int root, struct wire_reader *list, bool returns)
{
	_cleanup_close_ int fd = -1;
	const char *path;
	struct watch w;

	if (wire_get_u32(list, &w.instance) || wire_get_u32(list, &w.wd) ||
	    wire_get_u32(list, &w.mask) || wire_get_str(list, &path))
		return -EBADMSG;
	fd = private_open_beneath(root, *path ? path : ".", O_PATH, 0);
	return fd < 0 ? fd : returns ? add_as(feed, &w, fd) : watch_feed_add(feed, fd, w.mask);
}

int watch_feed_prepare(uint64_t move, int root, struct wire_reader list, bool returns,
		       struct watch_feed **ret_feed)
{
	struct watch_feed *feed = NULL;
	int r = watch_feed_new(move, &feed);

	while (feed && r >= 0 && list.p < list.end)
		r = add_listed(feed, root, &list, returns);
	if (r < 0) {
		watch_feed_close(feed, true);
		return r;
	}
	*ret_feed = feed;
	return 0;
}

int watch_feed_instance(uint64_t move, uint32_t instance)
{
	const struct watch_feed *feed;

	LOCK_SCOPE(&feeds_lock);
	LL_SEARCH_SCALAR(feeds, feed, key, move);
	for (size_t i = 0; feed && i < feed->nr_instances; i++) {
		if (feed->instances[i].number == instance) {
			int fd = fcntl(feed->instances[i].fd, F_DUPFD_CLOEXEC, 0);

			return fd < 0 ? -errno : fd;
		}
	}
	return -ESRCH;
}

void watch_feed_forget(uint64_t move)
{
	struct watch_feed *feed;

	LOCK_SCOPE(&feeds_lock);
	LL_SEARCH_SCALAR(feeds, feed, key, move);
	if (feed)
		feed->key = 0;
}
