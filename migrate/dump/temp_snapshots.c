/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/temp_snapshots.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <utlist.h>

#include "cluster/client/snapshot_keeper.h"
#include "cluster/config/config.h"
#include "cluster/config/junction.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/proc.h"
#include "common/worker.h"
#include "wire/snapshot.h"

/* The processes stand still for this long at most, and are then copied without a snapshot. */
enum { TAKE_MS = 12000 };

struct temp_snapshot {
	char fs[CONFIG_NAME_MAX];
	char name[256]; /* or the keeper's error message */
	int keeper; /* a socket; -1: there is no snapshot */
	struct temp_snapshot *next;
};

static int read_line(int fd, int timeout_ms, char *line, size_t size)
{
	size_t len = 0;
	char c;

	line[0] = 0;
	while (poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, timeout_ms) > 0 && read(fd, &c, 1) == 1) {
		if (c == '\n')
			return 0;
		if (len + 1 < size) {
			line[len++] = c;
			line[len] = 0;
		}
	}
	return -ESTALE;
}

/* Its thread owns it, because that can outlive the checkpoint during a failover. */
struct keeper {
	const char *state_dir;
	char fs[CONFIG_NAME_MAX];
	int sock;
};

static void *run_keeper(void *keeper)
{
	_cleanup_free_ struct keeper *k = keeper;

	snapshot_keeper_run(k->state_dir, k->fs, k->sock);
	close(k->sock);
	return NULL;
}

/* Returns the socket. */
static int start_keeper(const char *state_dir, const char fs[CONFIG_NAME_MAX])
{
	_cleanup_free_ struct keeper *k = malloc(sizeof(*k));
	pthread_t thread;
	int pair[2], r;

	if (!k || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return -errno;
	*k = (struct keeper){ state_dir, .sock = pair[1] };
	memcpy(k->fs, fs, sizeof(k->fs));
	r = worker_start_plain(run_keeper, k, &thread);
	if (r) {
		close(pair[0]);
		close(pair[1]);
		return r;
	}
	k = NULL;
	pthread_detach(thread);
	return pair[0];
}

static void take(struct temp_snapshot *s, const char *state_dir)
{
	_cleanup_close_ int keeper = start_keeper(state_dir, s->fs);
	int r = keeper < 0 ? keeper : read_line(keeper, TAKE_MS, s->name, sizeof(s->name));

	if (!r && snapshot_name_is_temporary(s->name))
		s->keeper = TAKE_FD(keeper);
	else
		log_warn("migrate",
			 "a checkpoint gets no snapshot of %s, so its processes stay paused "
			 "until their files are copied: %s",
			 s->fs, *s->name ? s->name : "its primary does not answer");
}

const struct temp_snapshot *temp_snapshot_take(struct temp_snapshot **list, const char *state_dir,
					       int fd)
{
	char fs[CONFIG_NAME_MAX] = "";
	struct temp_snapshot *s;

	if (fgetxattr(fd, JUNCTION_XATTR, fs, sizeof(fs) - 1) < 0)
		return NULL;
	LL_FOREACH(*list, s)
		if (!strcmp(s->fs, fs))
			return s->keeper < 0 ? NULL : s;
	s = calloc(1, sizeof(*s));
	if (!s)
		return NULL;
	memcpy(s->fs, fs, sizeof(fs));
	s->keeper = -1;
	LL_PREPEND(*list, s);
	take(s, state_dir);
	return s->keeper < 0 ? NULL : s;
}

int temp_snapshots_wait(const struct temp_snapshot *list)
{
	char line[2];

	for (const struct temp_snapshot *s = list; s; s = s->next)
		if (s->keeper >= 0 && (read_line(s->keeper, -1, line, sizeof(line)) || *line))
			return -ESTALE;
	return 0;
}

int temp_snapshot_open(const struct temp_snapshot *s, const char *path, bool is_dir,
		       const struct rights *rights)
{
	_cleanup_close_ int root = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC), found = -1;
	const char *name = is_dir ? strchr(path, 0) : strrchr(path, '/');
	_cleanup_free_ char *old = NULL;
	int fd;

	if (!name || asprintf(&old, "%.*s/" SNAPSHOT_TEMPORARY_DIR "%s%s", (int)(name - path), path,
			      s->name, name) < 0)
		return -ENOMEM;
	found = rights_find(rights, root, old, R_OK);
	if (found < 0)
		return found;
	fd = open(FD_PATH(found), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

void temp_snapshots_release(struct temp_snapshot **list)
{
	while (*list) {
		struct temp_snapshot *s = *list;

		*list = s->next;
		if (s->keeper >= 0)
			close(s->keeper);
		free(s);
	}
}
