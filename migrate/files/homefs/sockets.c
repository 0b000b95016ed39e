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

#define LINK_INO UINT64_MAX

enum { SLEEP_TRIES = 1000, ASK_TRIES = 200, ASK_PAUSE_US = 50000 };

bool sockets_is_link(const struct node *n)
{
	return n->ino == LINK_INO && !n->path && n->target;
}

/* The type of the socket that THREAD is connecting or sending from; 0: it does something else. */
static int type_in_use(pid_t thread)
{
	struct thread_call call = tree_thread_call(thread, thread);
	_cleanup_close_ int sock = -1;
	int type;

	/* The call shows only once the thread has gone to sleep. */
	for (int i = 0; call.nr < 0 && i < SLEEP_TRIES && !tree_has_ended(thread); i++) {
		usleep(1000);
		call = tree_thread_call(thread, thread);
	}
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

/* -EBUSY: cfs-migrated is starting, or the relay has another request. */
static int ask_once(const struct proxy_request *request, struct proxy_reply *reply)
{
	_cleanup_close_ int sock = unix_connect(SOCK_SEQPACKET, "/run/cfs/" PROXY_SOCKET);

	if (sock < 0)
		return sock == -ECONNREFUSED ? -EBUSY : -ENOSYS;
	if (send(sock, request, sizeof(*request), MSG_NOSIGNAL) < 0 ||
	    recv(sock, reply, sizeof(*reply), 0) != sizeof(*reply))
		return -EBUSY;
	return reply->status;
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

/* One connect(2) can look its name up twice, and programs try again. */
static void warn_once(pid_t thread, const char *path, const char *why)
{
	static char told[PATH_MAX];

	if (!strcmp(told, path))
		return;
	snprintf(told, sizeof(told), "%s", path);
	tell_user("home", tree_process_of(thread),
		  "the process cannot reach the socket %s of its home node (%s): move it home",
		  path, why);
}

int sockets_redirect(struct homefs *fs, struct node **node)
{
	const pid_t thread = fs->request.pid;
	struct proxy_request request;
	struct proxy_reply reply;
	int r;

	if (!S_ISSOCK((*node)->attr.mode) || (*node)->is_bound || !(*node)->path ||
	    fs->is_restoring || fs->is_offline || callers_is_outsider(fs))
		return 0;
	request = (struct proxy_request){ fs->job, fs->origin->node,
					  .type = (uint32_t)type_in_use(thread) };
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
	if (r != -ECONNREFUSED && r != -ENOENT && r != -EPROTOTYPE)
		warn_once(thread, request.path,
			  r == -EPROTONOSUPPORT ? "it takes datagrams" :
			  r == -ENOSYS		? "a node runs an older version of CFS" :
						  strerror(-r));
	return 0;
}
