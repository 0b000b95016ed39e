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

struct external external_command(const struct unit *u)
{
	const char *program = basename(unit_text(u, UNIT_EXEC_START) ?: "");

	for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
		if (!job_names_have(commands[i].programs, program))
			continue;
		WORDS_FOREACH(word, &u->values[UNIT_EXEC_START])
		if (job_names_have(commands[i].verbs, word))
			return (struct external){ program, word, commands[i].remedy };
	}
	return (struct external){ 0 };
}
