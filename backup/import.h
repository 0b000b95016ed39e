/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Unpacks an archive so that the result does not depend on what other archives have restored. */
#ifndef CFS_BACKUP_IMPORT_H
#define CFS_BACKUP_IMPORT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct import_result {
	uint64_t nr_entries, nr_bytes;
	uint64_t nr_replaced,
		nr_newer; /* existing files, and those of them newer than their entries */
	uint64_t nr_failures; /* each is reported on stderr */
};

/* TOP is the open directory where the archive's top directory belongs. A dry run changes nothing,
 * and names the files that would be replaced. */
struct import_result import_archive(FILE *archive, int top, bool is_dry_run);

#endif
