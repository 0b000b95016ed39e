/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/fs/scrub_report.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

#include "cli/lib/units.h"
#include "common/escape.h"
#include "fs/snapshot/saved_blocks.h"

/* The two arguments for "%" PRIu64 " block%s". */
#define PLURAL(nr) (nr), (nr) == 1 ? "" : "s"

enum scrub_result scrub_result_of(const struct integrity *it)
{
	if (integrity_is_damaged(it) || it->has_damaged_volume)
		return SCRUB_RESULT_DAMAGED;
	if (it->err)
		return SCRUB_RESULT_UNKNOWN;
	if (!it->last.started_s)
		return SCRUB_RESULT_NONE;
	if (it->has_unchecked_volume)
		return SCRUB_RESULT_INCOMPLETE;
	return scrub_run_is_complete(&it->last) ? SCRUB_RESULT_CLEAN : SCRUB_RESULT_INCOMPLETE;
}

const char *scrub_result_name(enum scrub_result result)
{
	static const char *const names[] = { "clean", "none", "incomplete", "unknown", "damaged" };

	return names[result];
}

static void print_findings(FILE *out, const struct scrub_run *run)
{
	if (run->blocks_repaired)
		fprintf(out, "  Repaired %" PRIu64 " damaged block%s from other replicas.\n",
			PLURAL(run->blocks_repaired));
	if (run->checksums_added)
		fprintf(out, "  Added or confirmed the checksums of %" PRIu64 " block%s.\n",
			PLURAL(run->checksums_added));
	if (run->blocks_uncertain)
		fprintf(out,
			"  UNCERTAIN: %" PRIu64
			" block%s did not match after all replicas had lost "
			"power. That is normal in a file that was being written then, and damage "
			"in any "
			"other: restore those. The blocks are kept, and no later scrub reports "
			"them.\n",
			PLURAL(run->blocks_uncertain));
	if (run->blocks_lost)
		fprintf(out,
			"  LOST: %" PRIu64
			" block%s, damaged on every replica that was read, or missing. "
			"Reading a lost block fails with EIO.\n",
			PLURAL(run->blocks_lost));
	if (run->blocks_in_conflict)
		fprintf(out,
			"  CONFLICT: %" PRIu64 " block%s on which the replicas differ, with no "
			"checksum or majority to decide. Programs get the server's bytes.\n",
			PLURAL(run->blocks_in_conflict));
	if (run->blocks_unrepaired)
		fprintf(out,
			"  NOT REPAIRED: %" PRIu64 " block%s, although a good replica exists. "
			"The log of cfsd on the damaged node has the cause.\n",
			PLURAL(run->blocks_unrepaired));
	if (run->metadata_differences)
		fprintf(out,
			"  METADATA: a replica differs from the server in %" PRIu64 " range%s of "
			"keys. The server's log names the node. Compare the two with cfs export, "
			"and replace the wrong one with cfs fs copies.\n",
			PLURAL(run->metadata_differences));
	if (run->read_errors)
		fprintf(out,
			"  INCOMPLETE: %" PRIu64 " read%s failed or met damaged metadata. CFS "
			"replaces such a replica if another is in sync. The log of cfsd names the "
			"node: check its disk, and "
			"scrub again.\n",
			PLURAL(run->read_errors));
	if (run->incomplete_steps)
		fprintf(out,
			"  INCOMPLETE: a replica was away, too old or unreadable for some or all "
			"of the scrub, or a tier did not answer, so some data was not checked. "
			"Scrub again when cfs status reports no such problem.\n");
}

static void print_runs(FILE *out, const struct integrity *it)
{
	const struct scrub_run *last = &it->last, *running = &it->running;
	char date[INTEGRITY_DATE_LEN], size[UNITS_LEN], other[UNITS_LEN];

	if (last->started_s)
		fprintf(out, "  The last scrub ended on %s. It read %s of file data in %s.\n",
			integrity_date(last->ended_s, date), units_size(last->bytes, size),
			units_time(MAX(last->ended_s, last->started_s + 1) - last->started_s,
				   other));
	print_findings(out, last);
	if (running->started_s)
		fprintf(out,
			"  %s scrub has been running since %s, at up to %s/s: %u%%, %s read.\n",
			running->is_automatic ? "An automatic" : "A",
			integrity_date(running->started_s, date), units_size(running->rate, other),
			integrity_percent(it), units_size(running->bytes, size));
	print_findings(out, running);
}

static void print_server_faults(FILE *out, const struct integrity *it)
{
	if (it->is_unreadable)
		fprintf(out,
			"  DAMAGED: %s cannot read a part of its replica. The log of cfsd there "
			"has the cause. Start the nodes of the other replicas, if any are down. "
			"If the disk works again, scrub again.\n",
			it->server);
	if (it->has_failed_sync)
		fprintf(out,
			"  The disk of %s has failed a sync, so every fsync fails. Repair the disk "
			"and restart cfsd there, or add a replica.\n",
			it->server);
}

static void print_replica(FILE *out, const struct replica_damage *replica)
{
	if (replica->err)
		fprintf(out, "  %s %s.\n", replica->name, integrity_err_text(replica->err));
	else if (!replica->is_in_sync)
		fprintf(out, "  The replica on %s is not in sync.\n", replica->name);
	if (replica->damaged)
		fprintf(out, "  DAMAGED: %" PRIu64 " block%s on %s, not repaired so far.\n",
			PLURAL(replica->damaged), replica->name);
	if (replica->repaired)
		fprintf(out,
			"  %s has repaired %" PRIu64 " block%s since it got its replica. If that "
			"number grows, check its disk.\n",
			replica->name, PLURAL(replica->repaired));
	if (replica->unsynced)
		fprintf(out,
			"  %s has taken %" PRIu64 " unsynced block%s from other replicas. That is "
			"normal after a power loss.\n",
			replica->name, PLURAL(replica->unsynced));
}

static void print_files(FILE *out, const struct integrity *it, const struct scrub_paths *paths)
{
	bool lacks_path = false, has_removed = false;

	fprintf(out, it->last.blocks_uncertain || it->running.blocks_uncertain ?
			     "  Files to check:\n" :
			     "  Damaged files:\n");
	for (const struct scrub_path *f = paths->files; f < paths->files + paths->nr; f++) {
		if (f->st_ino >= SHADOW_FIRST)
			fprintf(out, "    old blocks that only snapshots have\n");
		else if (!*f->path)
			fprintf(out, "    inode %" PRIu64 "%s\n", f->st_ino,
				paths->is_complete ? ", which has no name any more" : "");
		else if (f->nlink > 1)
			fprintf(out, "    %s (inode %" PRIu64 ", one of %" PRIu64 " hard links)\n",
				ESCAPED_PATH(f->path), f->st_ino, f->nlink);
		else
			fprintf(out, "    %s\n", ESCAPED_PATH(f->path));
		has_removed |= !*f->path && paths->is_complete;
		lacks_path |= f->nlink > 1 || (!*f->path && !paths->is_complete);
	}
	if (it->last.nr_inodes == INTEGRITY_INODES_MAX ||
	    it->running.nr_inodes == INTEGRITY_INODES_MAX)
		fprintf(out, "    There may be more: a scrub lists %d, and the server logs all.\n",
			INTEGRITY_INODES_MAX);
	if (has_removed)
		fprintf(out, "  A removed file counts while a program has it open, and for a few "
			     "seconds more.\n  Old data counts while a snapshot has it: read "
			     ".snapshots/NAME "
			     "with tar to find the file.\n");
	if (lacks_path)
		fprintf(out, "  To find the names of an inode, run: find %s -inum INODE\n",
			*paths->top ? ESCAPED_PATH(paths->top) : "MOUNTPOINT");
	if (it->last.incomplete_steps || it->running.incomplete_steps)
		fprintf(out, "  First bring back the missing replica: it may have good blocks.\n");
	if (it->last.blocks_lost || it->last.blocks_in_conflict || it->running.blocks_lost ||
	    it->running.blocks_in_conflict)
		fprintf(out, "  Restore files with lost or conflicting blocks from a backup, or "
			     "remove them.\n");
}

void scrub_report_print(FILE *out, const struct integrity *it, const struct scrub_paths *paths)
{
	static const char *const titles[] = {
		[SCRUB_RESULT_CLEAN] = "no damage remains",
		[SCRUB_RESULT_NONE] = "no scrub has finished yet",
		[SCRUB_RESULT_INCOMPLETE] = "NOT FULLY CHECKED",
		[SCRUB_RESULT_UNKNOWN] = "UNKNOWN",
		[SCRUB_RESULT_DAMAGED] = "DAMAGE REMAINS",
	};
	const enum scrub_result result = scrub_result_of(it);
	char time[UNITS_LEN], size[UNITS_LEN];

	fprintf(out, "%s: %s\n", it->name,
		result == SCRUB_RESULT_CLEAN && it->last.blocks_uncertain ?
			"SOME FILES NEED A CHECK" :
			titles[result]);
	print_runs(out, it);
	print_server_faults(out, it);
	if (it->missing)
		fprintf(out,
			"  MISSING: data volumes or tiers lack %s of its data. For a full list of "
			"the files, run cfs fs lost-files %s.\n",
			units_size(it->missing, size), it->name);
	if (it->has_unchecked_volume)
		fprintf(out,
			"  Some of its data lies on data volumes that were not fully checked.\n");
	if (it->has_damaged_volume)
		fprintf(out,
			"  Its large files may have parts on the damaged data volumes below.\n");
	for (size_t i = 0; i < it->nr_replicas; i++)
		print_replica(out, &it->replicas[i]);
	if (paths->nr && it->is_data)
		fprintf(out, "  %s\n  Restore or remove them, and the snapshots that have them.\n",
			INTEGRITY_FIND_DAMAGED);
	else if (paths->nr)
		print_files(out, it, paths);
	if (scrub_run_left_damage(&it->last) || scrub_run_left_damage(&it->running))
		fprintf(out, "  Then run cfs scrub %s: only a new scrub clears this report.\n",
			it->name);
	else if (integrity_nr_waiting(it))
		fprintf(out, "  Run cfs scrub %s to repair the blocks or to find their files.\n",
			it->name);
	if (it->interval_s)
		fprintf(out, "  An automatic scrub starts every %s.\n",
			units_time(it->interval_s, time));
	else
		fprintf(out, "  Automatic scrubs are off.\n");
}

json_t *scrub_report_json(const struct integrity *it, const struct scrub_paths *paths)
{
	json_t *object = json_pack("{s:s, s:s?, s:s}", "name", it->name, "server",
				   *it->server ? it->server : NULL, "result",
				   scrub_result_name(scrub_result_of(it)));
	json_t *files = json_array();

	integrity_add_json(it, object);
	for (const struct scrub_path *f = paths->files;
	     !it->is_data && f < paths->files + paths->nr; f++)
		json_array_append_new(files,
				      json_pack("{s:I, s:s?}", "inode", (json_int_t)f->st_ino,
						"path", *f->path ? ESCAPED_PATH(f->path) : NULL));
	json_object_set_new(object, "missing", json_integer((json_int_t)it->missing));
	json_object_set_new(object, "files", files);
	return object;
}
