/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the nodes whether one could direct an address after a change, before that is made. */
#ifndef CFS_CLI_SERVICE_TRIAL_H
#define CFS_CLI_SERVICE_TRIAL_H

#include "cli/service/change.h"

/* False: the requests must be refused, and it has said why. */
bool services_try(const struct cli_node *n, const struct change_request *requests, size_t nr);

#endif
