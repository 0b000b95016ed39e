/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/crlf.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/input.h"

enum { HEAD_LEN = 256 }; /* what the kernel reads of a script */

/* ---- arguments ---- */

bool crlf_ends_word(const char *word)
{
	return *word && word[strlen(word) - 1] == '\r';
}

/* The script's mkdir has kept the carriage return, and the name without it is another file. */
static bool names_file(const char *word)
{
	const char *equals = strchr(word, '=');
	struct stat st;

	return !lstat(word, &st) || (equals && !lstat(equals + 1, &st));
}

static bool strip(char *word)
{
	if (!crlf_ends_word(word) || names_file(word))
		return false;
	word[strlen(word) - 1] = 0;
	return true;
}

int crlf_strip_arguments(int argc, char **argv)
{
	for (char **variable = environ; variable && *variable; variable++)
		if (!strncmp(*variable, "CFS_", 4))
			strip(*variable);
	for (int i = 1; i < argc; i++)
		if (strip(argv[i]) && i == argc - 1 && !*argv[i])
			argv[--argc] = NULL;
	return argc;
}

/* ---- scripts ---- */

static bool has(struct text t, const char *part)
{
	return memmem(t.p, text_len(t), part, strlen(part));
}

static struct script_fault judge(struct text head)
{
	struct text line;

	if (input_skip_bom(head).p != head.p)
		return (struct script_fault){
			"it begins with a byte order mark: remove that with dos2unix"
		};
	/* Perl takes the carriage return after an option for a blank. */
	if (memchr(head.p, 0, text_len(head)) || !text_line(&head, &line) || !text_len(line) ||
	    line.end[-1] != '\r' || has(line, "perl -"))
		return (struct script_fault){ NULL };
	/* Whether an interpreter accepts the carriage return in an argument is its own matter. */
	return (struct script_fault){ "it has CRLF line ends: convert it with dos2unix",
				      line.p[0] == '#' && line.p[1] == '!' && !has(line, " -") &&
					      !has(line, " \r") };
}

struct script_fault crlf_check_script(const char *path)
{
	struct stat st;
	const bool is_file = !stat(path, &st) && S_ISREG(st.st_mode);
	_cleanup_close_ int fd = is_file ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
	char head[HEAD_LEN];
	const ssize_t len = fd < 0 ? 0 : read(fd, head, sizeof(head));

	return len > 0 ? judge(text_of(head, (size_t)len)) : (struct script_fault){ NULL };
}

struct script_fault crlf_check_command(const char *command)
{
	char path[PATH_MAX];

	if (strchr(command, '/'))
		return crlf_check_script(command);
	for (const char *dir = getenv("PATH"); dir;) {
		const int len = (int)strcspn(dir, ":");

		snprintf(path, sizeof(path), "%.*s%s%s", len, dir, len ? "/" : "", command);
		if (!access(path, X_OK))
			return crlf_check_script(path);
		dir = dir[len] ? dir + len + 1 : NULL;
	}
	return (struct script_fault){ NULL };
}
