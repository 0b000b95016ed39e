/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/daemon/epoll_files.h"

#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/sysmacros.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/dump/image_edit.h"
#include "migrate/files/daemon/dirs.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/images.pb-c.h"
#include "migrate/move/source_state.h"

#define KERNEL_MINOR_BITS 20

struct search {
	const struct tree *tree;
	struct reasons *reasons;
	uint64_t homefs;
	bool has_found;
};

static int take_if_same(void *ctx, const struct held *fd)
{
	struct held *file = ctx;

	if (fd->dev != file->dev || fd->ino != file->ino)
		return false;
	*file = *fd;
	return true;
}

/* DEV is in the kernel's format. Any process may hold the file, under any number. */
static bool find_local_file(const struct search *c, uint32_t dev, uint64_t ino, struct held *ret)
{
	if (dev != (major(c->homefs) << KERNEL_MINOR_BITS | minor(c->homefs)))
		return false;
	*ret = (struct held){ .dev = c->homefs, .ino = ino };
	for (size_t i = 0; i < c->tree->nr; i++)
		if (held_fds_cached(c->tree->procs[i].pid, take_if_same, ret))
			break;
	return S_ISREG(ret->mode);
}

/*
 * An edge-triggered entry reports one event. A runtime that registers for everything waits only
 * after EAGAIN, which a file never gives, and may leave that event unread for ever.
 */
static bool is_spent(const struct held *epoll, uint32_t events)
{
	const uint32_t everything = EPOLLIN | EPOLLOUT | EPOLLRDHUP;
	_cleanup_close_ int fd = held_dup(epoll);

	if (!(events & EPOLLET) || events & EPOLLONESHOT || fd < 0)
		return false;
	return (events & everything) == everything ||
	       !poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 0);
}

static int check_set(void *ctx, const struct held *fd)
{
	struct search *c = ctx;

	if (strcmp(fd->link, "anon_inode:[eventpoll]") != 0)
		return 0;
	TEXT_FILE_FOREACH(PROC_PATH("%d/fdinfo/%d", fd->pid, fd->fd), '\n', f) {
		uint32_t events, dev;
		struct held file;
		uint64_t ino;

		if (sscanf(f.line, "tfd: %*d events: %x data: %*s pos:%*s ino:%" SCNx64 " sdev:%x",
			   &events, &ino, &dev) != 3 ||
		    !find_local_file(c, dev, ino, &file))
			continue;
		c->has_found = true;
		if (!is_spent(fd, events))
			reasons_add(c->reasons,
				    "local-file fd %d of %d %s: epoll can wait for this file only "
				    "away from home: try again when it is closed",
				    file.fd, file.pid, file.link);
	}
	return 0;
}

static struct search check_sets(struct source *s, struct reasons *reasons)
{
	const struct source_dirs *dirs = source_dirs_of(s);
	struct search c = { .tree = &s->tree, .reasons = reasons };

	if (dirs->job && (s->as_copies || dirs->home == s->p.target))
		c.homefs = homefs_device(dirs->job);
	for (size_t i = 0; c.homefs && i < s->tree.nr; i++)
		held_fds_cached(s->tree.procs[i].pid, check_set, &c);
	return c;
}

void epoll_files_check(struct source *s, struct reasons *reasons)
{
	check_sets(s, reasons);
}

static int drop_entries(void *search, ProtobufCMessage *msg)
{
	EventpollFileEntry *set = ((FileEntry *)msg)->epfd;
	struct held file;
	size_t nr = 0;

	if (!set)
		return 0;
	for (size_t i = 0; i < set->n_tfd; i++) {
		if (find_local_file(search, set->tfd[i]->dev, set->tfd[i]->inode, &file))
			eventpoll_tfd_entry__free_unpacked(set->tfd[i], NULL);
		else
			set->tfd[nr++] = set->tfd[i];
	}
	set->n_tfd = nr;
	return 1;
}

void epoll_files_drop(struct source *s, struct reasons *reasons)
{
	struct search c = check_sets(s, reasons);
	int r;

	if (!c.has_found)
		return;
	r = image_edit(s->images_path, "files.img", &file_entry__descriptor, drop_entries, &c);
	if (r)
		reasons_add(reasons, "unknown: the epoll sets cannot be saved: %s", strerror(-r));
}
