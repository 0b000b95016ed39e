/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/export.h"

#include <errno.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "backup/export_objects.h"
#include "backup/export_walk.h"
#include "backup/replica.h"
#include "cfsd/store/damage.h"
#include "cluster/identity/state_dir.h"
#include "common/escape.h"
#include "fs/inode/blocks.h"

/* ---- opening ---- */

/* Reads all metadata, because a repair is not possible once the stream has begun. */
static int survey(struct store *store, struct export *x)
{
	VIEW_SCAN(s, store_view(store), KEY_KIND(0), VIEW_TO_END);
	struct inode in;
	uint64_t ino;

	x->total_inodes = x->total_bytes = 0;
	while (view_next(&s)) {
		if (!meta_key_number(s.at.key, s.at.klen, META_INODE, &ino) ||
		    inode_decode(ino, s.at.val, s.at.vlen, &in) < 0 || !in.nlink)
			continue;
		x->total_inodes++;
		if (S_ISREG(in.mode))
			x->total_bytes += in.nr_holes ? in.blocks * BLOCK_SIZE : in.size;
	}
	return s.err;
}

static int open_as(const char *dir, enum store_how how, struct export *x,
		   struct store_readonly *replica)
{
	int r = store_readonly_open(dir, how, replica);

	if (!r)
		r = survey(replica->store, x);
	if (r < 0)
		store_readonly_close(replica);
	return r;
}

static int open_replica(const char *dir, struct export *x, struct store_readonly *replica)
{
	int r = open_as(dir, STORE_AS_IS, x, replica);

	if (r == -EIO || r == -EBADMSG) {
		export_note(dir, "the metadata is damaged: repairing a temporary copy of it");
		r = open_as(dir, STORE_REPAIRED, x, replica);
	}
	if (!r && !x->total_inodes)
		r = replica_state_of(replica->store) == REPLICA_DAMAGED ? -EBADMSG : -ENODATA;
	if (r < 0)
		replica_explain("export", dir, r);
	return r;
}

static void report_state(struct export *x, const char *dir)
{
	enum replica_state state = replica_state_of(x->store);

	if (state == REPLICA_INCOMPLETE)
		export_damage(x, dir,
			      "this replica was still being copied, so files may be "
			      "missing, old or incomplete without further notice");
	else if (state == REPLICA_DAMAGED)
		export_damage(x, dir,
			      "the metadata needed a repair, so files may be missing or "
			      "old without further notice");
	else if (state == REPLICA_UNSYNCED)
		export_note(dir, "the machine went down while this replica was in use, so changes "
				 "that were not synced may be missing");
}

/* ---- the export ---- */

/* Some filesystems report a failed write only now. Pipes and devices cannot be synced. */
static int sync_output(void)
{
	if (fsync(STDOUT_FILENO) == 0 || errno == EINVAL || errno == EROFS)
		return 0;
	print_error("cfs export: cannot write the archive to its disk: %s\n", strerror(errno));
	return -EIO;
}

static int write_files(const struct export_source *source, const struct config *c, struct export *x)
{
	const struct config_fs *fs = c ? config_fs_by_id(c, source->fs) : NULL;
	struct export_objects *objects = export_objects_new(source->state_dirs, c);
	int r;

	if (!objects)
		return -ENOMEM;
	r = replica_repair_maps(x->store, source->dir, fs && fs->spread == SPREAD_ON);
	if (r < 0)
		export_damage(x, source->dir, "large files cannot be checked for lost parts: %s",
			      strerror(-r));
	x->view = *store_view(x->store);
	x->view.fetch = export_objects_fetch;
	x->view.fetcher = objects;
	r = export_walk(x, c, source->state_dirs[0]);
	export_objects_report(objects);
	export_objects_free(objects);
	return r;
}

static int write_archive(const struct export_source *source, struct export *x)
{
	const char *dir = source->dir;
	_cleanup_config_ const struct config *c = NULL;
	int r = export_tar_begin(x, stdout), ended;

	/* The export can do without it. */
	config_file_load(source->state_dirs[0], &c);
	report_state(x, dir);
	if (!r)
		r = write_files(source, c, x);
	if (store_damage(x->store)->uncertain.ino || store_damage(x->store)->undecided.ino)
		export_note(dir,
			    "some blocks differ from their checksums, and are exported as they "
			    "are: check the files that were being written");
	ended = export_tar_end(x, !r);
	if (r == -ENOMEM)
		print_error("cfs export: out of memory, so the archive is incomplete\n");
	return r < 0 ? r : ended < 0 ? ended : sync_output();
}

int export_write(const struct export_source *source, struct export *x)
{
	struct store_readonly replica = { 0 };
	struct rlimit files;
	int r;

	/* Each open data volume keeps many descriptors. */
	if (!getrlimit(RLIMIT_NOFILE, &files))
		setrlimit(RLIMIT_NOFILE, &(struct rlimit){ files.rlim_max, files.rlim_max });
	for (const char **dir = source->state_dirs; *dir; dir++)
		if (replica_lock("export", *dir, true) < 0)
			return -EBUSY;
	r = open_replica(source->dir, x, &replica);
	x->store = replica.store;
	r = r ?: write_archive(source, x);
	store_readonly_close(&replica);
	return r;
}
