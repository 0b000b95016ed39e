/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/stale_copies.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/escape.h"

enum { NAMED_MAX = 3, NAME_LEN_MAX = 120 };

struct names {
	char text[NAMED_MAX * (NAME_LEN_MAX + 40)];
	unsigned nr;
};

static bool goes_stale(const struct wire_pfile *f)
{
	return S_ISREG(f->mode) && !f->is_log && private_dir_of(f->path) != PRIVATE_SHM;
}

static bool is_wal_database(struct private_file *files, const char *path)
{
	char wal[PATH_MAX + 8];

	snprintf(wal, sizeof(wal), "%s-wal", path);
	return private_find(files, wal);
}

static void add_names(struct names *n, struct private_file *files, bool are_databases)
{
	PRIVATE_FOREACH(files, e) {
		const size_t len = strlen(n->text);

		if (goes_stale(&e->f) && is_wal_database(files, e->f.path) == are_databases &&
		    n->nr++ < NAMED_MAX)
			format_line(n->text + len, sizeof(n->text) - len, "%s%s/%.*s",
				    len ? ", " : "", are_databases ? "the SQLite database " : "",
				    NAME_LEN_MAX, e->f.path);
	}
}

void stale_copies_describe(struct private_file *files, char *ret_text, size_t size)
{
	struct names names = { 0 };
	char more[32] = "";

	add_names(&names, files, true);
	add_names(&names, files, false);
	if (names.nr > NAMED_MAX)
		snprintf(more, sizeof(more), " and %u more", names.nr - NAMED_MAX);
	*ret_text = 0;
	if (names.nr)
		format_line(ret_text, size,
			    "it works on copies of its local files (%s%s), which other programs do "
			    "not see: keep shared files in /cluster",
			    names.text, more);
}
