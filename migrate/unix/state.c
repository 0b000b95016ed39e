/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The encodings of a relay's state. An image has the version, the user, the pid of the home end and
 * the link, and then one record for each channel.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "migrate/files/private.h"
#include "migrate/net/inet_sockets.h"
#include "migrate/unix/relay.h"

enum { IMAGE_VERSION = 1, USEC_PER_S = 1000000 };

/* clang-format off */
#define RIGHTS_FIELDS(F, r) F(u32, (r).uid) F(u32, (r).gid) F(u32s, (r).groups)
#define SPEC_FIELDS(F, s) \
	F(u32, (s).kind) F(u32, (s).flags) F(u32, (s).type) F(u32, (s).access) \
	F(u32, (s).listener) F(u32, (s).process) F(u32, (s).number) F(u32, (s).mode) \
	F(u32, (s).owner) F(u32, (s).group) F(u32, (s).size) F(u32, (s).real_fd) \
	F(u64, (s).real_dev) F(u64, (s).real_ino) RIGHTS_FIELDS(F, (s).peer)
#define HELD_FIELDS(F, h) \
	F(u64, (h).dev) F(u64, (h).ino) F(u32, (h).options.flags) F(u32, (h).options.send_buffer) \
	F(u64, (h).options.receive_timeout_us) F(u64, (h).options.send_timeout_us) \
	F(bool, (h).is_idle)
#define CHANNEL_FIELDS(F, c) \
	F(u64, (c).credited) F(u64, (c).sent) F(u64, (c).credit) F(bool, (c).read_ended) \
	F(bool, (c).write_failed) F(bool, (c).got_eof) F(bool, (c).got_stop) F(bool, (c).got_close)

#define PUT(type, field) wire_put_##type(w, &(field));
#define GET(type, field) r = r ? r : wire_get_##type(rd, &(field));
/* clang-format on */

static void wire_put_bool(struct wire_writer *w, const bool *value)
{
	wire_put_u8(w, &(uint8_t){ *value });
}

static int wire_get_bool(struct wire_reader *rd, bool *ret_value)
{
	uint8_t byte;
	int r = wire_get_u8(rd, &byte);

	if (!r)
		*ret_value = byte;
	return r;
}

void spec_encode(const struct channel_spec *spec, struct wire_writer *w)
{
	const char *path = spec->path ? spec->path : "";

	SPEC_FIELDS(PUT, *spec)
	wire_put_blob(w, &(struct wire_blob){ spec->settings, sizeof(spec->settings) });
	wire_put_blob(w, &(struct wire_blob){ &spec->name, spec->name_len });
	wire_put_str(w, &path);
}

int spec_decode(struct wire_reader *rd, struct channel_spec *ret_spec)
{
	struct channel_spec spec = { 0 };
	struct wire_blob settings, name;
	const char *path;
	int r = 0;

	SPEC_FIELDS(GET, spec)
	if (r || wire_get_blob(rd, &settings) || wire_get_blob(rd, &name) ||
	    wire_get_str(rd, &path))
		return -EBADMSG;
	if (settings.len != sizeof(spec.settings) || name.len > sizeof(spec.name))
		return -EBADMSG;
	memcpy(spec.settings, settings.p, settings.len);
	if (name.len)
		memcpy(&spec.name, name.p, name.len);
	spec.name_len = name.len;
	spec.path = *path ? strdup(path) : NULL;
	if (*path && !spec.path)
		return -ENOMEM;
	*ret_spec = spec;
	return 0;
}

/* ---- options ---- */

static uint64_t timeout_of(int fd, int option)
{
	struct timeval t = { 0 };
	socklen_t len = sizeof(t);

	getsockopt(fd, SOL_SOCKET, option, &t, &len);
	return (uint64_t)t.tv_sec * USEC_PER_S + (uint64_t)t.tv_usec;
}

static void set_timeout(int fd, int option, uint64_t us)
{
	struct timeval t = { (time_t)(us / USEC_PER_S), (suseconds_t)(us % USEC_PER_S) };

	setsockopt(fd, SOL_SOCKET, option, &t, sizeof(t));
}

static uint32_t send_buffer_of(int fd)
{
	int size = inet_option_get(fd, SOL_SOCKET, SO_SNDBUF);

	return (uint32_t)MAX(size, 0);
}

void options_read(int fd, struct fd_options *ret_options)
{
	*ret_options = (struct fd_options){
		.flags = (uint32_t)fcntl(fd, F_GETFL),
		.send_buffer = send_buffer_of(fd),
		.receive_timeout_us = timeout_of(fd, SO_RCVTIMEO),
		.send_timeout_us = timeout_of(fd, SO_SNDTIMEO),
	};
}

/* On a pipe or a terminal, only the flags have an effect. */
void options_apply(int fd, const struct fd_options *o)
{
	int half = (int)(o->send_buffer / 2); /* The kernel doubles it. */

	fcntl(fd, F_SETFL, (int)o->flags & (O_NONBLOCK | O_APPEND));
	if (o->send_buffer != send_buffer_of(fd))
		setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &half, sizeof(half));
	set_timeout(fd, SO_RCVTIMEO, o->receive_timeout_us);
	set_timeout(fd, SO_SNDTIMEO, o->send_timeout_us);
}

/* ---- images ---- */

void image_begin(const struct relay_end *e, const struct link *link, struct wire_writer *w)
{
	wire_put_u32(w, &(uint32_t){ IMAGE_VERSION });
	RIGHTS_FIELDS(PUT, e->user)
	wire_put_u32(w, &(uint32_t){ (uint32_t)e->home_pid });
	link_save(link, w);
}

int image_add(const struct channel *c, const struct image_fd *held, uint64_t unread,
	      struct wire_writer *w)
{
	wire_put_u32(w, &c->id);
	spec_encode(&c->spec, w);
	HELD_FIELDS(PUT, *held)
	CHANNEL_FIELDS(PUT, *c)
	return inbox_save(&c->inbox, unread, w);
}

static int open_image(const struct relay_end *e, uint32_t home_node, int flags)
{
	char name[64];
	int fd;

	snprintf(name, sizeof(name), RELAY_IMAGE, e->id, home_node);
	fd = openat(e->request_fds[0], name, flags | O_CLOEXEC, 0600);
	return fd < 0 ? -errno : fd;
}

int image_write(const struct relay_end *e, uint32_t home_node, const struct wire_writer *w)
{
	_cleanup_close_ int fd = w->err ? w->err : open_image(e, home_node, O_WRONLY | O_CREAT);

	if (fd < 0)
		return fd;
	return write(fd, w->buf, w->len) == (ssize_t)w->len ? 0 : -ENOSPC;
}

static int read_head(struct relay_end *e, struct wire_reader *rd)
{
	uint32_t version, pid;
	int r = wire_get_u32(rd, &version);

	if (r || version != IMAGE_VERSION)
		return r ? r : -EPROTONOSUPPORT;
	RIGHTS_FIELDS(GET, e->user)
	if (r || wire_get_u32(rd, &pid))
		return -EBADMSG;
	e->home_pid = (pid_t)pid;
	return link_load(&e->link, rd);
}

static int read_channel(struct relay_end *e, struct wire_reader *rd, struct channel **ret_channel,
			struct image_fd *held)
{
	struct channel_spec spec;
	struct channel *c;
	uint32_t id;
	int r = wire_get_u32(rd, &id);

	if (!r)
		r = channel_find(e, id) ? -EBADMSG : spec_decode(rd, &spec);
	if (r)
		return r;
	c = channel_new(e, id, &spec);
	if (!c)
		return -ENOMEM;
	HELD_FIELDS(GET, *held)
	CHANNEL_FIELDS(GET, *c)
	*ret_channel = c;
	return r ? r : inbox_load(&c->inbox, rd);
}

int image_read(struct relay_end *e,
	       int (*each)(struct relay_end *e, struct channel *c, const struct image_fd *held))
{
	_cleanup_close_ int fd = open_image(e, e->peer_node, O_RDONLY);
	_cleanup_free_ char *bytes = NULL;
	ssize_t len = fd < 0 ? fd : private_load(fd, &bytes);
	struct wire_reader rd;
	int r;

	if (len < 0)
		return (int)len;
	rd = (struct wire_reader){ (uint8_t *)bytes, (uint8_t *)bytes + len };
	for (r = read_head(e, &rd); !r && rd.p < rd.end;) {
		struct image_fd held;
		struct channel *c;

		r = read_channel(e, &rd, &c, &held);
		if (!r)
			r = each(e, c, &held);
	}
	return r;
}

int request_list_read(const struct relay_end *e, struct relayed_fds *list)
{
	char *bytes = NULL;
	ssize_t len = private_load(e->request_fds[1], &bytes);

	if (len < 0)
		return (int)len;
	*list = (struct relayed_fds){ (void *)bytes, (size_t)len / sizeof(*list->v) };
	return 0;
}

int request_list_write(const struct relay_end *e, const struct relayed_fds *list)
{
	size_t len = list->nr * sizeof(*list->v);

	return pwrite(e->request_fds[1], list->v, len, 0) == (ssize_t)len ? 0 : -ENOSPC;
}
