/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The target's part of the transfer `vm`. */
#ifndef CFS_MIGRATE_VM_RECEIVE_H
#define CFS_MIGRATE_VM_RECEIVE_H

struct service;
struct target;

/* In a checkpoint: QEMU's migration stream. */
#define VM_STREAM_IMAGE "vm-stream.img"

void vm_receive_handlers(struct service *svc);
void vm_receive_restore(struct target *t);
void vm_receive_confirm(struct target *t);
void vm_receive_resume(struct target *t);
void vm_receive_release(struct target *t);

#endif
