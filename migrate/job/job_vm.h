/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cfs-job does for a virtual machine (docs/design/virtual-machines.md). */
#ifndef CFS_MIGRATE_JOB_JOB_VM_H
#define CFS_MIGRATE_JOB_JOB_VM_H

#include "migrate/job/job_relay.h"

/* Descriptors of QEMU, above all that an empty cfs-job has. cfs-vm opens the disk. */
enum { VM_FD_MONITOR = 40, VM_FD_TAP = 41, VM_FD_DISK = 42 };

/* The next command inherits FD as NUMBER. 0 or -errno. */
int job_vm_add_file(int fd, int number);
void job_vm_close_files(void);
/* Gives the open streams the offsets and the unread input of RQ. 0 or -errno. */
int job_vm_continue_streams(struct relay *relay, struct job_tty *tty, const struct job_packet *rq);

#endif
