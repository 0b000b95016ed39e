/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/unix/daemon/unix_named.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/files/homefs/data_dirs.h"
#include "migrate/move/source_state.h"
#include "migrate/process/held.h"
#include "migrate/process/unix_diag.h"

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
		struct unix_server server;
		const char *name = server.name;
		struct held own;

		if (!unix_server_parse(f.line, &server))
			continue;
		name += strncmp(name, "/var/run/", 9) ? 0 : strlen("/var");
		if ((name[0] == '@' || !strncmp(name, "/run/", 5)) && !is_of_system(s, name) &&
		    len && is_named(text, len, name) &&
		    !unix_server_find(&server, &s->tree, &own) &&
		    (name[0] == '@' || !is_in_data_dir(name)))
			source_warn(
				s,
				"a new connection to %s will not reach the socket on %s, as one "
				"in /tmp or /run/user would",
				name, service_node_name(s->svc, s->svc->conf.node_id));
	}
}
