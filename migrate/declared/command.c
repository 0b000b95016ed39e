/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/command.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/input.h"
#include "common/text_file.h"
#include "migrate/declared/container.h"
#include "migrate/job/spec.h"
#include "migrate/process/mobility.h"
#include "migrate/vm/spec.h"

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum { CPU_PERIOD_US = 100000, VARIABLE_SIZE = 160 };

static void assign(struct wire_writer *env, const char *name, const char *value, size_t len)
{
	char text[VARIABLE_SIZE];

	snprintf(text, sizeof(text), "%s=%.*s", name, (int)len, value);
	words_assign(env, text);
}

static void build_environment(struct wire_writer *env, const struct command_source *from)
{
	const struct wire_blob *account = &from->job->def->account;
	const char *second = strchr(from->addresses, ' ');
	char number[16];

	words_add(env, "PATH=" DEFAULT_PATH);
	if (account->len && !((const char *)account->p)[account->len - 1])
		text_put(env, account->p, account->len);
	WORDS_FOREACH(assignment, &from->unit->values[UNIT_ENVIRONMENT])
	words_assign(env, assignment);
	snprintf(number, sizeof(number), "%u", from->index + 1);
	assign(env, "CFS_JOB_NAME", from->job->name, strlen(from->job->name));
	assign(env, "CFS_JOB_COPY", number, strlen(number));
	if (*from->addresses)
		assign(env, "CFS_JOB_IP", from->addresses, strcspn(from->addresses, " "));
	if (second)
		assign(env, "CFS_JOB_IP2", second + 1, strlen(second + 1));
}

static void build_vm(struct wire_writer *argv, const struct unit *u)
{
	const char *suffix = strrchr(unit_text(u, UNIT_DISK), '.');
	char memory[24], cpus[24];
	const struct vm_spec spec = { .arch = VM_ARCH,
				      .disk = unit_text(u, UNIT_DISK),
				      .format = unit_text(u, UNIT_FORMAT) ?:
							suffix && !strcasecmp(suffix, ".qcow2") ?
							"qcow2" :
							"raw",
				      .memory = memory,
				      .cpus = cpus,
				      .machine = unit_text(u, UNIT_MACHINE),
				      .kernel = unit_text(u, UNIT_KERNEL),
				      .initrd = unit_text(u, UNIT_INITRD),
				      .append = unit_text(u, UNIT_APPEND),
				      .accel = unit_text(u, UNIT_ACCEL),
				      .migration = unit_text(u, UNIT_MIGRATION),
				      .hide_bios = "yes" };

	snprintf(memory, sizeof(memory), "%" PRIu64, unit_number(u, UNIT_MEMORY, 1 << 30));
	snprintf(cpus, sizeof(cpus), "%" PRIu64, unit_number(u, UNIT_CPUS, 1));
	vm_spec_put(argv, VM_COMMAND, &spec);
}

static void set_variable(struct wire_writer *env, const char *name, const char *value)
{
	assign(env, name, value, strlen(value));
}

static void add_runner(struct command *c, const struct command_source *from)
{
	char url[2 * CONTAINER_PATH_MAX];

	words_add(&c->argv, PATH_JOIN(from->programs ?: ".", COMMAND_RUNNER));
	words_assign(&c->env, COMMAND_UNIT_VARIABLE);
	text_printf(&c->env, COMMAND_UNIT_VARIABLE "=");
	unit_format(from->unit, &c->env);
	text_put(&c->env, "", 1);
	if (!unit_is_container(from->unit))
		return;
	container_url(from->job, from->index, url);
	set_variable(&c->env, "DOCKER_HOST", url);
	/* The run's own Podman would take itself for a client. */
	if (from->is_check)
		set_variable(&c->env, "CONTAINER_HOST", url);
	set_variable(&c->env, "XDG_RUNTIME_DIR",
		     CONTAINER_DIR(CONTAINER_RUN_DIRS, from->job, from->index));
	set_variable(&c->env, COMMAND_STORE_VARIABLE,
		     CONTAINER_DIR(CONTAINER_STORES, from->job, from->index));
}

static void build_arguments(struct command *c, const struct command_source *from)
{
	if (unit_has_runner(from->unit))
		add_runner(c, from);
	if (from->is_check) {
		words_add(&c->argv, "/bin/sh");
		words_add(&c->argv, "-c");
		words_add(&c->argv, unit_text(from->unit, UNIT_CHECK));
	} else if (unit_text(from->unit, UNIT_DISK)) {
		build_vm(&c->argv, from->unit);
		c->env.len = 0;
	} else if (!c->argv.len) {
		words_expand(&from->unit->values[UNIT_EXEC_START], &c->env, &c->argv);
	}
}

/* The limits of the user who has declared the job still hold. */
static void build_cgroup_limits(struct command *c, const struct command_source *from)
{
	const struct unit *u = from->unit;

	snprintf(c->limits, sizeof(c->limits), "%s", from->job->def->limits);
	if (from->is_check)
		return;
	if (unit_text(u, UNIT_MEMORY_MAX))
		limits_tighten(c->limits, "memory.max", unit_number(u, UNIT_MEMORY_MAX, 0), 1);
	if (unit_text(u, UNIT_TASKS_MAX))
		limits_tighten(c->limits, "pids.max", unit_number(u, UNIT_TASKS_MAX, 0), 1);
	if (unit_text(u, UNIT_CPU_QUOTA))
		limits_tighten(c->limits, "cpu.max",
			       unit_number(u, UNIT_CPU_QUOTA, 0) * CPU_PERIOD_US / 100,
			       CPU_PERIOD_US);
}

static void build_resource_limits(struct command *c, const struct command_source *from)
{
	static const struct {
		enum unit_key key;
		unsigned resource;
	} keys[] = {
		{ UNIT_LIMIT_NOFILE, RLIMIT_NOFILE }, { UNIT_LIMIT_NPROC, RLIMIT_NPROC },
		{ UNIT_LIMIT_CORE, RLIMIT_CORE },     { UNIT_LIMIT_MEMLOCK, RLIMIT_MEMLOCK },
		{ UNIT_LIMIT_STACK, RLIMIT_STACK },
	};
	const struct mobility mobility = {
		!from->is_check && unit_number(from->unit, UNIT_BALANCE, 0) ? MOBILITY_BALANCED :
									      MOBILITY_UNSET
	};
	struct rlimit limit;

	memcpy(c->inherited, from->job->def->inherited.p, INHERITED_LEN);
	inherit_clear_signals(c->inherited);
	inherit_change_limit(c->inherited, RLIMIT_LOCKS,
			     (struct rlimit){ mobility_encode(mobility), RLIM_INFINITY }, true);
	for (size_t i = 0; i < ARRAY_LEN(keys); i++)
		if (unit_limit(from->unit, keys[i].key, &limit))
			inherit_change_limit(c->inherited, keys[i].resource, limit,
					     !from->job->owner);
}

int command_build(struct command *c, const struct command_source *from)
{
	const struct wire_job_definition *def = from->job->def;

	if (def->inherited.len != INHERITED_LEN)
		return -EINVAL;
	c->argv.len = c->env.len = 0;
	build_environment(&c->env, from);
	build_arguments(c, from);
	build_cgroup_limits(c, from);
	build_resource_limits(c, from);
	c->start = (struct msg_job_start_req){
		.argv = wire_blob_of(&c->argv),
		.env = wire_blob_of(&c->env),
		.cwd = unit_text(from->unit, UNIT_DIRECTORY) ?: "/",
		.umask = (uint32_t)unit_number(from->unit, UNIT_UMASK, 022),
		.cred = { def->uid, from->account->gid },
		.groups = from->account->groups,
		.in = { STDFD_NULL, .path = "" },
		.out = { STDFD_RELAY, .path = "" },
		.err = { STDFD_STDOUT, .path = "" },
		.limits = c->limits,
		.inherited = { c->inherited, INHERITED_LEN },
	};
	return c->argv.err ?: c->env.err;
}

void command_release(struct command *c)
{
	wire_writer_release(&c->argv);
	wire_writer_release(&c->env);
}
