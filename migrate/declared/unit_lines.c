/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The lines of systemd's and Quadlet's files that CFS has no key for. */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>

#include "common/bytes.h"
#include "common/input.h"
#include "migrate/declared/unit_internal.h"

#define SANDBOXES \
	"Protect* Private* Restrict* SystemCall* Memory*Execute LockPersonality NoNewPrivileges " \
	"CapabilityBoundingSet Read*Paths Read*Directories Inaccessible* *ExecPaths RemoveIPC " \
	"Device* IPAddress* ProcSubset DynamicUser Root* Bind*Paths KeyringMode AppArmorProfile"
#define NO "no false off 0"

/* Names and values are lists of patterns. Each word of a line's value must match one. */
static const struct {
	const char *section, *names, *values;
} harmless[] = {
	{ "*", "X-* Documentation StartLimit*", "*" },
	{ "X-*", "*", "*" },
	{ "Install", "*", "*" },
	{ "Unit", "Wants DefaultDependencies SourcePath", "*" },
	{ "Unit", "Requires Before PartOf", "*.target" },
	{ "Unit", "Conflicts", "shutdown.target" },
	{ "Unit", "RequiresMountsFor WantsMountsFor", "/cluster /cluster/* %t/containers" },
	{ "Service", "Syslog* ExecReload PIDFile GuessMainPID NotifyAccess", "*" },
	{ "Service", "StandardOutput StandardError", "journal* syslog* kmsg* inherit" },
	{ "Service", "StandardInput", "null" },
	{ "Service", "SendSIGKILL", "yes true on 1" },
	{ "Service", "RemainAfterExit SendSIGHUP IgnoreSIGPIPE PermissionsStartOnly", NO },
	{ "Service", "OOMPolicy", "continue" },
	{ "Service", SANDBOXES, "no false off" },
	{ "Timer", "Persistent", "yes true on 1" },
	{ "Timer", "AccuracySec RandomizedDelaySec FixedRandomDelay OnBootSec", "*" },
	{ "Container", "ContainerName", "*" },
	{ "Container", "Notify", NO },
};

static const struct {
	const char *names, *remedy;
} remedies[] = {
	{ SANDBOXES, "CFS has no such sandbox, so remove this line if the job may run without it" },
	{ "Requires Requisite BindsTo PartOf", "declare that as a job, and name it in After" },
	{ "Before", "name this job in the After of that one" },
	{ "*MountsFor", "a job waits only for /cluster, so keep its files there" },
	{ "Condition* Assert* ExecCondition", "test that in ExecStartPre, or remove this line" },
	{ "RuntimeDirectory* StateDirectory* LogsDirectory* CacheDirectory* "
	  "ConfigurationDirectory*",
	  "make the directory in ExecStartPre, or on each node, and remove this line" },
	{ "Standard*", "the output goes to the job's log, so remove this line" },
	{ "Health*", "write Check=podman exec $CFS_JOB_NAME COMMAND in [Cluster]" },
	{ "AutoUpdate Pull", "CFS pins the image, and cfs job set --image updates it" },
	{ "Secret", "put the secret into a file, and name that in EnvironmentFile or Volume" },
	{ "Mount", "write Volume=/cluster/DIRECTORY:/PATH" },
	{ "DNS* AddHost Sysctl Ulimit", "give the option of podman run in PodmanArgs" },
	{ "Pod", "containers that run together need a Compose file" },
};

static bool matches(const char *patterns, struct text word)
{
	struct text rest = input_of(patterns), pattern;
	char p[64], w[256];

	snprintf(w, sizeof(w), "%.*s", (int)text_len(word), word.p);
	while (text_word(&rest, &pattern)) {
		snprintf(p, sizeof(p), "%.*s", (int)text_len(pattern), pattern.p);
		if (!fnmatch(p, w, 0))
			return true;
	}
	return false;
}

/* An empty value can be the strictest of all, as that of CapabilityBoundingSet is. */
static bool all_match(const char *patterns, const char *value)
{
	struct text rest = input_of(value), word;

	while (text_word(&rest, &word))
		if (!matches(patterns, word))
			return false;
	return *value || !strcmp(patterns, "*");
}

bool unit_line_is_harmless(const char *section, const char *name, const char *value)
{
	for (size_t i = 0; i < ARRAY_LEN(harmless); i++)
		if (matches(harmless[i].section, input_of(section)) &&
		    matches(harmless[i].names, input_of(name)) &&
		    all_match(harmless[i].values, value))
			return true;
	return false;
}

const char *unit_line_remedy(const char *name)
{
	for (size_t i = 0; i < ARRAY_LEN(remedies); i++)
		if (matches(remedies[i].names, input_of(name)))
			return remedies[i].remedy;
	return NULL;
}

const char *unit_line_value(enum unit_key key, const char *value, char ret_text[24])
{
	const bool is_timeout = key == UNIT_START_TIMEOUT || key == UNIT_STOP_TIMEOUT;
	const bool is_infinite = !strcmp(value, "infinity");
	const size_t digits = strspn(value, "0123456789");
	uint64_t ms;

	if (is_infinite && (key == UNIT_MEMORY_MAX || key == UNIT_TASKS_MAX))
		return "";
	if (key == UNIT_KILL_MODE && !strcmp(value, "control-group"))
		return "";
	if (is_timeout && (is_infinite || !strcmp(value, "0")))
		return "36500d";
	if (key == UNIT_RESTART_DELAY && (!strcmp(value, "0") || !strcmp(value, "0s")))
		return "1s";
	if ((!is_timeout && key != UNIT_RESTART_DELAY) || strcmp(value + digits, "ms") != 0 ||
	    !text_u64(text_of(value, digits), &ms))
		return value;
	snprintf(ret_text, 24, "%" PRIu64 "s", ms / 1000 + (!ms || ms % 1000));
	return ret_text;
}
