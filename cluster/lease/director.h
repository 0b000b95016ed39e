/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The lease of a cluster address: which node, its director, may answer for it. Pure cores.
 *
 * The cfs-vipd of every member reports to the leader, one report at a time. The answer to the
 * director grants the lease, which lasts for DIRECTOR_LEASE_MS from its sending. The lease is
 * apart from the node's heartbeat, so a director whose cfs-vipd has died loses it too.
 *
 * - The leader grants only to the director that the configuration names, and only when it may
 *   grant the leases of filesystems (lease.h).
 * - Before it names another director it stops granting, and waits until the lease has ended:
 *   the lease and a margin after it began to lead, and as long after its last grant. The latter
 *   wait ends when the process that got the last grant says in a later report that it holds none.
 * - It replaces a silent director at once only if the node's heartbeats have stopped too. And when
 *   directors fall silent right after they were named, the machines are overloaded: it then waits
 *   longer each time, or no takeover would ever finish.
 * - The first director of an address waits as long, because a removed service may have had it.
 */
#ifndef CFS_CLUSTER_DIRECTOR_H
#define CFS_CLUSTER_DIRECTOR_H

#include "cluster/lease/lease.h"
#include "cluster/lease/service_report.h"

/*
 * A client whose packet died with the director sends it again after about 0.2, 0.4, 0.8 and 1.6 s.
 * The lease is shorter than a filesystem's, so that even an election and a takeover fit into 0.8 s.
 * A needless takeover is cheap: it ends no connection.
 */
enum {
	DIRECTOR_REPORT_MS = 50,
	DIRECTOR_LEASE_MS = 300,
	DIRECTOR_MARGIN_MS = 50,
	MEMBER_REPORT_MS = 200, /* of a member that directs nothing */
	MEMBER_SILENT_MS = 3 * MEMBER_REPORT_MS,
};

/* ---- the leader's side ---- */

struct director_leader {
	struct director_member {
		uint32_t node;
		uint64_t heard_ms;
		struct service_reports reports;
	} *members; /* common/by_id.h */
	size_t nr_members;
	struct director_grant {
		uint32_t vip;
		uint32_t patience_ms; /* how long its director may be silent */
		uint64_t epoch; /* of the fields below */
		uint64_t named_ms; /* when this epoch was first seen */
		uint64_t granted_ms; /* the last grant; before one, named_ms */
		uint64_t instance, serial; /* of the report that got the last grant; 0: none */
		bool is_ending; /* no further grant at this epoch */
		bool is_released;
		bool has_doubled; /* the patience */
		uint64_t proposed_ms;
		struct director_order {
			uint64_t hash; /* of the list of directors; 0: not seen yet */
			uint64_t until_ms; /* the list is new */
		} order; /* outlasts the epoch */
	} *grants; /* common/by_id.h */
	size_t nr_grants;
};

/* What the cluster's leader knows at a moment. */
struct director_view {
	const struct lease_leader *leader;
	const struct config *config;
	uint64_t now_ms;
	bool sure; /* as in struct lease_event */
};

/* Forgets everything. Call it whenever this node begins or ceases to lead. */
void director_leader_release(struct director_leader *d);
/* Takes the report of NODE, and appends the grants for it to GRANTS. 0, -EBADMSG or -ENOMEM. */
int director_leader_hear(struct director_leader *d, const struct director_view *view, uint32_t node,
			 const struct msg_service_report_req *req, struct wire_writer *grants);
/* Appends a report for each service and member of the addresses VIPS; NULL: of all addresses. */
void director_leader_list(const struct director_leader *d, const struct director_view *view,
			  const struct wire_u32s *vips, struct wire_writer *reports);
/* At least every 50 ms. Returns the number of commands that are to be proposed. */
size_t director_leader_tick(struct director_leader *d, const struct director_view *view,
			    struct cmd_vip_direct ret_commands[CONFIG_VIPS_MAX]);

/* ---- the member's side ---- */

struct director_holder {
	uint64_t instance; /* random and not 0: tells this process from an earlier one */
	uint64_t serial, sent_ms; /* of the last report */
	struct director_lease {
		uint32_t vip;
		uint64_t epoch, until_ms;
	} leases[CONFIG_VIPS_MAX];
};

/*
 * Fills in the part of a report that is about leases. The answer to any earlier report must be
 * ignored from now on, and the caller must have stopped using every lease that has ended.
 */
void director_holder_report(struct director_holder *h, uint64_t now_ms,
			    struct msg_service_report_req *req);
/* Takes the grants in the answer to the last report. */
void director_holder_answered(struct director_holder *h, const struct wire_blob *grants);
/* Until when this node may answer for VIP; 0: it may not. */
uint64_t director_holder_until(const struct director_holder *h, const struct config_vip *vip);
/* How many leases it holds. */
size_t director_holder_count(const struct director_holder *h, uint64_t now_ms);

#endif
