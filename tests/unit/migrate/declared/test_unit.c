/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Unit files, and the commands that are made from them. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "common/bytes.h"
#include "common/input.h"
#include "migrate/declared/command.h"
#include "migrate/declared/external.h"
#include "migrate/declared/node_list.h"
#include "migrate/declared/runner/env_file.h"
#include "migrate/vm/spec.h"

static struct unit u;
static struct command command;
static struct unit_error error;

static void tear_down(void)
{
	unit_release(&u);
	command_release(&command);
}

TestSuite(unit, .fini = tear_down);

static bool parses(const char *text)
{
	unit_release(&u);
	return unit_parse(&u, input_of(text), &error);
}

/* The arguments, with | after each. */
static const char *arguments(uint32_t owner, const char *limits)
{
	static uint8_t inherited[INHERITED_LEN];
	static char text[256];
	const struct wire_job_definition def = { .limits = limits,
						 .inherited = { inherited, INHERITED_LEN } };
	const struct config_job job = { .owner = owner, .name = "job", .def = &def };
	char *end = text;

	put_le64(inherited + 16 * (size_t)RLIMIT_NOFILE + 8, 100);
	cr_assert_eq(command_build(&command,
				   &(struct command_source){ &job, &u, 0, "10.0.0.9", false,
							     &(struct account){ 0 } }),
		     0);
	WORDS_FOREACH(word, &command.argv)
	end = stpcpy(stpcpy(end, word), "|");
	return text;
}

Test(unit, quotes_escapes_and_variables_are_those_of_systemd)
{
	cr_assert(parses("\xef\xbb\xbf[Service]\r\nType=simple\r\n"
			 "ExecStart = run 'a b' \"c\\\"\" \\\n# a comment\n"
			 " '' \\x41\\101 100%% $$A ${A}x $A $UNSET a$A ${CFS_JOB_IP}\n"
			 "Environment=A=old\nEnvironment=\"A=1 2\"\n[Install]\nWantedBy=x\n"),
		  "%s", error.text);
	cr_assert_str_eq(arguments(0, ""), "run|a b|c\"||AA|100%|$A|1 2x|1|2|a$A|10.0.0.9|");
}

Test(unit, a_command_of_the_shell_comes_back_from_its_file)
{
	static const char *const words[] = { "-x",	 "$A",	   "${A}", "$$", "%i",
					     "a'b\"c\\", "\n\033", "\xff", "" };
	struct wire_writer text = { 0 };

	for (size_t i = 0; i < ARRAY_LEN(words); i++)
		words_add_literal(&u.values[UNIT_EXEC_START], words[i]);
	unit_format(&u, &text);
	text_put(&text, "", 1);
	cr_assert_null(strchr((char *)text.buf, '\033'));
	cr_assert(parses((char *)text.buf), "%s", error.text);
	cr_assert_str_eq(arguments(0, ""), "-x|$A|${A}|$$|%i|a'b\"c\\|\n\033|\xff||");
	wire_writer_release(&text);
}

Test(unit, a_mistake_has_its_line)
{
	static const struct {
		const char *text;
		unsigned line;
		const char *says;
	} cases[] = {
		{ "ExecStart=a", 1, "before the first section" },
		{ "[Servce]", 1, "is no section" },
		{ "[Service]\n\nExecStart", 3, "KEY=VALUE" },
		{ "[Service]\nExecStart=a \\\n 'b", 2, "not closed" },
		{ "[Service]\nExecStart=a \\q", 2, "unknown escape" },
		{ "[Service]\nExecStart=a \\x00", 2, "unknown escape" },
		{ "[Service]\nExecStart=date +%s", 2, "%%" },
		{ "[Service]\nExecStart=-a", 2, "prefix" },
		{ "[Service]\nExecStart=a\nExecStart=b", 3, "one command" },
		{ "[Service]\nProtectHome=yes", 2, "not supported" },
		{ "[Service]\nType=dbus", 2, "not supported" },
		{ "[Service]\nCapabilityBoundingSet=", 2, "sandbox" },
		{ "[Service]\nExecStartPre=+/bin/a", 2, "prefix" },
		{ "[Unit]\nRequiresMountsFor=/cluster /srv", 2, "only for /cluster" },
		{ "[Container]\nImage=a\nVolume=data:/data", 3, "named volume" },
		{ "[Container]\nImage=a\nPublishPort=80:65536", 3, "CONTAINER-PORT" },
		{ "[Container]\nImage=--privileged", 2, "give a name" },
		{ "[Container]\nCompose=/a\nUser=70", 3, "Compose file" },
		{ "[Container]\nImage=a\n[Cluster]\nPair=yes", 4, "cannot move" },
		{ "[Service]\nCount=2", 2, "write Count in [Cluster]" },
		{ "[Service]\nWorkingDirectory=here", 2, "absolute" },
		{ "[Service]\nEnvironment=1=2", 2, "NAME=VALUE" },
		{ "[Cluster]\nCount=0", 2, "out of range" },
		{ "[Cluster]\nName=../x", 2, "a name has" },
		{ "[Timer]\nOnCalendar=02-30", 2, "such as daily" },
		{ "[Cluster]\nAddress=10.0.0.1\nCount=2\n[Service]\nExecStart=a", 2,
		  "share an address" },
		{ "[VM]\nDisk=/a\n[Cluster]\nPair=yes", 4, "cannot be paired" },
		{ "[Unit]\nDescription=a", 0, "command is missing" },
	};

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		cr_assert_not(parses(cases[i].text), "%s", cases[i].text);
		cr_expect(error.line == cases[i].line && strstr(error.text, cases[i].says),
			  "%s: line %u: %s", cases[i].text, error.line, error.text);
	}
}

static void add_line(void *ctx, const struct unit_error *mistake)
{
	text_printf(ctx, "%u ", mistake->line);
	error = *mistake;
}

static void expect_mistakes(const char *text, const char *lines)
{
	struct wire_writer found = { 0 };

	unit_release(&u);
	cr_expect_not(unit_parse_all(&u, input_of(text), add_line, &found));
	text_put(&found, "", 1);
	cr_expect_str_eq((char *)found.buf, lines);
	wire_writer_release(&found);
}

Test(unit, each_mistake_is_reported_and_none_that_follows_from_another)
{
	char garbage[2 * 60 + 1] = "";

	expect_mistakes("[Service]\nExecStart=-a\nRestart=\\\n often\n[Clustr]\nCount=2\n"
			"[Cluster]\nCount=0",
			"2 3 5 8 ");
	expect_mistakes("[Cluster]\nEpochMSec=100\nCheckFailures=2\n", "0 3 2 ");
	for (size_t i = 0; i + 1 < sizeof(garbage); i++)
		garbage[i] = i % 2 ? '\n' : 'x';
	expect_mistakes(
		garbage,
		"1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 "
		"27 28 29 30 31 32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 ");
	cr_expect(strstr(error.text, "too many"), "%s", error.text);
}

Test(unit, a_user_can_only_lower_their_limits)
{
	const uint8_t *files = command.inherited + 16 * (size_t)RLIMIT_NOFILE;

	cr_assert(parses("[Service]\nExecStart=a\nMemoryMax=1G\nTasksMax=5\nCPUQuota=50%\n"
			 "LimitNOFILE=50:500"));
	arguments(1000, "pids.max 10\nmemory.max 2000000\n");
	cr_assert_str_eq(command.limits, "memory.max 2000000\npids.max 5\ncpu.max 50000 100000\n");
	cr_assert(get_le64(files) == 50 && get_le64(files + 8) == 100);
	arguments(0, "");
	cr_assert_eq(get_le64(files + 8), 500);
}

static const char *joined(const struct wire_writer *list)
{
	static char text[256];
	char *end = text;

	*end = 0;
	WORDS_FOREACH(word, list)
	end = stpcpy(stpcpy(end, word), "|");
	return text;
}

Test(unit, usual_lines_need_no_higher_level_than_their_keys)
{
	cr_assert(parses("[Unit]\nWants=a.service\nStartLimitBurst=3\n[Service]\nExecStart=a\n"
			 "PrivateTmp=no\nMemoryMax=infinity\nTimeoutSec=0\nKillMode=control-group"),
		  "%s", error.text);
	cr_expect_eq(unit_key_beyond(&u, 9), UNIT_KEYS);
	cr_expect_gt(unit_stop_seconds(&u), 86400 * 365);
	cr_assert(parses("[Service]\nExecStart=a\nRestartSec=100ms"));
	cr_expect_eq(unit_key_beyond(&u, 9), UNIT_RESTART_DELAY);
	cr_assert(parses("[Service]\nExecStart=a\n[Timer]\nOnCalendar=daily Europe/Rome"));
	cr_expect_eq(unit_key_beyond(&u, 9), UNIT_CALENDAR);
	cr_expect_eq(unit_key_beyond(&u, 10), UNIT_KEYS);
}

Test(unit, a_file_of_variables_is_read_as_systemd_reads_it)
{
	struct wire_writer env = { 0 };

	env_file_parse("# A=0\n A = two words \r\nB='x\n\\y' \"\\\"\\$\\z\"\nexport C=1\n;D=1\n"
		       "E=a\\\nb\\ \nF=it's\nG=\nH=1\nH=\"open",
		       &env);
	cr_expect_str_eq(joined(&env), "A=two words|B=x\n\\y\"$\\z|E=ab |F=it's|G=|H=open|");
	wire_writer_release(&env);
}

Test(unit, only_commands_that_start_work_elsewhere_are_external)
{
	cr_assert(parses("[Service]\nExecStart=/usr/bin/docker compose -f a.yaml up"));
	cr_expect_str_eq(external_command(&u).verb, "up");
	cr_assert(parses("[Service]\nExecStart=docker system prune"));
	cr_expect_null(external_command(&u).program);
	cr_assert(parses("[Service]\nExecStart=npm run start"));
	cr_expect_null(external_command(&u).program);
}

Test(unit, its_nodes_follow_renames_and_replacements)
{
	struct config_node nodes[] = { { 1, .name = "b" }, { 2, .name = "a" }, { 5, .name = "c" } };
	const struct config c = { .nodes = nodes, .nr_nodes = ARRAY_LEN(nodes) };
	const struct wire_job_definition def = { .nodes = { 4, { 1, 2, 3, 4 } } };
	struct wire_u32s ids;

	cr_assert(parses("[Service]\nExecStart=a\n[Cluster]\nNodes=a b c d"));
	cr_assert(node_list_renew(&c, &(struct config_job){ .def = &def }, &u, &ids));
	cr_expect_str_eq(joined(&u.values[UNIT_NODES]), "b|a|c|d|");
	cr_expect(ids.n == 4 && ids.v[0] == 1 && ids.v[1] == 2 && ids.v[2] == 5 && ids.v[3] == 4);
}

Test(unit, a_value_keeps_its_byte_order_mark)
{
	struct unit parsed = { 0 };
	struct unit_error why;

	cr_assert(unit_parse(&parsed, input_of("[Service]\nExecStart=\xef\xbb\xbfx\n"), &why));
	cr_expect_str_eq(unit_text(&parsed, UNIT_EXEC_START), "\xef\xbb\xbfx");
	unit_release(&parsed);
}

Test(unit, a_machine_starts_with_every_spelling_that_is_accepted)
{
	static const char *const cases[][2] = {
		{ "Accel=KVM", "|accel=kvm|" },
		{ "Format=QCOW2", "|format=qcow2|" },
		{ "Migration=Live", "|migration=live|" },
		{ "CPUs=+2", "|cpus=2|" },
		{ "CPUs=010", "|cpus=10|" },
		{ "Kernel=/Linux", "|kernel=/Linux|" },
	};
	char text[64];

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		snprintf(text, sizeof(text), "[VM]\nDisk=/a\n%s", cases[i][0]);
		cr_assert(parses(text), "%s", error.text);
		cr_expect(strstr(arguments(0, ""), cases[i][1]), "%s", cases[i][0]);
		cr_expect_eq(vm_spec_parse(&command.start.argv, &(struct vm_spec){ 0 }), 0, "%s",
			     cases[i][0]);
	}
}
