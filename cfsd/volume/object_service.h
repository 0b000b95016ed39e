/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a primary keeps in memory about its filesystem's objects. cfsd/objects/ works on it. */
#ifndef CFS_CFSD_VOLUME_OBJECT_SERVICE_H
#define CFS_CFSD_VOLUME_OBJECT_SERVICE_H

#include "cfsd/core/chunk_queue.h"
#include "fs/objects/data_account.h"
#include "fs/objects/packing.h"

struct missing_objects;
struct object_call;
struct volume;

enum { MOVER_JOBS = 4, RELOCATION_JOBS = 4, REPACK_JOBS = 2, PACK_JOBS = 4, FILL_JOBS = 4 };

/* A call whose result the pump takes (cfsd/objects/job.h). */
struct job_call {
	struct volume *v;
	struct object_call *call; /* NULL once it has ended */
	int status;
	bool puts_on_node; /* and not into a tier */
	struct wire_writer result;
};

/* The parts of objects that a request or a job has got so far (cfsd/objects/fetch.h). */
struct fetched_parts {
	struct volume *v;
	bool is_for_user;
	uint64_t since_ms; /* it has been waiting; 0: it has not */
	struct wire_writer parts;
};

enum job_state { JOB_FREE, JOB_READING, JOB_PUTTING };

/* A chunk on its way into an object. */
struct mover_job {
	enum job_state state;
	uint64_t ino, index;
	bool is_changed; /* since it was planned */
	bool is_warming; /* A worker brings it into memory. */
	struct packing packing;
	struct fetched_parts fetched;
	void *bytes;
	struct wire_object object;
	struct job_call put;
};

/* An object on its way to another place. */
struct relocation_job {
	enum job_state state;
	struct wire_object from, to;
	enum relocation_goal { GOAL_VOLUME, GOAL_STRIPE, GOAL_TIER } goal;
	void *bytes;
	struct job_call put;
};

/* A walk over keys of one kind, a few in each step. */
struct key_pass {
	struct meta_key next; /* empty between two passes */
	uint64_t ended_ms;
};

/* The bytes in use of some objects, on their way into a new one. */
struct repack_job {
	enum job_state state;
	struct wire_object_part *parts; /* of the old objects, in the order of the new one */
	size_t nr_parts;
	bool is_salvage; /* It has one damaged object, and leaves the unreadable parts there. */
	uint64_t used_s;
	struct wire_object to;
	struct fetched_parts fetched;
	uint8_t *bytes;
	struct job_call put;
};

/* cfsd/objects/repack.h */
struct repacker {
	struct key_pass catalog, rows;
	struct sparse_object {
		struct catalog_entry entry;
		struct file_range {
			uint64_t ino, off, end;
		} *ranges; /* that have its rows */
		size_t nr_ranges;
		bool is_damaged;
	} *objects;
	size_t nr, next; /* Those before `next` have had their turn. */
	struct repack_job jobs[REPACK_JOBS];
	enum repack_need need; /* as of the last tick */
	/* The objects that the last pass has left, or that have become sparse since. 0: none. */
	enum repack_need least_need;
	uint64_t nr_sparse, nr_scanned;
	bool must_salvage; /* Damage has been found since the last pass began. */
	bool is_thinned; /* A record has made one sparse since the last tick. */
	uint64_t thinned_ms, freed_ms, retry_at_ms;
};

/* Quiet files on their way into a shared object. */
struct pack_job {
	enum job_state state;
	bool is_warming;
	struct packed_file {
		uint64_t ino, change, ctime;
		struct wire_logpos stamp;
		size_t first_part, end_part;
		bool is_read, is_done;
	} *files;
	size_t nr_files;
	struct packing packing;
	uint8_t *bytes;
	struct wire_object object;
	struct job_call put;
};

/* cfsd/objects/packer.h */
struct packer {
	struct key_pass pass;
	struct pack_job jobs[PACK_JOBS], next; /* The pass is filling `next`. */
	uint64_t began_ns, began_lsn; /* of the last pass */
	uint64_t from_ns; /* Earlier passes have dealt with the files whose ctime is older. */
	uint64_t left_ns; /* the oldest ctime among the files that the last pass has left */
	uint64_t nr_passes, retry_at_ms;
	bool is_asked; /* A writer waits for the next pass, */
	bool is_urgent; /* and this is such a pass: no file has to be quiet. */
	uint64_t asked_ms, asked_free; /* The latter is the most that was free since then. */
};

/* cfsd/objects/shard_fill.h */
struct shard_fill {
	bool is_running, is_listing, has_listed_all;
	bool was_lacking; /* when the pass began */
	bool has_lost_data; /* and the volume had recorded a loss, or was new */
	bool is_checked; /* A pass has succeeded since the serving began. */
	bool is_settling; /* It is filled, and waits until the record of that is durable. */
	bool is_filled; /* The configuration still has to hear of that. */
	bool had_lost; /* in the pass before */
	int error; /* of the last pass */
	uint64_t nr_passes, nr_rebuilt, nr_lost;
	uint64_t nr_absent; /* those of the rebuilt shards that were not just damaged */
	uint64_t loss, filled_loss; /* numbers of data_loss.h: when the pass began; dealt with */
	uint64_t due_ms, retry_at_ms, order_at_ms;
	struct object_name after;
	struct job_call list;
	struct wire_blob rest; /* of its page */
	struct fill_job {
		bool is_running, replaces;
		enum object_verb verb; /* of `call` */
		struct object_name name;
		struct object_name stored; /* the same, or that of a draft if it replaces a shard */
		struct job_call call;
		struct wire_writer shard;
	} jobs[FILL_JOBS];
};

struct collector {
	struct key_pass pass;
	struct wire_object *objects; /* of one step of the pass, by place and name */
	size_t nr_objects, nr_done, nr_asked;
	uint64_t lsn; /* They were garbage here. */
	struct wire_writer names;
	struct job_call deletion;
};

/* All zero when serving begins. */
struct object_service {
	bool has_maps; /* The filesystem has had some. */
	bool is_spreading; /* as of the last tick */
	bool is_due; /* The pump has to look at the jobs. */
	uint64_t writer, last_number; /* of the primary's own objects */
	uint64_t due_us; /* the rate of all jobs together */
	uint64_t durable_lsn, syncing_lsn, sync_at_ms;
	int error; /* of the last job */
	const char *failed_job; /* With an error: what it did, */
	uint64_t first_failed_ms, last_failed_ms; /* and since when no job has succeeded. */
	uint64_t logged_ms, lost_ms;
	struct missing_objects *newly_missing; /* since the last tick, or NULL */

	/* What the keys `u` said at that time. */
	struct {
		uint64_t ms, lsn, version, changed_ms;
		uint64_t garbage_ms; /* when the data volumes last had garbage */
		uint64_t growth; /* Its objects will take as much more as so many new bytes. */
		struct data_account account;
	} usage;

	struct chunk_mover {
		struct chunk_queue queue;
		struct mover_job jobs[MOVER_JOBS];
		bool is_short; /* of space on the filesystem's own disks */
		uint64_t awaited_ms, moved_ms, retry_at_ms;
		uint64_t scan_ino, scan_off; /* the search for chunks; 0: none runs */
		uint64_t scanned_ms;
	} mover;

	/* cfsd/objects/reservations.h, and cfsd/volume/reserved_room.h */
	struct reservations {
		bool has_listed;
		uint64_t
			owed; /* by the last pass over the listed files, and what was added since */
		uint64_t after, sum, lsn, ended_ms; /* of a pass; `after` is 0 between two */
		uint64_t wanted, wanted_ms; /* the sum with a fallocate that waits */
		uint32_t ordered_mib;
		uint64_t order_at_ms;
		uint64_t version; /* of the configuration for `others_owe` */
		bool others_owe;
		uint64_t period,
			recent[2]; /* bytes that were taken in this period, and in the last */
	} reservations;

	struct packer packer;
	struct shard_fill fill; /* of a shard volume, which has none of the other jobs */
	struct repacker repack;

	struct write_back {
		struct key_pass pass;
		uint64_t pass_lsn; /* when it began; 0: it has left some rows */
		uint64_t ino,
			serial; /* `rows` are being synced, and none was younger; ino 0: none are */
		struct map_rows rows;
		bool is_syncing;
		struct fetched_parts fetched;
	} write_back;

	struct key_pass cuts;
	uint64_t clock_noted_ms; /* grace_keep_clock() */
	uint64_t cuts_lsn;
	/* For data volumes and for tiers, so that a tier's outage holds up no volume. */
	struct collector collectors[2];
	/* New garbage on data volumes. A pass would also read all that waits in the tiers. */
	struct new_garbage {
		struct wire_object *objects;
		size_t nr;
		bool is_complete; /* The volumes have no other garbage, but what a running pass
				     finds. */
	} new_garbage;

	struct relocation {
		struct key_pass pass;
		struct relocation_job jobs[RELOCATION_JOBS];
		struct wire_object *used; /* were read lately */
		size_t nr_used;
		uint64_t retry_at_ms;
		uint64_t coded_ms; /* when it last coded an object */
	} relocation;

	struct sweep {
		uint64_t due_ms;
		uint64_t late_ms; /* A sweep that begins earlier can miss a put. */
		uint64_t nr_destroyed; /* filesystems, at the start of the last sweep */
		uint32_t place; /* 0: none runs */
		bool is_listing, has_failed;
		bool has_kept; /* objects in a tier, because of its settings, */
		uint64_t grace_sum; /* which were these at its start */
		bool has_left_shards; /* A listing or a deletion has skipped a slot, */
		uint64_t version; /* and a slot was still missing in this configuration. */
		struct object_name after;
		struct wire_writer names;
		struct job_call call;
	} sweep;
};

/* Before TXN is translated: queues the chunks that it writes, and spoils the moves that it
 * overtakes. */
void object_service_note_change(struct object_service *s, const struct txn *txn, uint64_t now_ms);
/* META has been applied: notes the objects that it has made sparse, or garbage. */
void object_service_note_garbage(struct object_service *s, const struct batch *meta);
bool repacker_is_busy(const struct repacker *p);
/* The list M has grown. Only coded objects can be salvaged. */
void repacker_note_missing(struct repacker *p, const struct missing_objects *m);
/* A later pass may repack this object. True: it is sparse enough for that. */
bool repacker_note(struct repacker *p, const struct catalog_entry *entry);
/*
 * Asks for a pass that begins after the first call, for which *TICKET is 0. Returns 0 until that
 * pass has ended, then 1, or -EAGAIN if it could not reach enough slots.
 */
int shard_fill_await(struct shard_fill *f, uint64_t *ticket, uint64_t now_ms);
/* Is V a shard volume that may be an old image, and that no pass has compared with its set? */
bool shard_fill_is_unchecked(const struct volume *v);
/* A put that was given up, or one of a former primary, may arrive after its object's deletion. */
void sweep_expect_late_put(struct sweep *s, uint64_t now_ms);

#endif
