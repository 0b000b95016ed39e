/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/load_local.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cluster/local/authors.h"
#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/dump/image_edit.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/unclaimed.h"
#include "migrate/files/writers.h"
#include "migrate/guest/context.h"
#include "migrate/images.pb-c.h"
#include "migrate/plan/files.h"

/* Beside POINT_READS and POINT_SEEKS. */
enum { USE_HOLDS = 1 << 8, USE_WRITES = 1 << 9 };

struct local_file {
	const struct private_entry *saved;
	struct local_file *first; /* the first name of its inode, which has the contents */
	const char *present; /* of a first name: the one under which the inode is judged */
	unsigned use; /* A first name has that of all its names. */
	enum reset_action action;
	bool is_missing, is_made;
	char *old_version; /* the name of a copy, if the process holds what has been replaced */
	struct wire_pfile held; /* the attributes of what CRIU will open */
};

#define FOREACH_FILE(all, f) \
	for (struct local_file *f = (all)->files; f < (all)->files + (all)->archive.nr; f++)

static struct local_file *file_at(const struct load_local *all, const char *path)
{
	const struct wire_pfile *row = private_find(all->by_path, path);

	return row ? &all->files[row->mark] : NULL;
}

static struct local_file *file_of(const struct load_local *all, const RegFileEntry *reg)
{
	return reg && reg->name[0] == '/' ? file_at(all, reg->name + 1) : NULL;
}

static int find(const struct load_local *all, const char *path, int want)
{
	return rights_find(all->user, all->root, PATH_JOIN("", path), want);
}

/* ---- what the checkpoint has ---- */

/* The mode in which the process has a file without its name is not with the name that CRIU made. */
static int note_use(void *all, ProtobufCMessage *msg)
{
	const RegFileEntry *reg = ((FileEntry *)msg)->reg;
	struct local_file *f = file_of(all, reg);
	unsigned access;

	if (!f)
		return 0;
	access = strstr(reg->name, "/" PRIVATE_REMAP) ? O_RDWR : reg->flags & O_ACCMODE;
	f->use |= USE_HOLDS | (access == O_WRONLY ? 0 : POINT_READS);
	if (access != O_RDONLY && S_ISREG(f->saved->f.mode))
		f->use |= USE_WRITES | (reg->flags & O_APPEND ? 0 : POINT_SEEKS);
	f->first->use |= f->use;
	return 0;
}

static int index_files(struct load_local *all)
{
	int r = 0;

	all->files = calloc(all->archive.nr + 1, sizeof(*all->files));
	for (size_t i = 0; all->files && !r && i < all->archive.nr; i++) {
		const struct private_entry *e = &all->archive.v[i];
		struct local_file *first = S_ISREG(e->f.mode) ? file_at(all, e->f.link) : NULL;

		all->files[i] = (struct local_file){ e, first ?: &all->files[i], .held = e->f };
		r = private_set(&all->by_path,
				&(struct wire_pfile){ e->f.path, "", e->f.mode, .mark = i });
	}
	return all->files ? r : -ENOMEM;
}

int load_local_open(struct load_local *all)
{
	const char *path = all->cluster->images_path;
	_cleanup_close_ int images = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	_cleanup_close_ int archive = openat(images, PRIVATE_ARCHIVE, O_RDONLY | O_CLOEXEC);
	int r = archive < 0 ? -errno : private_base_open(images, &all->base);

	all->root = private_root(getpid());
	all->was_saved_here = all->base.origin.node == all->node;
	all->base.origin.node = all->node;
	r = r ?: private_archive_read(archive, &all->archive) ?: index_files(all);
	/* The other directories were compared, so they must be the target's own. */
	for (int i = 0; i < PRIVATE_DIRS && !r; i++)
		if (i == PRIVATE_TMP || (i != PRIVATE_SHM && file_at(all, private_dirs[i])))
			data_dirs_add(&all->dirs, DATA_DIR, private_dirs[i]);
	return r ?: image_edit(path, "files.img", &file_entry__descriptor, note_use, all);
}

/* ---- judging ---- */

/* A supervisor has judged the local files itself. */
static bool is_forced(const struct load_local *all)
{
	return all->cluster->is_forced || all->cluster->is_supervised;
}

/* Has it got another name since the time SINCE_NS? */
static bool is_renamed(const struct load_local *all, const struct local_file *f, uint64_t since_ns)
{
	char above[PATH_MAX];
	_cleanup_close_ int dir = private_parent(f->saved->f.path, above) ? find(all, above, 0) :
									    -1;
	uint64_t ctime;

	return all->was_saved_here && reset_is_renamed(dir, &f->saved->f, &ctime) &&
	       ctime > since_ns;
}

/* CRIU opens it as root. */
static bool may_use(const struct load_local *all, const struct wire_pfile *now, unsigned use)
{
	const int want = S_ISDIR(now->mode) ?
				 X_OK :
				 (use & POINT_READS ? R_OK : 0) | (use & USE_WRITES ? W_OK : 0);
	_cleanup_close_ int at = now->uid == all->user->uid ? -1 : find(all, now->path, want);

	return now->uid == all->user->uid || at >= 0;
}

/* Does FILE begin with the saved contents? A store into a mapping need not change its dates. */
static bool has_saved_start(const struct local_file *first, int file, const struct wire_pfile *now)
{
	const struct wire_pfile *saved = &first->saved->f;
	uint64_t sum;

	if (!(first->use & USE_WRITES) && now->btime == saved->btime &&
	    private_is_unchanged(saved, now))
		return true;
	return now->size >= saved->size && !private_read(file, saved->size, NULL, NULL, &sum) &&
	       sum == private_entry_sum(first->saved);
}

/* Is F in a working directory of the job, or beside a file that the job writes? */
static bool is_at_hand(const struct load_local *all, const struct local_file *f)
{
	char dir[PATH_MAX], above[PATH_MAX];

	if (!private_parent(f->saved->f.path, dir))
		return false;
	FOREACH_FILE(all, used)
	{
		const char *path = used->saved->f.path;

		if (used->use & USE_WRITES && private_parent(path, above))
			path = above;
		if (used->use & USE_HOLDS && !strcmp(path, dir))
			return true;
	}
	return false;
}

static enum reset_history history_of(const struct load_local *all, const struct local_file *first,
				     int file, const struct wire_pfile *now, uint64_t end_ns)
{
	if (!(first->use & USE_WRITES) && is_at_hand(all, first) &&
	    writers_changed_before_end(all->cluster->author, &first->saved->f))
		return HISTORY_MIXED;
	if (!(first->use & USE_WRITES))
		return now->ctime > end_ns ? HISTORY_OTHERS : HISTORY_MIXED;
	if (all->cluster->author == AUTHOR_NONE)
		return HISTORY_UNKNOWN;
	switch (writers_of(file, all->cluster->author, end_ns, &first->saved->f, now)) {
	case WRITERS_JOB:
		return HISTORY_JOB_REWROTE;
	case WRITERS_OTHERS:
		return HISTORY_OTHERS;
	default:
		return HISTORY_MIXED;
	}
}

static int judge_contents(struct load_local *all, struct local_file *f, int at,
			  const struct wire_pfile *now, uint64_t end_ns)
{
	const struct wire_pfile *saved = &f->first->saved->f;
	_cleanup_close_ int file = private_reopen(at, O_RDONLY);
	struct reset_case c = {
		.use = f->first->use & USE_HOLDS ? f->first->use : POINT_CLOSED,
		.is_same_inode = all->was_saved_here && now->ino == saved->ino &&
				 (!saved->btime || now->btime == saved->btime),
		.has_locks = true, /* The checkpoint does not list the local ones. */
		.has_grown = has_saved_start(f->first, file, now),
		.size = now->size,
		.saved_size = saved->size,
		.is_forced = is_forced(all),
	};

	if (file < 0 || (c.has_grown && c.size == c.saved_size))
		return file < 0 ? file : 0;
	/* A reader follows a file that grows, and keeps one that is replaced. */
	if (c.use & USE_HOLDS && !(c.use & USE_WRITES) && c.has_grown && c.is_same_inode)
		return 0;
	if (c.use & USE_HOLDS && !(c.use & USE_WRITES) && saved->nlink == 1)
		return asprintf(&f->old_version, "%.*s/.cfs-%016" PRIx64,
				(int)(strrchr(saved->path, '/') - saved->path), saved->path,
				service_random()) < 0 ?
			       -ENOMEM :
			       0;
	c.history = history_of(all, f->first, file, now, end_ns);
	if (c.history == HISTORY_JOB_REWROTE && c.has_grown)
		c.history = HISTORY_JOB_APPENDED;
	f->action = reset_decide(&c);
	if (f->action == RESET_STOP)
		return LOAD_FILES_CHANGED;
	return f->action && !may_use(all, now, POINT_READS | USE_WRITES) ? -EACCES : 0;
}

static int judge(struct load_local *all, struct local_file *f, uint64_t end_ns)
{
	const struct wire_pfile *saved = &f->saved->f;
	const bool is_needed = f->use & USE_HOLDS || S_ISDIR(saved->mode);
	_cleanup_close_ int at = find(all, saved->path, 0);
	struct private_version now;
	int r = at < 0 ? at : private_stat(at, "", saved->path, &now);

	f->is_missing = r == -ENOENT;
	if (f->use & USE_WRITES && !is_forced(all) && (r || now.f.ino != saved->ino) &&
	    is_renamed(all, f, 0))
		return LOAD_FILES_RENAMED;
	/* An uninterrupted job would not find a closed file that others have renamed. */
	if (f->is_missing && !is_needed && end_ns != UINT64_MAX && is_renamed(all, f, end_ns)) {
		f->is_missing = false;
		return 0;
	}
	if (f->is_missing || (r == -ELOOP && !is_needed))
		return 0;
	if (r)
		return r == -ELOOP ? LOAD_LOCAL_TAKEN : r;
	/* Another user can take any name in /tmp. */
	if ((now.f.mode ^ saved->mode) & S_IFMT ||
	    (now.f.uid != saved->uid && now.f.uid != all->user->uid &&
	     (now.f.uid || !S_ISDIR(now.f.mode))))
		return is_needed ? LOAD_LOCAL_TAKEN : 0;
	if (f->use & USE_HOLDS && !may_use(all, &now.f, f->use) &&
	    (now.f.mode != saved->mode || now.f.gid != saved->gid || !S_ISDIR(saved->mode)))
		return -EACCES;
	f->held.ino = now.f.ino;
	if (!S_ISREG(saved->mode))
		return 0;
	if (f->first->present)
		return is_needed && file_at(all, f->first->present)->held.ino != now.f.ino ?
			       LOAD_FILES_CHANGED :
			       0;
	f->first->present = saved->path;
	return judge_contents(all, f, at, &now.f, end_ns);
}

int load_local_judge(struct load_local *all)
{
	const uint32_t author = all->cluster->author;
	const uint64_t end_ns = all->archive.nr && all->was_saved_here && author != AUTHOR_NONE ?
					writers_job_end(author, all->saved_ns) :
					UINT64_MAX;

	FOREACH_FILE(all, f)
	{
		const mode_t mode = f->saved->f.mode;
		/* CRIU binds a socket itself. A device stands for a name that the job had removed.
		 */
		const int r = S_ISSOCK(mode) || S_ISCHR(mode) ? 0 : judge(all, f, end_ns);

		all->path = f->saved->f.path;
		if (r)
			return r;
	}
	return 0;
}

/* ---- putting back ---- */

/* A program that has been removed must not come back with its set-ID bits. */
static mode_t modes_of(const struct local_file *f)
{
	return S_ISREG(f->saved->f.mode) ? 01777 : 07777;
}

static int make_missing(void *ctx)
{
	struct load_local *all = ctx;
	int r = 0;

	FOREACH_FILE(all, f)
	{
		struct private_entry e = *f->saved;

		if (r || (!f->is_missing && !f->old_version))
			continue;
		all->path = e.f.path;
		if (f->old_version)
			e.f.path = f->old_version;
		else if (f->first->present)
			e.f.link = f->first->present;
		r = private_entry_make(all->root, &e, modes_of(f));
		f->is_made = !r;
	}
	for (struct local_file *f = all->files + all->archive.nr; f-- > all->files;)
		if (f->is_made)
			r = private_entry_finish(all->root, f->saved, modes_of(f)) ?: r;
	return r;
}

static int reset_file(struct load_local *all, const struct local_file *f)
{
	const struct wire_pfile *saved = &f->first->saved->f;
	struct reset_keeper *keeper = f->action == RESET_REPLACE ? &all->cluster->foreign :
								   &all->cluster->own;
	const bool is_cut = f->action == RESET_CUT;
	_cleanup_close_ int at = find(all, f->saved->f.path, 0), file = private_reopen(at, O_RDWR);
	struct stat st;
	int r;

	all->path = f->saved->f.path;
	if (file < 0 || fstat(file, &st) || st.st_ino != f->held.ino)
		return file < 0 ? file : LOAD_FILES_CHANGED;
	r = reset_keep(keeper, PATH_JOIN("", all->path), file, is_cut ? saved->size : 0);
	if (r)
		return r;
	all->replaced = all->path;
	if (!is_cut)
		r = ftruncate(file, 0) ? -errno : private_entry_write(f->first->saved, file);
	return r     ?:
		       reset_cut(file, &(struct reset_point){ .size = saved->size,
							      .mtime = saved->mtime });
}

static uint64_t hash_of(const struct wire_pfile *f, bool is_linked)
{
	struct held h = { .mode = f->mode, .uid = f->uid, .gid = f->gid, .size = f->size };

	snprintf(h.link, sizeof(h.link), "/%s", f->path);
	return is_linked ? file_linked_hash(&h) : file_private_hash(&h);
}

/* The check after the restore then demands the name, owner and mode that the file has now. */
static int accept_held(struct load_local *all, struct local_file *f, const struct wire_blob *uses)
{
	const char *path = f->old_version ?: f->saved->f.path;
	_cleanup_close_ int at = find(all, path, 0);
	struct private_version now;
	const int r = at < 0 ? at : private_stat(at, "", path, &now);

	all->path = f->saved->f.path;
	if (r || (f->is_made ? now.f.uid != f->saved->f.uid && now.f.uid != all->user->uid :
			       now.f.ino != f->held.ino))
		return r ?: LOAD_LOCAL_TAKEN;
	f->held = now.f;
	for (int is_linked = 0; is_linked < 2; is_linked++)
		file_uses_replace(uses, hash_of(&f->saved->f, is_linked),
				  hash_of(&now.f, is_linked));
	/* Only root could restart it, and home opens the file again for it if the job is away. */
	if (!all->user->uid && all->base.origin.uid && !now.f.uid && S_ISREG(now.f.mode))
		data_dirs_grant(&all->dirs, now.f.ino, now.f.btime,
				!(f->use & USE_WRITES) ? O_RDONLY :
				f->use & POINT_READS   ? O_RDWR :
							 O_WRONLY);
	return 0;
}

static int fit_image(void *all, ProtobufCMessage *msg)
{
	RegFileEntry *reg = ((FileEntry *)msg)->reg;
	const struct local_file *f = file_of(all, reg);

	if (!f)
		return 0;
	reg->has_size = false;
	reg->mode = f->held.mode;
	if (!f->old_version)
		return 1;
	free(reg->name);
	reg->name = strdup(PATH_JOIN("", f->old_version));
	return reg->name ? 1 : -ENOMEM;
}

/* The job may have synced a file before its checkpoint, and relies on that. */
static int sync_made(const struct load_local *all)
{
	bool has_made[PRIVATE_DIRS] = { false };

	FOREACH_FILE(all, f)
	if (f->is_made && private_dir_of(f->saved->f.path) >= 0)
		has_made[private_dir_of(f->saved->f.path)] = true;
	for (int i = 0; i < PRIVATE_DIRS; i++) {
		_cleanup_close_ int dir =
			has_made[i] ? private_open(all->root, private_dirs[i], O_RDONLY) : -1;

		if (dir >= 0 && syncfs(dir))
			return -errno;
	}
	return 0;
}

int load_local_put_back(struct load_local *all, const struct wire_blob *uses)
{
	int r = all->archive.nr ? rights_use(all->user, make_missing, all) : 0;

	FOREACH_FILE(all, f)
	{
		const char *path = f->saved->f.path;

		if (!r && f->action)
			r = reset_file(all, f);
		if (!r && f->use & USE_HOLDS)
			r = accept_held(all, f, uses);
		if (!r && f->first->use & USE_WRITES)
			r = wire_put_bytes(&all->written, path, strlen(path) + 1);
	}
	return r		      ?:
		       sync_made(all) ?:
		       image_edit(all->cluster->images_path, "files.img", &file_entry__descriptor,
				  fit_image, all);
}

/* ---- the rest is a move ---- */

static bool is_unclaimed(const struct load_local *all, const char *path)
{
	const struct wire_pfile *row = private_find(all->base.files, path);

	return row && row->opaque & PRIVATE_UNCLAIMED;
}

/* The target's copies against a crash would count as uses of unclaimed files. */
int load_local_pack(struct load_local *all, bool is_away)
{
	_cleanup_close_ int images = open(all->cluster->images_path, O_PATH | O_CLOEXEC);
	_cleanup_files_ struct private_file *shm = NULL, *wanted = NULL;
	_cleanup_close_ int archive = -1;
	int r = 0;

	FOREACH_FILE(all, f)
	{
		const char *path = f->old_version ?: f->saved->f.path;
		_cleanup_close_ int at = is_away && !r ? find(all, path, R_OK) : -1;
		struct private_version now;

		if (at == -ELOOP && S_ISLNK(f->saved->f.mode))
			at = private_open(all->root, path, O_PATH);
		if (at < 0 || private_stat(at, "", path, &now))
			continue;
		if (private_dir_of(path) == PRIVATE_SHM)
			r = private_set(&shm, &now.f);
		else if (!is_unclaimed(all, path))
			r = private_set(&wanted, &now.f);
	}
	if (r || unlinkat(images, PRIVATE_ARCHIVE, 0) ||
	    (archive = openat(images, PRIVATE_ARCHIVE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) < 0)
		return r ?: -errno;
	private_sort(&shm);
	return private_pack(all->root, shm, archive)			  ?:
		       private_base_write(images, &all->base.origin, shm) ?:
		       homefs_store_wanted(images, &wanted);
}

/* The process then holds an old version as it would without the restart: as a removed file. */
static int remove_old_versions(void *ctx)
{
	const struct load_local *all = ctx;

	FOREACH_FILE(all, f)
	{
		if (f->old_version)
			private_unlink(all->root, f->old_version, 0);
	}
	return 0;
}

struct removal {
	struct private_base list;
	char *text;
};

static int remove_unclaimed(void *ctx)
{
	struct removal *r = ctx;

	unclaimed_remove(&r->list, r->text, LOAD_LOCAL_TEXT_MAX);
	return 0;
}

/* If the restart has brought back a directory of the job's, all that was in it stays. */
void load_local_finish(struct load_local *all, const char *job, char ret_text[LOAD_LOCAL_TEXT_MAX])
{
	struct removal unclaimed = { { .origin = all->base.origin }, ret_text };
	char above[PATH_MAX];

	*ret_text = 0;
	if (!all->files)
		return;
	rights_use(all->user, remove_old_versions, all);
	FOREACH_FILE(all, f)
	{
		const char *path = f->saved->f.path;
		const struct local_file *dir = private_parent(path, above) ? file_at(all, above) :
									     NULL;
		struct private_version now;

		if (f->is_made && is_unclaimed(all, path) && dir &&
		    (!dir->is_made || private_find(unclaimed.list.files, above)) &&
		    !private_look(all->root, path, &now))
			private_set(&unclaimed.list.files, &now.f);
	}
	if (unclaimed.list.files && job)
		unclaimed_store(job, &all->base.origin, unclaimed.list.files);
	else if (unclaimed.list.files)
		rights_use(all->user, remove_unclaimed, &unclaimed);
	private_clear(&unclaimed.list.files);
}

void load_local_release(struct load_local *all)
{
	for (size_t i = 0; all->files && i < all->archive.nr; i++)
		free(all->files[i].old_version);
	free(all->files);
	private_clear(&all->by_path);
	private_archive_release(&all->archive);
	private_base_release(&all->base);
	wire_writer_release(&all->written);
	cleanup_close_p(&all->root);
}
