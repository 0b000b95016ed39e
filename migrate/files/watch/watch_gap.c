/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/watch/watch_gap.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/nsec.h"

enum { MISSED_MAX = 16384 }; /* as in a queue of the kernel */

/* The kernel grants no lease while there is a writer. A later one causes the signal. */
static bool is_closed(int dir, const char *name)
{
	_cleanup_close_ int fd = openat(dir, name, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);

	return fd >= 0 && !fcntl(fd, F_SETSIG, SIGURG) && !fcntl(fd, F_SETLEASE, F_RDLCK);
}

/* A file that was put back after a reboot is new too, but has its old time of modification. */
static void inspect(int dir, uint32_t mask, uint64_t from_ns, struct watch_missed *m)
{
	struct statx st;
	bool is_new;

	if (statx(dir, m->name, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT,
		  STATX_BASIC_STATS | STATX_BTIME, &st) ||
	    nsec_of_stamp(st.stx_mtime) <= from_ns || nsec_of_stamp(st.stx_ctime) <= from_ns)
		return;
	is_new = st.stx_mask & STATX_BTIME && nsec_of_stamp(st.stx_btime) > from_ns;
	m->at_ns = nsec_of_stamp(is_new ? st.stx_btime : st.stx_mtime);
	if (is_new)
		m->mask |= mask & IN_CREATE;
	if (S_ISREG(st.stx_mode) && (st.stx_size || !is_new))
		m->mask |= mask & IN_MODIFY;
	if (S_ISREG(st.stx_mode) && mask & IN_CLOSE_WRITE && is_closed(dir, m->name))
		m->mask |= IN_CLOSE_WRITE;
	if (S_ISDIR(st.stx_mode) && m->mask)
		m->mask |= IN_ISDIR;
}

static int by_time(const void *a, const void *b)
{
	const struct watch_missed *x = a, *y = b;

	return (x->at_ns > y->at_ns) - (x->at_ns < y->at_ns) ?: strverscmp(x->name, y->name);
}

int watch_gap_read(struct watch_gap *gap, int dir, uint32_t mask, uint64_t from_ns)
{
	_cleanup_dir_ DIR *d = dir_from_fd(openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));

	DIR_FOREACH(d, e) {
		struct watch_missed m = { 0 };

		snprintf(m.name, sizeof(m.name), "%s", e->d_name);
		inspect(dir, mask, from_ns, &m);
		if (m.mask && gap->nr < MISSED_MAX && ARRAY_ADD(gap->v, gap->nr, m))
			return -ENOMEM;
	}
	if (gap->nr)
		qsort(gap->v, gap->nr, sizeof(*gap->v), by_time);
	return 0;
}
