/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether a program uses RDMA, and what can keep it from that. The numbers are sent to peers. */
#ifndef CFS_WIRE_RDMA_MODE_H
#define CFS_WIRE_RDMA_MODE_H

/* cfsd passes its mode to the programs that it starts in this variable. */
#define RDMA_MODE_ENV "CFS_RDMA"

enum rdma_mode { RDMA_AUTO, RDMA_OFF, RDMA_REQUIRE };

enum rdma_obstacle {
	RDMA_USABLE,
	RDMA_SWITCHED_OFF,
	RDMA_NOT_BUILT,
	RDMA_NO_DEVICE,
	RDMA_NO_ACCESS,
	RDMA_PORT_DOWN,
	RDMA_NO_ADDRESS,
	RDMA_MEMLOCK,
	RDMA_TOO_MANY,
	RDMA_DEVICE_ERROR,
	RDMA_OTHER_FABRIC,
	RDMA_NO_PATH,
	RDMA_FABRIC_FAILED,
	RDMA_NOT_OFFERED,
};

/* 0 or -EINVAL. */
int rdma_mode_parse(const char *text, enum rdma_mode *ret_mode);
/* RDMA_AUTO if the variable is missing or wrong. */
enum rdma_mode rdma_mode_inherited(void);

/* These accept any number, because a newer peer may know more. */
const char *rdma_mode_name(unsigned mode);
const char *rdma_obstacle_name(unsigned obstacle); /* one word, for JSON */
const char *rdma_obstacle_text(unsigned obstacle);
const char *rdma_obstacle_remedy(unsigned obstacle); /* a sentence */

#endif
