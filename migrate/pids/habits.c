/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pids/habits.h"

#include <ctype.h>
#include <string.h>

#include "common/mounts.h"

#define INTERPRETERS "sh,ash,dash,bash,ksh,mksh,zsh,csh,tcsh,fish,python,perl,ruby"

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

static bool is_redirected(const char *rest)
{
	if (!rest)
		return false;
	rest += strspn(rest, "\" \t");
	return rest[0] == '>' && rest[1] != '&';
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

unsigned habits_find(const char *text, size_t len, bool is_script)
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
			found |= (searches(line) ? HABIT_SEARCHES : 0) |
				 (publishes(line, is_script) ? HABIT_PUBLISHES : 0) |
				 (waits(line, is_script) ? HABIT_WAITS : 0);
	}
	return found;
}

const char *habits_script(const char *cmdline, size_t len)
{
	const char *program = strrchr(cmdline, '/') ? strrchr(cmdline, '/') + 1 : cmdline;
	const size_t letters = strcspn(program, "0123456789");
	char name[16] = "";

	if (!letters || letters >= sizeof(name) ||
	    !mounts_has_option(INTERPRETERS, memcpy(name, program, letters)))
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
