/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/catalog.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "common/escape.h"
#include "fs/inode/inode.h"

const char *catalog_id_text(uint64_t id, char buf[CATALOG_ID_SIZE])
{
	snprintf(buf, CATALOG_ID_SIZE, "%016" PRIx64, id);
	return buf;
}

bool catalog_name_is_good(const char *name)
{
	for (const char *p = name; *p; p++)
		if (!isalnum((unsigned char)*p) && *p != '_' && *p != '-')
			return false;
	return *name && *name != '-' && strlen(name) < CONFIG_NAME_MAX;
}

bool catalog_copy_name(const char *name, const char *fs, char ret_copy[CONFIG_NAME_MAX])
{
	if (snprintf(ret_copy, CONFIG_NAME_MAX, "%s.%s", name, fs) < CONFIG_NAME_MAX)
		return true;
	print_error("cfs backup: %s.%s is too long for the name of a filesystem at the second "
		    "site: give a shorter --name, or rename %s\n",
		    name, fs, fs);
	return false;
}

json_t *catalog_newest(const json_t *backups)
{
	return json_array_get(backups, json_array_size(backups) - 1);
}

json_t *catalog_guids(const json_t *backups)
{
	json_t *guids = json_object();
	const json_t *backup;
	size_t i;

	json_array_foreach(backups, i, backup)
		json_object_set_new(guids, field_text(backup, "guid"), json_true());
	return guids;
}

static bool is_usable(const struct snapshot *s)
{
	return snapshot_is_listed(s) && !(s->flags & SNAPSHOT_IN_DOUBT);
}

json_t *catalog_guids_in(const struct snapshot_table *t)
{
	json_t *guids = json_object();

	for (const struct snapshot *s = t->all; s < t->all + t->nr; s++)
		if (is_usable(s))
			json_object_set_new(guids, ID_TEXT(s->guid), json_true());
	return guids;
}

const struct snapshot *catalog_find(const struct snapshot_table *t, const json_t *guids)
{
	for (size_t i = t->nr; i--;)
		if (is_usable(&t->all[i]) && json_object_get(guids, ID_TEXT(t->all[i].guid)))
			return &t->all[i];
	return NULL;
}

bool catalog_prune(struct link *l, const char *prefix, const json_t *kept)
{
	const struct snapshot_table t = l->table;

	for (const struct snapshot *s = t.all; s < t.all + t.nr; s++) {
		int r;

		if (!snapshot_is_listed(s) || strncmp(s->name, prefix, strlen(prefix)) != 0 ||
		    s->flags & SNAPSHOT_HELD || s->id == t.base ||
		    json_object_get(kept, ID_TEXT(s->guid)))
			continue;
		r = link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_REMOVE,
								       .name = s->name });
		if (r < 0 && r != -ENOENT)
			return !link_explain(l, s->name, r);
	}
	return true;
}

static int stop_listing(void *ctx, uint64_t dir, const char *name, const struct wire_attr *attr)
{
	(void)ctx, (void)dir, (void)name, (void)attr;
	return 1;
}

int catalog_has_files(const struct link *l)
{
	const int r = fs_call_list(&l->calls, SNAPSHOT_LIVE, INODE_ROOT, stop_listing, NULL);

	if (r < 0)
		link_explain(l, "", r);
	return r;
}
