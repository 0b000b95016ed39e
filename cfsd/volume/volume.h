/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A volume is this node's copy of one filesystem and all that goes on with it. This is the lowest step of the stair that
 * docs/design/server.md lists: every file of the service works on this state, and calls only files below itself. What the files above have
 * to act on is posted as an event, or stands in a queue, until the pump (drive.c) comes to it.
 */
#ifndef CFS_CFSD_VOLUME_H
#define CFS_CFSD_VOLUME_H

#include "cfsd/core/late.h"
#include "cfsd/core/ledger.h"
#include "cfsd/core/lock.h"
#include "cfsd/core/meter.h"
#include "cfsd/core/move.h"
#include "cfsd/core/orphans.h"
#include "cfsd/disk/key_journal.h"
#include "cfsd/store/reading.h"
#include "cfsd/core/read_wait.h"
#include "cfsd/core/repl.h"
#include "cfsd/volume/object_service.h"
#include "cfsd/volume/rollback.h"
#include "cfsd/volume/snapshot_service.h"
#include "cfsd/volume/host.h"
#include "cfsd/core/session.h"
#include "cfsd/core/tenure.h"
#include "cfsd/core/token.h"
#include "common/recent.h"
#include "fs/quota/cap.h"
#include "fs/ops/walk.h"

/* Every request that is not answered stands in one of these queues, but for the moment in which it runs. */
enum request_wait {
	WAIT_NOT,
	/* acquire() lets it wait */
	WAIT_MOVE,   /* until it is clear who serves */
	WAIT_TOKENS, /* until other mounts have dropped what it conflicts with */
	WAIT_OWNERS, /* until other mounts have shipped and given back what it needs (tenure_io.h) */
	WAIT_LOCK,
	WAIT_ROOM, /* until the next tick: room or quota is about to be given back, or lost bytes are (heal.h) */
	WAIT_USAGE, /* until it is known what is in use, which can take many seconds (quota_io.h) */
	WAIT_CAP,  /* until the root filesystem's server has said how much of a limit of the cluster may be used here (cap_io.h) */
	WAIT_SNAPSHOT, /* until blocks are saved, the ship before it has run, or a snapshot is taken (cfsd/snapshot/) */
	WAIT_OBJECTS, /* until parts of objects have come (cfsd/objects/fetch.h) */
	WAIT_READER, /* until another thread has read for it (reading_io.h) */
	WAIT_TURN, /* only for the pump */
	/* it has run, and its answer waits */
	WAIT_DISKS,  /* sync.c */
	WAIT_WORKER, /* quota_io.c */
	WAIT_LEDGER, /* ledger_io.c */
	WAIT_MOUNTS, /* grown.c */
	WAIT_COMMIT,
	NR_WAITS
};

/* The count of quota usage that is under way (walk_io.h). */
struct walker {
	struct counting counting;
	struct walk walk;
	uint64_t lsn, lsn_before; /* of the last two steps */
	bool had_requests;	  /* since the last step */
	int error;		  /* why the last step has failed */
	uint64_t look_at_ms;
};

/* Exists from the start of serving until the record names another server, so it outlasts a moment without the lease. */
struct serving {
	uint64_t epoch, first_epoch; /* now, and when serving began */
	uint64_t committed;	     /* lsn */
	struct read_wait read_wait;
	struct sessions *sessions;
	struct orphans *orphans;
	struct tokens *tokens;
	struct locks *locks;
	struct tenures tenures;
	struct fs_view view;	/* the store's, but it refuses owned inodes (commit_env()) */
	uint64_t reader;	/* unless this session owns them */
	struct tenure *met;	/* who owns the one that it refused, */
	uint64_t met_ino;	/* and which */
	uint64_t patience_ms, ticked_ms; /* volume_patience_ms() showed the first at the second, which was the last tick */
	uint64_t ticked_lsn;		 /* what has to be committed for the tenures' clock to go on */
	struct late *late_pages;
	struct recent *refused; /* which quotas refused something lately: it was logged */
	struct recent *told;	/* which session was told of an inode lately, by a name of it */
	struct name_log *names; /* NULL until a mount loses the names of a directory */
	struct batch notes;	/* of commit_note(), not committed yet */
	uint64_t clock_ms, clock_since_ms; /* the filesystem's own clock (fs/quota/quota.h) showed the first at the second */
	uint64_t clock_looked_ms;	   /* whether it is to be noted */
	uint64_t usage_at_ms;		   /* when WAIT_USAGE is tried again */
	uint64_t doubted_version;	   /* of the configuration, at the last sessions_doubt() */
	uint64_t *reap;			   /* inodes that were let go */
	size_t nr_reap;
	bool orphans_due;     /* leftovers of earlier servers are still to be reaped */
	bool saw_orphans; /* those that the last server left */
	uint64_t unnamed_ms;  /* when an inode lost its last name: who was on the way to it may hold it for a moment */
	uint64_t round_at_ms; /* when absent clients are counted again */
	uint64_t expect_ms;   /* after a planned move the members must be here by then */
	struct walker walker;
	struct snapshot_service snapshots;
	struct object_service objects;
	struct caps caps;
	uint64_t ask_at_ms;   /* An ask for a cap has failed, and WAIT_CAP is tried again then; 0: none has. */
	struct ledger ledger; /* Only the root filesystem uses it. */
	struct peer *peers;
};

/* Of one attempt to follow the server; each begins with a new one. */
struct following {
	struct rpc_conn *conn; /* NULL: this node follows nobody */
	uint32_t node, attach_flags;
	struct wire_logpos loss; /* of the server's store */
	bool ack_due;
	struct wire_logpos ack_pos;
	uint64_t told_free; /* with the last acknowledgement; UINT64_MAX: nothing may be acknowledged yet */
};

/* A member that follows us, by the connection it came on. */
struct follower {
	uint32_t node;
	struct rpc_conn *conn;
	struct rpc_req *attach; /* its repl_attach, until the core has decided */
	uint64_t acked;		/* lsn */
	bool copies;		/* everything, and acknowledges nothing before it is through */
	uint64_t free;		/* bytes it could still take at `acked` */
	uint64_t total;		/* the size of its disk; 0: unknown */
	uint32_t disk;		/* the number of that disk on its node */
	bool asked;		/* by a ping (sync.c) */
	bool is_asked_about_disk;
	uint64_t disk_works_ms; /* when its disk was last known to answer, by volume_patience_ms() */
};

/* A member that left for want of room, and what was free here then. */
struct left_full {
	uint32_t node;
	uint64_t here;
	uint32_t disk;
};

/* The passage between serving and following. */
struct handover {
	struct move *core;
	uint64_t nr;			 /* counts moves: answers to what was asked for an earlier one are ignored */
	bool leaves;			 /* this copy is none afterwards, or this node ends */
	uint64_t times[MOVE_SWITCH + 1]; /* when each state began; ns */
	bool pausing;			 /* another one is the server, and has not let us follow yet */
	uint32_t pause_ms;		 /* when this node handed over last, nobody was served for so long */
	int status;			 /* the last one ended so */
	uint64_t at_ms;			 /* a wish is not tried again before */
	uint64_t asked_ms;		 /* when this node was asked whether it could serve next */
};

/* One attempt to get something from the other replicas (sources.h). */
struct source_round {
	uint32_t asked;	     /* a bit for each member, by its place in the configuration */
	uint32_t nr_lacking; /* so many of those lack it, too */
	uint32_t answered;   /* as `asked`; only for repairs */
};

/* The repair of blocks that have failed their checksums (repair.h). */
struct repairing {
	bool is_due, is_busy;
	struct chunk_id wanted; /* a request waits for it; ino 0: none */
	struct chunk_id chunk;	/* of the attempt under way */
	uint64_t blocks;	/* of that chunk, which the round asks for */
	struct chunk_id unsynced; /* its repair is not durable yet; ino 0: none */
	uint32_t peers[CONFIG_MEMBERS_MAX]; /* They were in sync with this replica until `takeover_epoch`. */
	size_t nr_peers;
	uint64_t takeover_epoch;
	bool has_recovered;	/* from lost writes, right at that takeover */
	struct source_round round;
	uint64_t seen_ms[CONFIG_MEMBERS_MAX]; /* when each member was last connected (undecided.h) */
};

/* The check before another replica is removed (removal_check.h). */
struct removal_check {
	bool has_read_all;
	bool is_scrubbing; /* the running scrub has begun for it */
	bool is_awaited;   /* at the last look */
	uint64_t look_ms;
};

/* The fetching of bytes that backing files have lost (heal.h), one piece at a time. */
struct healing {
	bool is_due, is_busy;
	uint64_t wanted;      /* the inode that a request waits for */
	uint64_t ino;	      /* of the attempt under way; 0: none */
	uint32_t len;	      /* of the next piece */
	struct source_round round;
	uint64_t end, written; /* of the piece that is being synced */
};

/* The reading of all metadata (meta_check.h). */
struct checking {
	bool is_running, has_failed;
	bool is_second; /* it follows a read error of the only replica */
	uint64_t passed_ms; /* 0: it has not */
	struct meta_key after;
};

/* What a repaired replica has taken from the others (donors.h). */
struct donations {
	struct wire_logpos whole_pos; /* of the latest donor that had all its keys */
	uint32_t nodes[CONFIG_MEMBERS_MAX]; /* that have given all they have */
	size_t nr_nodes;
	bool has_keys; /* one of them had any */
	bool was_mixed; /* before that, its own keys were KEYS_MIXED */
	uint32_t awaited; /* the node that the log has named */
};

/* What the server has still to store or to tell of lost data (data_loss.h). */
struct data_loss_news {
	unsigned unsaved; /* causes */
	bool is_announced;
	uint64_t generation; /* of the serving that has announced it */
	bool has_warned;     /* of uncertain blocks */
	uint64_t warned_generation;
};

struct volume_event {
	struct repl_event ev;
	struct rpc_conn *conn; /* of a RECORD; both are borrowed, since the pump runs before the message's handler returns */
	const struct msg_repl_record_req *record;
	struct volume_event *prev, *next;
};

struct volume {
	struct file_service *svc;
	uint32_t fs;
	char name[CONFIG_NAME_MAX];
	unsigned refs; /* the service's, and one for every errand */
	bool closed;
	uint64_t close_by_ms; /* disk_io.c waits so long for a handover; 0: it does not */

	/* what is to be done */
	struct volume_event *events;
	struct request *queues[NR_WAITS];
	size_t nr_requests;
	bool pumping;
	uv_timer_t tick, turn, walk;
	uv_timer_cb on_turn;
	uint64_t active_ms; /* of the last event other than a tick */
	bool is_idle;	    /* the tick is slow */

	/* the copy */
	struct store *store; /* NULL: volume_reopen() has failed, */
	int reopen_error;    /* for this reason */
	struct txn txn;	     /* the next record; empty between two jobs of the pump */
	struct joined joined; /* A member has these in its log and not yet in its store (volume_apply_soon()). */
	bool store_broken;   /* store_apply() failed: nothing more can be applied before it is opened anew */
	bool distrust;	     /* writes were lost (power, a failed sync): data stamps prove nothing */
	bool sync_failed;    /* and yet served from, until another one serves: nothing that is asked to be durable is */
	bool loss_noted;     /* there was no other one */
	bool is_gone;	     /* what was here was of no use, and is freed */
	unsigned nr_workers; /* that use the store */
	struct disk_syncs *disk_syncs; /* disk_sync.c; may be NULL */
	bool recovering;     /* one of them has it for itself */
	bool freeing;	     /* one of them frees data of removed inodes, or merges the metadata */
	bool is_syncing;     /* one of them, for background_sync.h */
	uint64_t sync_due_ms;
	struct {
		uint64_t epoch;	   /* the last that it has looked at */
		size_t nr_in_sync; /* in that epoch */
		bool is_syncing;   /* a worker does, because a replica has left */
	} departure;
	uint64_t freed_ms;   /* when that began last */
	uint64_t wanted_ms;  /* when a copy could not begin for one of them; 0: none waits */
	uint64_t looked_ms;  /* at this node's disk, */
	uint64_t free;	     /* and so much was free */
	size_t deleted;	     /* keys of the metadata, when that was looked at last */
	uint64_t merge_ms;   /* when the metadata may be merged next, or when that began */
	struct volume_tidying {
		uint64_t marked_ms, marked_lsn; /* when the log was looked at last, and its end then */
		uint64_t changed_ms, changed_lsn; /* when it last got longer, and its end */
		uint64_t compact_ms;		/* when a compaction may begin, or when it began */
		uint64_t flush_ms;		/* the same for one that the budget asks for */
		size_t log_bytes, buffer_bytes; /* as the budget knows them */
		bool is_compacting;
	} tidying; /* tidy.c */
	struct {
		uint64_t marked_ms, marked_lsn, expired_lsn, look_ms;
		struct journal_trim trim; /* a worker's, while it is trimming */
		bool is_trimming;
	} journal; /* journal_trim.c */
	struct resync *resync; /* it is being made anew */
	bool may_discard;      /* the server knows of no damage that this replica could repair */
	struct wire_logpos repaired_pos; /* of a store that was opened as repaired; the log is empty then */
	uint64_t salvage_due_ms; /* recover_tick() tries again */
	bool has_only_some_inodes; /* at the start of the resync */
	bool is_unusable;      /* the disk's own filesystem is damaged where the backing files are */
	struct checking checking;
	struct donors *donors; /* while it asks them */
	struct donations donations;
	struct healing healing;
	struct repairing repairing;
	struct removal_check removal;
	struct data_loss_news data_loss;
	struct scrub *scrub; /* of a server (scrub.h), or NULL */

	/* reading (reading_io.h) */
	uint64_t era;	     /* of the service's tables, for as long as it serves without a break; else 0 */
	unsigned nr_away;    /* requests that readers have */
	unsigned nr_in_turn; /* requests that were read in this turn of the loop */

	/* how it is used (usage_io.h) */
	struct meter meter;
	uint64_t bytes, bytes_lsn; /* in the filesystem, when its log was so long */

	/* replication */
	struct repl_log *log;
	struct repl *repl;
	struct rollback rollback;
	enum repl_role logged_role;
	uint64_t logged_epoch;
	uint64_t changing; /* the host was asked to change this epoch, and has not answered */
	struct follower followers[CONFIG_MEMBERS_MAX];
	size_t nr_followers;
	struct left_full left_full[CONFIG_MEMBERS_MAX];
	size_t nr_left_full;

	bool serves;	     /* at this moment */
	uint64_t stopped_ms; /* when it did last */
	uint64_t generation; /* counts the ends of `serving`: answers to what an earlier one asked of mounts are ignored */
	struct serving *serving;
	struct following following;
	struct handover move;

	struct volume *prev, *next;
};

/* What the volumes of one loop have in common. */
struct file_service {
	struct file_service_conf conf;
	struct file_service_host host;
	const struct config *config; /* NULL before the first */
	struct volume *volumes;
	struct volume *closing; /* disk_io.h */
	struct reading_tables *tables;
	struct readers *readers;
	struct object_client *objects;
	struct object_cache *object_cache;
	struct service_door *doors; /* contexts of the handlers */
	struct wish *wishes;	    /* of those who wait until they are fulfilled */
	struct retry *retries;	    /* of copies that could not be opened, by filesystem */
	size_t nr_retries;
	bool stopping;
	bool leaving; /* cfsd is about to end: others shall serve */
	uv_timer_t timer; /* looks whether they do; before that, tries again to open copies */
	uint64_t leave_until_ms;
	void (*left)(void *ctx);
	void *left_ctx;
};

/* Opens the copy. ON_TURN is called for volume_wake(). */
int volume_new(struct file_service *svc, const struct config_fs *fs, uv_timer_cb on_turn, struct volume **ret_v);
/* Its timers stop, and answers to its errands are ignored. */
void volume_halt(struct volume *v);
/* Takes it out of the service; the store is closed with the last reference. */
void volume_close(struct volume *v);
void volume_unref(struct volume *v);
struct volume *volume_find(struct file_service *svc, uint32_t fs);
/* The replica's directory, or "" if it has none. Returns the number of its disk. */
uint32_t volume_locate(const struct volume *v, char ret_dir[PATH_MAX]);
/* Closes the store and opens it as HOW says, or as IF_DAMAGED does. -EBUSY while workers use it. After any other error there
   is no store: the caller returns to the pump, which halts the volume, and the service makes a new one later. */
int volume_reopen(struct volume *v, enum store_how how, enum store_how if_damaged);

/* There is something to do: the pump runs before the loop sleeps. */
void volume_wake(struct volume *v);
/* Queues an event for the replication core. It hears of it not before the caller has returned to the pump, or to the loop. */
struct volume_event *volume_post(struct volume *v, struct repl_event ev);
/* Applies REC to the store and appends it to the log. If that fails the copy is given up. */
int volume_apply(struct volume *v, const struct record *rec);
/*
 * The same for a member, but small records that have come together reach the store together. That is at the latest with
 * volume_catch_up(), which comes before anything but the next record: before the pump, any other event, and the acknowledgement.
 */
int volume_apply_soon(struct volume *v, const struct record *rec);
int volume_catch_up(struct volume *v);
void volume_give_up(struct volume *v);
/* Turns the journal of its store on, once the cluster's level allows that. */
void volume_update_journal(struct volume *v);

/* Asks for the lease again, and posts an event when it has ended or is back. */
void volume_check_lease(struct volume *v);
/* Is what this copy says true now? Asks for the lease, too. */
bool volume_may_answer(const struct volume *v);
/* Does the record name this node as the server? */
bool volume_is_ours(const struct volume *v);
uint64_t volume_now_ms(const struct volume *v);
/* The filesystem's own clock, which runs only while it is served. */
uint64_t volume_clock_ms(const struct volume *v);
/*
 * The clock by which mounts are waited for: that of sessions, locks and tenures. It stops while the volume is not served or its loop
 * stands still, for no mount can come back then. It also lags while the volume is idle, when no deadline depends on it.
 */
uint64_t volume_patience_ms(const struct volume *v);
/* Its name, for messages. */
const char *file_service_node(const struct file_service *svc, uint32_t node);

#endif
