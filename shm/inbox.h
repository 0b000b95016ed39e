/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Each agent has a datagram socket that only root can reach. It receives its connections there,
 * as descriptors: those of processes from cfs-shmd, and those of other members from cfsd.
 */
#ifndef CFS_SHM_INBOX_H
#define CFS_SHM_INBOX_H

#include <stdint.h>
#include <sys/un.h>

#define SHM_INBOX_DIR "/run/cfs/shm"
#define SHM_INBOX_MANAGER \
	"manager" /* the role of a second name, while the agent is the manager \
		   */

/* The one byte of a datagram. */
enum shm_inbox_kind { SHM_INBOX_PROCESS = 'p', SHM_INBOX_MEMBER = 'm' };

struct sockaddr_un shm_inbox_address(uint64_t inode, const char *role);
/* A socket with these FLAGS of socket(2), or -errno. -ESRCH: there is no such agent. */
int shm_inbox_connect(const struct sockaddr_un *address, int flags);
int shm_inbox_send(int inbox, enum shm_inbox_kind kind, int connection);

#endif
