/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The file service of a node: serves 0x02xx to clients for the filesystems it is the server of, follows the servers of
 * the others it is a member of, brings its copies into sync.
 *
 * Everything runs on one loop's thread; waits for the disk's durability are in libuv's workers, and costly reads in threads
 * of its own. What it needs of the cluster and of the disk comes through struct file_service_host, so that tests can give it a
 * cluster of their own.
 */
#ifndef CFS_CFSD_SERVICE_H
#define CFS_CFSD_SERVICE_H

#include "cfsd/volume/host.h"

struct file_service;

/* Does this message begin with the number of a filesystem, and belong to the service that has the copy of it? */
bool file_service_needs_copy(uint16_t type);

/* 0 or -errno. Serves nothing before it has a configuration. */
int file_service_new(const struct file_service_conf *conf, const struct file_service_host *host,
		     struct file_service **ret_svc);
/* A newer configuration. The service keeps a reference, so C may not change any more. */
void file_service_config(struct file_service *svc, const struct config *c);
/* Another service has passed FS on. Its copy is opened or removed, as the next configuration says. */
void file_service_receive(struct file_service *svc, uint32_t fs);
/* The lease on FS has begun or ended: serves it, or stops at once. */
void file_service_lease(struct file_service *svc, uint32_t fs);
/* The node is about to end: what it serves goes to others that can, within MS, then LEFT. */
void file_service_leave(struct file_service *svc, uint32_t ms, void (*left)(void *ctx), void *ctx);
/* Serves no more: whoever waits is sent elsewhere. Before the node gives its leases up. True: another node could take over, and
   for 100 ms mounts may still use what this one told them. */
bool file_service_stop(struct file_service *svc);
/*
 * Stops, waits for the readers, and closes the stores, the last when the workers are done; memory goes when the loop has run.
 * The host is not called any more and may not call back for changes under way (stop the cluster first); the rpc must still be there.
 */
void file_service_free(struct file_service *svc);

#endif
