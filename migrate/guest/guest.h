/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Guests: jobs that run on this node in a pid namespace of their own. */
#ifndef CFS_MIGRATE_GUEST_H
#define CFS_MIGRATE_GUEST_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "cluster/local/jobs.h"
#include "migrate/guest/context.h"
#include "migrate/guest/jobctl.h"
#include "migrate/process/cgroup.h"
#include "migrate/process/limits.h"
#include "migrate/process/tree.h"

struct guest {
	struct service *svc;
	struct job job; /* as in the registry; job.root is the cfs-job */
	uint32_t cpid; /* of the root process */
	pid_t root; /* the root process, in the job's namespace; 0: none yet */
	bool waited; /* somebody follows it and wants its exit status: a cfs run, or the deputy of a
			stub */
	bool goes_on; /* without that one, too */
	const struct rpc_conn *reader; /* he; NULL: not connected here */
	uint64_t starting_since; /* uv_now() when cfs run asked for it; 0: it came from elsewhere */
	uint64_t alone_since; /* uv_now() when that connection ended, and no other has come; 0: it
				 has not */
	uint64_t lease_until; /* of a supervised job, as far as this daemon has extended it */
	bool running; /* resumed: may be seen and moved */
	bool leaving; /* found so after a restart: its cfs-job waits for the outcome of a move */
	uint32_t went_to; /* node it left to; 0: it is here */
	bool served; /* after it left: all its output was read */
	int layers; /* of its private files (private.h); -1: it has none, or nothing more in them is
		       to go home */
	bool lacks_mirror; /* of its locks (migrate/files/lock_mirror.h) */
	bool is_vm; /* its root is the QEMU of cfs run --vm */
	bool is_container; /* of a declared job */
	struct vm *vm; /* of migrate/vm/vm.h; NULL: none yet */
	struct keeper *keeper; /* of a declared job (migrate/declared/daemon/keeper.h); else NULL */
	char sock[256];
	char cgroup[CGROUP_PATH_MAX]; /* of its processes; "": they are with ours */
	struct tree_proc caller; /* of guest_bind(); pid 0: none */
	int caller_lock; /* a copy of its FILE_REPORT_LOCK_FD; negative: none */
	struct jobctl *jc; /* NULL when it is gone */
	struct target *target; /* while it is being received */
	uint64_t last_move; /* that brought it here */
	struct guest *next;
};

/* How guests notify the code that moves them. service_new() sets svc->guest_events. */
struct guest_events {
	/* G has got its cfs-job, and nothing else yet. May be NULL. */
	void (*spawned)(struct guest *g);
	/* The job has ended on this node. */
	void (*ended)(const struct guest *g);
	/* G is about to be freed. */
	void (*gone)(struct guest *g);
	/* The cfs-job of a guest ended while T was receiving it. */
	void (*down_while_received)(struct target *t);
	/* An earlier cfs-migrated was receiving G. The callee owns CRIU_SOCK; -1: none. */
	void (*adopted_while_received)(struct guest *g, uint64_t move, uint32_t source,
				       int criu_sock);
	/* All guests that an earlier cfs-migrated left are known. */
	void (*all_adopted)(struct service *svc);
};

/*
 * Before G has processes: they will share the cgroups and processors of CALLER, and end with it.
 * G keeps the caller's lock until they are gone. Does nothing for pid 0. False if that fails.
 */
bool guest_bind(struct guest *g, struct tree_proc caller, char ret_reason[REASON_MAX]);
bool guest_has_lost_caller(const struct guest *g);
/* A copy of the caller's socket FD. -1 if it has none, as with an older supervisor. */
int guest_caller_socket(const struct guest *g, int fd);

/* Starts a cfs-job for job ID (HOME: where the job was started; MOVES so far). The guest is in
 * svc->guests. It gets the mounts of CALLER, unless that is 0. 0 or -errno. */
int guest_spawn(struct service *svc, const char *id, uint32_t home, uint32_t moves, pid_t caller,
		struct guest **ret_guest);
/* The same for a health check, which shares the files and pids of CHECKED, and ends with it. */
int guest_spawn_check(const struct guest *checked, const char *id, struct guest **ret_guest);
/* It gets LIMITS (limits.h), which its cfs-job, and the criu of its next move, are not under. 0 or
 * -errno, and which one failed. */
int guest_limit(struct guest *g, const char *limits, char ret_name[LIMIT_NAME_LEN]);
/* Can it have them? If not, the reason is why. */
bool guest_check_limits(const struct guest *g, const char *limits, char ret_reason[REASON_MAX]);
/* Kills everything in it; the guest goes away later. */
void guest_kill(struct guest *g);
/* The guest of that name that lives here (or is being received). */
struct guest *guest_by_id(struct service *svc, const char *id);
/* The one to read output from: first what a job that has left still owes, then the one that lives
 * here. */
struct guest *guest_to_read(struct service *svc, const char *id);
/* True if cfs run or cfs restart has started G. */
bool guest_is_of_run(const struct guest *g);
/* The node that job ID went to from here; 0: not known. */
uint32_t guest_went_to(struct service *svc, const char *id);
struct guest *guest_by_pidns(struct service *svc, uint64_t pidns);
/* The process of a guest that has this cluster pid: its pid on this node; 0: none. */
pid_t guest_find_cpid(struct service *svc, uint32_t cpid, struct guest **ret_guest);
/* The pid of its root process on this node; 0: that has ended. */
pid_t guest_first_process(const struct guest *g);
/* The cluster pid of process PID of this node, which is NSPID in G. G NULL: it is in no job. */
uint32_t guest_cpid(const struct service *svc, const struct guest *g, pid_t nspid, pid_t pid);
/* Writes the registry's file. */
int guest_publish(struct guest *g);
/* Takes the pids and times from that file, which an earlier cfs-migrated wrote. */
void guest_load_record(struct guest *g);
/* Sets the map of cluster pids from packed le32 pairs (move_restore.pids). 0, -EBADMSG, -ENOMEM. */
int guest_set_pids(struct guest *g, const struct wire_blob *packed);
/* jobctl_ask() of its cfs-job. DONE is called once, perhaps before return; with -ESRCH if G is
 * NULL. */
void guest_ask(const struct guest *g, enum job_op op, const union job_args *args, int fd,
	       jobctl_done done, void *ctx);
/* What cfs-job shall remember for the next cfs-migrated. MOVE: that brings it here; 0: it was
 * started here. */
void guest_keep(struct guest *g, uint64_t move, uint32_t source, jobctl_done done, void *ctx);
/* A DONE for guest_keep(). */
void guest_warn_if_not_kept(void *ctx, int status, const struct job_packet *rep, int fd);
/* Takes up the jobs that an earlier cfs-migrated left. */
void guests_adopt(struct service *svc);
/* A job ended or moved: tells its home (node 0: ended; a small cluster tells all nodes). */
void guest_announce(struct service *svc, const char *id, uint32_t home, uint32_t node,
		    const uint32_t *cpids, size_t nr);

#endif
