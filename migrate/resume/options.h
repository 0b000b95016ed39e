/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The arguments of cfs run --resume. */
#ifndef CFS_MIGRATE_RESUME_OPTIONS_H
#define CFS_MIGRATE_RESUME_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

struct resume_options {
	char **command;
	const char *dir; /* NULL: one for this Slurm job */
	const char *files; /* NULL: none */
	unsigned every_s; /* 0: not given */
	uint64_t scratch_max; /* bytes of local files */
	bool accepts_changes;
	bool show_pid;
};

#endif
