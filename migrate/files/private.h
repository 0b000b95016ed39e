/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Local files that travel as copies: those in the /dev/shm of a job that is away, those that it works on while its home is gone, and those in a
 * checkpoint. A job has its copies in its *layers*, a tmpfs. When it ends or returns, its changes there are merged with home's (give_back.h).
 *
 * A merge needs the version that both sides began with: the job's base. That is a file in its layers to which versions are appended, and
 * which travels with it. All names here are from "/", without it. Everything blocks.
 */
#ifndef CFS_MIGRATE_PRIVATE_H
#define CFS_MIGRATE_PRIVATE_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>
#include <uthash.h>

#include "wire/message.h"

enum private_dir { PRIVATE_TMP, PRIVATE_SHM, PRIVATE_HOME, PRIVATE_ROOT, PRIVATE_DIRS };
/* Every checkpoint saves files of the first two, and of the others only if the tree works in them. */
#define PRIVATE_ALWAYS (1u << PRIVATE_TMP | 1u << PRIVATE_SHM)
extern const char *const private_dirs[PRIVATE_DIRS];

#define PRIVATE_MAX (64u << 20) /* bytes that travel; they do it while the tree stands still */
#define PRIVATE_BLOCK 4096
#define PRIVATE_REMAP "link_remap." /* CRIU gives such a name to an open file that has lost its own and has another. */
#define PRIVATE_KEEP_DIR "/var/tmp" /* for private_keep() */
#define PRIVATE_SOURCE "cfs-private" /* of a job's mounts */

/* Both are among CRIU's images; the base is in the layers, too. */
#define PRIVATE_ARCHIVE "private-files.img"
#define PRIVATE_BASE "private-base.img"

/* The directory that PATH is, or lies in; -EINVAL: none, or it has "..". */
int private_dir_of(const char *path);
/* The length of the private directory that PATH is or lies in, or else of its top-level directory. 0: no job can have such a path. */
size_t private_top_len(const char *path);
/* The directory above PATH. False: PATH is a top (private_top_len()). The two may be the same buffer. */
bool private_parent(const char *path, char ret_parent[PATH_MAX]);
/* The root directory of process PID, opened; -errno. */
int private_root(pid_t pid);
/* Opens PATH below ROOT. It follows no symbolic link and enters no mount below one of private_dirs. The descriptor or -errno. */
int private_open(int root, const char *path, int flags);
/* openat2(2) of PATH below DIR, following no symbolic link. RESOLVE has further flags. The descriptor or -errno. */
int private_open_beneath(int dir, const char *path, int flags, uint64_t resolve);
/* Opens what AT (O_PATH) names, if that is a regular file. */
int private_reopen(int at, int flags);
/* unlinkat(2) of PATH below ROOT, by the rules of private_open(). Errors are ignored. */
void private_unlink(int root, const char *path, int flags);

/* ---- one file ---- */

/* A version of a file, with room for its strings. */
struct private_version {
	struct wire_pfile f;
	char link[PATH_MAX];
};

/* NAME in DIR ("": DIR itself), whose path, which is borrowed, is PATH. 0 or -errno. */
int private_stat(int dir, const char *name, const char *path, struct private_version *ret_v);
int private_look(int root, const char *path, struct private_version *ret_v);
/* Is it the same file on one node, and has nobody changed it between A and B? */
bool private_is_unchanged(const struct wire_pfile *a, const struct wire_pfile *b);

typedef int (*private_piece_fn)(void *ctx, uint64_t off, const void *buf, size_t len);
/* Reads the first SIZE bytes of FD but for its holes, for FN (may be NULL). Equal contents have equal sums, wherever the holes are. */
int private_read(int fd, uint64_t size, private_piece_fn fn, void *ctx, uint64_t *ret_sum);
/* A file's sum is its size plus these of its pieces, which begin at multiples of PRIVATE_BLOCK. So it is cheap to keep for a file that grows. */
uint64_t private_sum(uint64_t off, const void *buf, size_t len);
/* Has the regular file PATH been read since it was unpacked below ROOT, and not been changed? */
bool private_was_read(int root, const char *path);
/* Has FD these bytes at OFF? */
bool private_has(int fd, uint64_t off, const void *buf, size_t len);
/* The contents of FD and a zero byte, which the caller frees. Their length, or -errno. */
ssize_t private_load(int fd, char **ret_data);
/* Stands for all that a job can change of F, whose contents have SUM, and is the same on every node. Always odd. */
uint64_t private_mark(const struct wire_pfile *f, uint64_t sum);

/* Extended attributes of users, and ACLs, packed. What cannot be read or set is left out. */
void private_get_xattrs(int fd, struct wire_writer *w);
void private_set_xattrs(int fd, const struct wire_blob *packed);

/* ---- many files ---- */

/* A table is a pointer to one of these, NULL when it is empty. */
struct private_file {
	struct wire_pfile f;
	UT_hash_handle hh;
	char strings[];
};

#define PRIVATE_FOREACH(table, e) for (struct private_file *e = (table); e; e = e->hh.next)

#define FOREACH_BACKWARDS(table, e) \
	for (struct private_file *e = (table) ? ELMT_FROM_HH((table)->hh.tbl, (table)->hh.tbl->tail) : NULL; e; e = e->hh.prev)

/* Adds a copy of F in the place of what had its path; a mode of 0 only removes that. 0 or -ENOMEM. */
int private_set(struct private_file **table, const struct wire_pfile *f);
/* NULL: none. */
struct wire_pfile *private_find(struct private_file *table, const char *path);
/* Each directory comes before what is in it then. */
void private_sort(struct private_file **table);
void private_clear(struct private_file **table);
#define _cleanup_files_ __attribute__((cleanup(private_clear)))

/* Calls FN for each entry of the directory PATH, which is open as DIR, until it fails. */
int private_each(int root, const char *path, int (*fn)(void *ctx, int dir, const char *name, const char *path), void *ctx);
/* Packs the entries of the directory FD from OFF on, until W has MAX bytes. Takes FD, as dir_from_fd() does. 0 or -errno. */
int private_list(int fd, uint64_t off, size_t max, struct wire_writer *w);
/* Adds all that is in a job's LAYERS. -ENAMETOOLONG: all but those whose paths are too long. */
int private_read_layers(int layers, struct private_file **table);

/* ---- the base (private_base.c) ---- */

/* A bit of `opaque` in a base: a checkpoint took the file by its date alone, so another program may have made it. */
#define PRIVATE_UNCLAIMED 2u

struct private_base {
	int fd;
	uint64_t read; /* so much of it is in FILES */
	struct wire_origin origin;
	struct private_file *files;
};

/* Writes a new one into DIR. 0 or -errno, as the others. */
int private_base_write(int dir, const struct wire_origin *origin, struct private_file *files);
/* RET_BASE must be released whatever comes of it. */
int private_base_open(int dir, struct private_base *ret_base);
/* Reads what was appended since, by whichever process. */
int private_base_follow(struct private_base *b);
/* Appends F; FILES has it after private_base_follow(). */
int private_base_note(const struct private_base *b, const struct wire_pfile *f);
/* Who changes home or the layers together with the base has its lock, and so has a move from the packing on. A descriptor that holds it, or -errno. */
int private_base_lock(int dir);
void private_base_release(struct private_base *b);
#define _cleanup_base_ __attribute__((cleanup(private_base_release)))

/* ---- on their way (private_pack.c) ---- */

/* Appends FILES of ROOT, sorted, to ARCHIVE, and sets their marks; that of one that is gone or was exchanged meanwhile is 0. */
int private_pack(int root, struct private_file *files, int archive);

/* One name in an archive. A regular file with a `link` is another name of that earlier one, and has no contents. */
struct private_entry {
	struct wire_pfile f;
	struct wire_blob xattrs;
	struct wire_reader pieces;
};

/* Starts zeroed. Each directory comes before what is in it. */
struct private_archive {
	void *bytes;
	size_t len;
	struct private_entry *v;
	size_t nr;
};

int private_archive_read(int fd, struct private_archive *a);
void private_archive_release(struct private_archive *a);
/* The sum of private_read(). */
uint64_t private_entry_sum(const struct private_entry *e);
/* Writes the contents into the empty file FD. */
int private_entry_write(const struct private_entry *e, int fd);
/*
 * Makes E below ROOT, with those bits of its mode that MODES has. A regular file gets its name only when it is complete. A directory may exist
 * already, and gets its attributes from private_entry_finish() when all is in it.
 */
int private_entry_make(int root, const struct private_entry *e, mode_t modes);
int private_entry_finish(int root, const struct private_entry *e, mode_t modes);
/* Makes all files of ARCHIVE. */
int private_unpack(int root, int archive, mode_t modes);
/* Copies FILES of ROOT, which include the directories above them, into a new directory in KEEP that then belongs to USER. */
int private_keep(int root, struct private_file **files, const char *keep, const struct wire_origin *user, char ret_path[PATH_MAX]);

#endif
