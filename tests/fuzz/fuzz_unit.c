/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What an ordinary user can make root's daemons read: a unit file, and changes to declared jobs. */
#include "migrate/declared/command.h"
#include "migrate/declared/schedule.h"
#include "tests/lib/configs.h"
#include "tests/lib/fuzz.h"
#include "tests/lib/job_config.h"

static void check_command(const struct wire_blob *bytes)
{
	_cleanup_config_ struct config *c = cluster_of(3), *before = NULL;
	_cleanup_config_ const struct config *again = NULL;
	_cleanup_free_ void *encoded = NULL;
	size_t len;
	int r;

	c->level = CONFIG_JOB_LEVEL;
	before = config_copy(c);
	r = apply_command(c, CMD_jobs_change, &(struct cmd_jobs_change){ 1, *bytes });
	assert(!r || configs_are_equal(before, c));
	r = config_encode(c, &encoded, &len) ?: config_decode(encoded, len, &again);
	assert(!r && configs_are_equal(c, again));
}

static void build(const struct unit *u)
{
	static const uint8_t inherited[INHERITED_LEN];
	const struct wire_job_definition def = { .limits = "memory.max 100000000\n",
						 .inherited = { inherited, INHERITED_LEN } };
	const struct config_job job = { .owner = 1000, .name = "job", .def = &def };
	struct command command = { 0 };

	command_build(&command, &(struct command_source){ &job, u, 0, "10.0.0.1", false,
							  &(struct account){ 0 } });
	command_release(&command);
}

/* What is printed means the same, and is printed alike. */
static void check_round_trip(const struct unit *u)
{
	struct wire_writer first = { 0 }, second = { 0 };
	_cleanup_unit_ struct unit again = { 0 };
	struct unit_error error;
	bool is_good;

	unit_format(u, &first);
	is_good = unit_parse(&again, text_of(first.buf, first.len), &error);
	unit_format(&again, &second);
	assert(is_good && !unit_needs_restart(u, &again));
	assert(first.len == second.len && !memcmp(first.buf, second.buf, first.len));
	for (size_t i = 0; i < first.len; i++)
		assert(first.buf[i] >= ' ' || first.buf[i] == '\n');
	wire_writer_release(&first);
	wire_writer_release(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	_cleanup_unit_ struct unit u = { 0 };
	struct unit_error error = { 0 };

	check_command(&(struct wire_blob){ data, (uint32_t)len });
	if (!unit_parse(&u, text_of(data, len), &error)) {
		assert(*error.text);
		return 0;
	}
	check_round_trip(&u);
	build(&u);
	if (unit_text(&u, UNIT_CALENDAR))
		assert(calendar_next(unit_text(&u, UNIT_CALENDAR), 1800000000) > 1800000000);
	return 0;
}
