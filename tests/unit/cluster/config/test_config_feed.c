/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

#include "cluster/feed/config_feed.h"
#include "tests/lib/configs.h"
#include "tests/lib/large_config.h"

static struct config_feed feed;
static struct config_cursor cursor;
static struct wire_blob whole, deltas;

static void begin(uint32_t nr_nodes)
{
	_cleanup_config_ const struct config *c = large_config_new(nr_nodes);

	cr_assert_eq(config_feed_advance(&feed, c), 0);
	cr_assert_eq(config_cursor_base(&cursor, c), 1);
}

static void end(void)
{
	config_feed_release(&feed);
	config_cursor_release(&cursor);
}

TestSuite(config_feed, .fini = end);

static void change(uint32_t node)
{
	_cleanup_config_ const struct config *c = large_config_without(feed.head->config, node);

	cr_assert_eq(config_feed_advance(&feed, c), 0);
}

static int fetch(void)
{
	int r;

	config_feed_get(&feed, config_cursor_base(&cursor, NULL), &whole, &deltas);
	r = config_cursor_take(&cursor, &whole, &deltas);
	cr_assert(r < 0 || configs_are_equal(cursor.image->config, feed.head->config));
	return r;
}

Test(config_feed, a_change_of_the_largest_cluster_is_small)
{
	begin(CONFIG_NODES_MAX);
	change(20000);
	cr_assert_eq(fetch(), 0);
	cr_assert_eq(whole.len, 0);
	cr_assert_lt(deltas.len, 1000, "%u bytes", deltas.len);
}

Test(config_feed, a_late_receiver_gets_several_deltas_or_the_whole)
{
	begin(500);
	for (uint32_t node = 10; node < 20; node++)
		change(node);
	cr_assert_eq(fetch(), 0);
	cr_assert_eq(whole.len, 0);
	cr_assert_eq(config_cursor_take(&cursor, &whole, &deltas), 0, "the same reply again");
	for (uint32_t node = 100; node < 200; node++)
		change(node);
	cr_assert_eq(fetch(), 0);
	cr_assert_eq(deltas.len, 0);
}

Test(config_feed, another_configuration_of_the_same_version_is_no_base)
{
	_cleanup_config_ const struct config *lost = NULL;

	begin(100);
	lost = large_config_without(feed.head->config, 50);
	cr_assert_eq(config_image_encode(lost, &cursor.image), 0);
	change(60);
	change(70);
	cr_assert_eq(fetch(), -ESTALE);
	cr_assert_eq(cursor.image->config, lost);
	cr_assert_eq(fetch(), 0);
}

Test(config_feed, a_damaged_delta_never_gives_a_wrong_configuration)
{
	uint8_t bytes[500];

	begin(40);
	change(20);
	config_feed_get(&feed, 1, &whole, &deltas);
	cr_assert(deltas.len && deltas.len <= sizeof(bytes));
	for (uint32_t bit = 0; bit < 8 * deltas.len; bit++) {
		struct config_image *image = NULL;

		config_image_set(&image, cursor.image);
		memcpy(bytes, deltas.p, deltas.len);
		cr_assert_lt(config_image_patch(&(struct wire_blob){ bytes, bit / 8 }, &image), 0);
		bytes[bit / 8] ^= 1 << bit % 8;
		if (!config_image_patch(&(struct wire_blob){ bytes, deltas.len }, &image))
			cr_assert(configs_are_equal(image->config, feed.head->config));
		config_image_set(&image, NULL);
	}
}
