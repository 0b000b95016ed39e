/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The values of [Container], and where a copy's Podman has its files on a node. Pure. */
#ifndef CFS_MIGRATE_DECLARED_CONTAINER_H
#define CFS_MIGRATE_DECLARED_CONTAINER_H

#include "cluster/config/config_job.h"

#define CONTAINER_STORES "/var/lib/cfs-containers"
#define CONTAINER_RUN_DIRS "/run/cfs-containers"
/* In a store: it has been synced, and Podman has not failed on it since. */
#define CONTAINER_WHOLE "whole"
/* In a run directory. */
#define CONTAINER_SOCKET "podman.sock"

enum { CONTAINER_PATH_MAX = 80 };

/* The directory of copy INDEX below TOP, one of the two above. Returns RET_PATH. */
const char *container_dir(const char *top, const struct config_job *job, uint32_t index,
			  char ret_path[CONTAINER_PATH_MAX]);
#define CONTAINER_DIR(top, job, index) \
	container_dir(top, job, index, (char[CONTAINER_PATH_MAX]){ 0 })
/* The value of CONTAINER_HOST for that copy. Returns RET_URL. */
const char *container_url(const struct config_job *job, uint32_t index,
			  char ret_url[2 * CONTAINER_PATH_MAX]);

bool container_image_is_good(const char *image);
/* The path in IMAGE, which may be relative; NULL: it is a name in a registry. */
const char *container_archive(const char *image);
/* SOURCE:DESTINATION[:OPTIONS], where SOURCE begins with a slash or a dot. */
bool container_volume_is_good(const char *volume);
bool container_port_is_good(const char *port);

#endif
