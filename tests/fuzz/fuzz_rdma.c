/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The input is a schedule for two ends of a stream: pairs of an action and its argument. Whatever
 * the order and the faults, every byte must arrive once. After an action that forges bytes, only
 * memory safety is checked.
 */
#include "tests/lib/fuzz.h"
#include "tests/lib/rdma_pair.h"

enum { FORGE_MESSAGE = 0xfc, FORGE_SOCKET = 0xfe, ACTIONS_MAX = 2048 };

static void repeat(bool (*action)(struct fake_end *e), struct fake_end *e, unsigned times)
{
	while (times-- && action(e))
		continue;
}

static void strike(struct fake_end *e, uint8_t arg)
{
	if (arg % 16 == 0)
		fake_fall_back(e);
	else if (arg % 16 == 1)
		e->is_cut = true;
	else if (arg % 16 == 2)
		e->refuses_posts = !e->refuses_posts;
	else
		fake_tick(e);
}

static void act(struct rdma_pair *p, struct fake_end *e, unsigned action, uint8_t arg)
{
	switch (action) {
	case 0:
		fake_write(e, arg % 8);
		break;
	case 1:
		fake_write(e, (uint16_t)(arg * 8));
		break;
	case 2:
		repeat(fake_transfer, e, 1 + arg % RDMA_DEPTH);
		break;
	case 3:
		repeat(fake_acknowledge, e, 1 + arg % RDMA_DEPTH);
		break;
	case 4:
		repeat(fake_poll, e, 1 + arg % RDMA_BUFFERS);
		break;
	case 5:
		fake_read(e, arg < 128 ? 1U + arg % 32 : SIZE_MAX);
		break;
	case 6:
		strike(e, arg);
		break;
	default:
		if (arg % 4 == 0 && !e->has_hostile_peer)
			rdma_pair_settle(p);
		rdma_pair_connect(p);
	}
}

static void forge(struct fake_end *e, bool on_socket, uint8_t arg)
{
	struct fake_entry *send = &e->sends.v[e->sends.first];

	e->has_hostile_peer = e->peer->has_hostile_peer = true;
	if (on_socket && e->socket_done < e->socket.len)
		e->socket.buf[e->socket_done + arg % (e->socket.len - e->socket_done)] ^= arg;
	else if (!on_socket && arg < 192)
		send->copy[arg % RDMA_HEADER_SIZE] ^= (uint8_t)(1 + arg / RDMA_HEADER_SIZE);
	else if (!on_socket)
		send->len = arg % (FAKE_BUFFER_SIZE + 1);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct rdma_pair p;

	rdma_pair_init(&p);
	for (size_t i = 0; i + 1 < len && i / 2 < ACTIONS_MAX; i += 2) {
		struct fake_end *e = &p.ends[data[i] & 1];

		if (data[i] >= FORGE_MESSAGE)
			forge(e, data[i] >= FORGE_SOCKET, data[i + 1]);
		else
			act(&p, e, data[i] / 2 % 8, data[i + 1]);
	}
	if (!p.ends[0].has_hostile_peer)
		rdma_pair_settle(&p);
	rdma_pair_release(&p);
	return 0;
}
