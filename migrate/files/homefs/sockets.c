/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/homefs/sockets.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/mounts.h"
#include "common/unix.h"
#include "migrate/files/homefs/proxy_request.h"
#include "migrate/net/inet_sockets.h"
#include "migrate/process/held.h"
#include "migrate/process/tell_user.h"
#include "migrate/process/tree.h"
#include "migrate/process/unix_diag.h"

#define LINK_INO UINT64_MAX

enum { SLEEP_TRIES = 1000, ASK_TRIES = 200, ASK_PAUSE_US = 50000 };

bool sockets_is_link(const struct node *n)
{
	return n->ino == LINK_INO && !n->path && n->target;
}

/* The call shows only once the thread has gone to sleep. */
static struct thread_call call_of(pid_t thread)
{
	struct thread_call call = tree_thread_call(thread, thread);

	for (int i = 0; call.nr < 0 && i < SLEEP_TRIES && !tree_has_ended(thread); i++) {
		usleep(1000);
		call = tree_thread_call(thread, thread);
	}
	return call;
}

/* The type of the socket that THREAD is connecting or sending from; 0: it does something else. */
static int type_in_use(pid_t thread)
{
	const struct thread_call call = call_of(thread);
	_cleanup_close_ int sock = -1;
	int type;

	if (call.nr != SYS_connect && call.nr != SYS_sendto && call.nr != SYS_sendmsg &&
	    call.nr != SYS_sendmmsg)
		return 0;
	sock = held_dup(&(struct held){ .pid = tree_process_of(thread), .fd = (int)call.args[0] });
	type = inet_option_get(sock, SOL_SOCKET, SO_TYPE);
	return type < 0 ? 0 : type;
}

/* The stand-in of the job's own listener. A link in its place would remove that mount. */
static bool is_covered(pid_t thread, const char *path)
{
	_cleanup_mounts_ struct mounts m = { 0 };

	return !mounts_read(&m, thread) && mounts_at(&m, path);
}

/* -EBUSY: cfs-migrated is starting, or the relay has another request or has just ended. */
static int ask_once(const struct proxy_request *request, struct proxy_reply *reply)
{
	_cleanup_close_ int sock = unix_connect(SOCK_SEQPACKET, "/run/cfs/" PROXY_SOCKET);

	if (sock < 0)
		return sock == -ECONNREFUSED ? -EBUSY : -ENOSYS;
	if (send(sock, request, sizeof(*request), MSG_NOSIGNAL) < 0 ||
	    recv(sock, reply, sizeof(*reply), 0) != sizeof(*reply))
		return -EBUSY;
	return reply->status == -ECONNRESET ? -EBUSY : reply->status;
}

static int ask(const struct proxy_request *request, struct proxy_reply *reply)
{
	int r = ask_once(request, reply);

	for (int i = 0; r == -EBUSY && i < ASK_TRIES; i++) {
		usleep(ASK_PAUSE_US);
		r = ask_once(request, reply);
	}
	return r;
}

/* In /tmp the kernel follows a link only for its owner. The node ends when it is forgotten. */
static int replace_by_link(struct homefs *fs, struct node **node, const char *target)
{
	_cleanup_free_ struct node *link = calloc(1, sizeof(*link));

	if (!link || !(link->target = strdup(target)))
		return -ENOMEM;
	link->ino = LINK_INO;
	link->copy.fd = -1;
	link->attr = (struct wire_hattr){ .mode = S_IFLNK | ACCESSPERMS,
					  .nlink = 1,
					  .uid = fs->request.uid,
					  .size = strlen(target) };
	DL_APPEND(fs->nodes, link);
	node_put(fs, *node);
	*node = TAKE_PTR(link);
	return 0;
}

static const char *explain(int error)
{
	return error == -EPROTONOSUPPORT ? "it takes datagrams" :
	       error == -ENOSYS		 ? "a node runs an older version of CFS" :
					   strerror(-error);
}

/* One connect(2) can look its name up twice, and programs try again. */
static bool is_news(const char *path)
{
	static char told[PATH_MAX];

	if (!strcmp(told, path))
		return false;
	snprintf(told, sizeof(told), "%s", path);
	return true;
}

/* The socket is closed, or has left with the job, while a daemon of that job stays. */
static bool is_unbound(const struct node *n, pid_t thread)
{
	struct unix_socks all = { 0 };
	bool is_gone;

	if (!n->bound_ino || unix_sock_read(n->bound_ino, &(struct unix_sock){ 0 }) != -ENOENT)
		return false;
	is_gone = !unix_socks_read(&all, thread) && !unix_socks_find(&all, n->bound_ino);
	unix_socks_release(&all);
	return is_gone;
}

int sockets_redirect(struct homefs *fs, struct node **node)
{
	const pid_t thread = fs->request.pid;
	struct proxy_request request;
	struct proxy_reply reply;
	int r;

	if (!S_ISSOCK((*node)->attr.mode) || !(*node)->path || fs->is_restoring || fs->is_offline ||
	    callers_is_outsider(fs))
		return 0;
	if ((*node)->is_bound && !is_unbound(*node, thread))
		return 0;
	request = (struct proxy_request){ fs->job, fs->origin->node,
					  .type = (uint32_t)type_in_use(thread),
					  .bind.ino = (*node)->bound_ino };
	snprintf(request.path, sizeof(request.path), "/%s", (*node)->path);
	if (!request.type || is_covered(thread, request.path) || rights_of(thread, &request.user))
		return 0;
	r = request.type == SOCK_DGRAM ? -EPROTONOSUPPORT : ask(&request, &reply);
	if (!r)
		return replace_by_link(fs, node, reply.path);
	if (r == -EACCES) {
		node_put(fs, *node);
		*node = NULL;
		return r;
	}
	if (r != -ECONNREFUSED && r != -ENOENT && r != -EPROTOTYPE && is_news(request.path))
		tell_user("home", tree_process_of(thread),
			  "the process cannot reach the socket %s of its home node (%s): move it "
			  "home",
			  request.path, explain(r));
	return 0;
}

/* Completes REQUEST. False: THREAD is not binding a socket. */
static bool describe_bind(pid_t thread, struct proxy_request *request)
{
	const struct thread_call call = call_of(thread);
	const struct held fd = { .pid = tree_process_of(thread), .fd = (int)call.args[0] };
	_cleanup_close_ int sock = call.nr == SYS_bind ? held_dup(&fd) : -1;
	struct stat st;

	if (sock < 0 || fstat(sock, &st) || rights_of(thread, &request->user))
		return false;
	request->type = (uint32_t)inet_option_get(sock, SOL_SOCKET, SO_TYPE);
	request->bind.pid = fd.pid;
	request->bind.fd = fd.fd;
	request->bind.ino = st.st_ino;
	return true;
}

/*
 * In root's job the kernel asks this thread for the socket's mode whenever a relay connects to it.
 * So such a relay must never be one that this thread waits for.
 */
int sockets_make(struct homefs *fs, struct msg_home_file_req creation, struct answer *ret,
		 uint64_t *ret_ino)
{
	const struct msg_home_file_req look = { .op = FILE_STAT, .path = creation.path };
	struct proxy_request request = { fs->job, fs->origin->node,
					 .bind = { .mode = creation.mode & ACCESSPERMS,
						   .is_alone = !fs->origin->uid } };
	struct proxy_reply reply;
	int error, r;

	if (fs->is_restoring || fs->is_offline || fs->is_away || callers_is_outsider(fs) ||
	    !describe_bind(fs->request.pid, &request))
		return backend_call(fs, creation, ret);
	snprintf(request.path, sizeof(request.path), "/%s", creation.path);
	error = request.type == SOCK_DGRAM ? -EPROTONOSUPPORT : ask(&request, &reply);
	r = backend_call(fs, error ? creation : look, ret);
	if (!error && !r)
		*ret_ino = request.bind.ino;
	if (error && !r && is_news(request.path))
		tell_user("home", request.bind.pid,
			  "the processes on the home node cannot reach the new socket %s (%s): "
			  "move the process home before it binds that socket",
			  request.path, explain(error));
	return r;
}
