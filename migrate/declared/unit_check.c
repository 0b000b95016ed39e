/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether the keys of a unit fit together. */
#include "common/bytes.h"
#include "migrate/declared/unit_internal.h"

static bool check_addresses(const struct unit *u, struct unit_error *error)
{
	struct ip ips[3] = { 0 };
	size_t nr = 0;

	WORDS_FOREACH(word, &u->values[UNIT_ADDRESS])
	if (nr < ARRAY_LEN(ips))
		ip_parse(word, &ips[nr++]);
	if (nr > 2 ||
	    (nr == 2 && (!ips[0].family || !ips[1].family || ips[0].family == ips[1].family)))
		return unit_fail(u, UNIT_ADDRESS, error,
				 "give auto alone, or at most one IPv4 and one IPv6 address");
	if (ips[0].family && unit_number(u, UNIT_COUNT, 1) > 1)
		return unit_fail(u, UNIT_ADDRESS, error,
				 "the copies cannot share an address: give auto, or no address and "
				 "put them behind cfs service");
	return true;
}

static bool check_vm(const struct unit *u, struct unit_error *error)
{
	const bool is_vm = unit_text(u, UNIT_DISK);

	for (enum unit_key key = UNIT_FORMAT; key <= UNIT_MIGRATION && !is_vm; key++)
		if (unit_text(u, key))
			return unit_fail(u, key, error, "it is for virtual machines: name a disk");
	if (!is_vm)
		return true;
	if (unit_text(u, UNIT_EXEC_START))
		return unit_fail(u, UNIT_DISK, error, "a job has a command or a disk: give one");
	if (unit_has_runner(u))
		return unit_fail(u, UNIT_DISK, error,
				 "a virtual machine cannot have an image, Type=notify, "
				 "EnvironmentFile or Exec keys: leave them out");
	if (unit_number(u, UNIT_PAIR, 0))
		return unit_fail(u, UNIT_PAIR, error,
				 "a virtual machine cannot be paired: leave it out");
	if (unit_number(u, UNIT_COUNT, 1) > 1)
		return unit_fail(u, UNIT_COUNT, error,
				 "two machines would destroy one disk: declare a job for each");
	for (enum unit_key key = UNIT_INITRD; key <= UNIT_APPEND; key++)
		if (unit_text(u, key) && !unit_text(u, UNIT_KERNEL))
			return unit_fail(u, key, error, "it needs a kernel: name one");
	return true;
}

static bool check_container(const struct unit *u, struct unit_error *error)
{
	const enum unit_key kind = unit_text(u, UNIT_IMAGE) ? UNIT_IMAGE : UNIT_COMPOSE;

	for (enum unit_key key = UNIT_ARGUMENTS; key <= UNIT_PODMAN_ARGUMENTS; key++)
		if (unit_text(u, key) && kind != UNIT_IMAGE)
			return unit_fail(u, key, error, "it is for a single container: %s",
					 unit_text(u, kind) ? "write it in the Compose file" :
							      "name an image");
	if (!unit_is_container(u))
		return true;
	if (unit_text(u, UNIT_EXEC_START) || (kind == UNIT_IMAGE && unit_text(u, UNIT_COMPOSE)))
		return unit_fail(u, kind, error,
				 "a job has ExecStart, an image or a Compose file: give one");
	for (enum unit_key key = UNIT_BALANCE; key <= UNIT_PAIR; key++)
		if (unit_number(u, key, 0))
			return unit_fail(u, key, error,
					 "a container cannot move or have a standby: leave it out");
	if (unit_text(u, UNIT_PUBLISH) && unit_text(u, UNIT_NETWORK))
		return unit_fail(u, UNIT_PUBLISH, error,
				 "the container has no network of its own: leave Network out");
	if (unit_text(u, UNIT_INNER_GROUP) && !unit_text(u, UNIT_INNER_USER))
		return unit_fail(u, UNIT_INNER_GROUP, error, "it needs User in [Container] too");
	WORDS_FOREACH(assignment, &u->values[UNIT_INNER_ENVIRONMENT])
	if (strchr(assignment, '\n'))
		return unit_fail(u, UNIT_INNER_ENVIRONMENT, error,
				 "a container's variable has one line: put the text into a file");
	return true;
}

static bool check_command(const struct unit *u, struct unit_error *error)
{
	const char *command = unit_text(u, UNIT_EXEC_START);

	if (!unit_text(u, UNIT_DISK) && !unit_is_container(u) && (!command || !*command))
		return unit_fail(u, UNIT_EXEC_START, error, "the command is missing");
	return true;
}

static bool check_schedule(const struct unit *u, struct unit_error *error)
{
	if (unit_text(u, UNIT_CALENDAR) && unit_text(u, UNIT_EVERY))
		return unit_fail(u, UNIT_EVERY, error,
				 "the job has a calendar time too: give only one");
	return true;
}

static bool check_health(const struct unit *u, struct unit_error *error)
{
	if (unit_is_oneshot(u) && unit_text(u, UNIT_CHECK))
		return unit_fail(u, UNIT_CHECK, error,
				 "a oneshot job is ready when it has finished: leave it out");
	for (enum unit_key key = UNIT_CHECK_INTERVAL; key <= UNIT_CHECK_FAILURES; key++)
		if (unit_text(u, key) && !unit_text(u, UNIT_CHECK))
			return unit_fail(u, key, error, "the job has no health check: give one");
	return true;
}

static bool check_pair(const struct unit *u, struct unit_error *error)
{
	if (unit_text(u, UNIT_EPOCH) && !unit_number(u, UNIT_PAIR, 0))
		return unit_fail(u, UNIT_EPOCH, error, "it is for a pair: pair the job");
	return true;
}

bool unit_check_all(const struct unit *u, unit_report report, void *ctx)
{
	static bool (*const checks[])(const struct unit *, struct unit_error *) = {
		check_command, check_schedule,	check_health,	 check_pair,
		check_vm,      check_container, check_addresses,
	};
	struct unit_error error;
	bool is_good = true;

	for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
		if (checks[i](u, &error))
			continue;
		report(ctx, &error);
		is_good = false;
	}
	return is_good;
}

void unit_keep_first(void *ctx, const struct unit_error *error)
{
	struct unit_error *first = ctx;

	if (!*first->text)
		*first = *error;
}

bool unit_check(const struct unit *u, struct unit_error *error)
{
	*error->text = 0;
	return unit_check_all(u, unit_keep_first, error);
}
