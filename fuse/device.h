/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The command's part in fuse/kernel/syncdev.h: it makes the backing file and the loop device. Both
 * steps and the mounting need a server for that file, so a child serves it until the daemon starts.
 */
#ifndef CFS_FUSE_DEVICE_H
#define CFS_FUSE_DEVICE_H

#include <sys/types.h>

#include "fuse/held.h"
#include "fuse/restart/kept.h"

struct device {
	pid_t server;
	int server_status; /* as from waitpid(2), after -ECHILD */
	int fd; /* of the loop device */
	int number_error; /* 0, or the -errno for which it has another number */
};

/*
 * Makes a device, if possible with NUMBER, and adds its descriptors to HELD. 0 or -errno; -ECHILD:
 * the child has died.
 */
int device_init(struct device *d, dev_t number, struct held *held, struct kept *kept);
/* Call it after the mounting, or after a failure. The device lasts as long as HELD or the mount. */
void device_release(struct device *d);
/* For a daemon: a new descriptor of the device, or -errno. */
int device_of(const struct held *held);

#endif
