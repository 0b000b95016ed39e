/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/atime_flags.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/mounts.h"

struct atime_flags {
	struct mount *m;
	int fd;
	uv_poll_t poll;
};

/* A mount that was detached or moved keeps its last flags. */
static void read_flags(struct mount *m)
{
	_cleanup_mounts_ struct mounts all = { 0 };
	const struct mounts_entry *e = mounts_read(&all, 0) < 0 ? NULL :
								  mounts_at(&all, m->conf.dir);

	if (!e || !mounts_is_files(e->type, e->source))
		return;
	m->conf.relatime = !mounts_has_option(e->flags, "noatime") &&
			   !mounts_has_option(e->flags, "ro");
	m->conf.diratime = !mounts_has_option(e->flags, "nodiratime");
}

static void on_change(uv_poll_t *poll, int status, int events)
{
	(void)status;
	(void)events;
	read_flags(((struct atime_flags *)poll->data)->m);
}

int atime_flags_new(struct mount *m, struct atime_flags **ret_flags)
{
	struct atime_flags *f = malloc(sizeof(*f));
	int r;

	if (!f)
		return -ENOMEM;
	*f = (struct atime_flags){ .m = m,
				   .fd = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC) };
	r = f->fd < 0 ? -errno : uv_poll_init(m->loop, &f->poll, f->fd);
	if (r < 0) {
		if (f->fd >= 0)
			close(f->fd);
		free(f);
		return r;
	}
	f->poll.data = f;
	uv_poll_start(&f->poll, UV_PRIORITIZED, on_change);
	read_flags(m);
	*ret_flags = f;
	return 0;
}

static void on_closed(uv_handle_t *h)
{
	struct atime_flags *f = h->data;

	close(f->fd);
	free(f);
}

void atime_flags_free(struct atime_flags *f)
{
	if (f)
		uv_close((uv_handle_t *)&f->poll, on_closed);
}
