/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Four nodes with a disk of 100 GiB, and one filesystem with a data volume on each. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "cli/status/fit.h"
#include "cluster/config/config_spread.h"
#include "cluster/config/config_tier.h"
#include "common/array.h"

#define GIB (UINT64_C(1) << 30)

enum { NODES = 4, FS_MAX = 16 };

static struct config *c;
static json_t *disks;
static struct data_report reports[FS_MAX];
static struct fit_change change;
static struct fit_plan plan;
static struct fit_size size;

static json_t *add_disk(uint32_t node, const char *dir, uint64_t gib)
{
	json_t *disk = json_pack("{ss ss ss sI sI s[] ss}", "node", c->nodes[node - 1].name, "dir",
				 dir, "state", "ok", "size", (json_int_t)(gib * GIB), "free",
				 (json_int_t)(gib * GIB), "replicas", "class", "hdd");

	json_array_append_new(disks, disk);
	return disk;
}

static void set_free(uint32_t node, uint64_t gib)
{
	json_object_set_new(json_array_get(disks, node - 1), "free",
			    json_integer((json_int_t)(gib * GIB)));
}

static struct config_fs *add_fs(uint32_t id, uint32_t node)
{
	struct config_fs *fs = config_add_fs(c, id);

	*fs = (struct config_fs){ .id = id, .copies = 1, .server = node };
	fs->members[fs->nr_members++] = fs->in_sync[fs->nr_in_sync++] = node;
	snprintf(fs->name, sizeof(fs->name), "fs%u", id);
	json_array_append_new(json_object_get(json_array_get(disks, node - 1), "replicas"),
			      json_string(fs->name));
	return fs;
}

static void add_place(uint32_t id, int kind, uint64_t gib)
{
	struct data_account *a = &reports[0].account;

	cr_assert(
		!ARRAY_ADD(a->places, a->nr_places,
			   (struct data_place){ .id = id, .kind = kind, .sum.bytes = gib * GIB }));
	size.files += gib * GIB;
	(kind == DATA_IN_TIER ? &a->tiers : &a->volumes)->bytes += gib * GIB;
}

static void set_up(void)
{
	c = config_new();
	c->level = CONFIG_STORAGE_LEVEL;
	disks = json_array();
	for (uint32_t id = 1; id <= NODES; id++) {
		struct config_node *n = config_add_node(c, id);

		n->state = NODE_UP;
		snprintf(n->name, sizeof(n->name), "n%u", id);
		add_disk(id, "/state", 100);
	}
	add_fs(1, 1)->spread = SPREAD_ON;
}

static void tear_down(void)
{
	config_unref(c);
	config_unref(change.after);
	json_decref(disks);
	free(plan.orders);
	data_account_release(&reports[0].account);
}

TestSuite(fit_plan, .init = set_up, .fini = tear_down);

static void spread(uint64_t gib_each)
{
	for (uint32_t node = 1; node <= NODES; node++) {
		add_fs(CONFIG_VOLUME_BASE + node, node)->is_data = true;
		add_place(CONFIG_VOLUME_BASE + node, DATA_ON_VOLUME, gib_each);
		set_free(node, 100 - gib_each);
	}
}

/* Returns the filesystem as it shall be. */
static struct config_fs *begin(void)
{
	config_unref(change.after);
	change = (struct fit_change){ .after = config_copy(c) };
	return change.after->fs;
}

static struct fit_size measure(void *ctx, const struct config_fs *fs)
{
	(void)ctx, (void)fs;
	return size;
}

static bool fits(void)
{
	const struct data_reports data = { reports, c->nr_fs };

	free(plan.orders);
	cr_assert(!fit_plan(&(struct fit_facts){ c, disks, &data, measure }, &change, &plan));
	return !plan.lacking;
}

Test(fit_plan, a_code_needs_its_size_beside_the_reserves)
{
	spread(50);
	begin()->storage[STORAGE_CODE] = CODE_OF(2, 2);
	cr_assert_not(fits());
	cr_assert(strstr(plan.why, "fs1 would need 400") && strstr(plan.why, "code=2+2"), "%s",
		  plan.why);
	begin()->storage[STORAGE_CODE] = CODE_OF(3, 1);
	cr_assert(fits(), "%s", plan.why);
}

Test(fit_plan, the_smallest_node_limits_a_code_that_needs_all)
{
	spread(20);
	set_free(4, 15);
	begin()->storage[STORAGE_CODE] = CODE_OF(2, 2);
	cr_assert_not(fits());
	begin()->copies = 2;
	cr_assert(fits(), "%s", plan.why);
}

Test(fit_plan, data_that_has_not_spread_yet_gets_the_code_too)
{
	c->fs->spread = SPREAD_OFF;
	size = (struct fit_size){ 80 * GIB, 80 * GIB };
	for (uint32_t node = 1; node <= NODES; node++)
		set_free(node, node == 1 ? 20 : 40);
	begin()->spread = SPREAD_ON;
	cr_assert(fits());
	change.after->fs->storage[STORAGE_CODE] = CODE_OF(2, 2);
	cr_assert_not(fits());
}

Test(fit_plan, a_full_cluster_may_go_back_but_no_further)
{
	spread(50);
	c->fs->copies = 2;
	for (uint32_t node = 1; node <= NODES; node++)
		set_free(node, 2);
	begin()->copies = 1;
	cr_assert(fits(), "%s", plan.why);
	begin()->copies = 3;
	cr_assert_not(fits());
}

Test(fit_plan, objects_return_to_one_disk)
{
	spread(20);
	begin()->spread = SPREAD_OFF;
	cr_assert(fits(), "%s", plan.why);
	size.files *= 2; /* Copies of the files share those objects. */
	cr_assert_not(fits());
}

Test(fit_plan, a_tier_can_hold_more_than_the_cluster)
{
	spread(10);
	c->fs->tier = 1;
	add_place(PLACE_TIER | 1, DATA_IN_TIER, 330);
	begin()->tier = 0;
	cr_assert_not(fits());
	begin()->tier = 2;
	cr_assert(fits());
}

Test(fit_plan, a_class_offers_only_its_own_disks)
{
	spread(20);
	for (uint32_t node = 1; node <= NODES; node++) {
		json_object_set_new(add_disk(node, "/ssd", 15), "class", json_string("ssd"));
		c->nodes[node - 1].classes = 1 << CLASS_SSD | 1 << CLASS_HDD;
	}
	begin()->storage[STORAGE_DATA_CLASS] = CLASS_SSD;
	cr_assert_not(fits());
	size.own = 10 * GIB;
	begin()->storage[STORAGE_CLASS] = CLASS_SSD;
	cr_assert(fits());
	size.own = 20 * GIB;
	cr_assert_not(fits());
}

Test(fit_plan, a_class_takes_no_replica_into_the_rack_of_another)
{
	struct config_fs *fs = c->fs;

	fs->members[fs->nr_members++] = fs->in_sync[fs->nr_in_sync++] = 2;
	fs->copies = 2;
	json_array_append_new(json_object_get(json_array_get(disks, 1), "replicas"),
			      json_string(fs->name));
	for (uint32_t node = 1; node <= NODES; node++) {
		const bool is_ssd = node == 1 || node == 3;

		json_object_set_new(json_array_get(disks, node - 1), "class",
				    json_string(is_ssd ? "ssd" : "hdd"));
		c->nodes[node - 1].classes = 1 << (is_ssd ? CLASS_SSD : CLASS_HDD);
	}
	begin()->storage[STORAGE_CLASS] = CLASS_SSD;
	cr_assert(fits());
	strcpy(c->nodes[0].rack, "right");
	strcpy(c->nodes[2].rack, "right");
	begin()->storage[STORAGE_CLASS] = CLASS_SSD;
	cr_assert(!fits() && strstr(plan.why, "in a rack without its other replicas"));
	/* The replica in that rack has to leave too. */
	json_object_set_new(json_array_get(disks, 0), "class", json_string("hdd"));
	json_object_set_new(json_array_get(disks, 3), "class", json_string("ssd"));
	c->nodes[0].classes = 1 << CLASS_HDD;
	c->nodes[3].classes = 1 << CLASS_SSD;
	set_free(3, 50);
	begin()->storage[STORAGE_CLASS] = CLASS_SSD;
	cr_assert(fits());
}

Test(fit_plan, a_class_without_disks_refuses_no_other_change)
{
	spread(20);
	c->fs->storage[STORAGE_CLASS] = CLASS_SSD;
	begin()->spread = SPREAD_OFF;
	cr_assert(fits());
}

Test(fit_plan, a_drain_needs_one_disk_for_each_replica)
{
	spread(55);
	begin();
	change.after->nodes[3].use = NODE_DRAINED;
	cr_assert_not(fits());
	add_disk(2, "/new", 60);
	cr_assert(fits(), "%s", plan.why);
}

Test(fit_plan, a_removed_disk_gives_its_replica_to_a_node_that_is_large_enough)
{
	size.own = 80 * GIB;
	add_disk(1, "/small", 10);
	for (uint32_t node = 1; node <= NODES; node++)
		set_free(node, 20);
	begin();
	change.node = 1;
	change.dir = "/state";
	cr_assert_not(fits());
	set_free(3, 90);
	cr_assert(fits(), "%s", plan.why);
	cr_assert(plan.nr_orders == 1 && plan.orders->add == 3 && plan.orders->remove == 1);
	change.after->fs->chosen = true;
	cr_assert_not(fits());
}

Test(fit_plan, a_change_that_is_under_way_has_its_space_first)
{
	spread(35);
	begin();
	change.after->nodes[3].use = NODE_DRAINED;
	cr_assert(fits());
	c->fs->copies = change.after->fs->copies = 2;
	cr_assert_not(fits());
}
