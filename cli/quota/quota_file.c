/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/quota/quota_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/lib/mounted.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "cluster/config/inode32.h"
#include "common/escape.h"

/* ---- where things are ---- */

/* The directory with one for each filesystem. */
static int find_control(char ret_dir[PATH_MAX])
{
	int r = mounted_control(ret_dir);

	if (r < 0)
		fprintf(stderr, "cfs quota: the cluster's files are not mounted on this machine: mount -t fuse.cfs cfs /cluster\n");
	return r;
}

/* ---- waiting ---- */

enum { SILENT_S = 2 };

/* Without a server, calls on the mount wait until there is one; a child says so, since we cannot. */
static pid_t watch_begin(const char *fs, bool changes)
{
	pid_t parent = getpid(), pid = fork();

	if (pid)
		return pid;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	sleep(SILENT_S);
	if (getppid() == parent)
		dprintf(STDERR_FILENO, "cfs quota: waiting for the server of %s: see cfs status.%s\n", fs,
			changes ? " The change may still take effect after ^C." : "");
	_exit(0);
}

static void watch_end(pid_t pid)
{
	int err = errno;

	if (pid > 0 && kill(pid, SIGKILL) == 0)
		waitpid(pid, NULL, 0);
	errno = err;
}

/* ---- reading ---- */

static int name_trees(struct quota_lines *lines, const char *fs)
{
	char top[2 * PATH_MAX] = "", path[4 * PATH_MAX];

	for (size_t i = 0; i < lines->nr; i++) {
		struct quota_line *l = &lines->of[i];

		if (strcmp(l->type, "tree") || strcmp(l->fs, fs) || l->path || !strcmp(l->id, "default") || !strcmp(l->id, "-") ||
		    quota_is_hidden(l))
			continue;
		if (!*top && mounted_top(fs, top) < 0)
			snprintf(top, sizeof(top), "%s:", fs);
		snprintf(path, sizeof(path), "%s", l->id);
		unescape(path);
		if (asprintf(&l->path, strcmp(path, ".") ? "%s/%s" : "%s", top, path) < 0)
			return -ENOMEM;
	}
	return 0;
}

static uint64_t number(const char *word)
{
	return *word < '0' || *word > '9' ? UINT64_MAX : strtoull(word, NULL, 10); /* unlimited; - */
}

static int parse_line(const char *fs, char *text, struct quota_line *ret_line)
{
	static const char cluster[] = "cluster-";
	struct quota_line l = { 0 };
	char *words[10], *save = NULL;
	bool is_of_cluster;

	for (int i = 0; i < 10; i++) {
		words[i] = strtok_r(i ? NULL : text, " \n", &save);
		if (!words[i])
			return -EBADMSG;
	}
	is_of_cluster = !strncmp(words[0], cluster, strlen(cluster));
	l.is_pending = strtok_r(NULL, " \n", &save);
	snprintf(l.fs, sizeof(l.fs), "%s", is_of_cluster ? QUOTA_ALL_FS : fs);
	snprintf(l.type, sizeof(l.type), "%s", words[0] + (is_of_cluster ? strlen(cluster) : 0));
	l.bytes = (struct quota_sum){ number(words[2]), number(words[3]), number(words[6]), number(words[8]) };
	l.files = (struct quota_sum){ number(words[4]), number(words[5]), number(words[7]), number(words[9]) };
	l.id = strdup(words[1]);
	if (!l.id)
		return -ENOMEM;
	*ret_line = l;
	return 0;
}

static int add_line(struct quota_lines *lines, const char *fs, char *text)
{
	int r = ARRAY_RESERVE(lines->of, lines->nr + 1);

	if (!r)
		r = parse_line(fs, text, &lines->of[lines->nr]);
	lines->nr += !r;
	return r;
}

int quota_add(struct quota_lines *lines, const struct quota_line *l)
{
	char *id = ARRAY_RESERVE(lines->of, lines->nr + 1) < 0 ? NULL : strdup(l->id);

	if (!id)
		return -ENOMEM;
	lines->of[lines->nr] = *l;
	lines->of[lines->nr++].id = id;
	return 0;
}

int quota_add_unused(struct quota_lines *lines, const char *type, const char *id)
{
	for (size_t i = 0; i < lines->nr; i++) {
		const struct quota_line *all = &lines->of[i];
		struct quota_line l = *all;

		if (strcmp(all->id, "default") || strcmp(all->type, type) || !strcmp(id, "0") || quota_find(lines, all->fs, type, id) ||
		    !quota_has_limits(all))
			continue;
		l.bytes.grace_s = l.files.grace_s = UINT64_MAX;
		l.id = ARRAY_RESERVE(lines->of, lines->nr + 1) < 0 ? NULL : strdup(id);
		if (!l.id)
			return -ENOMEM;
		memmove(&lines->of[i + 1], &lines->of[i], (lines->nr++ - i) * sizeof(l));
		lines->of[i++] = l;
	}
	return 0;
}

static uint64_t limit(uint64_t own, uint64_t by_default)
{
	own = own ? own : by_default;
	return own == UINT64_MAX ? 0 : own;
}

static void add_defaults(struct quota_sum *s, const struct quota_sum *defaults)
{
	s->soft = limit(s->soft, defaults->soft);
	s->hard = limit(s->hard, defaults->hard);
}

/* Those of FS: what has no limits of its own gets those of all. They are last, as the largest number is. */
static void fill_in_defaults(struct quota_lines *lines, const char *fs)
{
	static const struct quota_line none;
	const struct quota_line *all = &none;

	for (size_t i = lines->nr; i-- > 0 && (!strcmp(lines->of[i].fs, fs) || quota_is_of_cluster(&lines->of[i]));) {
		struct quota_line *l = &lines->of[i];
		bool is_default = !strcmp(l->id, "default"), is_root = !strcmp(l->id, "0");

		if (quota_is_of_cluster(l))
			continue;
		if (strcmp(all->type, l->type))
			all = is_default ? l : &none;
		add_defaults(&l->bytes, is_default || is_root ? &none.bytes : &all->bytes);
		add_defaults(&l->files, is_default || is_root ? &none.files : &all->files);
	}
}

static void say_no_fs(const char *fs)
{
	print_error("cfs quota: there is no filesystem %s; cfs status shows the names\n", fs);
}

static int explain_reading(const char *fs, int r)
{
	if (r == -ENOENT)
		say_no_fs(fs);
	else
		print_error("cfs quota: cannot read the usage of filesystem %s: %s\n", fs,
			r == -EIO    ? "its server does not answer; see cfs status" :
			r == -EACCES ? "only root may run the check" :
			r == -EOPNOTSUPP ? "it is an external filesystem; use the tools of its source" :
				       strerror(-r));
	return r;
}

/* A shared filesystem has no quota of ours, which is an error only if it IS_NAMED. */
static int read_one(const char *control, const char *fs, bool is_named, struct quota_lines *lines)
{
	char path[2 * PATH_MAX];
	_cleanup_free_ char *text = NULL;
	size_t size = 0;
	pid_t watch;
	FILE *f;
	int r;

	snprintf(path, sizeof(path), "%s/%s/quota", control, fs);
	watch = watch_begin(fs, false);
	f = fopen(path, "re");
	r = f ? 0 : -errno;
	while (!r && getline(&text, &size, f) > 0) {
		if (sscanf(text, "counting %u", &lines->percent) == 1)
			lines->counting = true;
		else
			r = add_line(lines, fs, text);
	}
	if (!r && ferror(f))
		r = errno == EOPNOTSUPP ? -EOPNOTSUPP : -EIO;
	if (f)
		fclose(f);
	watch_end(watch);
	if (!r)
		fill_in_defaults(lines, fs);
	if (!r)
		r = name_trees(lines, fs);
	return r < 0 && (is_named || r != -EOPNOTSUPP) ? explain_reading(fs, r) : 0;
}

static int read_lines(const char *fs, bool needs_all, struct quota_lines *ret_lines)
{
	struct quota_lines lines = { 0 };
	char control[PATH_MAX];
	int r = find_control(control);
	_cleanup_dir_ DIR *d = r || fs ? NULL : opendir(control);

	if (!r && fs)
		r = read_one(control, fs, true, &lines);
	else if (!r && !d)
		r = -errno;
	DIR_FOREACH(d, e) {
		if (e->d_name[0] != '.')
			r = read_one(control, e->d_name, false, &lines);
		if (r == -EIO && !needs_all) {
			lines.is_partial = true;
			r = 0;
		}
		if (r)
			break;
	}
	if (r < 0)
		quota_lines_release(&lines);
	else
		*ret_lines = lines;
	return r;
}

int quota_read(const char *fs, struct quota_lines *ret_lines)
{
	return read_lines(fs, true, ret_lines);
}

int quota_read_answering(const char *fs, struct quota_lines *ret_lines)
{
	return read_lines(fs, false, ret_lines);
}

void quota_lines_release(struct quota_lines *l)
{
	while (l->nr) {
		free(l->of[--l->nr].id);
		free(l->of[l->nr].path);
	}
	free(l->of);
	*l = (struct quota_lines){ 0 };
}

int quota_read_check(const char *fs, char **ret_text)
{
	char control[PATH_MAX], path[2 * PATH_MAX];
	_cleanup_free_ char *text = NULL;
	size_t size = 0;
	ssize_t len;
	FILE *f;
	int r = find_control(control);

	if (r < 0)
		return r;
	snprintf(path, sizeof(path), "%s/%s/quota-check", control, fs);
	f = fopen(path, "re");
	/* An empty file leaves TEXT allocated, but not initialized. */
	len = f ? getdelim(&text, &size, '\0', f) : -1;
	r = !f || (len < 0 && ferror(f)) ? -errno : 0;
	if (f)
		fclose(f);
	if (r < 0)
		return explain_reading(fs, r);
	*ret_text = len > 0 ? TAKE_PTR(text) : strdup("");
	return *ret_text ? 0 : -ENOMEM;
}

const struct quota_line *quota_find(const struct quota_lines *l, const char *fs, const char *type, const char *id)
{
	for (size_t i = 0; i < l->nr; i++)
		if (!strcmp(l->of[i].fs, fs) && !strcmp(l->of[i].type, type) && !strcmp(l->of[i].id, id))
			return &l->of[i];
	return NULL;
}

/* ---- writing ---- */

int quota_write(const char *fs, const char *line)
{
	char control[PATH_MAX], path[2 * PATH_MAX];
	_cleanup_close_ int fd = -1;
	int r = find_control(control);
	pid_t watch;

	if (r < 0)
		return -ENODEV;
	snprintf(path, sizeof(path), "%s/%s/quota", control, fs);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0 && errno == ENOENT) {
		say_no_fs(fs);
		return -ENODEV;
	}
	watch = watch_begin(fs, true);
	r = fd < 0 || write(fd, line, strlen(line)) < 0 ? -errno : 0;
	watch_end(watch);
	return r;
}

/* As the file has paths: in /proc/mounts it is the same, but for what would mean something else. */
static void escape_path(const char *path, char *out)
{
	if (!strcmp(path, "default") || !strcmp(path, "-"))
		out = stpcpy(out, "./");
	escape(path, strlen(path), ESCAPE_WORD, out, ESCAPE_SIZE(strlen(path)));
}

int quota_locate(const char *dir, char ret_fs[CONFIG_NAME_MAX], char ret_path[4 * PATH_MAX])
{
	char real[PATH_MAX];
	const char *rest;
	int r;

	if (!realpath(dir, real)) {
		r = -errno;
		print_error("cfs quota: %s: %s\n", dir, strerror(-r));
		return r;
	}
	r = mounted_fs(real, ret_fs);
	if (r == 0)
		r = mounted_below_root(real, &rest);
	if (r == -EXDEV)
		print_error("cfs quota: %s is not in a filesystem of the cluster\n", dir);
	else if (r < 0)
		print_error("cfs quota: cannot find the root of the filesystem that contains %s: %s\n", dir, strerror(-r));
	else
		escape_path(*rest ? rest : ".", ret_path);
	return r;
}

/* With the mount option inode32, programs see another number. */
static bool is_top_of(const struct quota_line *l, const char *dir)
{
	const uint64_t ino = strtoull(l->id + 1, NULL, 10);
	char fs[CONFIG_NAME_MAX];
	struct stat st;

	if (stat(dir, &st) < 0 || ((st.st_ino & JUNCTION_INO_MAX) != ino && (inode32_widen(st.st_ino) & JUNCTION_INO_MAX) != ino))
		return false;
	return !mounted_fs(dir, fs) && !strcmp(fs, l->fs);
}

static void name_hidden(struct quota_line *l, const char *real)
{
	char dir[PATH_MAX], id[4 * PATH_MAX], *slash;
	const char *rest;

	snprintf(dir, sizeof(dir), "%s", real);
	while (!is_top_of(l, dir)) {
		slash = strrchr(dir, '/');
		if (slash == dir)
			return;
		*slash = '\0';
	}
	if (mounted_below_root(dir, &rest) < 0)
		return;
	escape_path(rest, id);
	free(l->id);
	l->id = strdup(id);
	l->path = strdup(dir);
	if (!l->id || !l->path)
		abort();
}

void quota_name_hidden(struct quota_lines *l, const char *dir)
{
	char real[PATH_MAX] = "";

	for (size_t i = 0; dir && i < l->nr; i++)
		if (quota_is_hidden(&l->of[i]) && (*real || realpath(dir, real)))
			name_hidden(&l->of[i], real);
		else if (quota_is_hidden(&l->of[i]))
			return;
}
