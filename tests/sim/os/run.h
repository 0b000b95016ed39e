/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One run and what it is made of: nodes, machines, faults and programs. */
#ifndef CFS_TESTS_SIM_OS_RUN_H
#define CFS_TESTS_SIM_OS_RUN_H

#include "cfsd/cfsd.h"
#include "cfsd/service/service.h"
#include "cluster/member/cluster.h"
#include "fuse/state/fstree.h"
#include "tests/sim/crossed/plan.h"
#include "tests/sim/os/disk.h"
#include "tests/sim/os/kernel.h"
#include "tests/sim/os/os.h"
#include "tests/sim/os/real.h"
#include "tests/sim/sim.h"

enum { MACHINES_MAX = SIM_MACHINES_MAX, SECOND_FS = SIM_FS + 1, SPREAD_FS = 3 /* So many has WORK_SPREAD, with the root. */ };
enum { REPLICAS_MAX = 24 };

/* 0 for the root filesystem, and a data volume's number for that. Others have REPLICAS_MAX or more. */
static inline uint32_t replica_index(uint32_t fs)
{
	return fs == SIM_FS ? 0 : fs - CONFIG_VOLUME_BASE;
}

struct run;

/* A node and its cfsd; each start is a new one, on the disk of the one before. */
struct node {
	struct process p;
	struct run *run;
	char name[16], host[16];
	struct cfsd cfsd;
	uint64_t inquorate_until; /* its corosync has no quorum before this time */
	struct store *store; /* of the root filesystem, as last opened */
	struct file_service *service; /* that has that copy; NULL: none has yet */
	struct disk *disk;
	char dir[32];	     /* where that is mounted */
	struct disk *added;  /* a hard disk beside that SSD (objects/disks.c), or NULL */
	unsigned nr_errors;  /* of the disk, when this daemon began */
	unsigned next_steps; /* the next daemon meets this one's doom after so many */
	bool has_replayed; /* its intent log, at any start */
	unsigned nr_resyncs; /* that it has begun */
	bool is_in_sync; /* it serves or stands by, with a whole copy */
	struct {
		struct store *store;
		bool is_in_sync;
	} replicas[REPLICAS_MAX]; /* the same by replica_index() */
	struct file_service *volume_services[REPLICAS_MAX]; /* of the data volumes, while cfsd runs */
	void (*ended)(struct node *n); /* by itself */
};

/* A machine with a mount: its kernel and programs, which outlive the mount daemon. */
struct machine {
	struct process p, daemon;
	struct run *run;
	unsigned number;
	char name[16];
	uv_loop_t loop;
	struct rpc_self self;
	struct mount mount;
	int fuse_fd, kept_fd, pending_fd; /* what cfs-holder has open */
};

/* What strikes those who take part when another node is to serve. */
enum ambush {
	AMBUSH_NONE,
	AMBUSH_KILL,  /* the server, or the next one */
	AMBUSH_DEAF,  /* the server hears no other node any more, a mount none but the server */
	AMBUSH_MOUNT, /* a mount is cut off */
	AMBUSH_SLOW,  /* what the server sends to the next one takes long: that is nothing to lose a copy for */
	AMBUSH_SPLIT, /* no node hears another from the recall on, which reaches the mounts late: the move fails with much uncommitted */
};

/* Faults in a fixed order (plots.c). The looker is a machine whose programs change nothing meanwhile. */
enum plot {
	PLOT_NONE,
	PLOT_FAILOVER,	/* the server dies with records or answers that have reached nobody */
	PLOT_LATECOMER, /* it dies, and the looker is late at the next one */
	PLOT_ISLAND,	/* it is cut off together with the looker, and replaced */
	PLOT_RESET,	/* the same, and a firewall resets its connections to the other nodes */
	PLOT_CRASH,	/* its process is killed, which the voters learn at once and the looker does not */
	PLOT_FAREWELL,	/* it hands over and ends; it or the looker does not hear that another one serves */
	PLOT_DESERTION, /* it hands over just after it has lost the looker */
	PLOT_LAGGARD,	/* it dies while a member is alive and not in sync */
	PLOT_EXILE,	/* the looker is away for longer than its locks are kept */
	PLOT_TEARS,	/* connections break, and the server does not notice */
	PLOT_RELAPSE,	/* mounts open their sessions again while answers to what they asked before still wait for a commit */
	PLOT_COMA,	/* the looker's daemon stands still for longer than the server waits, and its programs go on */
	PLOT_LONG_COMA, /* the same while its kernel has long loans */
	PLOT_HEIR,	/* its daemon is killed while the kernel holds much, and another follows at once */
	PLOT_ECHO,	/* others see the looker's changes long before it has the answers */
	PLOT_EVICTION,	/* the looker is cut off in the middle of its changes, and the others need what it owns */
	PLOT_FENCE,	/* the same while it only makes changes that need no server, so that many are cut off */
	PLOT_BROWNOUT,	/* two nodes lose power, and the third is away with a whole copy */
	PLOT_CUT_AND_POWER, /* one node is cut off, and then the two others lose power */
	PLOT_BLACKOUT,	/* all lose power at once */
	PLOT_CASCADE,	/* a standby is the last to lose power */
	PLOT_REJOIN,	/* the copy that has just come into sync is the last to lose power */
};

/* What programs do (tests/sim/programs). */
enum work { WORK_FILES, WORK_NAMES, WORK_CONTENTS, WORK_QUOTAS, WORK_LOCKS, WORK_MAPPED, WORK_LOOKS, WORK_OWNERS, WORK_TENANTS, WORK_SPREAD };

/* What a seed is about. */
struct scenario {
	char name[112];
	bool is_crossed; /* tests/sim/crossed runs the seed, by this plan */
	struct plan plan;
	enum work work;
	enum plot plot;
	unsigned nr_machines;
	bool kills;   /* of daemons of nodes */
	bool power;   /* is lost */
	bool cuts;    /* of the network */
	bool freezes; /* of mount daemons */
	bool moves;   /* another node is to serve, now and then */
	bool places;  /* copies are added and removed, nodes drained, further filesystems made and destroyed */
	bool corosync; /* the nodes follow a corosync, which loses its quorum */
	bool upgrades; /* the cluster's level is raised */
	bool snapshots; /* are taken and removed */
	bool snapshot_ambush; /* all nodes often lose power just then */
	bool objects; /* the root filesystem spreads (tests/sim/objects) */
	bool storage; /* it also packs and codes, and the nodes have disks of two classes */
	bool object_ambush; /* faults strike between the steps of that */
	bool lying_disks; /* keep other bytes of a new copy than they were given, now and then */
	bool rots;    /* bits flip in backing files, and scrubs run */
	bool outage;  /* with `rots`: the only node with a good copy has lost power */
	bool is_upgraded; /* the cluster has the newest level from the start */
	bool stops;   /* of daemons of nodes, which have others serve before */
	bool disks;   /* fail now and then when something is to be made durable */
	bool restores; /* state directories go back to a backup */
	bool comebacks; /* with `storage`: a node returns while its slot is being rebuilt */
	bool full;    /* disks are, now and then */
	bool crashes; /* of mount daemons: their holder starts another */
	bool second_fs; /* below the root, on another server. Only its programs judge it, not the oracle */
	bool late_sizes; /* Threads are often late for the replies that change a size. */
	bool slow_drops; /* A kernel takes milliseconds to drop pages, so other notifications queue up. */
	bool busy;    /* machines: programs get to their answers late */
	unsigned ack_copies; /* a bit for each machine that is mounted so, and owns nothing */
	bool long_cache; /* mounts have that option */
	bool eager;   /* mounts ask to own whatever they change, however that went before */
	const char *mishap; /* this row of mishaps.c strikes, and more often than it does by chance; may be NULL */
	enum ambush ambush;
	uint64_t wish_us;  /* between two wishes, at most */
	uint64_t pause_us; /* of a program between two calls, at most */
};

struct run {
	struct sim sim; /* for the checker: the world, and what it found */
	struct scenario scenario;
	struct links *links;
	const struct config *config; /* the newest that a node told of */
	uint64_t named[SIM_NODES + 1]; /* as server: at which epoch last, by node */
	struct node *nodes[SIM_NODES];
	struct machine *machines[MACHINES_MAX];
	struct programs *programs;
	unsigned nr_calls; /* of programs that were answered */
	unsigned nr_copies; /* that nodes began to make */
	unsigned nr_unopened; /* how often a node could not open a replica */
	uint64_t hurry_until; /* programs hardly rest: something is wrong now, or never */
	bool learning; /* only the looker is in a hurry yet, to know much */
	bool late; /* the ambush: mounts were told already */
	const struct machine *looker; /* and those here only look, at what they know. A change would wait, and all behind it */
	uint64_t looks_until; /* they do so without a hurry, too */
	bool all_look; /* and so do those of the other machines */
	bool looker_changes; /* even then: it removes names */
	bool looker_is_alone; /* only its owners work, at home, and they neither read nor sync */
	bool all_visit; /* owners work in the directory of the looker */
	uint64_t looker_writes_from; /* not 0: its owners rest until then, and only write afterwards, for which they need no server */
	bool placed; /* all copies are wanted where they were at first */
	bool has_doomed_mount; /* whatever the scenario says */
	bool has_lost; /* A tenure was voided, or a copy that lost writes is served: programs no longer know what is stored. */
	bool has_doubted_snapshots; /* A repair of the metadata has met some, and so reports a loss. */
	bool has_hidden_restore[REPLICAS_MAX]; /* by replica_index(): it went back, and no note could show it */
	bool over; /* programs end, nothing strikes any more */
};

/* ---- nodes.c ---- */
/* Node I+1 starts, on the disk of WAS (NULL: an empty one). */
void node_boot(struct run *r, unsigned i, struct node *was);
/* Of the filesystem that the last configuration names a server for. */
/* Has a fault made one of its disks answer with an error, or damaged one? */
bool node_has_had_disk_fault(const struct node *n);
/* The directory fs/ID on the disk that has it, or NULL. */
struct disk_file *node_replica_dir(const struct node *n, uint32_t fs);
struct node *node_server(struct run *r);
/* SIGTERM; ENDED: the daemon is gone. */
void node_stop(struct node *n, void (*ended)(struct node *n));
/* SIGKILL, or the machine goes off; it starts again after DOWN us. One that is down already comes back as was planned. */
void node_kill(struct node *n, uint64_t down_us);
void node_lose_power(struct node *n, uint64_t down_us);
/* The daemon is killed, and its disk is mounted again in the same boot. That loses the cache as a power loss does. */
void node_mount_again(struct node *n, uint64_t down_us);

/* ---- exitwatch.c ---- */
/* The daemon of N has just been killed. */
void exitwatch_wake(struct node *n);
void exitwatch_kill(uint32_t node);

/* ---- durable.c ---- */
/* The running node has just opened S. */
void durable_check(const char *dir, struct store *s);
/* An undecided block of INO is replaced, outside any record. */
void durable_note_change(struct store *s, uint64_t ino);
/* DIR of NODE is replaced by a backup, and owes nothing that was synced. */
void durable_forget(const char *dir, uint32_t node, bool with_log);

/* ---- restores.c ---- */
/* A node is backed up, and restored a while later; unless that is under way. */
void restore_node(struct run *r);
/* The directory PATH of TO durably becomes that of FROM. BY_FILES: so that the node can recognize it. */
void restore_copy(struct disk *from, struct disk *to, const char *path, bool by_files);
/* Durably empties the directory PATH. */
void restore_wipe(struct disk *d, const char *path);

/* ---- state.c ---- */
void state_install(const char *dir, uint32_t node, const struct config *c);

/* ---- mounts.c ---- */
void machine_start(struct run *r, unsigned i);
/* SIGKILL; programs go on, and the holder starts another after DOWN us. */
void machine_kill_daemon(struct machine *m, uint64_t down_us);

/* ---- mishaps.c ---- */
void mishaps_start(struct run *r);
/* What is about to strike does not, and disks work again. */
void mishaps_end(struct run *r);

/* ---- faults.c ---- */
void faults_start(struct run *r);
/* Somebody has just asked for another server: an ambush is prepared, if the seed has one. */
void faults_prepare(struct run *r);
/* All can reach all again. */
void faults_heal(struct run *r);

/* ---- admin.c ---- */
void admin_start(struct run *r);

/* ---- placer.c ---- */
void placer_start(struct run *r);
/* He has put all back, and nothing is left of what he has destroyed; or there is none. */
bool placer_is_through(const struct run *r);

/* ---- upgrader.c ---- */
void upgrader_start(struct run *r);
/* The running node has just learned of C. */
void upgrader_check_config(struct run *r, const struct config *c);
/* All nodes have saved the newest level, or this seed has no upgrade. */
bool upgrader_is_through(void);

/* ---- rot.c ---- */
void rot_start(struct run *r);
/* N has recovered. SURVIVED: the position of each node, by its id. */
void rot_after_recovery(struct node *n, const struct wire_logpos *survived);
/* Does this node's disk rot? */
bool rot_strikes(const struct node *n);
struct node *rot_some_node(struct run *r);
void rot_flip_bit(struct run *r);
/* The first write to a part of a block soon after FROM_US finds it damaged on all nodes but one. */
void rot_ambush_write(uint64_t from_us);
/* Has a node just changed a part of a damaged block? */
bool rot_has_exposed_block(unsigned within_ms);
/* A scrub after the storm has left no damage, or no disk rots in this seed. */
bool rot_is_through(void);

/* ---- snapshotter.c ---- */
void snapshotter_start(struct run *r);
/* No command and no removal is under way, or this seed takes no snapshots. */
bool snapshotter_is_through(void);
/* All is calm. Waits until nothing is left of any snapshot, or fails. */
void snapshotter_remove_all(struct run *r);

/* ---- leftovers.c ---- */
/* All is calm. Waits until no orphan is left and no hold that its mount does not know of, or fails. */
void leftovers_check(struct run *r);

/* ---- real.c ---- */
/* All nodes run and are in sync. */
bool run_is_whole(const struct run *r);
/* Nothing strikes but wishes. */
bool scenario_is_quiet(const struct scenario *sc);

/* ---- scenarios.c ---- */
/* WANTED: as for --scenario, or NULL. */
struct scenario scenario_choose(struct world *w, uint64_t seed, const char *wanted);

/* ---- catch_ups.c ---- */
void catch_ups_init(void);
/* Before a record is applied to S. */
void catch_ups_compare_keys(struct store *s);

/* ---- plots.c ---- */
void plot_start(struct run *r);
/* The server is about to ask for another one to be named. */
void plot_server_yields(struct run *r);

/* ---- programs.c ---- */
void programs_init(struct run *r);
/* All hurry for so long. */
void programs_burst(struct run *r, uint64_t us);
/* The mount is there. */
void programs_start(struct machine *m);
/* All have ended: nobody waits for an answer. */
bool programs_are_over(const struct run *r);

#endif
