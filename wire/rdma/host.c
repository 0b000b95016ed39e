/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rdma/host.h"

#include <linux/capability.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "wire/rdma/port.h"

/* The driver pins the queues too. */
enum { QUEUES_SIZE = 256 << 10 };

struct rdma_host {
	enum rdma_mode mode;
	atomic_uint refs, nr_queue_pairs;
};

struct rdma_host *rdma_host_new(enum rdma_mode mode)
{
	struct rdma_host *h = malloc(sizeof(*h));

	if (h)
		*h = (struct rdma_host){ .mode = mode, .refs = 1 };
	return h;
}

struct rdma_host *rdma_host_ref(struct rdma_host *h)
{
	if (h)
		h->refs++;
	return h;
}

void rdma_host_unref(struct rdma_host *h)
{
	if (h && --h->refs == 0)
		free(h);
}

enum rdma_mode rdma_host_mode(const struct rdma_host *h)
{
	return h->mode;
}

bool rdma_host_reserve(struct rdma_host *h)
{
	if (++h->nr_queue_pairs <= RDMA_QUEUE_PAIRS_MAX)
		return true;
	h->nr_queue_pairs--;
	return false;
}

void rdma_host_unreserve(struct rdma_host *h)
{
	h->nr_queue_pairs--;
}

static bool may_pin_memory(void)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct data[2] = { 0 };
	struct rlimit limit;

	if (syscall(SYS_capget, &header, data) == 0 && data[0].effective >> CAP_IPC_LOCK & 1)
		return true;
	return getrlimit(RLIMIT_MEMLOCK, &limit) == 0 &&
	       limit.rlim_cur >= RDMA_PINNED_SIZE + QUEUES_SIZE;
}

enum rdma_obstacle rdma_host_check(enum rdma_mode mode, char ret_device[RDMA_DEVICE_NAME_SIZE])
{
	struct rdma_port port;
	enum rdma_obstacle obstacle = mode == RDMA_OFF ? RDMA_SWITCHED_OFF :
							 rdma_port_open(NULL, NULL, &port);

	*ret_device = 0;
	if (obstacle)
		return obstacle;
	snprintf(ret_device, RDMA_DEVICE_NAME_SIZE, "%s/%u", port.device, port.number);
	rdma_port_close(&port);
	return may_pin_memory() ? RDMA_USABLE : RDMA_MEMLOCK;
}
