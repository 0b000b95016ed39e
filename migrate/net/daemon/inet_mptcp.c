/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/daemon/inet_mptcp.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "migrate/dump/image_edit.h"
#include "migrate/images.pb-c.h"
#include "migrate/net/inet_lock.h"

enum { CRIU_INET_SOCKET = 4 }; /* its type of file */

struct replacement {
	const struct inet_socket *socket;
	int fd;
	char name[INET_MPTCP_NAME_MAX];
	uint32_t id; /* CRIU's for the file; 0: not found yet */
};

int inet_mptcp_name(int fd, char ret_name[INET_MPTCP_NAME_MAX])
{
	struct stat st;

	if (fstat(fd, &st))
		return -errno;
	snprintf(ret_name, INET_MPTCP_NAME_MAX, "fd[%" PRIx64 ":%" PRIx64 "]", (uint64_t)st.st_dev,
		 (uint64_t)st.st_ino);
	return 0;
}

/* MPTCP can neither read nor set some options of TCP. These have their default, which 0 means. */
static uint32_t option(int fd, int level, int name)
{
	int value = inet_option_get(fd, level, name);

	return value < 0 ? 0 : (uint32_t)value;
}

#define SET(entry, field, level, name) \
	((entry)->field = (typeof((entry)->field))option(fd, level, name), \
	 (entry)->has_##field = (entry)->field != 0)

static void read_timeout(int fd, int name, uint64_t *ret_s, uint64_t *ret_us)
{
	struct timeval timeout = { 0 };
	socklen_t len = sizeof(timeout);

	getsockopt(fd, SOL_SOCKET, name, &timeout, &len);
	*ret_s = (uint64_t)timeout.tv_sec;
	*ret_us = (uint64_t)timeout.tv_usec;
}

/* The options that CRIU carries for a TCP listener. inet_options.c has the others. */
static void read_options(int fd, InetSkEntry *e)
{
	struct linger linger = { 0 };
	socklen_t len = sizeof(linger);
	SkOptsEntry *o = e->opts;

	o->so_sndbuf = option(fd, SOL_SOCKET, SO_SNDBUF);
	o->so_rcvbuf = option(fd, SOL_SOCKET, SO_RCVBUF);
	o->so_buf_lock = option(fd, SOL_SOCKET, SO_BUF_LOCK);
	o->has_so_buf_lock = inet_option_get(fd, SOL_SOCKET, SO_BUF_LOCK) >= 0;
	read_timeout(fd, SO_SNDTIMEO, &o->so_snd_tmo_sec, &o->so_snd_tmo_usec);
	read_timeout(fd, SO_RCVTIMEO, &o->so_rcv_tmo_sec, &o->so_rcv_tmo_usec);
	getsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, &len);
	o->has_so_linger = linger.l_onoff;
	o->so_linger = (uint32_t)linger.l_linger;
	SET(o, reuseaddr, SOL_SOCKET, SO_REUSEADDR);
	SET(o, so_reuseport, SOL_SOCKET, SO_REUSEPORT);
	SET(o, so_rcvlowat, SOL_SOCKET, SO_RCVLOWAT);
	SET(o, so_keepalive, SOL_SOCKET, SO_KEEPALIVE);
	SET(e->ip_opts, freebind, IPPROTO_IP, IP_FREEBIND);
	SET(e->tcp_opts, cork, IPPROTO_TCP, TCP_CORK);
	SET(e->tcp_opts, nodelay, IPPROTO_TCP, TCP_NODELAY);
	SET(e->tcp_opts, keepcnt, IPPROTO_TCP, TCP_KEEPCNT);
	SET(e->tcp_opts, keepidle, IPPROTO_TCP, TCP_KEEPIDLE);
	SET(e->tcp_opts, keepintvl, IPPROTO_TCP, TCP_KEEPINTVL);
	if (e->family == AF_INET6)
		SET(e, v6only, IPPROTO_IPV6, IPV6_V6ONLY);
}

/* TCP_INFO has a listener's backlog in the place of another number. */
static int read_backlog(int fd, uint32_t *ret_backlog)
{
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len))
		return -errno;
	*ret_backlog = info.tcpi_sacked;
	return 0;
}

/* FILE owns the result, as if it had been read from the image. */
static int set_socket(FileEntry *file, const InetSkEntry *e)
{
	const size_t len = inet_sk_entry__get_packed_size(e);
	_cleanup_free_ uint8_t *bytes = malloc(len);

	if (bytes)
		file->isk = inet_sk_entry__unpack(NULL, inet_sk_entry__pack(e, bytes), bytes);
	if (!file->isk)
		return -ENOMEM;
	reg_file_entry__free_unpacked(TAKE_PTR(file->reg), NULL);
	file->type = CRIU_INET_SOCKET;
	return 0;
}

static int replace(const struct replacement *c, FileEntry *file)
{
	const struct inet_end *local = &c->socket->key.local;
	uint32_t address[4] = { 0 }, no_peer[4] = { 0 };
	uint64_t filter[INET_LOCK_ALL_LEN];
	TcpOptsEntry tcp = TCP_OPTS_ENTRY__INIT;
	SkOptsEntry options = SK_OPTS_ENTRY__INIT;
	IpOptsEntry ip = IP_OPTS_ENTRY__INIT;
	InetSkEntry e = INET_SK_ENTRY__INIT;

	e.id = file->id;
	e.ino = c->socket->inode;
	e.family = option(c->fd, SOL_SOCKET, SO_DOMAIN);
	e.type = SOCK_STREAM;
	e.proto = IPPROTO_TCP;
	e.state = TCP_LISTEN;
	e.flags = file->reg->flags;
	e.fown = file->reg->fown;
	e.src_port = local->port;
	e.n_src_addr = e.n_dst_addr = e.family == AF_INET ? 1 : 4;
	e.src_addr = memcpy(address, e.family == AF_INET ? inet_end_bytes(local) : local->address,
			    e.n_src_addr * sizeof(*address));
	e.dst_addr = no_peer;
	e.opts = &options;
	e.ip_opts = &ip;
	e.tcp_opts = &tcp;
	read_options(c->fd, &e);
	for (size_t i = 0; i < INET_LOCK_ALL_LEN; i++) /* It has no jumps. */
		filter[i] = (uint64_t)inet_lock_all[i].code << 48 | inet_lock_all[i].k;
	options.so_filter = filter;
	options.n_so_filter = INET_LOCK_ALL_LEN;
	return read_backlog(c->fd, &e.backlog) ?: set_socket(file, &e);
}

static int edit_file(void *ctx, ProtobufCMessage *msg)
{
	struct replacement *c = ctx;
	FileEntry *file = (FileEntry *)msg;

	if (!file->reg || !file->reg->ext || file->reg->name[0] != '/' ||
	    strcmp(file->reg->name + 1, c->name) != 0)
		return 0;
	c->id = file->id;
	return replace(c, file) ?: 1;
}

static int edit_descriptor(void *ctx, ProtobufCMessage *msg)
{
	const struct replacement *c = ctx;
	FdinfoEntry *descriptor = (FdinfoEntry *)msg;

	if (descriptor->id != c->id)
		return 0;
	descriptor->type = CRIU_INET_SOCKET;
	return 1;
}

int inet_mptcp_replace(const char *images, const struct inet_socket *socket, int fd)
{
	static const char prefix[] = "fdinfo-";
	struct replacement c = { .socket = socket, .fd = fd };
	_cleanup_dir_ DIR *d = opendir(images);
	int r = d ? inet_mptcp_name(fd, c.name) : -errno;

	r = r ? r : image_edit(images, "files.img", &file_entry__descriptor, edit_file, &c);
	if (!r && !c.id)
		return -ENOENT;
	DIR_FOREACH(d, e)
		if (!r && !strncmp(e->d_name, prefix, strlen(prefix)))
			r = image_edit(images, e->d_name, &fdinfo_entry__descriptor,
				       edit_descriptor, &c);
	return r;
}
