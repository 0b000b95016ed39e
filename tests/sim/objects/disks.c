/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each node has its state directory on an SSD, and an added hard disk. cfsd/disks/ runs as it is.
 */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/disk/hang_watch.h"
#include "cfsd/disks/disk_admin.h"
#include "cfsd/disks/disk_class.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/leveldb/ldb_env.h"
#include "common/text_file.h"
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/wraps.h"

static bool has_two_disks;

/* These faults and their oracles know only the disk of the state directory. */
static bool needs_one_disk(const struct scenario *sc)
{
	if (sc->is_crossed)
		return plan_has(&sc->plan, OLD_BACKUP) || sc->plan.event == EVENT_REBUILD;
	return sc->restores || sc->rots || sc->places || sc->disks || sc->full ||
	       sc->snapshot_ambush || sc->comebacks;
}

void disks_configure(struct run *r, struct config *c)
{
	has_two_disks = !needs_one_disk(&r->scenario);
	for (size_t i = 0; has_two_disks && i < c->nr_nodes; i++)
		c->nodes[i].classes = 1 << CLASS_SSD | 1 << CLASS_HDD;
	for (struct config_fs *fs = c->fs; has_two_disks && fs < c->fs + c->nr_fs; fs++) {
		fs->storage[STORAGE_CLASS] = fs->is_data ? CLASS_HDD : CLASS_SSD;
		fs->storage[STORAGE_DATA_CLASS] = fs->is_data ? CLASS_ANY : CLASS_HDD;
	}
}

/* A move closes the replica for a moment, which a quiet seed does not allow. */
bool disks_may_change(const struct run *r)
{
	return has_two_disks && !r->scenario.is_crossed && !scenario_is_quiet(&r->scenario);
}

struct disk *disks_add(struct run *r, uint32_t node)
{
	struct disk *d = has_two_disks ? disk_new(&r->sim.world, node) : NULL;

	if (d)
		disk_mount(d, node + DISK_ADDED);
	return d;
}

/* As cfs disk add and cfs disk set leave them. The table comes last, as the node may be killed. */
static int install(struct node *n)
{
	DISK_TABLE_SCOPE(t);
	struct disk_entry *added = &t.disks[DISK_OF_STATE + 1];
	const int r = disk_table_load(n->dir, &t);

	if (r)
		return r;
	added->label = n->p.node_id;
	snprintf(added->dir, sizeof(added->dir), DISK_MOUNTS "%u", n->p.node_id + DISK_ADDED);
	n->added->sync_us = n->disk->sync_us;
	mkdir(PATH_JOIN(added->dir, "fs"), 0700);
	return disk_label_write(added)			       ?:
		       disk_class_store(added->dir, CLASS_HDD) ?:
		       disk_class_store(n->dir, CLASS_SSD)     ?:
								 disk_table_save(&t);
}

void disks_start(struct node *n)
{
	if (install(n) < 0 || disks_load(n->dir, &n->cfsd.disks) < 0 ||
	    disk_admin_start(n->cfsd.disks) < 0)
		sim_fail(&n->run->sim, "%s cannot use its disks", n->name);
}

/* On a thread of the node, which does not hold the lock of its disks. */
bool disks_is_old_copy(const struct node *n, const char *dir)
{
	char current[PATH_MAX];

	if (!n->added || !strstr(dir, "/fs/"))
		return false;
	disks_find_replica(n->cfsd.disks, (uint32_t)atoi(strstr(dir, "/fs/") + 4), current);
	return strncmp(dir, current, strlen(current)) != 0;
}

static bool has_replica(const struct disk *d, uint32_t fs)
{
	char path[16];

	snprintf(path, sizeof(path), "fs/%u", fs);
	return disk_lookup(d->root, path);
}

bool disks_have_their_classes(const struct run *r)
{
	const struct config *c = r->config;

	for (const struct config_fs *fs = c->fs; has_two_disks && fs < c->fs + c->nr_fs; fs++) {
		const bool is_on_ssd = config_fs_class(fs) == CLASS_SSD;

		for (size_t i = 0; i < fs->nr_members; i++) {
			const struct node *n = r->nodes[fs->members[i] - 1];

			if (has_replica(n->disk, fs->id) != is_on_ssd ||
			    has_replica(n->added, fs->id) == is_on_ssd)
				return false;
		}
	}
	return true;
}

/* No simulated disk hangs for as long as it waits. */
WRAPS(hang_watch_start);
int __wrap_hang_watch_start(struct hang_watch *w, const char *dir)
{
	(void)w, (void)dir;
	return 0;
}

/* It would start real threads. leveldb_env.cc gives each compaction a task anyway. */
WRAPS(ldb_env_compact_apart);
void __wrap_ldb_env_compact_apart(void)
{
}

/* nftw(3) would ask the real kernel. */
WRAPS(file_remove_tree);
/* NOLINTNEXTLINE(misc-no-recursion): a replica has three levels */
int __wrap_file_remove_tree(const char *path)
{
	_cleanup_dir_ DIR *entries = file_open_dir(path);
	int r = 0;

	DIR_FOREACH(entries, e) {
		r = r ?: __wrap_file_remove_tree(PATH_JOIN(path, e->d_name));
	}
	return r || !entries || !unlink(path) ? r : -errno;
}
