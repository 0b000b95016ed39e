/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The choice of a GID. This file stands in for sysfs and libibverbs, with one port of RoCE. */
#include <criterion/criterion.h>

#include "wire/rdma/port.h"

#ifdef HAVE_RDMA

#include <arpa/inet.h>
#include <glob.h>
#include <infiniband/verbs.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/bytes.h"

#undef ibv_query_port

/* Every machine has the first. The second is reserved for documentation, and stands for a job's. */
static const char *const gids[] = { "::ffff:127.0.0.1", "::ffff:203.0.113.77" };
static struct ibv_device device = { .transport_type = IBV_TRANSPORT_IB, .name = "rxe0" };

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name, bugprone-reserved-identifier):
 * the libraries' names */
int glob(const char *pattern, int flags, int (*on_error)(const char *, int), glob_t *ret_paths)
{
	static char path[64], *paths[] = { path };
	int state = memfd_create("state", 0);

	(void)pattern, (void)flags, (void)on_error;
	dprintf(state, "%d: ACTIVE\n", IBV_PORT_ACTIVE);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", state);
	*ret_paths = (glob_t){ .gl_pathc = 1, .gl_pathv = paths };
	return 0;
}

void globfree(glob_t *paths)
{
	(void)paths;
}

struct ibv_device **ibv_get_device_list(int *ret_nr)
{
	static struct ibv_device *list[] = { &device, NULL };

	(void)ret_nr;
	return list;
}

void ibv_free_device_list(struct ibv_device **list)
{
	(void)list;
}

struct ibv_context *ibv_open_device(struct ibv_device *which)
{
	static struct ibv_context context;

	context.device = which;
	return &context;
}

int ibv_query_device(struct ibv_context *context, struct ibv_device_attr *ret_attr)
{
	(void)context;
	ret_attr->phys_port_cnt = 1;
	return 0;
}

int ibv_query_port(struct ibv_context *context, uint8_t port,
		   struct _compat_ibv_port_attr *ret_attr)
{
	(void)context, (void)port;
	*(struct ibv_port_attr *)ret_attr = (struct ibv_port_attr){
		.state = IBV_PORT_ACTIVE, .gid_tbl_len = 2, .link_layer = IBV_LINK_LAYER_ETHERNET
	};
	return 0;
}

int _ibv_query_gid_ex(struct ibv_context *context, uint32_t port, uint32_t index,
		      struct ibv_gid_entry *ret_entry, uint32_t flags, size_t size)
{
	(void)context, (void)flags, (void)size;
	*ret_entry = (struct ibv_gid_entry){ .gid_index = index,
					     .port_num = port,
					     .gid_type = IBV_GID_TYPE_ROCE_V2 };
	return inet_pton(AF_INET6, gids[index], ret_entry->gid.raw) != 1;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name, bugprone-reserved-identifier) */

Test(rdma_port, the_address_of_a_job_is_not_chosen_although_it_is_nearer_to_the_peer)
{
	struct wire_rdma_address peer = { .link_layer = IBV_LINK_LAYER_ETHERNET };
	struct rdma_port port;
	uint8_t gid[16];

	cr_assert_eq(inet_pton(AF_INET6, "::ffff:203.0.113.78", gid), 1);
	peer.gid_interface = get_le64(gid + 8);
	cr_assert_eq(rdma_port_open(NULL, &peer, &port), RDMA_USABLE);
	cr_assert_eq(port.gid_index, 0);
}

#endif
