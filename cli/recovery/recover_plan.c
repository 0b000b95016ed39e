/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/recovery/recover_plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "backup/lost_files.h"
#include "cluster/config/config_recover.h"
#include "cluster/config/config_tier.h"
#include "cluster/config/config_stripe.h"
#include "cluster/identity/recovery.h"
#include "common/escape.h"

static void print_nodes(const struct recover_plan *plan)
{
	const struct config *old = plan->node.config;

	for (size_t i = 0; i < old->nr_nodes; i++) {
		const struct recover_peer *peer = &plan->peers[i];

		if (old->nodes[i].id == plan->node.id.id)
			continue;
		printf("  %s: %s\n", old->nodes[i].name,
		       !peer->answers		    ? "does not answer" :
		       peer->version > old->version ? "is RUNNING, and knows of later changes: "
						      "consider recovering there" :
						      "is RUNNING");
	}
}

/* Names the nodes that answer and have an in-sync replica of FS. */
static void print_better_replicas(const struct recover_plan *plan, const struct config_fs *fs)
{
	const struct config *old = plan->node.config;

	for (size_t i = 0; i < old->nr_nodes; i++)
		if (plan->peers[i].answers && config_fs_in_sync(fs, old->nodes[i].id))
			printf("    %s has an in-sync replica: save it there with cfs export %s\n",
			       old->nodes[i].name, fs->name);
}

static void print_absent(const struct recover_plan *plan, const struct config_fs *fs,
			 enum replica_state state)
{
	printf("  %s: absent here. ALL its files are LOST, and it starts empty.\n", fs->name);
	printf("    Any snapshots of it, held ones too, and its spread or cold data go with "
	       "them.\n");
	if (state == REPLICA_INCOMPLETE)
		printf("    An incomplete replica is kept for cfs export in %s/" RECOVERY_UNUSED
		       ", or in " RECOVERY_UNUSED "/ on its disk\n",
		       plan->node.state_dir);
	print_better_replicas(plan, fs);
}

static void print_replica(const struct recover_plan *plan, const struct config_fs *fs,
			  enum replica_state state, const struct replica_age *age)
{
	bool in_sync = config_fs_in_sync(fs, plan->node.id.id);
	char date[REPLICA_DATE_SIZE];

	if (!fs->copies) {
		printf("  %s: external. It loses nothing.\n", fs->name);
		return;
	}
	if (state == REPLICA_ABSENT || state == REPLICA_INCOMPLETE) {
		print_absent(plan, fs, state);
		return;
	}
	if (state == REPLICA_DAMAGED)
		printf("  %s: damaged. cfsd repairs it, and ANY of its files may be LOST.\n",
		       fs->name);
	else if (!in_sync)
		printf("  %s: stale. ALL changes since this replica fell behind are LOST, even "
		       "synced ones.\n",
		       fs->name);
	else
		printf("  %s: in sync when %s last had contact%s. ALL later changes are LOST, even "
		       "synced ones.\n"
		       "    Earlier changes that were not synced may be lost.\n",
		       fs->name, plan->node.id.name,
		       state == REPLICA_UNSYNCED ? ", but this machine went down" : "");
	if (age->last_change)
		printf("    Last change here: %s, epoch %" PRIu64 ", position %" PRIu64 "\n",
		       replica_date(age->last_change, date), age->position.epoch,
		       age->position.lsn);
	if (state == REPLICA_DAMAGED || !in_sync)
		print_better_replicas(plan, fs);
}

/* ---- spread files ---- */

enum { PATHS_SHOWN = 20 }; /* of one filesystem, on a terminal */

struct local_volume {
	const struct recover_plan *plan;
	struct store_readonly replica;
	uint64_t nr_paths, max_paths;
};

static const struct fs_view *open_volume(void *ctx, uint32_t id)
{
	struct local_volume *v = ctx;
	const struct config_fs *fs = config_fs_by_id(v->plan->recovered, id);

	store_readonly_close(&v->replica);
	if (!fs || config_recover_starts_empty(fs) ||
	    replica_open("recover", v->plan->node.state_dir, id, &v->replica) < 0)
		return NULL;
	return store_view(v->replica.store);
}

static void print_path(void *ctx, const char *path)
{
	struct local_volume *v = ctx;

	if (v->nr_paths++ < v->max_paths)
		printf("    LACKS A PART: %s\n", ESCAPED_PATH(path));
}

static void print_lost_files(const struct recover_plan *plan, const struct config_fs *fs)
{
	struct local_volume volume = { plan, .max_paths = isatty(STDOUT_FILENO) ? PATHS_SHOWN :
										  UINT64_MAX };
	struct lost_files lf = { fs->id,     NULL,    open_volume,
				 print_path, &volume, .config = plan->recovered };
	struct store_readonly replica = { 0 };
	int r = replica_open("recover", plan->node.state_dir, fs->id, &replica);

	if (!r) {
		lf.view = store_view(replica.store);
		r = lost_files_find(&lf);
	}
	if (volume.nr_paths > volume.max_paths)
		printf("    ... and %" PRIu64 " more. To see all: cfs recover --dry-run | less\n",
		       volume.nr_paths - volume.max_paths);
	if (r < 0 || replica_state_of(replica.store) == REPLICA_DAMAGED)
		printf("    Afterwards, cfs fs lost-files %s names all files that lack a part.\n",
		       fs->name);
	else if (lf.nr_nameless)
		printf("    Snapshots or removed files lack parts.\n");
	store_readonly_close(&volume.replica);
	store_readonly_close(&replica);
}

static void print_volumes(const struct recover_plan *plan)
{
	const struct config *old = plan->node.config;
	char holders[REPLICA_HOLDERS_SIZE];
	size_t nr = 0;

	for (size_t i = 0; i < old->nr_fs; i++) {
		const struct config_fs *fs = &old->fs[i];
		const bool is_usable = plan->replicas[i] > REPLICA_DAMAGED;

		if (!fs->is_data || (is_usable && config_fs_in_sync(fs, plan->node.id.id)))
			continue;
		if (!nr++)
			printf("\nThese data volumes hold parts of spread files:\n");
		printf("  fs/%u: %s here; it was in sync on %s", fs->id,
		       !is_usable ? replica_state_name(plan->replicas[i]) :
		       config_fs_is_member(fs, plan->node.id.id) ? "stale" :
								   "a copy",
		       replica_holders(old, fs, holders));
		if (fs->stripe)
			printf(" (any %u volumes of stripe set %u are enough)",
			       CODE_K(fs->storage[STORAGE_CODE]), fs->stripe & ~PLACE_STRIPE);
		putchar('\n');
	}
	if (nr)
		printf("What is not here is LOST. To keep it, first stop cfsd on such a node, copy "
		       "its state directory\n"
		       "and its disks into a directory here, and run cfs recover --collect "
		       "DIR.\n");
}

static void print_tiers(const struct config *c)
{
	for (size_t i = 0; i < c->nr_tiers; i++)
		printf("\nThe tier %s is read-only until you run cfs tier set %s --claim.\n"
		       "After the recovery, cfs fs lost-files checks its objects.\n",
		       c->tiers[i].name, c->tiers[i].name);
}

/* ---- the whole plan ---- */

static void print_filesystems(const struct recover_plan *plan)
{
	const struct config *old = plan->node.config;

	for (size_t i = 0; i < old->nr_fs; i++) {
		const struct config_fs *fs = &plan->recovered->fs[i];

		if (fs->is_data)
			continue;
		print_replica(plan, &old->fs[i], plan->replicas[i], &plan->ages[i]);
		if (fs->copies && !config_recover_starts_empty(fs) &&
		    config_recover_has_objects(old))
			print_lost_files(plan, fs);
		if (strcmp(fs->parent, old->fs[i].parent) != 0)
			printf("    It was inside %s. Attach it again with cfs fs create %s --at "
			       "PATH\n",
			       old->fs[i].parent, fs->name);
	}
}

static void print_warning(const struct recover_plan *plan)
{
	const struct config *old = plan->node.config;
	const char *name = plan->node.id.name;
	char date[REPLICA_DATE_SIZE];
	time_t newest = 0;

	for (size_t i = 0; i < old->nr_fs; i++)
		if (plan->ages[i].last_change > newest)
			newest = plan->ages[i].last_change;
	printf("\nWARNING: %s cannot know whether the cluster went on without it. Its knowledge "
	       "ends at:\n"
	       "  last change to a file:  %s\n"
	       "  configuration version:  %" PRIu64 "\n"
	       "Everything written after %s stopped or lost contact is LOST, EVEN IF IT WAS "
	       "SYNCED,\n"
	       "and so are filesystems created since. If another node survives, run cfs recover "
	       "--dry-run\n"
	       "there too, and prefer the node with the higher version and positions.\n",
	       name, replica_date(newest, date), old->version, name);
}

void recover_plan_print(const struct recover_plan *plan)
{
	const struct node_identity *id = &plan->node.id;
	const struct config_node *self = config_node_by_id(plan->node.config, id->id);

	printf("%s becomes the only node of cluster %s.\n", id->name, id->cluster_name);
	if (plan->node.config->nr_nodes > 1)
		printf("\nThese nodes are removed for good, and their replicas are never used "
		       "again:\n");
	print_nodes(plan);
	printf("\nThe filesystems continue from the replicas on %s:\n", id->name);
	print_filesystems(plan);
	print_volumes(plan);
	print_tiers(plan->node.config);
	if (self->use != NODE_STORES)
		printf("\n%s is marked as %s, and will store files again.\n", id->name,
		       node_use_name(self->use));
	if (!plan->has_ca_key)
		printf("\n%s lacks the key of the certificate authority, so it cannot admit nodes "
		       "under the old one.\nThe cluster gets a new one, and cfs restart cannot "
		       "verify earlier checkpoints.\n",
		       id->name);
	print_warning(plan);
}
