/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/inet_lock.h"

#include <errno.h>

#include "migrate/net/inet_packet.h"
#include "migrate/net/inet_sockets.h"

/* The first instruction of a lock loads this number, which tells it from a program's own filter. */
#define SIGNATURE 0xcf510c4bu

enum { LOCK_LEN_MAX = 6, TCP_FLAGS_AT = 13 };

const struct sock_filter inet_lock_all[INET_LOCK_ALL_LEN] = {
	BPF_STMT(BPF_LD | BPF_IMM, SIGNATURE),
	BPF_STMT(BPF_RET | BPF_K, 0),
};

int inet_lock(int fd, enum inet_lock lock)
{
	struct sock_filter all[] = { inet_lock_all[0], inet_lock_all[1] };
	struct sock_filter new[LOCK_LEN_MAX] = {
		BPF_STMT(BPF_LD | BPF_IMM, SIGNATURE),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, TCP_FLAGS_AT),
		BPF_STMT(BPF_ALU | BPF_AND | BPF_K, INET_SYN | INET_ACK),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, INET_SYN, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
	struct sock_fprog program = { sizeof(all) / sizeof(all[0]), all };

	if (lock == INET_LOCK_NEW)
		program = (struct sock_fprog){ LOCK_LEN_MAX, new };
	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) ? -errno : 0;
}

bool inet_has_own_filter(int fd)
{
	struct sock_filter code[LOCK_LEN_MAX] = { 0 };
	socklen_t len = LOCK_LEN_MAX; /* in instructions */

	/* This fails for a longer filter, and for one in eBPF. */
	return getsockopt(fd, SOL_SOCKET, SO_GET_FILTER, code, &len) ||
	       (len && code[0].k != SIGNATURE);
}

int inet_unlock(int fd)
{
	int r = inet_has_own_filter(fd) ? 0 : inet_option_set(fd, SOL_SOCKET, SO_DETACH_FILTER, 0);

	return r == -ENOENT ? 0 : r;
}

int inet_repair_begin(int fd)
{
	return inet_option_set(fd, IPPROTO_TCP, TCP_REPAIR, TCP_REPAIR_ON);
}

int inet_repair_end(int fd, bool probe, bool reuse_address)
{
	int r = inet_option_set(fd, IPPROTO_TCP, TCP_REPAIR,
				probe ? TCP_REPAIR_OFF : TCP_REPAIR_OFF_NO_WP);

	return r ? r : inet_option_set(fd, SOL_SOCKET, SO_REUSEADDR, reuse_address);
}
