/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "shm/inbox.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/socket.h>

#include "common/unix.h"

struct sockaddr_un shm_inbox_address(uint64_t inode, const char *role)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };

	snprintf(address.sun_path, sizeof(address.sun_path), SHM_INBOX_DIR "/%" PRIu64 ".%s", inode,
		 role);
	return address;
}

int shm_inbox_connect(const struct sockaddr_un *address, int flags)
{
	int fd = unix_connect(SOCK_DGRAM | flags, "%s", address->sun_path);

	return fd == -ENOENT || fd == -ECONNREFUSED ? -ESRCH : fd;
}

int shm_inbox_send(int inbox, enum shm_inbox_kind kind, int connection)
{
	return unix_send_fds(inbox, &(char){ (char)kind }, 1, &connection, 1);
}
