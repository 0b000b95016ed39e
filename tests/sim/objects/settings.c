/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An administrator who starts sweeps, and changes spreading, the tier, the code and the classes. */
#include "tests/sim/objects/objects.h"
#include "tests/sim/os/console.h"

enum { LOOK_MS = 100, OUTAGE_MS = 2000 };
/* The chances at each look. */
enum {
	OFF_PPM = 20000,
	ON_PPM = 200000,
	SWEEP_PPM = 200000,
	OUTAGE_PPM = 20000,
	STORAGE_PPM = 60000
};

void settings_sweep_now(struct run *r)
{
	static struct msg_spread_stat_req req;

	if (console_is_busy())
		return;
	req = (struct msg_spread_stat_req){ SIM_FS, r->config->fs[0].epoch, .sweep = true };
	console_begin(r, r->config->fs[0].server, MSG_spread_stat, &req);
}

static void order(struct run *r, const char *what, enum config_cmd type, const void *cmd)
{
	static struct msg_fs_order_req req;
	static struct wire_writer bytes;

	world_log(&r->sim.world, 0, "order: %s", what);
	bytes.len = 0;
	config_cmd_encode(&bytes, type, cmd);
	req = (struct msg_fs_order_req){ wire_blob_of(&bytes) };
	console_begin(r, (uint32_t)world_between(&r->sim.world, 1, SIM_NODES), MSG_fs_order, &req);
}

static void change_storage(struct run *r)
{
	const uint32_t *now = r->config->fs[0].storage;
	struct cmd_fs_set_storage cmd = { SIM_FS, STORAGE_CODE, SIM_CODE };
	struct world *w = &r->sim.world;

	if (now[STORAGE_CODE] && world_chance(w, 300000)) {
		cmd.value = CODE_OFF;
	} else if (now[STORAGE_CODE] && disks_may_change(r)) {
		cmd.setting = world_chance(w, 500000) ? STORAGE_CLASS : STORAGE_DATA_CLASS;
		cmd.value = now[cmd.setting] == CLASS_SSD ? CLASS_HDD : CLASS_SSD;
	}
	world_log(w, 0, "storage setting %u becomes %#x", cmd.setting, cmd.value);
	order(r, "storage", CMD_fs_set_storage, &cmd);
}

static void act(struct run *r)
{
	const struct config_fs *fs = &r->config->fs[0];
	const bool is_on = fs->spread == SPREAD_ON;
	struct world *w = &r->sim.world;

	/* After an upgrade, little time is left. */
	if (world_chance(w, is_on ? OFF_PPM : ON_PPM) || (!is_on && !objects_first()))
		order(r, is_on ? "spread=off" : "spread=on", CMD_fs_set_spread,
		      &(struct cmd_fs_set_spread){ SIM_FS, is_on ? SPREAD_OFF : SPREAD_ON });
	else if (r->config->nr_tiers && world_chance(w, fs->tier ? OFF_PPM : ON_PPM))
		order(r, fs->tier ? "tier=none" : "tier=cold", CMD_fs_set_tier,
		      &(struct cmd_fs_set_tier){ SIM_FS, fs->tier ? 0 : SIM_TIER, 1 });
	else if (r->scenario.storage && world_chance(w, STORAGE_PPM))
		change_storage(r);
	else if (world_chance(w, SWEEP_PPM))
		settings_sweep_now(r);
}

static void look(void *run)
{
	struct run *r = run;
	struct world *w = &r->sim.world;

	if (r->over)
		return;
	if (r->config->level >= CONFIG_SPREAD_LEVEL && !console_is_busy() &&
	    !(r->scenario.comebacks && r->all_look))
		act(r);
	if (r->config->nr_tiers && !scenario_is_quiet(&r->scenario) && world_chance(w, OUTAGE_PPM))
		tier_begin_outage(r, world_between(w, 1, OUTAGE_MS) * MS);
	settings_start(r);
}

void settings_start(struct run *r)
{
	world_after(&r->sim.world, 0, world_between(&r->sim.world, 1, 2 * MS * LOOK_MS), look, r,
		    NULL);
}
