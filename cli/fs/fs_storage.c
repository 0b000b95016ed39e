/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/fs/fs_storage.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cli/lib/units.h"
#include "cli/status/disks.h"
#include "cluster/config/config_spread.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/input.h"

enum { LOOK_MS = 500, STUCK_MS = 30000 };

#define IS_GIVEN(setting) (given >> (setting) & 1)

bool fs_storage_parse_class(const char *text, uint64_t *ret_class)
{
	for (*ret_class = 0; *ret_class <= CLASS_AUTO; ++*ret_class)
		if (input_is(input_of(text), disk_class_name((enum disk_class) * ret_class)))
			return true;
	return false;
}

static const char *const pack_names[] = {
	[PACK_OFF] = "off", [PACK_ON] = "on", [PACK_AUTO] = "auto"
};

bool fs_storage_parse_pack(const char *text, uint64_t *ret_mode)
{
	for (*ret_mode = 0; *ret_mode <= PACK_AUTO; ++*ret_mode)
		if (input_is(input_of(text), pack_names[*ret_mode]))
			return true;
	return false;
}

bool fs_storage_parse_code(const char *text, uint64_t *ret_code)
{
	const char *plus = strchr(text, '+');
	uint64_t k, m;

	*ret_code = input_is(input_of(text), "auto") ? CODE_AUTO : CODE_OFF;
	if (!plus)
		return *ret_code || input_is(input_of(text), "off");
	if (input_number(text_of(text, (size_t)(plus - text)), CODE_K_MIN, CODE_K_MAX, &k) < 0 ||
	    input_number(input_of(plus + 1), 1, CODE_M_MAX, &m) < 0)
		return false;
	*ret_code = CODE_OF(k, m);
	return true;
}

/* ---- changes ---- */

static bool has_nodes_for(const struct config *c, const struct config_fs *fs, const char *setting,
			  enum disk_class disk_class)
{
	const size_t due = MIN(fs->copies, config_nr_stores(c));
	const size_t nr = config_nr_stores_of_class(c, disk_class);

	if (nr < due)
		print_error("cfs fs: %s=%s needs such a disk on %zu nodes, and %zu have one: add "
			    "disks, or correct their classes with cfs disk set\n",
			    setting, disk_class_name(disk_class), due, nr);
	return nr >= due;
}

static bool spreads(const struct config_fs *fs, const char *setting)
{
	const bool will_spread = fs->spread == SPREAD_ON || config_fs_awaits_spread(fs);

	if (!will_spread)
		print_error("cfs fs: %s needs spreading, which is off for %s: add spread=on\n",
			    setting, fs->name);
	return will_spread;
}

static bool has_nodes_for_code(const struct config *c, const struct config_fs *fs)
{
	const uint32_t code = fs->storage[STORAGE_CODE];
	const enum disk_class disk_class = config_fs_data_class(fs);
	const size_t nr = config_nr_stores_of_class(c, disk_class);
	const unsigned due = code == CODE_AUTO ? CODE_AUTO_NODES : CODE_WIDTH(code);
	char name[CODE_TEXT_LEN];

	if (nr < due)
		print_error(
			"cfs fs: code=%s needs %u nodes that store files%s%s, and the cluster has "
			"%zu: join more nodes%s\n",
			code_name(code, name), due, disk_class ? " on a disk of class " : "",
			disk_class ? disk_class_name(disk_class) : "", nr,
			nr >= CODE_AUTO_NODES ? ", or use code=auto" : "");
	return nr >= due;
}

bool fs_storage_check(const struct config *c, const struct config_fs *after, unsigned given)
{
	if (given && c->level < CONFIG_STORAGE_LEVEL) {
		print_error("cfs fs: this setting needs cluster level %d, and the cluster is at "
			    "level %u: run cfs upgrade\n",
			    CONFIG_STORAGE_LEVEL, c->level);
		return false;
	}
	if (IS_GIVEN(STORAGE_PACK) && after->storage[STORAGE_PACK] == PACK_ON &&
	    !spreads(after, "pack=on"))
		return false;
	if (IS_GIVEN(STORAGE_CODE) && after->storage[STORAGE_CODE] && !spreads(after, "a code"))
		return false;
	if ((IS_GIVEN(STORAGE_CODE) || IS_GIVEN(STORAGE_DATA_CLASS)) &&
	    !has_nodes_for_code(c, after))
		return false;
	return (!IS_GIVEN(STORAGE_CLASS) ||
		has_nodes_for(c, after, "class", config_fs_class(after))) &&
	       (!IS_GIVEN(STORAGE_DATA_CLASS) ||
		has_nodes_for(c, after, "data-class", config_fs_data_class(after)));
}

int fs_storage_set(struct cli_node *n, const struct config_fs *after, unsigned given)
{
	int r = 0;

	/* Backwards, so that a delay is in force before what it delays. */
	for (uint8_t i = NR_STORAGE_SETTINGS; !r && i--;)
		if (IS_GIVEN(i))
			r = cli_order(n, CMD_fs_set_storage,
				      &(struct cmd_fs_set_storage){ after->id, i,
								    after->storage[i] });
	return r;
}

static const char *class_words(uint32_t setting)
{
	static const char *const words[] = {
		[CLASS_ANY] = "any disks",
		[CLASS_SSD] = "SSDs",
		[CLASS_HDD] = "hard disks",
		[CLASS_AUTO] = "any disks until CFS chooses a class",
	};

	return words[setting];
}

static uint32_t pack_after_s(const struct config_fs *fs)
{
	return fs->storage[STORAGE_PACK_AFTER] ?: CONFIG_PACK_AFTER_S;
}

static uint32_t code_after_s(const struct config_fs *fs)
{
	return fs->storage[STORAGE_CODE_AFTER] ?: CONFIG_CODE_AFTER_S;
}

static void print_pack(const struct config_fs *fs)
{
	char time[UNITS_LEN];

	printf("%s", pack_names[fs->storage[STORAGE_PACK]]);
	if (fs->storage[STORAGE_PACK] != PACK_OFF)
		printf(", after %s without a change", units_time(pack_after_s(fs), time));
	if (fs->storage[STORAGE_PACK] == PACK_AUTO)
		printf(", once its own replicas are large or short of space");
	putchar('\n');
}

static void print_code(const struct config *c, const struct config_fs *fs)
{
	const uint32_t code = config_fs_code(c, fs);
	char name[CODE_TEXT_LEN], time[UNITS_LEN];

	printf("%s", code_name(fs->storage[STORAGE_CODE], name));
	if (fs->storage[STORAGE_CODE] == CODE_AUTO)
		printf(" (now %s)", code_name(code, name));
	if (fs->storage[STORAGE_CODE])
		printf(", after %s", units_time(code_after_s(fs), time));
}

static void tell_code(const struct config *c, const struct config_fs *fs, unsigned given)
{
	const uint32_t code = config_fs_code(c, fs);

	printf("%s: coding is ", fs->name);
	print_code(c, fs);
	putchar('\n');
	if (code && IS_GIVEN(STORAGE_CODE))
		printf("%s: coded data takes %.2f times its size, and survives the loss of %u %s\n",
		       fs->name, (double)CODE_WIDTH(code) / CODE_K(code), CODE_M(code),
		       CODE_M(code) == 1 ? "node" : "nodes");
	if (fs->storage[STORAGE_CODE] && IS_GIVEN(STORAGE_CODE))
		printf("%s: the backup of one node no longer holds coded files: back up all nodes, "
		       "or "
		       "use cfs snapshot send\n",
		       fs->name);
}

void fs_storage_tell(const struct config *c, const struct config_fs *fs, unsigned given)
{
	if (IS_GIVEN(STORAGE_PACK) || IS_GIVEN(STORAGE_PACK_AFTER)) {
		printf("%s: packing is ", fs->name);
		print_pack(fs);
	}
	if (IS_GIVEN(STORAGE_CODE) || IS_GIVEN(STORAGE_CODE_AFTER))
		tell_code(c, fs, given);
	if (IS_GIVEN(STORAGE_CLASS))
		printf("%s: its own replicas go to %s\n", fs->name,
		       class_words(fs->storage[STORAGE_CLASS]));
	if (IS_GIVEN(STORAGE_DATA_CLASS))
		printf("%s: its spread data goes to %s\n", fs->name,
		       class_words(fs->storage[STORAGE_DATA_CLASS]));
}

/* ---- waiting ---- */

struct class_change {
	const struct config_fs *fs;
	unsigned given;
};

static bool is_affected(const struct config_fs *replica, const void *ctx)
{
	const struct class_change *change = ctx;
	const struct config_fs *fs = change->fs;
	const unsigned given = change->given;

	if (replica == fs)
		return IS_GIVEN(STORAGE_CLASS);
	return IS_GIVEN(STORAGE_DATA_CLASS) && (config_fs_spreads_to(fs, replica) ||
						(replica->stripe && fs->storage[STORAGE_CODE]));
}

static bool is_relocating(const struct config *c, const json_t *disks)
{
	for (size_t i = 0; i < json_array_size(disks); i++)
		if (json_is_object(json_object_get(json_array_get(disks, i), "moving")))
			return true;
	for (size_t i = 0; i < c->nr_fs; i++)
		if (c->fs[i].nr_leaving)
			return true;
	return false;
}

int fs_storage_await_classes(struct cli_node *n, uint32_t id, unsigned given)
{
	uint64_t moved_ms = monotonic_ms();

	for (size_t shown = 0;; poll(NULL, 0, LOOK_MS), fs_refresh(n)) {
		const struct config_fs *fs = config_fs_by_id(n->config, id);
		json_auto_t *disks = disks_ask(n, n->config, NULL);
		const struct class_change change = { fs, given };
		const size_t nr =
			fs ? disks_count_misplaced(disks, n->config, is_affected, &change) : 0;

		if (!nr)
			return 0;
		if (nr != shown || is_relocating(n->config, disks))
			moved_ms = monotonic_ms();
		if (nr != shown)
			printf("%s: replicas that are still on another class of disk: %zu\n",
			       fs->name, nr);
		fflush(stdout);
		shown = nr;
		if (monotonic_ms() > moved_ms + STUCK_MS) {
			print_error(
				"cfs fs: %s has its new settings, but %zu replicas find no disk "
				"of their class with enough space: see cfs disk list\n",
				fs->name, nr);
			return 1;
		}
	}
}

/* ---- show ---- */

void fs_storage_show(const struct config *c, const struct config_fs *fs,
		     const struct data_report *data)
{
	char text[UNITS_LEN], code[CODE_TEXT_LEN], faults[DATA_FAULTS_LEN];

	if (fs->stripe)
		printf("stripe   slot %u of set %u, with the code %s\n", fs->slot,
		       data_place_number(fs->stripe), code_name(fs->storage[STORAGE_CODE], code));
	if (c->level < CONFIG_STORAGE_LEVEL || fs->is_data)
		return;
	printf("class    %s; for spread data: %s\n", disk_class_name(fs->storage[STORAGE_CLASS]),
	       disk_class_name(fs->storage[STORAGE_DATA_CLASS]));
	printf("pack     ");
	print_pack(fs);
	printf("code     ");
	print_code(c, fs);
	if (data->account.coded)
		printf("; %s coded, and %s", units_size(data->account.coded, text),
		       data_report_faults(&data->account, faults));
	putchar('\n');
}

void fs_storage_add_settings(const struct config_fs *fs, json_t *row)
{
	char code[CODE_TEXT_LEN];

	json_object_update_new(row,
			       json_pack("{ss ss ss sI ss sI}", "class",
					 disk_class_name(fs->storage[STORAGE_CLASS]), "data_class",
					 disk_class_name(fs->storage[STORAGE_DATA_CLASS]), "pack",
					 pack_names[fs->storage[STORAGE_PACK]],
					 "pack_after_seconds", (json_int_t)pack_after_s(fs), "code",
					 code_name(fs->storage[STORAGE_CODE], code),
					 "code_after_seconds", (json_int_t)code_after_s(fs)));
	if (fs->stripe)
		json_object_set_new(row, "stripe",
				    json_pack("{si si sb}", "set",
					      (int)data_place_number(fs->stripe), "slot", fs->slot,
					      "lacks_shards", fs->lacks_shards));
}
