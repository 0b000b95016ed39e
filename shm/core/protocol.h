/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the two sides of the protocol share. */
#ifndef CFS_SHM_CORE_PROTOCOL_H
#define CFS_SHM_CORE_PROTOCOL_H

#include "shm/format.h"
#include "shm/local.h"
#include "wire/message.h"

enum shm_access { SHM_NONE, SHM_READ, SHM_WRITE };

/* After this long the manager expels a silent member, even if that still has its file lock. */
enum { SHM_EXPEL_MS = 20000 };

/* How the manager sends to a member. SEND copies the message, and does not call back. */
struct shm_outlet {
	void (*send)(void *ctx, uint32_t slot, enum msg_type type, const void *msg);
	void *ctx;
};

#endif
