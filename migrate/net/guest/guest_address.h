/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The addresses of this node's jobs (docs/design/addresses.md). A timer deletes the link of a job
 * that has ended or left, and keeps this node's claims (config_address.h) equal to these records.
 */
#ifndef CFS_MIGRATE_GUEST_ADDRESS_H
#define CFS_MIGRATE_GUEST_ADDRESS_H

#include "migrate/guest/guest.h"
#include "migrate/net/job_link.h"

enum address_state {
	ADDRESS_ACQUIRING, /* belongs to address_acquire.c */
	ADDRESS_ACTIVE,
	ADDRESS_UNUSED,
	ADDRESS_DELETING, /* a worker has the link */
};

/* One stay of a job on this node. */
struct guest_address {
	struct service *svc;
	enum address_state state;
	char job[JOB_ID_MAX];
	pid_t job_pid; /* of its cfs-job */
	uint32_t uid;
	struct job_ips ips;
	struct job_link *link; /* NULL: none yet */
	bool wants_unmute; /* that has failed so far */
	bool is_replaced; /* another job has its address now */
	uint64_t kill_at; /* uv_now() at which the replaced job ends; 0: never */
	unsigned announcements; /* still to be sent */
	uint64_t deliver_until; /* uv_now() up to which an ended job's connections may send */
	uv_work_t work;
	struct guest_address *next;
};

void guest_addresses_start(struct service *svc);

/* NULL: G has no address, or G is NULL. Valid until the loop runs on. */
struct guest_address *guest_address_of(const struct guest *g);
bool guest_has_address(const struct guest *g);
/* The job runs here: unmutes its link and announces it. Failures are logged and retried. */
void guest_address_serve(struct guest_address *a);
/* If G restarts a job, releases the claims of its earlier runs, whose leases have ended. */
void guest_address_release_earlier(const struct guest *g);

/* ---- for address_acquire.c ---- */

struct guest_address *guest_address_new(const struct guest *g, uint32_t uid);
/* NULL: it has ended or left. */
struct guest *guest_address_guest(const struct guest_address *a);
/* A link with the same MAC address as a new one may still exist. */
bool guest_addresses_are_deleting(const struct service *svc);
/* Ends all claims of IP, so that A can have it. */
void guest_address_release_abandoned(const struct guest_address *a, const struct ip *ip);
/* DONE gets the result of the command address_claim, unless -errno is returned. */
int guest_address_claim(const struct guest_address *a, const struct ip *ip, rpc_done done,
			void *ctx);

#endif
