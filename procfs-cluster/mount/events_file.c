/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/events_file.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <utlist.h>

#include "cluster/events/event_reader.h"
#include "common/share.h"
#include "procfs-cluster/mount/events_feed.h"

enum { EVENTS_KEPT = 8192, OPENS_MAX = 256, READ_MAX = 32 << 10 };

struct stream {
	struct fuse_file_info fi;
	struct event_reader reader;
	bool is_started; /* false until the feed is current */
	fuse_req_t open_req; /* waits for that; NULL if an earlier daemon answered the open */
	struct fuse_pollhandle *poller;
	struct stream *prev, *next;
};

struct events_file {
	struct fuse_lowlevel_ops others; /* for all other files */
	struct event_ring ring;
	struct events_feed *feed;
	struct stream *streams;
	struct shares opens;
};

static struct events_file *file_of(fuse_req_t req)
{
	return ((struct procfs *)subtree_ctx(req))->events;
}

static bool is_events(fuse_ino_t ino)
{
	struct tree_node node;

	return tree_node_of(ino, &node) == 0 && node.id == TREE_CLUSTER_EVENTS;
}

/* NULL: the request is answered. */
static struct stream *stream_new(fuse_req_t req, const struct fuse_file_info *fi)
{
	struct events_file *ef = file_of(req);
	uint32_t uid = fuse_req_ctx(req)->uid;
	bool may_open = share_may_take(&ef->opens, uid, 1);
	struct stream *s = may_open ? calloc(1, sizeof(*s)) : NULL;

	if (!s) {
		fuse_reply_err(req, may_open ? ENOMEM : EMFILE);
		return NULL;
	}
	share_take(&ef->opens, uid, 1);
	s->fi = *fi;
	s->reader = (struct event_reader){ .ring = &ef->ring, .uid = uid };
	DL_APPEND(ef->streams, s);
	events_feed_refresh(ef->feed);
	return s;
}

static void set_poller(struct stream *s, struct fuse_pollhandle *poller)
{
	if (s->poller)
		fuse_pollhandle_destroy(s->poller);
	s->poller = poller;
}

static void stream_free(struct events_file *ef, struct stream *s)
{
	DL_DELETE(ef->streams, s);
	share_give_back(&ef->opens, s->reader.uid, 1);
	set_poller(s, NULL);
	event_reader_release(&s->reader);
	free(s);
	if (!ef->streams)
		events_feed_stop(ef->feed);
}

static struct stream *stream_find(const struct events_file *ef, uint64_t fh)
{
	struct stream *s;

	DL_SEARCH_SCALAR(ef->streams, s, fi.fh, fh);
	return s;
}

/* An unknown handle is one of an earlier daemon. NULL: the request is answered. */
static struct stream *stream_get(fuse_req_t req, const struct fuse_file_info *fi)
{
	struct stream *s = stream_find(file_of(req), fi->fh);

	if (s)
		return s;
	s = stream_new(req, fi);
	if (s)
		event_reader_resume(&s->reader, "the mount's daemon was restarted");
	return s;
}

static int stream_fill(struct stream *s, size_t size)
{
	/* The feed is still fetching the history, which a resumed stream has read before. */
	if (!s->is_started)
		event_reader_skip(&s->reader);
	return event_reader_fill(&s->reader, size < READ_MAX ? size : READ_MAX);
}

/* False if the open has failed or was interrupted, so that no release will come. */
static bool stream_start(struct stream *s)
{
	s->is_started = true;
	if (!s->open_req) {
		event_reader_skip(&s->reader);
		return true;
	}
	if (event_reader_start(&s->reader) < 0) {
		fuse_reply_err(s->open_req, ENOMEM);
		return false;
	}
	s->fi.direct_io = s->fi.nonseekable = s->fi.noflush = 1;
	return fuse_reply_open(s->open_req, &s->fi) != -ENOENT;
}

static void feed_changed(void *ctx)
{
	struct events_file *ef = ctx;
	struct stream *s, *next;

	DL_FOREACH_SAFE(ef->streams, s, next) {
		if (!s->is_started && events_feed_is_current(ef->feed) && !stream_start(s)) {
			stream_free(ef, s);
		} else if (s->poller && stream_fill(s, 1)) {
			fuse_lowlevel_notify_poll(s->poller);
			set_poller(s, NULL);
		}
	}
}

static void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct procfs *fs = subtree_ctx(req);
	struct stream *s;

	if (!is_events(ino)) {
		fs->events->others.open(req, ino, fi);
		return;
	}
	if ((fi->flags & O_ACCMODE) != O_RDONLY) {
		fuse_reply_err(req, EACCES);
		return;
	}
	fi->fh = ++fs->last_fh;
	s = stream_new(req, fi);
	if (s)
		s->open_req = req;
}

static void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		    struct fuse_file_info *fi)
{
	struct stream *s;
	int len;

	if (!is_events(ino)) {
		file_of(req)->others.read(req, ino, size, off, fi);
		return;
	}
	s = stream_get(req, fi);
	if (!s)
		return;
	len = stream_fill(s, size);
	if (len < 0)
		fuse_reply_err(req, -len);
	else if (fuse_reply_buf(req, (const char *)s->reader.lines.buf, (size_t)len) == 0)
		event_reader_consume(&s->reader, (size_t)len);
}

static void op_poll(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi,
		    struct fuse_pollhandle *poller)
{
	struct stream *s = NULL;

	if (is_events(ino))
		s = stream_get(req, fi);
	else
		fuse_reply_poll(req, POLLIN | POLLRDNORM | POLLOUT | POLLWRNORM);
	if (s)
		fuse_reply_poll(req, stream_fill(s, 1) ? POLLIN | POLLRDNORM : 0);
	if (s && poller)
		set_poller(s, poller);
	else if (poller)
		fuse_pollhandle_destroy(poller);
}

static void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct events_file *ef = file_of(req);
	struct stream *s;

	if (!is_events(ino)) {
		ef->others.release(req, ino, fi);
		return;
	}
	s = stream_find(ef, fi->fh);
	if (s)
		stream_free(ef, s);
	fuse_reply_err(req, 0);
}

/* A stream has no content that could be made at once: only the operations above can read it. */
void show_stream(struct show *s)
{
	show_end(s, -ESPIPE);
}

void events_file_attach(struct events_file *ef, struct fuse_lowlevel_ops *ops)
{
	ef->others = *ops;
	ops->open = op_open;
	ops->read = op_read;
	ops->poll = op_poll;
	ops->release = op_release;
}

int events_file_new(struct procfs *fs)
{
	struct events_file *ef = calloc(1, sizeof(*ef));
	struct events_feed_conf conf = {
		.host = fs->host, .remote = fs->remote, .changed = feed_changed, .ctx = ef
	};

	if (!ef)
		return -ENOMEM;
	ef->ring.size = EVENTS_KEPT;
	ef->opens.max = OPENS_MAX;
	conf.ring = &ef->ring;
	if (events_feed_new(&conf, &ef->feed) < 0) {
		free(ef);
		return -ENOMEM;
	}
	fs->events = ef;
	return 0;
}

void events_file_free(struct events_file *ef)
{
	struct stream *s, *next;

	if (!ef)
		return;
	DL_FOREACH_SAFE(ef->streams, s, next)
		stream_free(ef, s);
	events_feed_free(ef->feed);
	shares_release(&ef->opens);
	free(ef);
}
