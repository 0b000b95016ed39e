/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The options of cfs service add, set and import. */
#ifndef CFS_CLI_SERVICE_OPTIONS_H
#define CFS_CLI_SERVICE_OPTIONS_H

#include "cli/lib/args.h"
#include "cluster/config/config_service.h"

enum service_option {
	OPTION_ADDRESS = 0x100,
	OPTION_PORT,
	OPTION_PROTOCOL,
	OPTION_UDP,
	OPTION_NODES,
	OPTION_USER,
	OPTION_DIRECTORS,
	OPTION_INTERFACE,
	OPTION_ENGINE,
	OPTION_FORWARDING,
	OPTION_SERVER_PORT,
	OPTION_SCHEDULER,
	OPTION_SCHED_FLAGS,
	OPTION_ONE_PACKET,
	OPTION_PERSISTENT,
	OPTION_NETMASK,
	OPTION_WEIGHT,
	OPTION_FOLLOW_LOAD,
	OPTION_UPPER_THRESHOLD,
	OPTION_LOWER_THRESHOLD,
	OPTION_CHECK,
	OPTION_CHECK_INTERVAL,
	OPTION_CHECK_TIMEOUT,
	OPTION_JSON = 'j', /* not a setting */
};

enum { SERVICE_ERROR_MAX = 512 };

struct setting {
	enum service_option option;
	const char *value; /* NULL for an option without one */
};

extern const struct cli_option service_options[];

const char *service_option_name(enum service_option option);
/*
 * Changes SPEC as SETTING says. With C NULL it only checks the form of the value, and no node's
 * name. False: the value is wrong, and RET_ERROR says why.
 */
bool setting_apply(const struct setting *setting, const struct config *c, struct service_spec *spec,
		   char ret_error[SERVICE_ERROR_MAX]);

#endif
