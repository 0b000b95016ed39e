/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The settings of a service as words, for cfs service and /cluster/proc. Pure. */
#ifndef CFS_CLUSTER_SERVICE_TEXT_H
#define CFS_CLUSTER_SERVICE_TEXT_H

#include <stdio.h>

#include "cluster/config/config_service.h"

/* By the values of their enums; each list ends in NULL. */
extern const char *const service_forwarding_names[];
extern const char *const vip_engine_names[];
/* By the number of the bit. */
extern const char *const sched_flag_names[];

const char *service_protocol_name(const struct config_service *s);
/* Writes a line "OPTION VALUE" for each option of cfs service add, except --check. */
void service_print_settings(FILE *out, const struct config *c, const struct config_service *s);

enum { SERVICE_USER_TEXT_MAX = 12 };
/* As the option --user takes it. */
const char *service_user_text(const struct config_service *s, char buf[SERVICE_USER_TEXT_MAX]);

#endif
