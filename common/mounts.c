/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/mounts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "common/escape.h"
#include "common/proc.h"

/* The kernel writes blanks, line ends and backslashes as three octal digits. */
static const char *next_word(char **line)
{
	char *word = strsep(line, " ");

	if (word)
		unescape(word);
	return word;
}

static bool parse_line(char *line, struct mounts_entry *e)
{
	unsigned maj, min;
	const char *word;
	int used = 0;

	if (sscanf(line, "%d %d %u:%u %n", &e->id, &e->parent, &maj, &min, &used) != 4 || !used)
		return false;
	line += used;
	e->dev = makedev(maj, min);
	e->root = next_word(&line);
	e->dir = next_word(&line);
	e->flags = next_word(&line);
	do
		word = next_word(&line);
	while (word && strcmp(word, "-"));
	e->type = next_word(&line);
	e->source = next_word(&line);
	e->options = next_word(&line);
	return e->options;
}

int mounts_parse(struct mounts *m, char *text)
{
	size_t nr_lines = 1;

	for (const char *p = text; (p = strchr(p, '\n')); p++)
		nr_lines++;
	*m = (struct mounts){ .v = calloc(nr_lines, sizeof(*m->v)), .text = text };
	if (!m->v)
		return -ENOMEM;
	for (char *line; (line = strsep(&text, "\n"));)
		m->nr += parse_line(line, &m->v[m->nr]);
	return 0;
}

int mounts_read(struct mounts *m, pid_t pid)
{
	char *text = NULL;
	size_t size = 0;
	ssize_t n;
	FILE *f;

	*m = (struct mounts){ 0 };
	f = fopen(pid ? PROC_PATH("%d/mountinfo", pid) : "/proc/self/mountinfo", "re");
	if (!f)
		return -errno;
	n = getdelim(&text, &size, '\0', f);
	fclose(f);
	if (n > 0)
		return mounts_parse(m, text);
	free(text);
	return -EIO;
}

void mounts_release(struct mounts *m)
{
	free(m->v);
	free(m->text);
	*m = (struct mounts){ 0 };
}

const struct mounts_entry *mounts_by_id(const struct mounts *m, int id)
{
	for (size_t i = 0; i < m->nr; i++)
		if (m->v[i].id == id)
			return &m->v[i];
	return NULL;
}

const struct mounts_entry *mounts_at(const struct mounts *m, const char *dir)
{
	for (size_t i = m->nr; i--;)
		if (!strcmp(m->v[i].dir, dir))
			return &m->v[i];
	return NULL;
}

bool mounts_is_type(const char *seen, const char *type)
{
	if (!strncmp(seen, "fuseblk.", 8) && !strncmp(type, "fuse.", 5))
		return !strcmp(seen + 8, type + 5);
	return !strcmp(seen, type);
}

bool mounts_is_files(const char *type, const char *source)
{
	return mounts_is_type(type, MOUNTS_TYPE) && strcmp(source, MOUNTS_PROC_SOURCE);
}

bool mounts_is_proc(const char *type, const char *source)
{
	return (!strcmp(type, MOUNTS_PROC_TYPE) || !strcmp(type, MOUNTS_TYPE)) && !strcmp(source, MOUNTS_PROC_SOURCE);
}

bool mounts_has_option(const char *list, const char *word)
{
	size_t len = strlen(word);

	for (const char *p = list; len && (p = strstr(p, word)); p++)
		if ((p == list || p[-1] == ',') && (!p[len] || p[len] == ','))
			return true;
	return false;
}
