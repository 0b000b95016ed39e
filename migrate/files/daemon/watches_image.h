/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A job that returns gets inotify instances which home has made for it (watch_feed_prepare()). In
 * CRIU's images each becomes an external file, whose name has the number of the instance.
 */
#ifndef CFS_MIGRATE_WATCHES_IMAGE_H
#define CFS_MIGRATE_WATCHES_IMAGE_H

#include "migrate/files/watch/watches.h"

#define WATCHES_IMAGE_KEY "inotify[%u]" /* for criu_options_inherit() */

struct replaced_instances {
	struct replaced_instance {
		uint32_t number;
		int flags; /* of the open file */
		int criu_fd; /* for the caller */
	} *v;
	size_t nr;
};

/* Replaces all instances of LIST in the directory IMAGES. 0, -ESTALE: one is not there, or -errno.
 */
int watches_image_replace(const char *images, const struct watches *list);
/* Adds the replaced instances to FOUND. 0 or -errno. */
int watches_image_find(const char *images, struct replaced_instances *found);

#endif
