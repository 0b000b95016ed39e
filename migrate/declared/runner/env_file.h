/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files of EnvironmentFile=, with the syntax that systemd.exec(5) gives them. Pure. */
#ifndef CFS_MIGRATE_DECLARED_RUNNER_ENV_FILE_H
#define CFS_MIGRATE_DECLARED_RUNNER_ENV_FILE_H

#include "migrate/declared/words.h"

/* Assigns the variables of TEXT in the list ENV. It skips lines that are no assignments. */
void env_file_parse(const char *text, struct wire_writer *env);

#endif
