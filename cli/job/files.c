/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/job/files.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "cli/job/options.h"
#include "cli/lib/job_state.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/text_file.h"

#define TIMER ".timer"
#define JOB_SUFFIXES ".job .service .container"
/* Such files change what the units beside them mean. */
#define OTHER_SUFFIXES ".d .socket .path .mount .volume .network .pod .kube .image .build"

/* With its dot; "" if it has none. */
static const char *suffix_of(const char *path)
{
	return strrchr(basename(path), '.') ?: path + strlen(path);
}

/* ---- which files ---- */

static void add_path(struct job_files *f, const char *path)
{
	char *copy = strdup(path);

	if (!copy || ARRAY_ADD(f->paths, f->nr_paths, copy))
		abort();
}

static bool add_entry(struct job_files *f, const char *dir, const char *name)
{
	const char *path = PATH_JOIN(dir, name);

	if (*name == '.')
		return true;
	if (job_names_have(JOB_SUFFIXES " " TIMER, suffix_of(name)))
		add_path(f, path);
	if (!job_names_have(OTHER_SUFFIXES, suffix_of(name)))
		return true;
	print_error("cfs job: %s: CFS does not read systemd's %s: put its settings into the job's "
		    "file, and remove it\n",
		    path, suffix_of(name));
	return false;
}

/* With --prune, an empty one would remove all jobs. */
static bool add_directory(struct job_files *f, const char *dir)
{
	const size_t nr_before = f->nr_paths;
	struct dirent **entries;
	const int nr = scandir(dir, &entries, NULL, alphasort);
	bool is_good = true;

	if (nr < 0) {
		print_error("cfs job: %s: cannot read it: %s\n", dir, strerror(errno));
		return false;
	}
	for (int i = 0; i < nr; i++) {
		is_good &= add_entry(f, dir, entries[i]->d_name);
		free(entries[i]);
	}
	free((void *)entries);
	if (is_good && f->nr_paths == nr_before)
		print_error("cfs job: %s has no unit file: their names end in .job, .service or "
			    ".container\n",
			    dir);
	return is_good && f->nr_paths > nr_before;
}

/* The file among F's that has the name of PATH, with one of SUFFIXES. */
static const char *find_sibling(const struct job_files *f, const char *path, const char *suffixes)
{
	const size_t len = (size_t)(suffix_of(path) - path);

	for (size_t i = 0; i < f->nr_paths; i++)
		if (!strncmp(f->paths[i], path, len) && job_names_have(suffixes, f->paths[i] + len))
			return f->paths[i];
	return NULL;
}

/* ---- one job ---- */

static void print_mistake(void *file, const struct unit_error *error)
{
	job_print_error(file, error);
}

static bool read_lines(const char *file, struct unit *u)
{
	static char text[UNIT_FILE_MAX + 1];
	const bool is_stdin = !strcmp(file, "-");
	FILE *in = is_stdin ? stdin : fopen(file, "re");
	const size_t len = in ? fread(text, 1, sizeof(text), in) : 0;
	const int cause = !in || ferror(in) ? errno : 0;
	struct unit_error error;

	if (in && !is_stdin)
		fclose(in);
	if (cause)
		unit_fail(u, UNIT_KEYS, &error, "cannot read it: %s", strerror(cause));
	else if (len > UNIT_FILE_MAX)
		unit_fail(u, UNIT_KEYS, &error, "it is larger than %d KiB, so it is no unit file",
			  UNIT_FILE_MAX >> 10);
	else
		return unit_parse_lines(u, text_of(text, len), print_mistake,
					(void *)(uintptr_t)file);
	job_print_error(file, &error);
	return false;
}

static bool read_timer(const char *file, struct unit *u)
{
	if (!read_lines(file, u))
		return false;
	memset(u->lines, 0, sizeof(u->lines));
	if (unit_text(u, UNIT_CALENDAR) || unit_text(u, UNIT_EVERY))
		return true;
	print_error("cfs job: %s: it has no schedule: give OnCalendar or OnUnitActiveSec\n", file);
	return false;
}

/* The name of the file without its directory and its suffix, as with systemd. */
static bool name_after_file(const char *file, struct unit *u)
{
	const char *base = basename(file);
	_cleanup_free_ char *name = strndup(base, (size_t)(suffix_of(file) - base));
	struct unit_error error;

	if (name && *name && unit_set(u, UNIT_NAME, name, &error))
		return true;
	print_error("cfs job: %s: the job has no name: write Name=NAME in [Cluster]\n", file);
	return false;
}

static bool read_job(struct job_files *f, const char *file)
{
	const char *timer = find_sibling(f, file, TIMER);
	struct declaration d = { .owner = geteuid(), .file = file };
	const bool is_good = (!timer || timer == file || read_timer(timer, &d.unit)) &&
			     read_lines(file, &d.unit) &&
			     unit_check_all(&d.unit, print_mistake, (void *)(uintptr_t)file) &&
			     (unit_text(&d.unit, UNIT_NAME) || name_after_file(file, &d.unit));

	if (ARRAY_ADD(f->v, f->nr, d))
		abort();
	return is_good;
}

bool job_files_read(struct job_files *f, const char *const *words, size_t nr_words)
{
	bool is_good = true;
	struct stat st;

	for (size_t i = 0; i < nr_words; i++)
		if (strcmp(words[i], "-") != 0 && !stat(words[i], &st) && S_ISDIR(st.st_mode))
			is_good &= add_directory(f, words[i]);
		else
			add_path(f, words[i]);
	for (size_t i = 0; i < f->nr_paths; i++)
		if (strcmp(suffix_of(f->paths[i]), TIMER) != 0 ||
		    !find_sibling(f, f->paths[i], JOB_SUFFIXES))
			is_good &= read_job(f, f->paths[i]);
	return is_good;
}

bool job_files_read_replacement(const struct config_job *job, struct declaration *d)
{
	struct unit *u = &d->unit;
	struct unit_error error;
	char owner[JOB_USER_MAX];

	d->file = "-";
	d->renews_image = false;
	if (!read_lines(d->file, u) ||
	    !unit_check_all(u, print_mistake, (void *)(uintptr_t)d->file))
		return false;
	if (strcmp(unit_text(u, UNIT_NAME) ?: job->name, job->name) != 0) {
		print_error(
			"cfs job: a job cannot be renamed: keep Name=%s, or declare another job\n",
			job->name);
		return false;
	}
	/* cfs job show adds this line, which would count as a change and restart the job. */
	if (job->owner != geteuid() &&
	    !strcmp(unit_text(u, UNIT_USER) ?: "", job_user_name(job->owner, owner)))
		unit_set(u, UNIT_USER, "", &error);
	return true;
}

void job_files_release(struct job_files *f)
{
	for (size_t i = 0; i < f->nr; i++)
		unit_release(&f->v[i].unit);
	for (size_t i = 0; i < f->nr_paths; i++)
		free(f->paths[i]);
	free(f->v);
	free((void *)f->paths);
}
