/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/disks/disk_class.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/bytes.h"
#include "common/file.h"
#include "common/mounts.h"
#include "common/text_file.h"

/* Btrfs has device numbers of its own, but names a real device as its source. */
static dev_t device_of(const char *dir)
{
	_cleanup_mounts_ struct mounts all = { 0 };
	struct stat st = { 0 }, source;
	char path[PATH_MAX];

	if (stat(dir, &st) || major(st.st_dev) || !realpath(dir, path) || mounts_read(&all, 0))
		return st.st_dev;
	while (*path && !mounts_at(&all, path))
		*strrchr(path, '/') = '\0';

	const struct mounts_entry *e = mounts_at(&all, *path ? path : "/");

	return e && !strncmp(e->source, "/dev/", 5) && !stat(e->source, &source) ? source.st_rdev :
										   0;
}

static bool is_virtual(const char *device)
{
	static const char *const names[] = { "/virtio", "/xvd", "/VMBUS", "/loop",
					     "/nbd",	"/rbd", "/zd",	  "/session" };

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		if (strstr(device, names[i]))
			return true;
	return false;
}

static struct disk_kind detect(const char *dir)
{
	const dev_t dev = device_of(dir);
	char link[64], device[PATH_MAX], flag[4];

	snprintf(link, sizeof(link), "/sys/dev/block/%u:%u", major(dev), minor(dev));
	/* A partition has the queue of its disk. */
	if (!realpath(link, device) ||
	    (!text_file_read(PATH_JOIN(device, "queue/rotational"), flag, sizeof(flag)) &&
	     !text_file_read(PATH_JOIN(device, "../queue/rotational"), flag, sizeof(flag))))
		return (struct disk_kind){ CLASS_HDD, true };
	return (struct disk_kind){ *flag == '0' ? CLASS_SSD : CLASS_HDD, is_virtual(device) };
}

struct disk_kind disk_class_find(const char *dir)
{
	char text[8] = "";

	text_file_read(PATH_JOIN(dir, DISK_CLASS_FILE), text, sizeof(text));
	for (enum disk_class i = CLASS_SSD; i < NR_CLASSES; i++)
		if (!strncmp(text, disk_class_name(i), strlen(disk_class_name(i))))
			return (struct disk_kind){ i };
	return detect(dir);
}

int disk_class_store(const char *dir, enum disk_class disk_class)
{
	char text[8];

	snprintf(text, sizeof(text), "%s\n", disk_class_name(disk_class));
	return file_replace(dir, DISK_CLASS_FILE, text, strlen(text), 0600);
}
