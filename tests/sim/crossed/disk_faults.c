/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The disk faults of the scenario `crossed`. Each tells the tally which copies it may have taken.
 */
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "cfsd/store/intent_file.h"
#include "common/bytes.h"
#include "tests/sim/crossed/stage.h"
#include "tests/sim/oracle/objects.h"

enum { SECTOR = 512, CANDIDATES_MAX = 64 };
/* As in docs/design/disk.md: a slot, and its head with that of its first extent. */
enum { REDO_SLOT_BYTES = 64 << 20, REDO_HEADS_BYTES = 40 + 25 };

/* ---- damage ---- */

static struct disk_file *replica_file(const struct stage *s, const struct node *n, const char *path)
{
	return disk_lookup(node_replica_dir(n, s->target), path);
}

/* As tally_harm(). Objects are not told apart by their age. */
static void harm_target(struct stage *s, uint32_t node, unsigned harm, uint64_t since_us)
{
	if (s->target == SIM_FS)
		tally_harm(s->tally, node, harm, since_us);
	else
		volumes_harm(s, node, s->target, true);
}

static struct disk_file *backing_file(const struct stage *s, const struct node *n, uint64_t ino)
{
	char path[64];

	snprintf(path, sizeof(path), "data/%02x/%016" PRIx64, (unsigned)(ino & 0xff), ino);
	return replica_file(s, n, path);
}

/* One of the files in LevelDB's directory that have PART in their name and are not empty. */
static struct disk_file *pick_meta_file(struct stage *s, const struct node *n, const char *part)
{
	const struct disk_file *dir = replica_file(s, n, "meta");
	struct disk_file *found[CANDIDATES_MAX];
	unsigned nr = 0;

	for (const struct disk_name *e = dir ? dir->names : NULL; e; e = e->next)
		if (strstr(e->name, part) && e->file->size && nr < CANDIDATES_MAX)
			found[nr++] = e->file;
	return nr ? found[stage_between(s, 0, nr - 1)] : NULL;
}

/* Damages F at some place from OFF up to END. False: that is a hole, which is on no disk. */
static bool damage(struct stage *s, struct disk_file *f, enum manner manner, uint64_t off,
		   uint64_t end)
{
	uint8_t mask[SECTOR] = { 0 };
	size_t len = 1;

	if (off >= MIN(end, f->size))
		return false;
	off = world_between(s->w, off, MIN(end, f->size) - 1);
	if (disk_seek(f, off, false) != (off_t)off)
		return false;
	disk_sync(f);
	world_log(s->w, f->disk->node, "disk: %s is damaged at %" PRIu64 " of %" PRIu64, f->path,
		  off, f->size);
	if (manner == MANNER_BAD_SECTOR) {
		disk_break_page(f, off);
		return true;
	}
	mask[0] = (uint8_t)(1 << stage_between(s, 0, 7));
	if (manner == MANNER_GARBAGE) {
		off -= off % SECTOR;
		len = MIN(SECTOR, f->size - off);
		for (size_t i = 0; i < len; i++)
			mask[i] = (uint8_t)stage_between(s, 1, UINT8_MAX);
	}
	disk_corrupt(f, off, mask, len);
	/* Otherwise the page cache hides the damage. */
	if (stage_between(s, 0, 2))
		disk_uncache(f, 0, UINT64_MAX);
	return true;
}

/* The end of a file is a case of its own: a table's index, or what looks like a torn write. */
static bool damage_up_to(struct stage *s, struct disk_file *f, enum manner manner, uint64_t end)
{
	bool at_end = end > SECTOR && !stage_between(s, 0, 3);

	return damage(s, f, manner, at_end ? end - SECTOR : 0, end);
}

static bool damage_block(struct stage *s, const struct node *n, enum manner manner,
			 struct tally_file *lf, unsigned block)
{
	struct disk_file *f = lf->ino ? backing_file(s, n, lf->ino) : NULL;

	if (!f || !lf->names || !lf->pieces[block * BLOCK_PIECES].synced ||
	    !damage(s, f, manner, block * DISK_PAGE, (block + 1) * DISK_PAGE))
		return false;
	tally_harm_block(s->tally, n->p.node_id, lf, block);
	s->hit_file = lf;
	s->hit_block = block;
	return true;
}

/* Half of the second faults hit the same block as the first. */
static void damage_backing_file(struct stage *s, const struct node *n, enum manner manner)
{
	struct tally *t = s->tally;

	if (s->hit_file && stage_between(s, 0, 1) &&
	    damage_block(s, n, manner, s->hit_file, s->hit_block))
		return;
	for (unsigned tries = 0; t->nr_files && tries < 200; tries++) {
		struct tally_file *f = &t->files[stage_between(s, 0, t->nr_files - 1)];

		if (damage_block(s, n, manner, f, stage_between(s, 0, FILE_BLOCKS - 1)))
			return;
	}
}

/* It is found by its bytes, because a look at the keys could tell the product of other damage. */
static struct disk_file *find_object_file(struct disk_file *f, struct wire_blob stored)
{
	struct disk_file *found = NULL;
	uint8_t bytes[PIECE_BYTES];

	for (const struct disk_name *e = f->names; e && !found; e = e->next)
		found = find_object_file(e->file, stored);
	if (f->size == stored.len && disk_read(f, bytes, PIECE_BYTES, DISK_PAGE) == PIECE_BYTES &&
	    !memcmp(bytes, (const uint8_t *)stored.p + DISK_PAGE, PIECE_BYTES))
		return f;
	return found;
}

/* Half of the second faults hit the same object as the first. */
static void damage_object(struct stage *s, const struct node *n, enum manner manner)
{
	struct disk_file *dir = replica_file(s, n, "data"), *f;
	const bool is_same = s->hit_object && stage_between(s, 0, 1);
	const struct config_fs *volume = config_fs_by_id(s->run->config, s->target);
	unsigned nr = 0;

	for (struct known_object *o = objects_first(); o && !is_same; o = o->next)
		if (o->is_acknowledged && !o->deleted_epoch &&
		    objects_stored(o, volume).len > DISK_PAGE && !stage_between(s, 0, nr++))
			s->hit_object = o;
	f = dir && s->hit_object ? find_object_file(dir, objects_stored(s->hit_object, volume)) :
				   NULL;
	if (!f)
		return;
	/* Objects of the same range may be equal there. */
	for (struct known_object *o = objects_first(); o; o = o->next)
		if (objects_stored(o, volume).len > DISK_PAGE &&
		    find_object_file(f, objects_stored(o, volume)))
			volumes_harm_object(s, n->p.node_id, o);
	damage(s, f, manner, DISK_PAGE, f->size);
}

/* A log has the changes since it began. After a resync or a replay, these may be all. */
static uint64_t first_change_in(const struct stage *s, uint32_t node, const struct disk_file *log)
{
	const struct tally *t = s->tally;

	if (!(t->in_sync & NODE_BIT(node)) || stage_node(s, node)->has_replayed)
		return 0;
	return t->joined_us[node] < log->begun_us ? log->begun_us : 0;
}

/*
 * The manifest and CURRENT only say which tables and logs there are, so every synced byte still has
 * a good copy in those.
 */
static void damage_leveldb(struct stage *s, const struct node *n, const struct planned_fault *fault)
{
	static const char *const parts[] = { [DAMAGED_TABLE] = ".ldb",
					     [DAMAGED_LOG] = ".log",
					     [DAMAGED_MANIFEST] = "MANIFEST",
					     [DAMAGED_CURRENT] = "CURRENT" };
	struct disk_file *f = pick_meta_file(s, n, parts[fault->kind]);
	uint32_t node = n->p.node_id;

	if (!f || !damage_up_to(s, f, fault->manner, f->size))
		return;
	s->suspect |= NODE_BIT(node);
	if (fault->kind == DAMAGED_TABLE)
		harm_target(s, node, HARM_META, 0);
	else if (fault->kind == DAMAGED_LOG)
		harm_target(s, node, HARM_META, first_change_in(s, node, f));
}

/* Where the bytes of the page at OFF end, without the zeros that pad them. */
static uint64_t end_of_bytes(struct disk_file *f, uint64_t off)
{
	uint8_t page[DISK_PAGE];
	size_t len = disk_read(f, page, sizeof(page), off);

	while (len && !page[len - 1])
		len--;
	return off + len;
}

/* The valid entries end where the last write has ended. */
static void damage_intent_log(struct stage *s, const struct node *n, enum manner manner)
{
	struct disk_file *f = backing_file(s, n, INTENT_INO);
	uint32_t node = n->p.node_id;
	uint64_t last, off;

	if (!f || !f->written_to)
		return;
	last = (f->written_to - 1) / DISK_PAGE;
	off = DISK_PAGE * (stage_between(s, 0, 2) ? world_between(s->w, 0, last) : last);
	if (!damage(s, f, manner, off, end_of_bytes(f, off)))
		return;
	s->suspect |= NODE_BIT(node);
	harm_target(s, node, HARM_META | HARM_DATA, first_change_in(s, node, f));
}

/* A slot only repeats what its record has written elsewhere, so no copy goes with it. */
static void damage_redo_slots(struct stage *s, const struct node *n, enum manner manner)
{
	struct disk_file *f = backing_file(s, n, 0);
	uint64_t slot;

	if (!f || !f->written_to)
		return;
	slot = f->written_to / REDO_SLOT_BYTES * REDO_SLOT_BYTES;
	damage(s, f, manner, slot,
	       stage_between(s, 0, 1) ? f->written_to : slot + REDO_HEADS_BYTES);
}

/* ---- faults of the whole disk ---- */

/* One access fails, or the disk of all replicas or of the whole node does for a while. */
static void fail_accesses(struct stage *s, struct disk *d, unsigned accesses)
{
	static const char *const places[] = { "/fs/", "", "/data", "/meta" };
	bool is_outage = stage_between(s, 0, 1);

	d->fails = accesses;
	d->fails_in = places[stage_between(s, 0, is_outage ? 1 : ARRAY_LEN(places) - 1)];
	d->fails_after = stage_between(s, 0, 6);
	d->fails_for_us = is_outage ? stage_between(s, 1, 1500) * MS : 0;
}

static void make_room(void *disk)
{
	((struct disk *)disk)->foreign = 0;
}

static void fill_disk(struct stage *s, struct disk *d)
{
	unsigned left = stage_between(s, 0, 1) ? stage_between(s, 0, 8) :
						 DISK_PAGES / 20 + stage_between(s, 0, 200);

	d->foreign = DISK_PAGES - d->used - left;
	world_log(s->w, d->node, "disk: %u pages are left", left);
	world_after(s->w, 0, stage_between(s, 10, 3000) * MS, make_room, d, NULL);
}

void disk_faults_back_up(struct stage *s)
{
	s->backup_us = s->w->now;
	for (uint32_t id = 1; plan_has(s->plan, OLD_BACKUP) && id <= SIM_NODES; id++) {
		s->backups[id] = disk_new(s->w, id);
		restore_copy(stage_node(s, id)->disk, s->backups[id], "", false);
	}
}

/* Only another replica can reveal a snapshot (cfsd(8)). Without one, files are copied back. */
static void restore_backup(struct stage *s, struct node *n)
{
	const struct plan *p = s->plan;
	bool has_witness =
		p->nr_faults == 1 && (s->tally->in_sync & ~s->absent) == s->tally->first_members &&
		(p->replicas == SIM_NODES || (p->replicas == 2 && p->event == EVENT_POWER_ALL));
	bool by_files = !has_witness || volumes_lack_witness(s) || stage_between(s, 0, 1);
	uint32_t node = n->p.node_id;

	node_kill(n, stage_between(s, 1, 1000) * MS);
	world_log(s->w, node, "gets fs/ back, %s", by_files ? "file by file" : "as a snapshot");
	restore_copy(s->backups[node], n->disk, "fs", by_files);
	durable_forget(n->dir, node, false);
	s->suspect |= NODE_BIT(node);
	tally_harm(s->tally, node, HARM_META | HARM_DATA,
		   s->tally->first_members & NODE_BIT(node) ? s->backup_us : 0);
	volumes_harm(s, node, 0, true);
}

/* The disk has failed, which cfsd may not have noticed yet. */
static void mount_again(struct stage *s, uint32_t node)
{
	struct disk *d = stage_node(s, node)->disk;

	if (stage_between(s, 0, 1)) {
		d->fails = DISK_WRITE | DISK_SYNC;
		d->fails_in = "";
		d->fails_for_us = 1000 * MS;
		stage_allow_work(s, 2);
		stage_pass(s, stage_between(s, 1, 100));
	}
	d->fails = 0;
	node_mount_again(stage_node(s, node), stage_between(s, 1, 1000) * MS);
}

/* ---- which and where ---- */

static void inject(struct stage *s, const struct planned_fault *fault, struct node *n)
{
	switch (fault->kind) {
	case DAMAGED_BACKING_FILE:
		return (s->target == SIM_FS ? damage_backing_file : damage_object)(s, n,
										   fault->manner);
	case DAMAGED_INTENT_LOG:
		return damage_intent_log(s, n, fault->manner);
	case DAMAGED_REDO_SLOTS:
		return damage_redo_slots(s, n, fault->manner);
	case FAILED_READ:
		s->suspect |= NODE_BIT(n->p.node_id);
		return fail_accesses(s, n->disk, DISK_READ);
	case FAILED_WRITE:
		return fail_accesses(s, n->disk, DISK_WRITE);
	case FAILED_FLUSH:
		return fail_accesses(s, n->disk, DISK_SYNC);
	case FULL_DISK:
		return fill_disk(s, n->disk);
	case OLD_BACKUP:
		return restore_backup(s, n);
	case NEW_MOUNT:
		return mount_again(s, n->p.node_id);
	default:
		return damage_leveldb(s, n, fault);
	}
}

/* Half of the faults are for a data volume, if there is one. A second one mostly follows the first.
 */
static void pick_target(struct stage *s)
{
	const struct config *c = s->run->config;

	volumes_follow(s);
	if (c->nr_fs == 1)
		s->target = SIM_FS;
	else if (!s->target || !stage_between(s, 0, 2))
		s->target = stage_between(s, 0, 1) ?
				    SIM_FS :
				    c->fs[stage_between(s, 1, (unsigned)c->nr_fs - 1)].id;
}

/* Mostly a replica on which the filesystem depends while the event has taken another out. */
static uint32_t pick_victim(struct stage *s)
{
	unsigned left = (s->target == SIM_FS ? s->tally->members :
					       s->volumes[replica_index(s->target)].members) &
			~s->struck;

	return stage_pick(s,
			  left & ~s->absent && stage_between(s, 0, 4) ? left & ~s->absent : left);
}

/* A resync discards damaged metadata first, so its target then depends on the source. */
static void note_discarded(struct stage *s)
{
	for (uint32_t id = 1; id <= SIM_NODES; id++)
		if (s->suspect & ~s->tally->in_sync & NODE_BIT(id) &&
		    stage_node(s, id)->nr_resyncs > s->nr_resyncs_when_struck[id])
			tally_harm(s->tally, id, HARM_META, 0);
}

void disk_faults_strike(struct stage *s, enum timing timing)
{
	for (unsigned i = 0; i < s->plan->nr_faults; i++) {
		const struct planned_fault *fault = &s->plan->faults[i];
		uint32_t node;

		if (fault->timing != timing || fault->kind == NO_FAULT)
			continue;
		pick_target(s);
		node = pick_victim(s);
		if (!node)
			continue;
		world_log(s->w, node, "crossed: fault %u strikes", i + 1);
		note_discarded(s);
		s->struck |= NODE_BIT(node);
		s->nr_resyncs_when_struck[node] = stage_node(s, node)->nr_resyncs;
		inject(s, fault, stage_node(s, node));
		s->was_all_suspect |= !(s->tally->in_sync & ~s->suspect);
		/* Only a start reads most kinds of files. */
		if (fault->kind <= FAILED_READ && !stage_between(s, 0, 3))
			node_kill(stage_node(s, node), stage_between(s, 1, 300) * MS);
	}
}

void disk_faults_end(struct stage *s)
{
	for (uint32_t id = 1; id <= SIM_NODES; id++) {
		struct disk *d = stage_node(s, id)->disk;

		d->fails = 0;
		make_room(d);
	}
}
