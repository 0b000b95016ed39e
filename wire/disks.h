/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Values inside the message disk_control. Numbers are wire format. */
#ifndef CFS_WIRE_DISKS_H
#define CFS_WIRE_DISKS_H

#define DISKS_LEVEL 9u

/*
 * `refusal` of the reply says why nothing was done, or is empty. `disks` is a JSON array of the
 * objects that cfs-disk(1) describes, without the field `node`. Each action may be repeated.
 */
enum disk_action {
	DISK_LIST = 0,
	DISK_ADD = 1,
	DISK_REMOVE = 2,
	DISK_GIVE_UP = 3,
	DISK_SET_SSD = 4, /* These two need level 10. */
	DISK_SET_HDD = 5,
	/* Version 0.4.0 answers these two with EINVAL. */
	DISK_FIND = 6, /* As DISK_LIST, and the reply has the disk's own name for `dir`. */
	DISK_MEASURE = 7, /* `dir` names a filesystem. `disks` has the "bytes" of its replica. */
};

#endif
