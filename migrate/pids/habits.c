/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/habits.h"

#include <ctype.h>
#include <string.h>

#include "common/mounts.h"

#define SHELLS "sh,ash,dash,bash,ksh,mksh,zsh,csh,tcsh,fish"
#define INTERPRETERS SHELLS ",python,perl,ruby"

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

/* Does P, which follows a `$`, name the shell, its last child or an argument? */
static bool is_special(const char *p)
{
	return *p == '!' || *p == '$' || isdigit((unsigned char)*p);
}

/* Does TEXT assign one of those to the variable whose name starts at NAME? */
static bool is_assigned_special(const char *name, const char *text, size_t len)
{
	const char *end = text + len;
	size_t n = 0;

	while (isalnum((unsigned char)name[n]) || name[n] == '_')
		n++;
	for (const char *p = text; n && (p = memmem(p, (size_t)(end - p), name, n)); p += n) {
		const char *value = p + n + 1;

		if (end - value < 2 || p[n] != '=' || (p > text && is_in_word(p[-1])))
			continue;
		value += *value == '"' && end - value > 2;
		if (*value == '$' && is_special(value + 1))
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
	p += p[1] == '{' ? 2 : 1;
	return !is_special(p) && !is_assigned_special(p, text, len);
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

static bool is_redirected(const char *rest)
{
	if (!rest)
		return false;
	rest += strspn(rest, "\" \t");
	return (rest[0] == '>' && rest[1] != '&') || (rest[0] == '|' && rest[1] != '|');
}

static bool publishes(const char *line, bool is_script)
{
	static const char *const starters[] = { "start-stop-daemon", "daemonize", "--pidfile",
						"--pid-file" };

	/* A process that has such an option itself keeps its pid. */
	for (size_t i = 0; is_script && i < sizeof(starters) / sizeof(starters[0]); i++)
		if (after(line, starters[i]))
			return true;
	return is_redirected(after(line, "$!")) || is_redirected(after(line, "$BASHPID"));
}

static bool has_ps_column(const char *line, const char *column)
{
	const char *rest = after(line, "ps");

	return rest && after(rest, column);
}

static bool reads_times(const char *line, bool is_shell)
{
	const char *command = line + strspn(line, " \t{(");

	if (is_shell && !strncmp(command, "time ", 5))
		return true;
	return after(line, "/proc/self/stat") || after(line, "/proc/$$/stat");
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
	if (after(line, "getsid") || has_ps_column(line, "sid") || has_ps_column(line, "sess"))
		found |= HABIT_ASKS_SESSION;
	if (after(line, "getpgrp") || strstr(line, "getpgid(0)") || has_ps_column(line, "pgid"))
		found |= HABIT_ASKS_GROUP;
	if (reads_times(line, kind == HABITS_SHELL_SCRIPT))
		found |= HABIT_TIMES;
	return found;
}

unsigned habits_find(const char *text, size_t len, enum habits_text kind)
{
	char line[LINE_MAX_LEN];
	unsigned found = 0;
	size_t n = 0;

	for (size_t i = 0; i <= len; i++) {
		if (i < len && text[i] != '\n' && n < sizeof(line) - 1) {
			line[n++] = (char)(text[i] ? text[i] : ' ');
			continue;
		}
		line[n] = 0;
		n = 0;
		if (line[strspn(line, " \t")] != '#')
			found |= habits_of_line(line, text, len, kind);
	}
	return found;
}

bool habits_mention_pids(const char *text, size_t len)
{
	for (const char *p = text; (p = memmem(p, len - (size_t)(p - text), "pid", 3)); p++)
		if (p == text || !isalpha((unsigned char)p[-1]))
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
