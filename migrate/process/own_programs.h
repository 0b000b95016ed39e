/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tells the programs of CFS from the workload, whose names may begin with "cfs-" too. */
#ifndef CFS_MIGRATE_PROCESS_OWN_PROGRAMS_H
#define CFS_MIGRATE_PROCESS_OWN_PROGRAMS_H

#include <stdbool.h>

/* NAME is the base name of an executable, or the name of a process. */
bool own_programs_have(const char *name);

#endif
