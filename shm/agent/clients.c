/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/agent/clients.h"

#include <linux/userfaultfd.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/unix.h"

/* The socket takes the replies to all open calls, even while the process is stopped. */
enum { CALLS_MAX = 4096, SEND_BUFFER = CALLS_MAX * 1024, FAULTS_MAX = 16 };

struct shm_client {
	struct shm_agent *agent;
	uint64_t id;
	enum { ADMITTED, ATTACHED, DETACHING } phase;
	int socket;
	struct shm_view view;
	uv_poll_t requests, faults;
	unsigned nr_handles, nr_calls;
	struct shm_client *prev, *next;
};

static void on_handle_closed(uv_handle_t *handle)
{
	struct shm_client *c = handle->data;

	if (!--c->nr_handles)
		free(c);
}

static void watch(struct shm_client *c, uv_poll_t *poll, int fd, uv_poll_cb on_readable)
{
	shm_segment_require(&c->agent->segment, uv_poll_init(&c->agent->loop, poll, fd),
			    "watch a process");
	poll->data = c;
	c->nr_handles++;
	uv_poll_start(poll, UV_READABLE, on_readable);
}

static void client_free(struct shm_client *c)
{
	DL_DELETE(c->agent->clients, c);
	uv_close((uv_handle_t *)&c->requests, on_handle_closed);
	close(c->socket);
}

/* If the process has gone, its socket reports that next. */
static void reply(const struct shm_client *c, uint64_t tag, int status, uint32_t deaths)
{
	struct shm_reply packet = { .tag = tag, .status = status, .deaths = deaths };

	unix_send_fds(c->socket, &packet, sizeof(packet), NULL, 0);
}

static void call(struct shm_client *c, const struct shm_request *request)
{
	c->nr_calls++;
	shm_segment_require(&c->agent->segment, shm_member_call(c->agent->member, c->id, request),
			    "queue a call");
}

static void detach(struct shm_client *c, uint64_t tag, bool has_died)
{
	c->phase = DETACHING;
	shm_memory_remove_view(&c->agent->memory, &c->view);
	uv_poll_stop(&c->requests);
	uv_close((uv_handle_t *)&c->faults, on_handle_closed);
	close(c->view.uffd);
	call(c, &(struct shm_request){ .tag = tag, .op = SHM_OP_DETACH, .argument = has_died });
}

static int serve_fault(struct shm_client *c, const struct uffd_msg *msg)
{
	uint64_t page = (msg->arg.pagefault.address - c->view.address) / SHM_PAGE;
	bool is_write = msg->arg.pagefault.flags & UFFD_PAGEFAULT_FLAG_WRITE;
	struct shm_agent *a = c->agent;

	if (msg->event != UFFD_EVENT_PAGEFAULT || page >= a->memory.nr_pages)
		return -EFAULT;
	if (is_write && !a->segment.is_writable)
		return -EACCES;
	if (!shm_member_fault(a->member, (uint32_t)page, is_write ? SHM_WRITE : SHM_READ))
		return 0;
	return shm_memory_wake(&a->memory, &c->view, (uint32_t)page);
}

static void on_faults(uv_poll_t *poll, int status, int events)
{
	struct shm_client *c = poll->data;
	struct uffd_msg faults[FAULTS_MAX];
	ssize_t len = status ? 0 : read(c->view.uffd, faults, sizeof(faults));

	(void)events;
	for (ssize_t i = 0; !status && i < len / (ssize_t)sizeof(*faults); i++)
		status = serve_fault(c, &faults[i]);
	shm_segment_require(&c->agent->segment, status,
			    "serve a process that has changed its mapping");
}

static void attach(struct shm_client *c, struct shm_request *request, int *uffd)
{
	int r;

	c->view = (struct shm_view){ *uffd, request->address };
	r = request->op == SHM_OP_ATTACH ? shm_memory_add_view(&c->agent->memory, &c->view) :
					   -EPROTO;
	if (r < 0) {
		reply(c, request->tag, r, 0);
		client_free(c);
		return;
	}
	c->phase = ATTACHED;
	watch(c, &c->faults, TAKE_FD(*uffd), on_faults);
	request->argument = c->agent->segment.is_writable;
	call(c, request);
}

static void on_request(uv_poll_t *poll, int status, int events)
{
	struct shm_client *c = poll->data;
	struct shm_request request = { 0 };
	_cleanup_close_ int fd = -1;
	ssize_t len = status ?: unix_recv_fds(c->socket, &request, sizeof(request), 0, &fd, 1);

	(void)events;
	if (len == -EAGAIN)
		return;
	if (c->phase == ADMITTED)
		attach(c, &request, &fd);
	else if (len != sizeof(request) || request.op == SHM_OP_DETACH)
		detach(c, request.tag, len != sizeof(request));
	else if (request.op < SHM_OP_PUBLISH || request.op > SHM_OP_BARRIER)
		reply(c, request.tag, -EPROTONOSUPPORT, 0);
	else if (c->nr_calls >= CALLS_MAX + (request.op == SHM_OP_UNLOCK ? SHM_MUTEXES : 0))
		reply(c, request.tag, -EAGAIN, 0);
	else
		call(c, &request);
}

void shm_clients_add(struct shm_agent *a, int connection)
{
	struct shm_reply welcome = { .size = a->segment.file.size };
	struct shm_client *c = malloc(sizeof(*c));

	if (!c || unix_send_fds(connection, &welcome, sizeof(welcome), &a->memory.fd, 1) < 0) {
		free(c);
		close(connection);
		return;
	}
	*c = (struct shm_client){ .agent = a, .id = ++a->last_client, .socket = connection };
	setsockopt(connection, SOL_SOCKET, SO_SNDBUFFORCE, &(int){ SEND_BUFFER }, sizeof(int));
	watch(c, &c->requests, connection, on_request);
	DL_APPEND(a->clients, c);
}

void shm_clients_reply(void *agent, uint64_t process, uint64_t tag, int status, uint32_t deaths)
{
	struct shm_agent *a = agent;
	struct shm_client *c;

	DL_SEARCH_SCALAR(a->clients, c, id, process);
	assert(c);
	c->nr_calls--;
	reply(c, tag, status, deaths);
	if (c->phase == DETACHING)
		client_free(c);
}
