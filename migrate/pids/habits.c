/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/habits.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/mounts.h"
#include "migrate/pids/pid_output.h"

#define SHELLS "sh,ash,dash,bash,ksh,mksh,zsh,csh,tcsh,fish"
#define INTERPRETERS SHELLS ",python,perl,ruby"
/* What follows a `$` that names the shell or its last child; or also an argument. */
#define OWN_PIDS "$!"
#define KNOWN_PIDS OWN_PIDS "0123456789"
#define COMMAND_ENDS ";&|"

enum { LINE_MAX_LEN = 1024 };

static bool is_in_word(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '-';
}

/* What follows WORD in LINE, or NULL. */
static const char *after(const char *line, const char *word)
{
	const size_t len = strlen(word);

	for (const char *p = line; (p = strstr(p, word)); p++)
		if ((p == line || !is_in_word(p[-1])) && !is_in_word(p[len]))
			return p + len;
	return NULL;
}

/* What follows the first of WORDS, which end with NULL, that LINE has; or NULL. */
static const char *after_any(const char *line, const char *const *words)
{
	const char *rest = NULL;

	while (*words && !rest)
		rest = after(line, *words++);
	return rest;
}

static bool searches(const char *line)
{
	static const char *const words[] = { "pgrep", "pkill",	 "pidwait",
					     "pidof", "killall", "process_iter" };
	const char *rest = after(line, "ps");

	/* With these options they find the tree's own processes, or one by its pid. */
	if (rest && !after(rest, "-p") && (after(rest, "grep") || after(rest, "-C")))
		return true;
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if ((rest = after(line, words[i])) && !after(rest, "-P") && !after(rest, "-F"))
			return true;
	return false;
}

/* REST follows a command that takes a pid. Is that other than the shell's own or its child's? */
static bool is_of_other(const char *rest)
{
	const char *variable = rest ? rest + strcspn(rest, "$;&|") : NULL;

	return rest && strncmp(variable, "$!", 2) != 0 && strncmp(variable, "$$", 2) != 0;
}

static bool waits(const char *line, bool is_script)
{
	static const char *const words[] = { "kill",	   "--pid",	     "pidfd_open",
					     "pid_exists", "psutil.Process", "start-stop-daemon" };
	const char *rest = after(line, "ps");

	/* Arguments without a variable or a substitution hold the pid itself. */
	if (!is_script && !strpbrk(line, "$`("))
		return false;
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (is_of_other(after(line, words[i])))
			return true;
	return strstr(line, "/proc/$") || strstr(line, "/proc/{") ||
	       (rest && strstr(rest, "p ") && strchr(rest, '$'));
}

/* NAME follows a `$`. Is it one of SPECIALS, or a variable to which TEXT assigns one? */
static bool stands_for(const char *specials, const char *name, const char *text, size_t len)
{
	const char *end = text + len;
	size_t n = 0;

	name += *name == '{';
	if (*name && strchr(specials, *name))
		return true;
	while (isalnum((unsigned char)name[n]) || name[n] == '_')
		n++;
	for (const char *p = text; n && (p = memmem(p, (size_t)(end - p), name, n)); p += n) {
		const char *value = p + n + 1;

		if (end - value < 2 || p[n] != '=' || (p > text && is_in_word(p[-1])))
			continue;
		value += *value == '"' && end - value > 2;
		if (*value == '$' && value[1] && strchr(specials, value[1]))
			return true;
	}
	return false;
}

/* REST follows a command that takes a pid. Does the script TEXT get that pid from elsewhere? */
static bool is_learnt(const char *rest, const char *text, size_t len)
{
	const char *p = rest ? rest + strcspn(rest, "$`;&|") : "";

	if (*p != '$')
		return *p == '`';
	return !stands_for(KNOWN_PIDS, p + 1, text, len);
}

static bool probes(const char *line, const char *text, size_t len)
{
	const char *kill = after(line, "kill"), *ps = after(line, "ps");

	if (kill && *kill == '(' && (strstr(kill, ", 0)") || strstr(kill, ",0)")))
		return true;
	return after(line, "pid_exists") || strstr(line, "/proc/{") ||
	       (kill && is_learnt(after(kill, "-0") ?: after(kill, "0"), text, len)) ||
	       is_learnt(after(line, "--pid"), text, len) ||
	       is_learnt(strstr(line, "/proc/$"), text, len) ||
	       (ps && is_learnt(after(ps, "-p"), text, len));
}

static bool signals(const char *line, const char *text, size_t len)
{
	const char *kill = after(line, "kill");

	return after(line, "start-stop-daemon") || is_learnt(kill, text, len) ||
	       (kill && kill[0] == '(' && kill[1] != ')');
}

/* Does the command that continues at REST mention neither the shell's pid nor its child's? */
static bool is_for_other(const char *rest, const char *text, size_t len)
{
	for (; rest && *rest && !strchr(COMMAND_ENDS, *rest); rest++)
		if (*rest == '$' && (stands_for(OWN_PIDS, rest + 1, text, len) ||
				     !strncmp(rest + 1, "BASHPID", strlen("BASHPID"))))
			return false;
	return rest;
}

static bool inspects(const char *line, const char *text, size_t len)
{
	static const char *const files[] = { "/fd", "/environ", "/io", "/maps", "/smaps" };
	const char *dir = strstr(line, "/proc/$") ?: strstr(line, "/proc/{");
	const char *file = dir ? strpbrk(dir + strlen("/proc/"), "/ ") : NULL;

	for (size_t i = 0; file && i < sizeof(files) / sizeof(files[0]); i++)
		if (!strncmp(file, files[i], strlen(files[i])) && is_for_other(dir, text, len))
			return true;
	return after(line, "fuser") || after(line, "lsof");
}

/* Without -p before the name of a program, a tool such as taskset starts that program. */
static bool has_pid_option(const char *rest)
{
	while (rest && *(rest += strspn(rest, " \t")) && strchr("-$\"0123456789", *rest)) {
		const size_t n = strcspn(rest, " \t");

		if (*rest == '-' && (rest[1] == '-' ? !strncmp(rest, "--pid", strlen("--pid")) :
						      memchr(rest, 'p', n) != NULL))
			return true;
		rest += n;
	}
	return false;
}

/* ARGUMENT is at the bracket or comma before the pid in a function call. */
static bool is_call_for_other(const char *argument)
{
	return argument && argument[1 + strspn(argument + 1, " ")] != '0' &&
	       !strstr(argument, "getpid") && !strstr(argument, ".pid");
}

static bool tunes(const char *line, const char *text, size_t len)
{
	static const char *const tools[] = { "taskset", "prlimit", "ionice", "chrt" };
	static const char *const pid_first[] = { "sched_getaffinity", "sched_setaffinity",
						 "prlimit", NULL };
	static const char *const pid_second[] = { "getpriority", "setpriority", NULL };
	const char *first = after_any(line, pid_first), *second = after_any(line, pid_second);

	for (size_t i = 0; i < sizeof(tools) / sizeof(tools[0]); i++)
		if (has_pid_option(after(line, tools[i])) &&
		    is_for_other(after(line, tools[i]), text, len))
			return true;
	return is_for_other(after(line, "renice"), text, len) ||
	       (first && *first == '(' && is_call_for_other(first)) ||
	       (second && *second == '(' && is_call_for_other(strchr(second, ',')));
}

static bool is_redirected(const char *rest)
{
	if (!rest)
		return false;
	rest += strspn(rest, "\" \t");
	return (rest[0] == '>' && rest[1] != '&') || (rest[0] == '|' && rest[1] != '|');
}

static bool starts_daemon(const char *command)
{
	static const char *const starters[] = { "daemonize", "--pidfile", "--pid-file", NULL };
	static const char *const readers[] = { "--stop", "--status", "pgrep",
					       "pkill",	 "pidwait",  NULL };
	const char *rest = after(command, "start-stop-daemon");

	if (after_any(command, readers))
		return false;
	return rest ? !after(rest, "-K") && !after(rest, "-T") :
		      after_any(command, starters) != NULL;
}

/* As Python's `f.write(str(child.pid))`. The name of a pid file ends with a quote instead. */
static bool writes_pid_attribute(const char *line)
{
	const char *p = strstr(line, "file=") ? line : strstr(line, ".write");

	while (p && (p = strstr(p, ".pid")))
		if (*(p += strlen(".pid")) && strchr("),} ", *p))
			return !strstr(line, "stderr");
	return false;
}

static bool publishes(const char *line, bool is_script)
{
	char commands[LINE_MAX_LEN], *rest = commands;

	snprintf(commands, sizeof(commands), "%s", line);
	/* A process that has such an option itself keeps its pid. */
	while (is_script && rest)
		if (starts_daemon(strsep(&rest, COMMAND_ENDS)))
			return true;
	return is_redirected(after(line, "$!")) || is_redirected(after(line, "$BASHPID")) ||
	       writes_pid_attribute(line);
}

static bool has_ps_column(const char *line, const char *column)
{
	const char *rest = after(line, "ps");

	return rest && after(rest, column);
}

static bool reads_times(const char *line, bool is_shell)
{
	static const char *const words[] = {
		"/proc/self/stat", "/proc/$$/stat", "RUSAGE_CHILDREN", "wait3",	    "wait4",
		"os.times",	   "cpu_times",	    "ru_minflt",       "ru_majflt", NULL
	};
	const char *command = line + strspn(line, " \t{(");

	if (is_shell && (!strncmp(command, "time ", 5) || after(command, "times") == command + 5))
		return true;
	return after_any(line, words);
}

static unsigned habits_of_line(const char *line, const char *text, size_t len,
			       enum habits_text kind)
{
	const bool is_script = kind != HABITS_ARGUMENTS;
	unsigned found = 0;

	if (searches(line))
		found |= HABIT_SEARCHES;
	if (publishes(line, is_script))
		found |= HABIT_PUBLISHES;
	if (waits(line, is_script))
		found |= HABIT_WAITS | (probes(line, text, len) ? HABIT_PROBES : 0);
	if (found & HABIT_WAITS && !(found & HABIT_PROBES) && signals(line, text, len))
		found |= HABIT_SIGNALS;
	if (after(line, "killall"))
		found |= HABIT_KILLALL;
	if (inspects(line, text, len))
		found |= HABIT_INSPECTS;
	if (tunes(line, text, len))
		found |= HABIT_TUNES;
	if (after(line, "getsid") || has_ps_column(line, "sid") || has_ps_column(line, "sess"))
		found |= HABIT_ASKS_SESSION;
	if (after(line, "getpgrp") || strstr(line, "getpgid(0)") || has_ps_column(line, "pgid"))
		found |= HABIT_ASKS_GROUP;
	if (reads_times(line, kind == HABITS_SHELL_SCRIPT))
		found |= HABIT_TIMES;
	if (after(line, "sigwaitinfo") || after(line, "sigtimedwait") || after(line, "SA_SIGINFO"))
		found |= HABIT_SENDERS;
	return found;
}

/* Copies the line of TEXT at *AT, with its continuations; a comment gives "". False at the end. */
static bool next_line(const char *text, size_t len, size_t *at, char line[LINE_MAX_LEN])
{
	size_t i = *at, n = 0;

	if (i > len)
		return false;
	for (; i < len; i++) {
		if (text[i] == '\n' && n && line[n - 1] == '\\' && !memchr(line, '#', n))
			line[n - 1] = ' ';
		else if (text[i] != '\n' && n < LINE_MAX_LEN - 1)
			line[n++] = (char)(text[i] ? text[i] : ' ');
		else
			break;
	}
	line[n] = 0;
	if (line[strspn(line, " \t")] == '#')
		line[0] = 0;
	*at = i + 1;
	return true;
}

unsigned habits_find(const char *text, size_t len, enum habits_text kind)
{
	struct pid_output output = { 0 };
	char line[LINE_MAX_LEN];
	unsigned found = 0;

	/* The second round finds a copy of a variable that is set further down. */
	for (int round = 0; round < 2; round++)
		for (size_t at = 0; next_line(text, len, &at, line);)
			pid_output_learn(&output, line);
	for (size_t at = 0; next_line(text, len, &at, line);) {
		found |= habits_of_line(line, text, len, kind);
		if (pid_output_escapes(&output, line))
			found |= HABIT_PUBLISHES;
	}
	return found;
}

/* A static program has the assertions of its C library, such as "pid >= 0" and "sizeof (pid_t)". */
static bool is_assertion(const char *rest, const char *end)
{
	return end - rest >= 3 && (!memcmp(rest, " >=", 3) || !memcmp(rest, "_t)", 3));
}

bool habits_mention_pids(const char *text, size_t len)
{
	for (const char *p = text; (p = memmem(p, len - (size_t)(p - text), "pid", 3)); p++)
		if ((p == text || !isalpha((unsigned char)p[-1])) &&
		    !is_assertion(p + 3, text + len))
			return true;
	return false;
}

/* Is the program of CMDLINE, without its version, in LIST? */
static bool runs_one_of(const char *cmdline, const char *list)
{
	const char *program = strrchr(cmdline, '/') ? strrchr(cmdline, '/') + 1 : cmdline;
	const size_t letters = strcspn(program, "0123456789");
	char name[16] = "";

	return letters && letters < sizeof(name) &&
	       mounts_has_option(list, memcpy(name, program, letters));
}

enum habits_text habits_script_kind(const char *cmdline)
{
	return runs_one_of(cmdline, SHELLS) ? HABITS_SHELL_SCRIPT : HABITS_SCRIPT;
}

const char *habits_script(const char *cmdline, size_t len)
{
	if (!runs_one_of(cmdline, INTERPRETERS))
		return NULL;
	for (const char *arg = cmdline + strlen(cmdline) + 1; arg < cmdline + len;
	     arg += strlen(arg) + 1) {
		if (!strcmp(arg, "-c") || !strcmp(arg, "-m"))
			return NULL;
		if (arg[0] != '-')
			return arg;
	}
	return NULL;
}
