/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/quota/quota_show.h"

#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/lib/units.h"
#include "common/encoding/utf8.h"
#include "common/escape.h"

enum { NAME_LEN = 4 * 3 * PATH_MAX }; /* a mount point, a filesystem and a tree, all escaped */

static const char *name_of(const struct quota_line *l)
{
	const struct passwd *pw;
	const struct group *gr;

	if (l->path)
		return l->path;
	if (quota_is_hidden(l))
		return "(hidden)";
	if (l->id[0] < '0' || l->id[0] > '9')
		return l->id;
	if (!strcmp(l->type, "user") && (pw = getpwuid((uid_t)strtoul(l->id, NULL, 10))))
		return pw->pw_name;
	if (!strcmp(l->type, "group") && (gr = getgrgid((gid_t)strtoul(l->id, NULL, 10))))
		return gr->gr_name;
	return l->id;
}

/* "user alice": names instead of numbers. */
static const char *quota_who(const struct quota_line *l, char *buf, size_t size)
{
	char name[NAME_LEN];

	if (!strcmp(l->id, "-"))
		snprintf(buf, size, "%s (removed)", l->type);
	else
		snprintf(buf, size, "%s %s", l->type, escape_name(name_of(l), name, sizeof(name)));
	return buf;
}

/* ---- order ---- */

static double part(const struct quota_sum *s)
{
	uint64_t limit = s->hard && (!s->soft || s->hard < s->soft) ? s->hard : s->soft;

	return limit ? (double)s->used / (double)limit : 0;
}

static double fullness(const struct quota_line *l)
{
	double bytes = part(&l->bytes), files = part(&l->files);

	return bytes > files ? bytes : files;
}

static int compare(const void *a, const void *b)
{
	const struct quota_line *x = a, *y = b;
	double p = fullness(x), q = fullness(y);

	if (strcmp(x->fs, y->fs))
		return strcmp(x->fs, y->fs);
	if (p != q)
		return p < q ? 1 : -1;
	return (x->bytes.used < y->bytes.used) - (x->bytes.used > y->bytes.used);
}

void quota_sort(struct quota_lines *l)
{
	if (l->nr)
		qsort(l->of, l->nr, sizeof(*l->of), compare);
}

/* ---- a table ---- */

typedef const char *(*unit_fn)(uint64_t n, char buf[UNITS_LEN]);

static void print_limit(uint64_t n, unit_fn unit)
{
	char buf[UNITS_LEN];

	printf(" %9s", n ? unit(n, buf) : "-");
}

static void print_used(const struct quota_sum *s, unit_fn unit)
{
	char buf[UNITS_LEN];

	printf(" %9s", unit(s->used, buf));
}

static void print_limits(const struct quota_sum *s, unit_fn unit)
{
	char buf[UNITS_LEN];

	print_limit(s->soft, unit);
	print_limit(s->hard, unit);
	printf(" %6s", s->grace_s == UINT64_MAX ? "-" : s->grace_s ? units_time(s->grace_s, buf) : "over");
}

static bool is_full(const struct quota_sum *s)
{
	return (s->hard && s->used >= s->hard) || !s->grace_s;
}

static void print_line(const struct quota_line *l, int width, bool file_limits)
{
	bool is_default = !strcmp(l->id, "default");
	char who[PATH_MAX * 4 + 16];
	struct quota_sum bytes = l->bytes, files = l->files;

	/* Of the defaults it is how long a grace is. */
	if (is_default && !bytes.soft)
		bytes.grace_s = UINT64_MAX;
	if (is_default && !files.soft)
		files.grace_s = UINT64_MAX;
	printf("%-*s", width, quota_who(l, who, sizeof(who)));
	print_used(&bytes, units_size);
	print_limits(&bytes, units_size);
	print_used(&files, units_count);
	if (file_limits)
		print_limits(&files, units_count);
	printf("%s%s\n", !is_default && (is_full(&bytes) || is_full(&files)) ? "  FULL" : "", l->is_pending ? "  NOT YET IN FORCE" : "");
}

void quota_show_table(const struct quota_lines *l)
{
	char who[PATH_MAX * 4 + 16];
	const char *fs = l->nr ? l->of[0].fs : "";
	bool several = false, file_limits = false;
	int width = 16;

	for (size_t i = 0; i < l->nr; i++) {
		int n = (int)strlen(quota_who(&l->of[i], who, sizeof(who)));

		width = n > width && n <= 40 ? n : width;
		several |= strcmp(fs, l->of[i].fs) != 0;
		file_limits |= l->of[i].files.soft || l->of[i].files.hard;
	}
	printf("%-*s %9s %9s %9s %6s %9s", width, "", "USED", "SOFT", "HARD", "GRACE", "FILES");
	if (file_limits)
		printf(" %9s %9s %6s", "SOFT", "HARD", "GRACE");
	puts("");
	for (size_t i = 0; i < l->nr; i++) {
		bool is_first = !i || strcmp(l->of[i].fs, l->of[i - 1].fs);

		if (is_first && quota_is_of_cluster(&l->of[i]))
			puts("whole cluster:");
		else if (is_first && several)
			printf("filesystem %s:\n", l->of[i].fs);
		print_line(&l->of[i], width, file_limits);
	}
	/* An older server says 100 while it counts a tree. */
	if (l->counting)
		printf("\nStill counting the existing files (at least %u %% done): sums are incomplete.\n",
		       l->percent < 100 ? l->percent : 0);
}

/* ---- JSON ---- */

static json_t *pack_limit(uint64_t n)
{
	return n ? json_integer((json_int_t)n) : json_null();
}

static json_t *pack_sum(const struct quota_sum *s)
{
	return json_pack("{s:I, s:o, s:o, s:o}", "used", (json_int_t)s->used, "soft", pack_limit(s->soft), "hard", pack_limit(s->hard),
			 "grace_s", s->grace_s == UINT64_MAX ? json_null() : json_integer((json_int_t)s->grace_s));
}

void quota_show_json(const struct quota_lines *l)
{
	json_t *all = json_array();

	for (size_t i = 0; i < l->nr; i++) {
		const struct quota_line *q = &l->of[i];
		char buf[NAME_LEN];
		const char *raw = name_of(q);
		json_t *name = json_string(utf8_is_valid(raw, strlen(raw)) ? raw : escape_name(raw, buf, sizeof(buf)));

		json_array_append_new(all, json_pack("{s:s?, s:s, s:s, s:o, s:o, s:o}", "filesystem", quota_is_of_cluster(q) ? NULL : q->fs,
						     "type", q->type, "id",
						     q->path ? json_string_value(name) : q->id, "name", name, "bytes", pack_sum(&q->bytes), "files",
						     pack_sum(&q->files)));
	}
	cli_print_json(all);
}

void quota_show_wrong_json(const char *fs, const char *text)
{
	json_t *all = json_array();
	long long noted[2], found[2];
	char type[8], id[16];
	int len;

	for (; sscanf(text, "%7s %15s %lld %lld %lld %lld%n", type, id, &noted[0], &noted[1], &found[0], &found[1], &len) == 6; text += len)
		json_array_append_new(all, json_pack("{s:s, s:s, s:s, s:{s:I, s:I}, s:{s:I, s:I}}", "filesystem", fs, "type", type, "id", id,
						     "noted", "bytes", (json_int_t)noted[0], "files", (json_int_t)noted[1],
						     "found", "bytes", (json_int_t)found[0], "files", (json_int_t)found[1]));
	cli_print_json(all);
}
