/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Nothing reports a listen(2), so home binds and listens while the job is still in bind(2). It
 * accepts clients once the job's socket listens too. From then on that socket is the stand-in of an
 * ordinary listener.
 *
 * cfs-home waits for the answer, so the job end must not use the job's files meanwhile.
 */
#include "migrate/unix/bind.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/text_file.h"
#include "migrate/files/homefs/proxy_request.h"
#include "migrate/process/held.h"
#include "migrate/process/unix_diag.h"
#include "migrate/unix/privilege.h"

enum {
	EAGER_MS = 2000, /* after a bind(2), the listen(2) is looked for in each round */
	BIND_MS = 20000, /* after that, the bind(2) has failed */
};

/* The body is NUMBER, and then SPEC unless that is NULL. */
static void put_spec(struct relay_end *e, enum frame_type type, uint32_t channel, int number,
		     const struct channel_spec *spec)
{
	struct wire_writer w = { 0 };

	wire_put_u32(&w, &(uint32_t){ (uint32_t)number });
	if (spec)
		spec_encode(spec, &w);
	if (!w.err)
		relay_put(e, type, channel, w.buf, w.len);
	wire_writer_release(&w);
}

static int get_spec(struct link_frame *f, int *ret_number, struct channel_spec *ret_spec)
{
	uint32_t number;

	if (wire_get_u32(&f->body, &number))
		return -EBADMSG;
	*ret_number = (int)number;
	return spec_decode(&f->body, ret_spec);
}

/* ---- home ---- */

static int listen_for_job(struct relay_end *e, struct channel *c)
{
	struct stat file;
	int r = c->spec.path && c->spec.path[0] == '/' ? reopen_listen(e, c) : -EBADMSG;

	if (r || fstat(c->file, &file))
		return r ? r : -errno;
	c->spec.mode = file.st_mode & ACCESSPERMS;
	c->spec.owner = file.st_uid;
	c->spec.group = file.st_gid;
	reopen_prepare(c);
	return 0;
}

static void take_bind(struct relay_end *e, struct link_frame *f)
{
	struct channel_spec spec;
	int unused, r = channel_find(e, f->channel) ? -EBADMSG : get_spec(f, &unused, &spec);
	struct channel *c = r ? NULL : channel_new(e, f->channel, &spec);

	r = c ? listen_for_job(e, c) : r ? r : -ENOMEM;
	put_spec(e, FRAME_BOUND, f->channel, r ? r : getpid(), r ? NULL : &c->spec);
	if (c && r) {
		home_end_remove_file(c);
		c->is_dead = true;
	}
}

static bool leads_to(const char *path, const struct stat *file)
{
	struct stat st;

	return !lstat(path, &st) && st.st_dev == file->st_dev && st.st_ino == file->st_ino;
}

/* A descriptor follows a rename(2). ssh links its socket in place, and removes the first name. */
static bool find_name(const struct channel *c, const struct stat *file, char ret_path[PATH_MAX])
{
	_cleanup_dir_ DIR *dir = NULL;
	char *base;

	text_file_read_link(FD_PATH(c->file), ret_path, PATH_MAX);
	base = strrchr(ret_path, '/');
	if (!base || leads_to(ret_path, file))
		return base;
	*++base = 0;
	dir = opendir(ret_path);
	DIR_FOREACH(dir, entry) {
		snprintf(base, PATH_MAX - (size_t)(base - ret_path), "%s", entry->d_name);
		if (entry->d_ino == file->st_ino && leads_to(ret_path, file))
			return true;
	}
	return false;
}

void bind_follow_files(struct relay_end *e)
{
	FOREACH_CHANNEL(e, c) {
		char path[PATH_MAX], *copy;
		struct stat file;

		if (!(c->spec.flags & CHANNEL_BOUND_AWAY) || c->is_dead || fstat(c->file, &file) ||
		    !file.st_nlink || leads_to(c->spec.path, &file) || !find_name(c, &file, path))
			continue;
		copy = strdup(path);
		if (!copy)
			continue;
		free(c->spec.path);
		c->spec.path = copy;
		c->spec.dirs.list.n = 0;
		reopen_prepare(c);
		put_spec(e, FRAME_RENAMED, c->id, 0, &c->spec);
	}
}

static void take_listens(const struct relay_end *e, struct link_frame *f)
{
	struct channel *c = channel_find(e, f->channel);

	if (!c || wire_get_u32(&f->body, &c->spec.number))
		return;
	c->spec.flags &= ~(uint32_t)CHANNEL_EARLY;
	if (c->fd >= 0)
		listen(c->fd, (int)c->spec.number);
}

/* ---- the job end ---- */

void bind_cancel(struct relay_end *e)
{
	if (!e->binding)
		return;
	relay_put(e, FRAME_UNLINKED, e->binding, NULL, 0);
	relay_put(e, FRAME_CLOSE, e->binding, NULL, 0);
	e->binding = 0;
}

/* cfs-home asks again if it has lost the answer. */
static bool is_bound(const struct relay_end *e, const struct proxy_request *request)
{
	FOREACH_CHANNEL(e, c)
		if (c->given >= 0 && c->given_ino == request->bind.ino && !c->is_dead)
			return true;
	return false;
}

void bind_ask(struct relay_end *e, const struct proxy_request *request)
{
	struct channel_spec spec = { CHANNEL_LISTENER,
				     CHANNEL_BOUND_AWAY | CHANNEL_EARLY,
				     .type = request->type,
				     .access = O_RDWR,
				     .number = SOMAXCONN,
				     .mode = request->bind.mode,
				     .path = (char *)(uintptr_t)request->path };
	struct unix_sock sock;

	if (is_bound(e, request)) {
		relay_reply(e, 0, NULL, 0);
		return;
	}
	/* It is in a network namespace that the job has made, where its state cannot be seen. */
	if (unix_sock_read(request->bind.ino, &sock)) {
		relay_reply(e, -ENETUNREACH, NULL, 0);
		return;
	}
	privilege_raise();
	if (plan_relay_signals_clients(request->bind.pid))
		spec.flags |= CHANNEL_SIGNALS;
	privilege_drop(e);
	e->binding = channel_next_of_job(e);
	put_spec(e, FRAME_BIND, e->binding, 0, &spec);
}

/* The socket is kept in c->given until it has its name. */
static int take_socket(struct relay_end *e, struct channel *c)
{
	struct stat st;

	privilege_raise();
	c->given = held_dup(&(struct held){ .pid = e->binder.pid, .fd = e->binder.fd });
	privilege_drop(e);
	if (c->given < 0 || fstat(c->given, &st) || st.st_ino != e->binder.ino)
		return -EBADF;
	c->given_dev = st.st_dev;
	c->given_ino = st.st_ino;
	c->seen_owner = c->spec.owner;
	c->seen_group = c->spec.group;
	c->bound_ms = e->now_ms;
	return 0;
}

static void take_bound(struct relay_end *e, struct link_frame *f)
{
	struct channel_spec spec;
	struct channel *c;
	int pid = 0, r;

	if (f->channel != e->binding || e->request.op != RELAY_PROXY)
		return;
	r = get_spec(f, &pid, &spec);
	c = r ? NULL : channel_new(e, f->channel, &spec);
	r = c ? take_socket(e, c) : pid < 0 ? pid : r ? r : -ENOMEM;
	if (c)
		c->is_dead = r != 0;
	if (r)
		bind_cancel(e);
	else
		e->home_pid = pid;
	e->binding = 0;
	relay_reply(e, r, NULL, 0);
}

/* False: the job is still in bind(2). */
static bool take_name(struct relay_end *e, struct channel *c)
{
	socklen_t len = sizeof(c->spec.name);

	if (getsockname(c->given, (struct sockaddr *)&c->spec.name, &len) ||
	    len <= sizeof(sa_family_t))
		return false;
	c->spec.name_len = len < sizeof(c->spec.name) ? len : sizeof(c->spec.name);
	privilege_raise();
	c->file = unix_sock_open_file(c->given);
	fchmod(c->given, RELAYED_MARK | ACCESSPERMS);
	privilege_drop(e);
	close(TAKE_FD(c->given));
	return true;
}

void bind_look(struct relay_end *e, struct channel *c)
{
	struct unix_sock sock;
	uint8_t backlog[4];

	e->look_soon |= e->now_ms < c->bound_ms + EAGER_MS;
	if (c->given >= 0 && !take_name(e, c)) {
		if (e->now_ms < c->bound_ms + BIND_MS)
			return;
		relay_put(e, FRAME_UNLINKED, c->id, NULL, 0);
		channel_close(e, c);
	} else if (c->file < 0 || unix_sock_read(c->given_ino, &sock) || sock.connected) {
		channel_close(e, c); /* A client may have a name too. */
	} else if (sock.listens) {
		c->spec.flags &= ~(uint32_t)CHANNEL_EARLY;
		c->spec.number = sock.backlog;
		put_le32(backlog, sock.backlog);
		relay_put(e, FRAME_LISTENS, c->id, backlog, sizeof(backlog));
	}
}

/* The next stand-in is bound at the new name, so that the job can remove its file. */
static void take_renamed(const struct relay_end *e, struct link_frame *f)
{
	struct channel *c = channel_find(e, f->channel);
	struct channel_spec spec;
	int unused;

	if (!c || c->changes.is_mounted || get_spec(f, &unused, &spec) || !spec.path)
		return;
	free(c->spec.path);
	c->spec.path = spec.path;
	c->spec.dirs = spec.dirs;
	if (strlen(spec.path) >= sizeof(c->spec.name.sun_path))
		return;
	strncpy(c->spec.name.sun_path, spec.path, sizeof(c->spec.name.sun_path) - 1);
	c->spec.name_len = (uint32_t)(sizeof(sa_family_t) + strlen(spec.path) + 1);
}

bool bind_take_frame(struct relay_end *e, struct link_frame *f)
{
	if (e->is_home && f->type == FRAME_BIND)
		take_bind(e, f);
	else if (e->is_home && f->type == FRAME_LISTENS)
		take_listens(e, f);
	else if (!e->is_home && f->type == FRAME_BOUND)
		take_bound(e, f);
	else if (!e->is_home && f->type == FRAME_RENAMED)
		take_renamed(e, f);
	else
		return false;
	return true;
}
