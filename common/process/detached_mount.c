/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/detached_mount.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>

#include "common/cleanup.h"

int detached_mount(const char *type, const char *options, unsigned attrs)
{
	_cleanup_free_ char *list = strdup(options);
	_cleanup_close_ int fs = list ? fsopen(type, FSOPEN_CLOEXEC) : -1;
	char *rest = NULL;
	int top;

	if (fs < 0)
		return -errno;
	for (char *value = strtok_r(list, ",", &rest); value; value = strtok_r(NULL, ",", &rest)) {
		const char *key = strsep(&value, "=");

		if (fsconfig(fs, value ? FSCONFIG_SET_STRING : FSCONFIG_SET_FLAG, key, value, 0))
			return -errno;
	}
	if (fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		return -errno;
	top = fsmount(fs, FSMOUNT_CLOEXEC, attrs);
	return top < 0 ? -errno : top;
}

int detached_mount_fuse(int device, const char *options, unsigned attrs)
{
	char all[256];

	snprintf(all, sizeof(all), "fd=%d,user_id=0,group_id=0,%s", device, options);
	return detached_mount("fuse", all, attrs);
}
