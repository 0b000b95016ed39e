/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/identity/boot_needs.h"

#include <errno.h>
#include <glob.h>
#include <mntent.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/mounts.h"
#include "common/text_file.h"

struct search {
	char state_dir[PATH_MAX];
	bool has_node;
	struct mounts mounts;
	struct missing_disk *found;
};

/* As realpath(3), but the end of PATH need not exist, also behind a symbolic link. */
static void resolve(const char *path, char ret_path[PATH_MAX])
{
	char head[PATH_MAX], tail[PATH_MAX] = "", buf[PATH_MAX];

	snprintf(head, sizeof(head), "%s", path);
	for (int steps = 0; steps < 256 && !realpath(*head ? head : "/", ret_path); steps++) {
		char *slash = strrchr(head, '/');
		const ssize_t len = readlink(head, buf, sizeof(buf) - 1);

		snprintf(ret_path, PATH_MAX, "%s", path);
		if (!slash)
			return;
		if (len > 0) {
			char *const at = *buf == '/' ? head : slash + 1;

			snprintf(at, (size_t)(head + sizeof(head) - at), "%.*s", (int)len, buf);
			continue;
		}
		if (slash[1] && snprintf(buf, sizeof(buf), "%s%s", slash, tail) < PATH_MAX)
			memcpy(tail, buf, sizeof(tail));
		*slash = 0;
	}
	if (*tail && !strcmp(ret_path, "/"))
		*ret_path = 0;
	strncat(ret_path, tail, PATH_MAX - 1 - strlen(ret_path));
}

/*
 * A state that is there outranks a line for a directory above, which a container may have
 * inherited. Below the mount point of its own disk, it is an old copy.
 */
static bool is_needed(const struct search *s, const char *dir, bool is_automatic)
{
	if (!strcmp(dir, s->state_dir))
		return !s->has_node || is_automatic;
	return path_is_within(dir, s->state_dir) ||
	       (!s->has_node && strcmp(dir, "/") != 0 && path_is_within(s->state_dir, dir));
}

static bool is_missing(const struct search *s, const char *file, const char *where,
		       bool is_automatic)
{
	struct missing_disk *d = s->found;

	if (*where != '/')
		return false;
	resolve(where, d->mount_point);
	if (!is_needed(s, d->mount_point, is_automatic) || mounts_at(&s->mounts, d->mount_point))
		return false;
	d->is_automatic = is_automatic;
	format_line(d->text, sizeof(d->text), "%s lists a disk for %s, which is not mounted", file,
		    d->mount_point);
	return true;
}

static bool search_fstab(const struct search *s, const char *path)
{
	FILE *f = setmntent(path, "re");
	char line[2 * PATH_MAX];
	struct mntent e;
	bool found = false;

	while (f && !found && getmntent_r(f, &e, line, sizeof(line)))
		found = is_missing(s, path, e.mnt_dir, !hasmntopt(&e, MNTOPT_NOAUTO));
	if (f)
		endmntent(f);
	return found;
}

static bool search_unit(const struct search *s, const char *path)
{
	TEXT_FILE_FOREACH(path, '\n', f)
		if (!strncmp(f.line, "Where=", 6) && is_missing(s, path, f.line + 6, false))
			return true;
	return false;
}

static bool search_units(const struct search *s, const char *etc)
{
	bool found = false;
	glob_t units;

	if (glob(PATH_JOIN(etc, "systemd/system/*.mount"), 0, NULL, &units))
		return false;
	for (size_t i = 0; i < units.gl_pathc && !found; i++)
		found = search_unit(s, units.gl_pathv[i]);
	globfree(&units);
	return found;
}

static bool is_dangling(const struct search *s, const char *state_dir)
{
	struct missing_disk *d = s->found;

	if (readlink(state_dir, &(char){ 0 }, 1) < 0 || !access(state_dir, F_OK) || errno != ENOENT)
		return false;
	memcpy(d->mount_point, s->state_dir, sizeof(d->mount_point));
	d->is_automatic = false;
	format_line(d->text, sizeof(d->text), "%s is a link to %s, which does not exist", state_dir,
		    s->state_dir);
	return true;
}

bool boot_lacks_disk_of(const char *etc, const char *state_dir, struct missing_disk *ret_disk)
{
	struct search s = { .found = ret_disk };
	bool found;

	s.has_node = !access(PATH_JOIN(state_dir, "node"), F_OK) || errno != ENOENT;
	resolve(state_dir, s.state_dir);
	found = !mounts_read(&s.mounts, 0) &&
		(search_fstab(&s, PATH_JOIN(etc, "fstab")) || search_units(&s, etc));
	mounts_release(&s.mounts);
	return found || is_dangling(&s, state_dir);
}

bool boot_lacks_disk(const char *state_dir, struct missing_disk *ret_disk)
{
	return boot_lacks_disk_of("/etc", state_dir, ret_disk);
}

bool boot_lacks_address(const char *host)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST };
	_cleanup_close_ int fd = -1;
	struct addrinfo *ai;
	bool lacks;

	if (getaddrinfo(host, NULL, &hints, &ai))
		return false;
	fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	lacks = fd >= 0 && bind(fd, ai->ai_addr, ai->ai_addrlen) < 0 && errno == EADDRNOTAVAIL;
	freeaddrinfo(ai);
	return lacks;
}
