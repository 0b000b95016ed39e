/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/replica.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cfsd/readonly/store_readonly.h"
#include "cfsd/repair/map_repair.h"
#include "cfsd/store/copy_state.h"
#include "cluster/identity/disk_table.h"
#include "cluster/identity/origin.h"
#include "common/escape.h"
#include "fs/inode/inode.h"

const char *replica_date(time_t when, char buf[REPLICA_DATE_SIZE])
{
	struct tm tm;

	if (!when || !gmtime_r(&when, &tm) ||
	    !strftime(buf, REPLICA_DATE_SIZE, "%Y-%m-%d %H:%M:%S UTC", &tm))
		return "unknown";
	return buf;
}

const char *replica_holders(const struct config *c, const struct config_fs *fs,
			    char buf[REPLICA_HOLDERS_SIZE])
{
	char *end = stpcpy(buf, "");

	for (size_t i = 0; i < fs->nr_in_sync; i++) {
		const struct config_node *n = config_node_by_id(c, fs->in_sync[i]);

		end = stpcpy(stpcpy(end, i ? " or " : ""), n ? n->name : "?");
	}
	return buf;
}

const char *replica_state_name(enum replica_state state)
{
	static const char *const names[] = { "absent", "incomplete", "damaged", "unsynced",
					     "intact" };

	return names[state];
}

enum replica_state replica_state_of(struct store *store)
{
	bool lost_power = false;

	if (copy_state_is_copying(store))
		return REPLICA_INCOMPLETE;
	if (copy_state_is_repaired(store) || store_is_unreadable(store))
		return REPLICA_DAMAGED;
	if (!store_is_formatted(store))
		return REPLICA_ABSENT;
	if (copy_state_power_lost(store, &lost_power) < 0 || lost_power)
		return REPLICA_UNSYNCED;
	return REPLICA_INTACT;
}

int replica_dir(const char *verb, const char *state_dir, uint32_t fs, char ret_dir[PATH_MAX])
{
	DISK_TABLE_SCOPE(t);
	int r = disk_table_load(state_dir, &t);
	const struct disk_entry *disk = &t.disks[disk_table_disk_of(&t, fs)];

	if (r < 0) {
		print_error("cfs %s: %s/" DISK_TABLE_FILE
			    " cannot be read: %s. See FILES in cfs-disk(1)\n",
			    verb, state_dir, strerror(-r));
		return r;
	}
	disk_replica_dir(disk, fs, ret_dir);
	r = disk_label_check(disk);
	if (r < 0)
		print_error("cfs %s: the disk of the replica %s has failed: %s. Bring it back, or "
			    "use another node\n",
			    verb, ret_dir, disk_error_text(r));
	return r < 0 ? -ENODATA : 0;
}

int replica_repair_maps(struct store *store, const char *dir, bool spreads)
{
	const enum replica_state state = replica_state_of(store);
	int r = state == REPLICA_INCOMPLETE ? copy_state_note_repaired(store_meta(store)) : 0;

	if (!r && (state == REPLICA_INCOMPLETE || copy_state_is_repaired(store)))
		r = map_repair(store, dir, spreads);
	if (!r && state != REPLICA_INTACT && origin_is_elsewhere(dir))
		r = map_repair_copied(store, dir, spreads);
	return r < 0 ? r : 0;
}

int replica_open(const char *verb, const char *state_dir, uint32_t fs,
		 struct store_readonly *ret_replica)
{
	char dir[PATH_MAX];
	int r = replica_dir(verb, state_dir, fs, dir);

	if (r < 0)
		return r;
	r = store_readonly_open(dir, STORE_AS_IS, ret_replica);
	return r == -EIO || r == -EBADMSG ? store_readonly_open(dir, STORE_REPAIRED, ret_replica) :
					    r;
}

void replica_explain(const char *verb, const char *dir, int err)
{
	if (err == -ENODATA)
		print_error("cfs %s: %s holds no replica: cfs export --list shows the replicas of "
			    "this node\n",
			    verb, dir);
	else if (err == -EPROTONOSUPPORT)
		print_error("cfs %s: %s was written by a newer version of CFS: install that "
			    "version\n",
			    verb, dir);
	else if (err == -EIO || err == -EBADMSG)
		print_error("cfs %s: %s is damaged beyond repair: use another node's replica\n",
			    verb, dir);
	else
		print_error("cfs %s: %s cannot be opened with temporary files in %s: %s. Run the "
			    "command as root, and set TMPDIR to a directory with free space\n",
			    verb, dir, store_readonly_tmpdir(), strerror(-err));
}

/* Every change sets a ctime, and no program can choose its value. */
static time_t last_change(const struct store *store)
{
	uint64_t newest_ns = 0;
	struct inode in;

	VIEW_SCAN(s, store_view(store), KEY_INODE(0), VIEW_SAME_KIND);
	while (view_next(&s))
		if (inode_decode(s.number, s.at.val, s.at.vlen, &in) == 0 && in.ctime > newest_ns)
			newest_ns = in.ctime;
	return (time_t)(newest_ns / 1000000000);
}

int replica_examine(const char *verb, const char *state_dir, uint32_t fs,
		    struct replica_age *ret_age)
{
	char dir[PATH_MAX];
	int r = replica_dir(verb, state_dir, fs, dir);

	*ret_age = (struct replica_age){ 0 };
	if (r < 0)
		return r == -ENODATA ? REPLICA_ABSENT : r;
	return replica_examine_dir(verb, dir, ret_age);
}

int replica_examine_dir(const char *verb, const char *dir, struct replica_age *ret_age)
{
	struct store_readonly replica;
	int r = store_readonly_open(dir, STORE_AS_IS, &replica);

	if (r == -ENODATA)
		return REPLICA_ABSENT;
	if (r == -EIO || r == -EBADMSG)
		return REPLICA_DAMAGED;
	if (r < 0) {
		replica_explain(verb, dir, r);
		return r;
	}
	r = (int)replica_state_of(replica.store);
	if (r > REPLICA_INCOMPLETE)
		*ret_age = (struct replica_age){ last_change(replica.store),
						 store_position(replica.store) };
	store_readonly_close(&replica);
	return r;
}

int replica_lock(const char *verb, const char *state_dir, bool only_reads)
{
	char path[PATH_MAX + 16];
	int fd, r;

	snprintf(path, sizeof(path), "%s/cfsd.lock", state_dir);
	fd = open(path, (only_reads ? O_RDONLY : O_RDWR | O_CREAT) | O_CLOEXEC, 0600);
	if (fd < 0 && (errno == ENOENT || errno == ENOTDIR) && only_reads)
		return 0;
	if (fd >= 0 && flock(fd, (only_reads ? LOCK_SH : LOCK_EX) | LOCK_NB) == 0)
		return 0;
	r = -errno;
	if (r == -EWOULDBLOCK)
		print_error(
			"cfs %s: cfsd is running, or another cfs command uses its files: stop it "
			"first (systemctl stop cfsd)\n",
			verb);
	else
		print_error("cfs %s: %s: %s%s\n", verb, path, strerror(-r),
			    r == -EACCES ? ": run the command as root" : "");
	if (fd >= 0)
		close(fd);
	return r;
}
