/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A shared filesystem is somebody else's (NFS, CephFS, GFS2, ...), which every node mounts by itself: that mount is its *source*.
 * The kernel shows the source once more on the junction (junction.h) in each mount of the cluster: these are its *places*.
 * This is what cfsd, cfs-shared, mounts, cfs-migrated and the cfs command agree on. docs/design/mount.md has the reasons.
 */
#ifndef CFS_CLUSTER_SHARED_H
#define CFS_CLUSTER_SHARED_H

#include <jansson.h>

#include "common/mounts.h"

/* Only root can enter it, or the source would be a way round the rights of the directories above its place. */
#define SHARED_DIR "/run/cfs/shared"
/* It has a directory for each filesystem, named by the id, which a rename does not change. In that are: */
#define SHARED_MOUNT "mount"   /* the source */
#define SHARED_WANTED "wanted" /* JSON by cfsd: cluster, name, source, options, before, after; removed when the filesystem is destroyed */
#define SHARED_USED "used"     /* what was wanted when mounting began, until that is undone */
#define SHARED_STATE "state"   /* JSON by cfs-shared: state, why, and once it is mounted `is` and `options` */

/* The values of `state`. */
#define SHARED_MOUNTING "mounting"
#define SHARED_MOUNTED "mounted"
#define SHARED_HANGS "hangs"
#define SHARED_FAILED "failed"

enum { SHARED_PATH_LEN = 64 };

/* The path of FILE of the filesystem, or with "" of its directory. Returns BUF. */
char *shared_path(uint32_t fs, const char *file, char buf[SHARED_PATH_LEN]);
/* NULL: it is not there, or no JSON. */
json_t *shared_load(uint32_t fs, const char *file);
/* Readers find the old or the new one. 0 or -errno. */
int shared_save(uint32_t fs, const char *file, const json_t *object);
/* The string KEY of OBJECT, which may be NULL; "" when there is none. */
const char *shared_text(const json_t *object, const char *key);
/* Calls FN for each filesystem of that cluster which has a directory. A machine may also run a node of another one, for a test. */
void shared_for_each(uint64_t cluster_id, void (*fn)(void *ctx, uint32_t fs), void *ctx);

/* NULL: the filesystem is not mounted. */
const struct mounts_entry *shared_source(const struct mounts *m, uint32_t fs);
/* The filesystem whose source E is, or 0. */
uint32_t shared_source_of(const struct mounts_entry *e);
/* Whether E is a mount of the cluster's files. E may be NULL. */
bool shared_is_cluster(const struct mounts_entry *e);
/* Whether E, one of M, is a place of SOURCE. SOURCE may be NULL, or of another mount namespace. */
bool shared_is_place(const struct mounts *m, const struct mounts_entry *e, const struct mounts_entry *source);

/* Whether TEXT is TYPE:WHAT. */
bool shared_source_is_good(const char *text);
/* Whether TEXT seems to hold a password or a key, and not only the name of a file that has one. */
bool shared_has_secret(const char *text);
/* Whether a mount option may differ between nodes. */
bool shared_option_is_of_node(const char *option);
/* A hash of STATES, a reply to shared_states, without such options. */
uint32_t shared_states_digest(json_t *states);

#endif
