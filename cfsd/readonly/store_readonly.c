/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/readonly/store_readonly.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/store/checksum.h"
#include "cfsd/store/copy_state.h"
#include "cfsd/store/damage.h"
#include "cfsd/readonly/data_overlay.h"
#include "cluster/identity/origin.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/leveldb/ldb_log.h"
#include "common/log.h"

enum { COPY_PIECE = 4096 }; /* small, so that an unreadable sector costs little more */

const char *store_readonly_tmpdir(void)
{
	const char *dir = getenv("TMPDIR");

	return dir && *dir ? dir : "/var/tmp";
}

/* A repair takes what lies before an unreadable sector. */
static int copy_file(const char *from, const char *to, enum store_how how)
{
	_cleanup_close_ int in = open(from, O_RDONLY | O_CLOEXEC);
	_cleanup_close_ int out = -1;
	char buf[COPY_PIECE];
	uint64_t off = 0;
	ssize_t n;
	int r;

	if (in < 0)
		return -errno;
	out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (out < 0)
		return -errno;
	while ((n = read(in, buf, sizeof(buf))) > 0) {
		r = file_write_all(out, buf, (size_t)n, off);
		if (r < 0)
			return r;
		off += (uint64_t)n;
	}
	r = n < 0 ? -errno : 0;
	if (r < 0)
		log_error("meta", "%s cannot be read: %s", from, strerror(-r));
	return r == -EIO && how == STORE_REPAIRED ? 0 : r;
}

/* LevelDB never changes a table. It deletes or replaces it, which affects only the link. */
static int mirror_file(const char *from_dir, const char *to_dir, const char *name,
		       enum store_how how)
{
	_cleanup_free_ char *from = file_join(from_dir, name), *to = file_join(to_dir, name);
	const char *suffix = strrchr(name, '.');

	if (!from || !to)
		return -ENOMEM;
	if (suffix && (!strcmp(suffix, ".ldb") || !strcmp(suffix, ".sst")))
		return symlink(from, to) < 0 ? -errno : 0;
	if (ldb_log_number(name) || !strcmp(name, "CURRENT") || !strncmp(name, "MANIFEST-", 9))
		return copy_file(from, to, how);
	return 0;
}

static int mirror_meta(const char *replica, const char *to, enum store_how how)
{
	_cleanup_free_ char *given = file_join(replica, "meta");
	_cleanup_free_ char *from = given ? realpath(given, NULL) : NULL;
	_cleanup_dir_ DIR *dir = from ? file_open_dir(from) : NULL;
	const struct dirent *e;
	int r;

	if (!dir)
		return errno == ENOENT || errno == ENOTDIR ? -ENODATA : -errno;
	r = mkdir(to, 0700) < 0 ? -errno : 0;
	while (!r && (r = file_next_entry(dir, &e)) > 0)
		r = mirror_file(from, to, e->d_name, how);
	return r;
}

static int open_mirror(const char *dir, enum store_how how, struct store_readonly *replica)
{
	_cleanup_free_ char *meta_dir = file_join(replica->scratch, "meta");
	_cleanup_free_ char *data_dir = file_join(dir, "data");
	_cleanup_free_ char *half_repaired = file_join(dir, "repairing");
	struct meta *meta = NULL;
	struct data *data = NULL;
	uint64_t boot = 0;
	int r = meta_dir && data_dir && half_repaired ? ldb_boot(&boot) : -ENOMEM;

	if (!r && how == STORE_AS_IS && access(half_repaired, F_OK) == 0)
		r = -EBADMSG;
	if (!r)
		r = mirror_meta(dir, meta_dir, how);
	if (!r && how == STORE_REPAIRED)
		r = store_repair_disk(replica->scratch);
	if (!r)
		r = meta_leveldb_open(meta_dir, &meta);
	if (!r)
		r = data_overlay_open(data_dir, &data);
	if (!r)
		r = store_open_in(boot, meta, data, &replica->store);
	if (r < 0 && data)
		data->ops->close(data);
	if (r < 0 && meta)
		meta->ops->close(meta);
	return r;
}

/* As in store_recover(): after lost writes, a block may be older or newer than its checksum. */
static int doubt_checksums(struct store *s, const char *dir)
{
	bool is_lost = false;
	BATCH_SCOPE(unsaved);
	int r = copy_state_power_lost(s, &is_lost);

	/* The files of a copied directory may be of different moments, so its marks prove nothing.
	 */
	if (!r && is_lost && origin_is_elsewhere(dir))
		r = damage_begin_doubt(store_damage(s), store_meta(s), true);
	return r < 0 || !is_lost ? r : store_doubt_checksums(s, &unsaved);
}

int store_readonly_open(const char *dir, enum store_how how, struct store_readonly *ret_replica)
{
	_cleanup_free_ char *scratch = file_join(store_readonly_tmpdir(), "cfs-replica.XXXXXX");
	struct store_readonly replica = { 0 };
	int r;

	if (!scratch)
		return -ENOMEM;
	if (!mkdtemp(scratch))
		return -errno;
	replica.scratch = TAKE_PTR(scratch);
	r = open_mirror(dir, how, &replica);
	if (!r)
		r = doubt_checksums(replica.store, dir);
	if (r < 0)
		store_readonly_close(&replica);
	else
		*ret_replica = replica;
	return r;
}

void store_readonly_close(struct store_readonly *replica)
{
	store_close(replica->store);
	if (replica->scratch)
		file_remove_tree(replica->scratch);
	free(replica->scratch);
	*replica = (struct store_readonly){ 0 };
}
