/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The pure core that drives QEMU: a goal and what QEMU reports give the next command. VM_RUN needs
 * no history, so it undoes any move that has failed, also after a restart of cfs-migrated.
 */
#ifndef CFS_MIGRATE_VM_GOAL_H
#define CFS_MIGRATE_VM_GOAL_H

#include <stdbool.h>
#include <stdint.h>

/* After so many passes over the memory, a live migration pauses the guest. */
#define VM_ROUNDS_MAX 8

enum vm_goal {
	VM_RUN, /* the guest runs and does not migrate; no other goal ever resumes it */
	VM_PAUSE, /* after VM_RUN: it is paused */
	VM_PRECOPY, /* after VM_RUN: most memory is sent, and then it is paused */
	VM_SEND, /* after either: all state is sent, and the disk is flushed and released */
	VM_LISTEN, /* a new QEMU reads the stream */
	VM_LOAD, /* after VM_LISTEN: it has all state, and is paused */
};

enum vm_action {
	VM_WAIT,
	VM_REACHED,
	VM_FAILED,
	VM_DISK_FAILED, /* the guest must never run again */
	VM_DO_FLUSH,
	VM_DO_CONT,
	VM_DO_STOP,
	VM_DO_CANCEL,
	VM_DO_SWITCH_OVER,
	/* These three give the stream to QEMU. */
	VM_DO_MIGRATE,
	VM_DO_MIGRATE_LIVE,
	VM_DO_LISTEN,
};

struct vm_report {
	const char *migration; /* the status of query-migrate; "": none */
	const char *guest; /* the status of query-status, which is asked second */
	uint32_t round;
	bool has_stream; /* QEMU was given the stream of this move */
	bool has_switched_over; /* it was told to; the status follows a moment later */
	bool needs_flush; /* a flush may have failed unnoticed */
	bool was_disk_full; /* QEMU has reported I/O errors, all for lack of space */
	bool may_retry_io; /* the last one is a while ago */
};

enum vm_action vm_goal_step(enum vm_goal goal, const struct vm_report *report);

#endif
