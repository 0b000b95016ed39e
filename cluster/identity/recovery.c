/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/identity/recovery.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <raft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/config/config_recover.h"
#include "cluster/identity/disk_table.h"
#include "cluster/identity/made_marks.h"
#include "cluster/identity/state_dir.h"
#include "cluster/raft/raft_store.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/fault.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "wire/tls/tls.h"
#include "wire/tls/tls_replace.h"

#define PLAN "recovering"
enum { PEM_MAX = 64 << 10 };

/* ---- what the survivor has ---- */

static int replay(const struct raft_core_disk *disk, const struct config **slot)
{
	const struct wire_blob *state = &disk->snapshot.state;
	_cleanup_config_ const struct config *start = config_ref(*slot);
	_cleanup_config_ struct config *c = NULL;
	int r = 0;

	if (disk->snapshot.index > start->version)
		r = config_decode(state->p, state->len, &start);
	if (r < 0)
		return r;
	c = config_copy(start);
	if (!c)
		return -ENOMEM;
	for (size_t i = 0; i < disk->nr_entries; i++) {
		const struct raft_core_entry *e = &disk->entries[i];
		uint64_t index = disk->start_index + i;

		if (index <= start->version || e->type != RAFT_CORE_COMMAND ||
		    config_cmd_type(e->data, e->len) == CMD_fs_destroy)
			continue;
		/* Other errors are refusals, which every node has ignored alike. */
		r = config_apply(c, e->data, e->len, index);
		if (r == -ENOMEM || r == -EPROTONOSUPPORT)
			return r;
	}
	config_set(slot, c);
	return 0;
}

int recovery_read_log(const char *state_dir, const struct config **slot)
{
	_cleanup_free_ char *dir = file_join(state_dir, "cluster");
	const struct raft_core_disk *disk;
	struct raft_store *store = NULL;
	int r = dir ? raft_store_open(dir, &store) : -ENOMEM;

	if (!r)
		r = raft_store_load(store, &disk);
	if (!r)
		r = replay(disk, slot);
	raft_store_close(store);
	return r;
}

int recovery_has_ca_key(const char *state_dir)
{
	_cleanup_free_ char *tls = file_join(state_dir, "tls");
	struct tls_summary own;
	int r = tls ? tls_summary_load(tls, &own) : -ENOMEM;

	return r < 0 ? r : own.has_ca_key && !memcmp(own.ca_of_key, own.ca, sizeof(own.ca));
}

/* ---- replicas ---- */

static bool is_unused(const struct config *c, const char *name)
{
	const struct config_fs *fs;

	if (!*name || name[strspn(name, "0123456789")])
		return false;
	fs = config_fs_by_id(c, (uint32_t)strtoul(name, NULL, 10));
	return !fs || config_recover_starts_empty(fs);
}

/* The version keeps the names of two recoveries apart. */
static int move_replica(const char *from_dir, const char *name, const char *to_dir,
			uint64_t version)
{
	_cleanup_free_ char *from = file_join(from_dir, name);
	char to[PATH_MAX];

	if (!from)
		return -ENOMEM;
	if (snprintf(to, sizeof(to), "%s/%s.%" PRIu64, to_dir, name, version) >= (int)sizeof(to))
		return -ENAMETOOLONG;
	if ((mkdir(to_dir, 0700) < 0 && errno != EEXIST) || rename(from, to) < 0)
		return -errno;
	return file_sync_dir(to_dir);
}

/* cfsd would delete them, but `cfs export` may still get files out of them. */
static int set_aside_on_disk(const char *disk, const struct config *c)
{
	_cleanup_free_ char *from = file_join(disk, "fs");
	_cleanup_free_ char *to = file_join(disk, RECOVERY_UNUSED);
	_cleanup_dir_ DIR *dir = from && to ? file_open_dir(from) : NULL;
	const struct dirent *e;
	int r;

	if (!dir)
		return -errno;
	while ((r = file_next_entry(dir, &e)) > 0) {
		if (is_unused(c, e->d_name))
			r = move_replica(from, e->d_name, to, c->version);
		if (r < 0)
			break;
	}
	return r < 0 ? r : file_sync_dir(from);
}

/* A failed disk leaves the table, so that nothing on it is deleted if it returns. */
static int set_unused_replicas_aside(const char *state_dir, const struct config *c)
{
	DISK_TABLE_SCOPE(t);
	const int has_table = disk_table_load(state_dir, &t);
	int r = has_table < 0 ? has_table : 0;

	for (uint32_t disk = 0; !r && disk < DISKS_MAX; disk++) {
		if (!disk_label_check(&t.disks[disk])) {
			r = *t.disks[disk].dir ? set_aside_on_disk(t.disks[disk].dir, c) : 0;
			continue;
		}
		t.disks[disk] = (struct disk_entry){ 0 };
		t.disks[DISK_OF_STATE].is_retired = false;
		for (size_t i = 0; i < t.nr_places; i++) {
			t.places[i].old_disks &= ~DISK_BIT(disk);
			if (t.places[i].disk == disk)
				t.places[i].disk = DISK_NONE;
		}
	}
	return r || !has_table ? r : disk_table_save(&t);
}

/* ---- certificates ---- */

static int copy_file(const char *from_dir, const char *to_dir, const char *name, unsigned mode)
{
	_cleanup_free_ char *text = NULL;
	size_t len;
	int r = file_load(from_dir, name, PEM_MAX, &text, &len);

	return r < 0 ? r : file_replace(to_dir, name, text, len, mode);
}

/* The node keeps its own key. The CA's key arrives last, so a repetition starts over. */
static int make_new_ca(const char *state_dir, const struct config *c)
{
	_cleanup_free_ char *tls = file_join(state_dir, "tls");
	_cleanup_free_ char *scratch = file_join(state_dir, "tls.new");
	_cleanup_free_ char *request = NULL, *cert = NULL;
	int r = tls && scratch ? file_remove_tree(scratch) : -ENOMEM;

	if (!r)
		r = tls_ca_create(scratch, c->name);
	if (!r)
		r = tls_request_create(tls, &request);
	if (!r)
		r = tls_ca_sign(scratch, request, c->nodes[0].id, c->nodes[0].name, &cert);
	if (!r)
		r = file_replace(tls, "node.crt", cert, strlen(cert), 0644);
	if (!r)
		r = fault_hit(FAULT_recover_step);
	if (!r)
		r = copy_file(scratch, tls, "ca.crt", 0644) ?: tls_copies_adopt(tls);
	return r < 0 ? r : copy_file(scratch, tls, "ca.key", 0600);
}

static int provide_ca_key(const char *state_dir, const struct config *c)
{
	_cleanup_free_ char *scratch = file_join(state_dir, "tls.new");
	int r = scratch ? recovery_has_ca_key(state_dir) : -ENOMEM;

	if (!r)
		r = make_new_ca(state_dir, c);
	return r < 0 ? r : file_remove_tree(scratch);
}

/* ---- the log and the configuration ---- */

static int remove_log(const char *state_dir, const struct config *c)
{
	_cleanup_free_ char *dir = file_join(state_dir, "cluster");

	(void)c;
	return dir ? file_remove_tree(dir) : -ENOMEM;
}

/* The log is one snapshot. Its term does not matter: no node with the old log is ever admitted. */
static int write_log(const char *state_dir, const struct config *c)
{
	struct raft_core_snapshot s = { .index = c->version, .term = 1, .conf_index = c->version };
	_cleanup_free_ char *dir = file_join(state_dir, "cluster");
	_cleanup_free_ void *state = NULL;
	struct raft_job *job = raft_job_new();
	struct raft_store *store = NULL;
	size_t state_len, voters_len;
	void *voters = NULL;
	int r = dir && job ? config_encode(c, &state, &state_len) : -ENOMEM;

	if (!r)
		r = raft_core_bootstrap(&c->nodes[0].id, 1, &voters, &voters_len);
	if (!r) {
		s.conf = (struct wire_blob){ voters, (uint32_t)voters_len };
		s.state = (struct wire_blob){ state, (uint32_t)state_len };
		raft_job_hard_state(job, s.term, 0);
		r = raft_job_snapshot(job, &s, 1, 0);
	}
	if (!r)
		r = raft_store_open(dir, &store);
	if (!r)
		r = raft_store_write_now(store, TAKE_PTR(job));
	raft_store_close(store);
	raft_job_free(job);
	raft_free(voters);
	return r;
}

static int write_identity(const char *state_dir, const struct config *c)
{
	struct node_identity id;
	int r = node_identity_load(state_dir, &id);

	if (r < 0)
		return r;
	memcpy(id.host, c->nodes[0].host, sizeof(id.host));
	memcpy(id.other_hosts, c->nodes[0].other_hosts, sizeof(id.other_hosts));
	id.port = c->nodes[0].port;
	node_identity_set_voters(&id, c);
	return node_identity_store(state_dir, &id);
}

/* The steps before this one have synced the state directory. */
static int remove_plan(const char *state_dir, const struct config *c)
{
	_cleanup_free_ char *path = file_join(state_dir, PLAN);

	(void)c;
	if (!path)
		return -ENOMEM;
	return unlink(path) < 0 ? -errno : file_sync_dir(state_dir);
}

/* ---- the steps ---- */

int recovery_begin(const char *state_dir, const struct config *c)
{
	_cleanup_free_ void *buf = NULL;
	size_t len;
	int r = config_encode(c, &buf, &len);

	return r < 0 ? r : file_replace(state_dir, PLAN, buf, len, 0644);
}

bool recovery_is_unfinished(const char *state_dir)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" PLAN, state_dir);
	return access(path, F_OK) == 0;
}

int recovery_finish(const char *state_dir)
{
	static int (*const steps[])(const char *state_dir, const struct config *c) = {
		set_unused_replicas_aside, made_marks_remove, provide_ca_key, remove_log, write_log,
		config_file_store,	   write_identity,    remove_plan,
	};
	_cleanup_config_ const struct config *c = NULL;
	_cleanup_free_ char *buf = NULL;
	size_t len;
	int r = file_load(state_dir, PLAN, WIRE_BLOB_MAX, &buf, &len);

	if (!r)
		r = config_decode(buf, len, &c);
	if (!r && c->nr_nodes != 1)
		r = -EBADMSG;
	for (size_t i = 0; !r && i < ARRAY_LEN(steps); i++) {
		r = fault_hit(FAULT_recover_step);
		if (!r)
			r = steps[i](state_dir, c);
	}
	return r;
}
