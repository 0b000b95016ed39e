/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/external.h"

#include "common/bytes.h"

#define FOR_CONTAINER "declare the container with --image, or a stack with --compose"

static const struct {
	const char *programs, *verbs, *remedy;
} commands[] = {
	{ "docker podman nerdctl", "run start restart up exec deploy", FOR_CONTAINER },
	{ "docker-compose podman-compose", "run start restart up exec", FOR_CONTAINER },
	{ "lxc incus pct machinectl", "start launch restart", FOR_CONTAINER },
	{ "systemctl service", "start restart", "declare the service's unit with cfs job apply" },
	{ "virsh qm", "start create", "declare the machine with --vm" },
};

#define WRAPPERS "sudo runuser setpriv env flock nice ionice chrt taskset nohup setsid timeout"

static struct external external_program(const struct unit *u, const char *program)
{
	if (!strcmp(program, "systemd-run"))
		return (struct external){ program, "COMMAND", "declare the command itself" };
	for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
		if (!job_names_have(commands[i].programs, program))
			continue;
		WORDS_FOREACH(word, &u->values[UNIT_EXEC_START])
		if (job_names_have(commands[i].verbs, word))
			return (struct external){ program, word, commands[i].remedy };
	}
	return (struct external){ 0 };
}

struct external external_command(const struct unit *u)
{
	const bool is_wrapped = job_names_have(WRAPPERS,
					       basename(unit_text(u, UNIT_EXEC_START) ?: ""));

	WORDS_FOREACH(word, &u->values[UNIT_EXEC_START])
	{
		const struct external e = external_program(u, basename(word));

		if (e.program || !is_wrapped)
			return e;
	}
	return (struct external){ 0 };
}
