/* SPDX-License-Identifier: GPL-2.0-or-later */
/* OpenSSI's /etc/cvip.conf. Pure. */
#ifndef CFS_CLI_CVIP_FILE_H
#define CFS_CLI_CVIP_FILE_H

#include "cluster/config/config_service.h"

enum { CVIP_FILE_MAX = 1 << 20, CVIP_ERROR_MAX = 256 };

struct cvip {
	unsigned long line;
	struct config_vip vip; /* its address, directors and interface */
	struct wire_u32s servers; /* the directors and the real servers */
	bool has_gateway, has_mixed_interfaces;
};

struct cvip_file {
	uint8_t forwarding;
	struct cvip cvips[CONFIG_VIPS_MAX];
	size_t nr_cvips;
	unsigned long error_line;
	char error[CVIP_ERROR_MAX];
};

/* Node numbers must be ids of C. False: FILE has the first error and its line. */
bool cvip_file_parse(const char *bytes, size_t len, const struct config *c, struct cvip_file *file);

#endif
