/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A file that a saved job reads or executes may have been replaced since. Its supervisor then names
 * a substitute with the old contents (migrate/job/file_report.h). Blocking.
 */
#ifndef CFS_MIGRATE_MOVE_SUBSTITUTES_H
#define CFS_MIGRATE_MOVE_SUBSTITUTES_H

#include "migrate/process/rights.h"

/*
 * Makes the images in IMAGES_PATH and the USES of move_restore refer to the substitutes that the
 * directory CHECKPOINT lists. Each must be USER's own. 0 or -errno.
 */
int substitutes_apply(int checkpoint, const struct rights *user, const char *images_path,
		      const struct wire_blob *uses);
/* Only changes the names in the images. LIST has a report of each old name, and then of its new
 * one. */
int substitutes_rename(const char *images_path, struct wire_blob list);

#endif
