/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The virtual machines of this node. Two files beside the socket of its cfs-job let a restarted
 * cfs-migrated take one over: the request that started QEMU, and the socket of QEMU's monitor.
 */
#ifndef CFS_MIGRATE_VM_VM_H
#define CFS_MIGRATE_VM_VM_H

#include "migrate/guest/guest.h"
#include "migrate/vm/monitor.h"
#include "migrate/vm/spec.h"

/* A job_start and the meaning of its command. It borrows from the bytes that it was decoded from.
 */
struct vm_start {
	struct msg_job_start_req job;
	struct vm_spec spec;
};

/* These return 0 or -errno. */
int vm_start_decode(const struct wire_blob *encoded, struct vm_start *ret_start);
int vm_start_encode(const struct service *svc, const struct vm_start *start, struct wire_writer *w);

struct vm {
	struct vm_start start;
	char *encoded;
	struct monitor *monitor;
	struct dhcp_server *dhcp; /* NULL: none */
	uint64_t checked_ms; /* by disk_guard.h */
	bool is_being_checked;
	uint64_t button_ms; /* when vms_tick() may press the power button again */
};

/* Sets G->vm. The caller passes the two files to cfs-job, and closes them. 0 or -errno. */
int vm_create(struct guest *g, const struct vm_start *start, int *ret_request, int *ret_listener);
/* Connects PIPE to a new socket for a migration stream. Returns QEMU's end, or -errno. */
int vm_open_stream(uv_pipe_t *pipe);
/* Lets the guest of G run. Nothing happens if G is NULL or no virtual machine. */
void vm_resume(const struct guest *g);
/* G is about to be freed. */
void vm_guest_gone(struct guest *g);
/* While the node shuts down, asks the guests to do the same. */
void vms_tick(struct service *svc);
/* After a restart, once the moves that were committed have ended their originals. */
void vms_adopt(struct service *svc);

#endif
