/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/quotas.h"

#include <errno.h>
#include <string.h>

#include "cli/lib/mounted.h"
#include "cli/quota/quota_cluster.h"
#include "common/escape.h"
#include "common/text_file.h"

enum { TYPE, ID, LIMITS, USED = LIMITS + 4, GRACES = USED + 2, NR_FIELDS = GRACES + 2 };

static void save_line(char *line, json_t *lines)
{
	const char *f[NR_FIELDS];
	bool has_limits = false;

	for (size_t i = 0; i < NR_FIELDS; i++) {
		f[i] = strsep(&line, " ");
		/* The line "counting" is shorter. */
		if (!f[i])
			return;
		has_limits |= i >= LIMITS && i < USED && strcmp(f[i], "0") != 0;
	}
	/* The id "-" is of a tree whose directory is gone. */
	if (has_limits && strcmp(f[ID], "-") != 0)
		json_array_append_new(lines,
				      json_sprintf("%s %s %s %s %s %s", f[TYPE], f[ID], f[LIMITS],
						   f[LIMITS + 1], f[LIMITS + 2], f[LIMITS + 3]));
	if (!strcmp(f[ID], "default"))
		json_array_append_new(lines, json_sprintf("grace %s default %s %s", f[TYPE],
							  f[GRACES], f[GRACES + 1]));
}

json_t *quotas_save(const char *fs)
{
	json_auto_t *lines = json_array();
	char control[PATH_MAX];
	int r = mounted_control(control);

	if (!r) {
		_cleanup_text_file_ struct text_file f =
			text_file_open(PATH_JOIN(PATH_JOIN(control, fs), "quota"), '\n');

		while (text_file_next(&f))
			save_line(f.line, lines);
		r = f.err;
	}
	if (r < 0)
		print_error("cfs backup: the quotas of %s cannot be read: %s: see cfs status\n", fs,
			    strerror(-r));
	return r < 0 ? NULL : json_incref(lines);
}

bool quotas_restore(const char *fs, const json_t *lines)
{
	static const char of_cluster[] = "cluster-";
	const json_t *value;
	bool is_good = true;
	size_t i;

	json_array_foreach(lines, i, value) {
		const char *line = json_string_value(value) ?: "";
		const int r = strncmp(line, of_cluster, strlen(of_cluster)) != 0 ?
				      quota_write(fs, line) :
				      quota_cluster_write(line);

		if (r < 0)
			print_error("cfs backup: filesystem %s: the quota \"%s\" was not restored: "
				    "%s: set it with cfs quota set\n",
				    fs, line, strerror(-r));
		is_good &= r >= 0;
	}
	return is_good;
}
