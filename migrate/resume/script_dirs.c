/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/script_dirs.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "common/escape.h"
#include "common/file.h"
#include "common/process/spawn.h"
#include "common/text_file.h"

/* Entries of the form VARIABLE=DIRECTORY, each ending in NUL. */
#define LIST_NAME "cfs-dirs"

static bool is_made_by_script(const char *value, uint64_t began_ns, char ret_path[PATH_MAX])
{
	struct private_version v;

	return began_ns && value && *value == '/' && realpath(value, ret_path) &&
	       !job_file_stat(ret_path, &v) && S_ISDIR(v.f.mode) && v.f.uid == geteuid() &&
	       v.f.btime >= began_ns;
}

int script_dirs_note(const struct resume_dir *d, uint64_t began_ns)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer list = { 0 };
	char path[PATH_MAX];

	for (char **variable = environ; *variable; variable++) {
		const char *value = strchr(*variable, '=');

		if (!value || !is_made_by_script(++value, began_ns, path))
			continue;
		wire_put_bytes(&list, *variable, (size_t)(value - *variable));
		wire_put_bytes(&list, path, strlen(path) + 1);
	}
	unlinkat(d->fd, LIST_NAME, 0);
	return list.len ? file_replace(d->path, LIST_NAME, list.buf, list.len, 0600) : list.err;
}

/* Returns the job's directory of an entry, if its variable now names another one. */
static const char *find_change(char *entry, uint64_t began_ns, char ret_new[PATH_MAX])
{
	char *old = entry;
	const char *variable = strsep(&old, "=");

	if (!old || !is_made_by_script(getenv(variable), began_ns, ret_new))
		return NULL;
	return path_is_within(old, ret_new) || path_is_within(ret_new, old) ? NULL : old;
}

bool script_dirs_provide(const struct resume_dir *d, uint64_t began_ns)
{
	char new[PATH_MAX];

	TEXT_FILE_FOREACH(PATH_JOIN(d->path, LIST_NAME), 0, list) {
		const char *old = find_change(list.line, began_ns, new);
		int status;
		pid_t cp;

		if (!old || !access(old, F_OK))
			continue;
		file_make_parents(old, 0777);
		cp = spawn_without_loop("/bin/cp", (const char *[]){ "cp", "-aT", new, old, NULL },
					STDERR_FILENO, false);
		if (cp < 0 || waitpid(cp, &status, 0) < 0 || status) {
			print_error("cfs run: cannot copy %s to %s, which the job knows as $%s: "
				    "give that variable the same value in each run\n",
				    new, old, list.line);
			return false;
		}
	}
	return true;
}

/* Repeats at the path TO what the job has done to F. */
static int deliver_file(struct job_file *f, const char *to)
{
	const uint32_t flags = f->flags | f->news;
	struct stat st;

	f->flags = f->news = 0; /* Another variable may cover it too. */
	if (lstat(f->path, &st)) {
		if (flags & REPORT_REMOVED)
			remove(to);
		return 0;
	}
	if (!(flags & FILE_OWN))
		return 0;
	file_make_parents(to, 0777);
	if (S_ISDIR(st.st_mode))
		return mkdir(to, st.st_mode & 07777) && errno != EEXIST ? -errno : 0;
	return rename(f->path, to) ? -errno : 0;
}

static int deliver_dir(const struct file_table *files, const char *old, const char *new)
{
	const size_t len = strlen(old);

	FILE_TABLE_FOREACH(files, f) {
		const int r = path_is_within(f->path, old) && f->path[len] ?
				      deliver_file(f, PATH_JOIN(new, f->path + len + 1)) :
				      0;

		if (r)
			return r;
	}
	return 0;
}

/* The files of all runs, each directory after its contents. */
static int list_files(struct file_watch *w, struct file_table *ret_files)
{
	const char *checkpoint = resume_dir_checkpoint(w->dir);
	const int r = checkpoint ? file_table_load(ret_files, PATH_JOIN(w->dir->path, checkpoint),
						   FILE_LIST) :
				   0;

	file_watch_complete(w);
	FILE_TABLE_FOREACH(&w->used, f) {
		struct job_file *row = file_table_add(ret_files, f->path);

		if (!row)
			return -ENOMEM;
		row->news = f->news;
	}
	file_table_sort(ret_files, true);
	return r ?: w->error;
}

bool script_dirs_deliver(struct file_watch *w, uint64_t began_ns)
{
	_cleanup_file_table_ struct file_table files = { 0 };
	char new[PATH_MAX];

	TEXT_FILE_FOREACH(PATH_JOIN(w->dir->path, LIST_NAME), 0, list) {
		const char *old = find_change(list.line, began_ns, new);
		int r;

		if (!old)
			continue;
		r = files.files ? 0 : list_files(w, &files);
		r = r ?: deliver_dir(&files, old, new);
		if (r) {
			print_error("cfs run: cannot move the job's files from %s to %s, which the "
				    "script knows as $%s (%s): take them from there\n",
				    old, new, list.line, strerror(-r));
			return false;
		}
	}
	return true;
}
