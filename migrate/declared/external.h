/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Commands that only ask another daemon to do the work, which CFS then cannot end. Pure. */
#ifndef CFS_MIGRATE_DECLARED_EXTERNAL_H
#define CFS_MIGRATE_DECLARED_EXTERNAL_H

#include "migrate/declared/unit.h"

struct external {
	const char *program, *verb, *remedy; /* all NULL: the command is not on the list */
};

struct external external_command(const struct unit *u);

#endif
