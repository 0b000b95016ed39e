/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/plan_relay.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <termios.h>

#include "common/array.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/plan/depends.h"
#include "migrate/plan/plan.h"

#ifndef SO_PASSPIDFD
#define SO_PASSPIDFD 76 /* Linux 6.5 */
#endif
#ifndef SO_PASSRIGHTS
#define SO_PASSRIGHTS 83 /* Linux 6.16 */
#endif

bool plan_is_relay(pid_t pid)
{
	return tree_runs(pid, "cfs-unix");
}

/* The job end has made the stand-in or its peer, and its last argument is that node. */
uint32_t plan_relay_node(int sock)
{
	socklen_t len = sizeof(struct ucred);
	struct ucred maker;
	const char *last;
	char args[257];
	size_t n;

	if (getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &maker, &len) || !plan_is_relay(maker.pid))
		return 0;
	n = text_file_read(PROC_PATH("%d/cmdline", maker.pid), args, sizeof(args));
	last = n && !args[n - 1] ? memrchr(args, 0, n - 1) : NULL;
	return last ? (uint32_t)strtoul(last + 1, NULL, 10) : 0;
}

bool plan_relay_is_bound_away(int sock)
{
	struct stat st;

	return !fstat(sock, &st) && st.st_mode & RELAYED_MARK;
}

/* A client of screen names its pid. The server checks that it exists, and signals it to detach. */
bool plan_relay_signals_clients(pid_t pid)
{
	return tree_runs(pid, "screen");
}

/* ---- which descriptors ---- */

static bool is_stand_in(const struct held *h)
{
	return h->mode & RELAYED_MARK && (held_is_slave(h) || !strncmp(h->link, "pipe:[", 6));
}

static struct relayed_fd *find(const struct relayed_fds *list, const struct held *h)
{
	for (size_t i = 0; i < list->nr; i++)
		if (list->v[i].ino == h->ino && list->v[i].dev == h->dev)
			return &list->v[i];
	return NULL;
}

/* SK is NULL unless H is a socket. */
static int add(struct relayed_fds *list, const struct held *h, const struct unix_sock *sk)
{
	struct relayed_fd *f = find(list, h);

	if (!f) {
		if (ARRAY_RESERVE(list->v, list->nr + 1))
			return -ENOMEM;
		f = &list->v[list->nr++];
		*f = (struct relayed_fd){
			.dev = h->dev, .ino = h->ino, .pid = h->pid, .fd = h->fd
		};
	}
	if (!sk) {
		f->kind = held_is_slave(h) ? RELAYED_TERMINAL : RELAYED_PIPE;
		return 0;
	}
	f->kind = sk->listens ? RELAYED_LISTENER : RELAYED_CONNECTION;
	f->peer = sk->peer;
	f->backlog = sk->backlog;
	f->is_stdio |= !sk->listens && h->fd <= STDERR_FILENO;
	f->signals_clients |= sk->listens && plan_relay_signals_clients(h->pid);
	return 0;
}

static bool needs_relay(const struct objects *o, const struct unix_sock *sk)
{
	if (sk->listens)
		return true;
	if (sk->peer && objects_have_socket(o, sk->peer))
		return false;
	if (sk->type == SOCK_DGRAM)
		return sk->peer && !sk->named;
	/* Without a peer it waits to be accepted. CRIU itself restores one whose peer is closed. */
	return sk->peer || (sk->connected && !sk->shut_down);
}

static int list_sockets(const struct objects *o, struct relayed_fds *list)
{
	struct unix_socks u = { 0 };
	int r = objects_read_sockets(o, &u);

	for (size_t i = 0; i < o->nr && !r; i++) {
		const struct held *h = &o->v[i]->h;
		const struct unix_sock *sk = held_is_socket(h) ? unix_socks_find(&u, h->ino) : NULL;

		if (sk && needs_relay(o, sk))
			r = add(list, h, sk);
	}
	unix_socks_release(&u);
	return r;
}

static bool holds_master(const struct objects *o, const struct held *slave)
{
	for (size_t i = 0; i < o->nr; i++)
		if (held_is_master(&o->v[i]->h) && o->v[i]->h.pty == minor(slave->rdev))
			return slave->dev == held_devpts(slave->pid);
	return false;
}

/* Is the terminal H at a standard stream in the tree? */
static bool is_stdio(const struct objects *o, const struct held *h)
{
	for (size_t i = 0; i < o->nr; i++)
		if (o->v[i]->h.ino == h->ino && o->v[i]->h.dev == h->dev &&
		    o->v[i]->h.fd <= STDERR_FILENO)
			return true;
	return false;
}

static bool listens(const struct relayed_fds *list, pid_t pid)
{
	for (size_t i = 0; i < list->nr; i++)
		if (list->v[i].pid == pid && list->v[i].kind == RELAYED_LISTENER)
			return true;
	return false;
}

/* The terminal of an attached client: the server has made it raw, and is not in its session. */
static bool is_client_terminal(const struct objects *o, const struct held *h, pid_t root)
{
	_cleanup_close_ int fd = -1;
	struct termios settings;

	if (is_stdio(o, h) || holds_master(o, h))
		return false;
	if (h->rdev == tree_terminal(h->pid) || h->rdev == tree_terminal(root))
		return false;
	fd = held_dup(h);
	return !tcgetattr(fd, &settings) && !(settings.c_lflag & ICANON);
}

static int list_objects(const struct objects *o, pid_t root, struct relayed_fds *list)
{
	int r = list_sockets(o, list);

	for (size_t i = 0; i < o->nr && !r; i++) {
		const struct held *h = &o->v[i]->h;

		if (is_stand_in(h) ||
		    (held_is_slave(h) && listens(list, h->pid) && is_client_terminal(o, h, root)))
			r = add(list, h, NULL);
	}
	return r;
}

static int collect(void *objects, const struct held *h)
{
	if (!held_is_socket(h) && !is_stand_in(h) && !held_is_slave(h) && !held_is_master(h))
		return 0;
	return objects_add(objects, "", 0, h) ? 0 : -ENOMEM;
}

int plan_relay_list(const struct tree *tree, struct relayed_fds *list)
{
	struct objects o = { 0 };
	int r = 0;

	for (size_t i = 0; i < tree->nr && !r; i++)
		r = held_fds(tree->procs[i].pid, collect, &o);
	if (!r)
		r = list_objects(&o, tree->procs[0].pid, list);
	objects_release(&o);
	return r;
}

/* ---- what a relay cannot do ---- */

static bool has_queued_fds(const struct held *h)
{
	return text_file_number(PROC_PATH("%d/fdinfo/%d", h->pid, h->fd), "scm_fds:", 10);
}

/* A stand-in would not have them. */
static const char *lost_option(int fd)
{
	static const struct {
		int name, usual;
		const char *reason;
	} options[] = {
		{ SO_PASSCRED, 0, "asks for the sender of each message (SO_PASSCRED)" },
		{ SO_PASSPIDFD, 0, "asks for the sender of each message (SO_PASSPIDFD)" },
		{ SO_PASSSEC, 0, "asks for the sender of each message (SO_PASSSEC)" },
		{ SO_PASSRIGHTS, 1, "rejects passed descriptors (SO_PASSRIGHTS)" },
		{ SO_TIMESTAMP, 0, "asks for the time of each message (SO_TIMESTAMP)" },
		{ SO_TIMESTAMPNS, 0, "asks for the time of each message (SO_TIMESTAMPNS)" },
		{ SO_PEEK_OFF, -1, "peeks at an offset (SO_PEEK_OFF)" },
		{ SO_RCVLOWAT, 1, "has a minimum size for reads (SO_RCVLOWAT)" },
	};

	for (size_t i = 0; i < ARRAY_LEN(options); i++) {
		socklen_t len = sizeof(int);
		int value;

		if (!getsockopt(fd, SOL_SOCKET, options[i].name, &value, &len) &&
		    value != options[i].usual)
			return options[i].reason;
	}
	return NULL;
}

/* What keeps the socket FD from being relayed, or NULL. */
static const char *obstacle(const struct held *h, int fd, const struct plan_conf *conf)
{
	const char *option = lost_option(fd);

	if (h->flags & O_ASYNC)
		return "uses signal-driven I/O (O_ASYNC)";
	if (option)
		return option;
	/* Those that come while the tree is stopped are relayed, as if they had come later. */
	return !conf->tracer && has_queued_fds(h) ? "has descriptors waiting in its queue" : NULL;
}

static void add_dependency(const struct plan_conf *conf, const struct relayed_fd *f, int fd)
{
	uint32_t node = plan_relay_node(fd);
	struct sockaddr_storage room = { 0 };
	struct sockaddr_un *name = (struct sockaddr_un *)&room;
	socklen_t len = sizeof(room);

	if (getsockname(fd, (struct sockaddr *)name, &len) || len <= sizeof(sa_family_t)) {
		len = sizeof(room);
		getpeername(fd, (struct sockaddr *)name, &len);
	}
	if (len > sizeof(sa_family_t) && !name->sun_path[0])
		name->sun_path[0] = '@';
	if (!node)
		node = f->kind == RELAYED_LISTENER && plan_relay_is_bound_away(fd) ? DEPENDS_HOME :
										     conf->node;
	depends_add(conf->depends, "unix-socket", node, "%s %s",
		    name->sun_path[0] ? name->sun_path : "unnamed",
		    f->kind == RELAYED_LISTENER ? "listening" : "connected");
}

static void check_socket(struct object *o, const struct relayed_fd *f, const struct plan_conf *conf,
			 struct reasons *reasons)
{
	_cleanup_close_ int fd = held_dup(&o->h);
	const char *why = obstacle(&o->h, fd, conf);

	if (why)
		reasons_add(reasons, "ext-unix-socket fd %d of %d %s", o->h.fd, o->h.pid, why);
	else if (conf->depends)
		add_dependency(conf, f, fd);
	o->is_relayed = true;
	if (why || f->is_stdio)
		o->by = 0;
}

int objects_check_relayed(struct objects *o, const struct plan_conf *conf, pid_t root,
			  struct reasons *reasons)
{
	struct relayed_fds list = { 0 };
	int r = list_objects(o, root, &list);
	size_t kept = 0;

	for (size_t i = 0; i < o->nr; i++) {
		struct object *object = o->v[i];
		const struct held *h = &object->h;
		const struct relayed_fd *f = find(&list, h);

		if (f && held_is_socket(h))
			check_socket(object, f, conf, reasons);
		else if (f && !is_stand_in(h) && plan_relay_signals_clients(h->pid))
			reasons_add(reasons, "attached fd %d of %d %s", h->fd, h->pid, h->link);
		if (f && !held_is_socket(h))
			free(object);
		else
			o->v[kept++] = object;
	}
	o->nr = kept;
	if (list.nr > RELAYED_MAX)
		reasons_add(reasons,
			    "ext-unix-socket of %d: %zu sockets are more than the limit of %d",
			    root, list.nr, RELAYED_MAX);
	free(list.v);
	return r;
}
