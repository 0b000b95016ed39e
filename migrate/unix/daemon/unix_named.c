/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/unix/daemon/unix_named.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/files/homefs/data_dirs.h"
#include "migrate/move/source_state.h"

enum { TEXT_MAX = 256 << 10 };

/* Every node has its own of these. */
static bool is_of_system(const struct source *s, const char *name)
{
	static const char *const dirs[] = { "/run/systemd/", "/run/dbus/",
					    "@/org/freedesktop/systemd1/" };

	for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++)
		if (!strncmp(name, dirs[i], strlen(dirs[i])))
			return true;
	return !strncmp(name, s->svc->conf.run_dir, strlen(s->svc->conf.run_dir));
}

/* An abstract name follows '@', as in ss(8), '=' as for D-Bus, or ':' as for socat(1). */
static bool is_named(const char *text, size_t len, const char *name)
{
	const char *end = text + len, *word = name + (name[0] == '@');
	const size_t n = strlen(word);

	for (const char *p = text + 1; n && p < end && (p = memmem(p, (size_t)(end - p), word, n));
	     p++)
		if ((word == name || (p[-1] && strchr("@=:", p[-1]))) && strchr(" ,;'\"\n)", p[n]))
			return true;
	return false;
}

static bool is_in_data_dir(const char *path)
{
	_cleanup_close_ int root = open("/", O_PATH | O_CLOEXEC);
	_cleanup_mounts_ struct mounts m = { 0 };
	struct data_dirs dirs = { 0 };

	mounts_read(&m, 0);
	data_dirs_scan(&dirs, root, &m);
	return data_dirs_contain(&dirs, path + 1);
}

static bool is_held(const struct tree *tree, const char *inode)
{
	char wanted[48], link[48];

	snprintf(wanted, sizeof(wanted), "socket:[%s]", inode);
	for (size_t i = 0; i < tree->nr; i++) {
		_cleanup_dir_ DIR *dir = opendir(PROC_PATH("%d/fd", tree->procs[i].pid));

		DIR_FOREACH_NUMBER(dir, fd)
			if (text_file_read_link(PROC_PATH("%d/fd/%d", tree->procs[i].pid, fd), link,
						sizeof(link)) &&
			    !strcmp(link, wanted))
				return true;
	}
	return false;
}

/* TEXT has TEXT_MAX bytes, and gets a NUL at both ends. Returns the length without the last. */
static size_t read_names(const struct tree *tree, char *text)
{
	size_t len = 1;

	text[0] = text[1] = 0;
	for (size_t i = 0; i < tree->nr && len < TEXT_MAX - 1; i++) {
		const pid_t pid = tree->procs[i].pid;

		len += text_file_read(PROC_PATH("%d/cmdline", pid), text + len, TEXT_MAX - len);
		len += text_file_read(PROC_PATH("%d/environ", pid), text + len, TEXT_MAX - len);
	}
	return len;
}

void unix_named_check(struct source *s)
{
	_cleanup_free_ char *text = malloc(TEXT_MAX);
	const size_t len = text ? read_names(&s->tree, text) : 0;

	TEXT_FILE_FOREACH("/proc/net/unix", '\n', f) {
		char flags[16], type[8], inode[24], bound[112];
		const char *name = bound;

		/* Only listeners have flags. Type 2 is for datagrams. */
		if (sscanf(f.line, "%*s %*s %*s %15s %7s %*s %23s %111s", flags, type, inode,
			   bound) != 4 ||
		    (!strchr(flags, '1') && !strchr(type, '2')))
			continue;
		name += strncmp(name, "/var/run/", 9) ? 0 : strlen("/var");
		if ((name[0] == '@' || !strncmp(name, "/run/", 5)) && !is_of_system(s, name) &&
		    len && is_named(text, len, name) && !is_held(&s->tree, inode) &&
		    (name[0] == '@' || !is_in_data_dir(name)))
			source_warn(
				s,
				"a new connection to %s will not reach the socket on %s, as one "
				"in /tmp or /run/user would",
				name, service_node_name(s->svc, s->svc->conf.node_id));
	}
}
