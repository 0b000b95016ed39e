/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The message scrub_control. Its reply is a JSON object:
 *
 *   interval_s   between the starts of automatic scrubs; 0: there are none
 *   bytes_total  in the filesystem, to compare with a running scrub's `bytes`
 *   files_checked  missing or false: the server of `last` was too old to check LevelDB's files
 *   running      null, or a report and `rate` in bytes a second
 *   last         null, or the report of the last scrub that has reached its end
 *   unreadable   true: the server cannot read a part of its replica
 *   sync_failed  true: the server is the last replica, and cannot make anything durable
 *   loss         null, or the losses of synced data that nobody has acknowledged: `number` counts
 *                them, `found` is the date of the first, and `causes` has bits of enum loss_cause
 *   conflicts    missing, or the `count` of conflict files, and the `paths` of the first ones
 *   snapshots    missing, or `count`, the date of the `newest`, the enum snapshot_mode `mode`, and
 *                whether a receive or rollback was `interrupted`; `problem`, if it is a text, says
 * why the schedule cannot take a snapshot
 *   objects_checked  false while a SCRUB_CHECK_OBJECTS runs, and true afterwards; missing if this
 *                server has not got one
 *
 * A server of 0.2.0 leaves the last five out. One of 0.4.0 leaves these out too:
 *
 *   space        the bytes `used` and `available`, as df shows them; missing for a data volume
 *   removed_for_space  missing, or the `name` and `time` of a snapshot that a full disk has
 *                removed within a day
 *
 * A report has `started` and `ended` (seconds since 1970; 0 while it runs), `automatic`, the
 * counters of SCRUB_COUNTERS, and `inodes`: the first files with blocks that are wrong or
 * uncertain.
 */
#ifndef CFS_WIRE_SCRUB_H
#define CFS_WIRE_SCRUB_H

enum scrub_action {
	SCRUB_QUERY = 0,
	SCRUB_START =
		1, /* value: bytes a second, 0 for the default; a running scrub gets that rate */
	SCRUB_STOP = 2,
	SCRUB_SET_INTERVAL = 3, /* value: seconds; 0: never */
	SCRUB_ACKNOWLEDGE_LOSS = 4, /* value: its number; -ESTALE: there is a later one */
	SCRUB_CHECK_OBJECTS = 5, /* starts that phase alone; -EINVAL from version 0.3.0 */
};

/* X(id, bit, name in JSON, text), the widest loss first. The bits are stored. */
#define LOSS_CAUSES(X) \
	X(LOSS_STALE, 1, "stale-replica", \
	  "a replica that had missed changes took over, so the latest changes may be lost") \
	X(LOSS_RESTORED, 2, "restored-replica", \
	  "the last replica was restored or copied, so any changes since that copy are lost") \
	X(LOSS_METADATA, 4, "damaged-metadata", \
	  "the metadata of the last replica was damaged, so names, small files or the latest " \
	  "changes may be lost") \
	X(LOSS_BLOCKS, 8, "damaged-blocks", "some blocks of files are damaged on every replica")

enum loss_cause {
#define X(id, bit, name, text) id = (bit),
	LOSS_CAUSES(X)
#undef X
};

/* Of the widest loss among CAUSES. */
static inline const char *loss_cause_text(unsigned causes)
{
#define X(id, bit, name, text) \
	if (causes & (id)) \
		return text;
	LOSS_CAUSES(X)
#undef X
	return "synced data may be lost";
}

#define SCRUB_RATE_MANUAL (100 << 20)
#define SCRUB_RATE_AUTOMATIC (8 << 20)
#define SCRUB_INTERVAL_DEFAULT_S 604800

/* Stored in this order (docs/design/disk.md), so add only at the end. */
#define SCRUB_COUNTERS(X) \
	X(bytes) /* of file data, read on each replica */ \
	X(checksums_added) /* blocks that had none, or an unconfirmed one */ \
	X(blocks_repaired) /* counted once for each replica that had the damage */ \
	X(blocks_unrepaired) /* the same; a good replica exists, but the repair has failed so far \
			      */ \
	X(blocks_lost) /* damaged on every replica that was read */ \
	X(blocks_in_conflict) /* the replicas differ, and nothing tells which is right */ \
	X(metadata_differences) /* ranges of keys in which a replica differs from the server */ \
	X(read_errors) /* such a replica is discarded and copied again */ \
	X(incomplete_steps) /* steps for which a replica was away, or too old to scrub */ \
	X(blocks_uncertain) /* differed from their checksums after lost writes; kept as they are \
			     */

#endif
