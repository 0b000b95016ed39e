/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs errors: shows the file cluster/errors of each mount. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/units.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "common/mounts.h"

/* JSON needs UTF-8, which a user may not have written. */
static json_t *string_of(struct text t)
{
	_cleanup_free_ char *copy = strndup(t.p, text_len(t));

	return copy ? json_string(ESCAPED_PATH(copy)) : NULL;
}

/* Adds LINE, "TIME FILE REASON", to ERRORS, which are sorted by time. */
static void add_line(json_t *errors, struct text line)
{
	size_t at = json_array_size(errors);
	struct text word, file;
	int64_t when;

	if (!text_word(&line, &word) || !text_i64(word, &when) || !text_word(&line, &file))
		return;
	while (at && field_integer(json_array_get(errors, at - 1), "time") > when)
		at--;
	json_array_insert_new(errors, at,
			      json_pack("{sI so so}", "time", (json_int_t)when, "file",
					string_of(file), "reason", string_of(input_trim(line))));
}

static int read_mount(const char *dir, json_t *errors)
{
	_cleanup_free_ char *line = NULL;
	char path[PATH_MAX];
	size_t size = 0;
	FILE *f;
	int r;

	snprintf(path, sizeof(path), "%s/cluster/errors", dir);
	f = fopen(path, "re");
	if (!f)
		return -errno;
	while (getline(&line, &size, f) > 0)
		add_line(errors, input_of(line));
	r = ferror(f) ? -EIO : 0;
	fclose(f);
	return r;
}

/* Succeeds if any mount answers: that of a killed daemon may still be listed. */
static int read_mounts(json_t *errors)
{
	_cleanup_mounts_ struct mounts m = { 0 };
	int r = mounts_read(&m, 0);

	if (r < 0)
		return r;
	r = -ENODEV;
	for (size_t i = 0; i < m.nr; i++) {
		bool is_repeated = false;
		int status;

		for (size_t k = 0; k < i; k++)
			is_repeated |= m.v[k].dev == m.v[i].dev && !strcmp(m.v[k].root, "/");
		if (is_repeated || !mounts_is_proc(m.v[i].type, m.v[i].source))
			continue;
		status = read_mount(m.v[i].dir, errors);
		if (r < 0)
			r = status;
	}
	return r;
}

static void print_lines(const json_t *errors)
{
	if (!json_array_size(errors))
		puts("No failed write to a control file is recorded for you on this node.");
	for (size_t i = 0; i < json_array_size(errors); i++) {
		const json_t *e = json_array_get(errors, i);
		char clock[UNITS_LEN];

		printf("%s %s: %s\n", units_date(field_integer(e, "time"), false, clock),
		       field_text(e, "file"), field_text(e, "reason"));
	}
}

static void explain(int r)
{
	if (r == -ENODEV)
		print_error("cfs errors: the cluster is not mounted on this machine\n");
	else if (r == -ENOENT)
		print_error(
			"cfs errors: the mount's daemon is of an earlier release, and records no "
			"reasons: see mount.fuse.cfs(8) for how to replace it\n");
	else
		print_error("cfs errors: cannot read proc/cluster/errors: %s\n", strerror(-r));
}

int cmd_errors(int argc, char **argv)
{
	bool json = false;
	const struct cli_option options[] = {
		{ "json", 'j', NULL, 0, "As JSON", .flag = &json },
		{ 0 },
	};
	json_auto_t *errors = json_array();
	int r;

	cli_parse(argc, argv, options, NULL,
		  "Shows why your writes to control files in /cluster/proc, such as goto, failed "
		  "on this node within the last hour.\vThe newest failure comes last.",
		  NULL);
	r = errors ? read_mounts(errors) : -ENOMEM;
	if (r < 0)
		explain(r);
	else if (json)
		cli_print_json_as(errors, JSON_INDENT(2));
	else
		print_lines(errors);
	return r < 0;
}
