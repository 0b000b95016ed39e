/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/watch/watches.h"

#include <linux/kcmp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/process/held.h"

/* The kernel prints its own encoding of device numbers. */
enum { MINOR_BITS = 20 };
/* FUSE's file handle: the two halves of the node's number, and a generation. */
enum { FUSE_HANDLE_TYPE = 0x81, FUSE_HANDLE_WORDS = 3 };

static uint64_t hex_after(const char *line, const char *key)
{
	const char *at = strstr(line, key);

	return at ? strtoull(at + strlen(key), NULL, 16) : 0;
}

bool watch_parse(const char *line, struct watch *ret_watch)
{
	const char *hex = strstr(line, " f_handle:");
	uint64_t dev = hex_after(line, " sdev:");

	if (strncmp(line, "inotify wd:", 11) != 0)
		return false;
	*ret_watch = (struct watch){
		.dev = makedev((unsigned)(dev >> MINOR_BITS), dev & ((1u << MINOR_BITS) - 1)),
		.ino = hex_after(line, " ino:"),
		.wd = (uint32_t)hex_after(line, " wd:"),
		.mask = (uint32_t)hex_after(line, " mask:"),
		.handle_type = (int)hex_after(line, " fhandle-type:"),
	};
	for (hex = hex ? strchr(hex, ':') + 1 : "";
	     hex[0] && hex[1] && ret_watch->handle_len < MAX_HANDLE_SZ; hex += 2)
		ret_watch->handle[ret_watch->handle_len++] =
			(uint8_t)strtoul((char[]){ hex[0], hex[1], 0 }, NULL, 16);
	return true;
}

/* On btrfs the device of stat(2) is another one. */
static int is_watched(void *watch, const struct held *fd)
{
	return S_ISREG(fd->mode) && fd->ino == ((const struct watch *)watch)->ino;
}

bool watch_is_on_open_file(const struct watch *w)
{
	struct watch copy = *w;

	return held_fds(w->pid, is_watched, &copy);
}

static int open_handle(int mount, int type, const void *bytes, unsigned len)
{
	_cleanup_free_ struct file_handle *handle = malloc(sizeof(*handle) + len);

	if (!handle)
		return -1;
	handle->handle_bytes = len;
	handle->handle_type = type;
	memcpy(handle->f_handle, bytes, len);
	return open_by_handle_at(mount, handle, O_PATH | O_CLOEXEC);
}

bool watch_find(const struct watch *w, const struct mounts_entry *mount, char ret_path[PATH_MAX])
{
	/* The kernel takes no O_PATH descriptor here. */
	_cleanup_close_ int dir = open(mount->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_cleanup_close_ int at = open_handle(dir, w->handle_type, w->handle, w->handle_len);
	struct stat st;

	/* A file outside a bind mount gets a path that leads elsewhere. */
	return at >= 0 && text_file_read_link(FD_PATH(at), ret_path, PATH_MAX) &&
	       !lstat(ret_path, &st) && st.st_ino == w->ino;
}

uint64_t watch_fuse_node(const struct watch *w)
{
	uint32_t words[FUSE_HANDLE_WORDS];

	if (w->handle_type != FUSE_HANDLE_TYPE || w->handle_len != sizeof(words))
		return 0;
	memcpy(words, w->handle, sizeof(words));
	return (uint64_t)words[0] << 32 | words[1];
}

int watch_open_fuse_node(int mount, uint64_t node)
{
	const uint32_t words[FUSE_HANDLE_WORDS] = { (uint32_t)(node >> 32), (uint32_t)node };

	return open_handle(mount, FUSE_HANDLE_TYPE, words, sizeof(words));
}

static bool has_instance(const struct watches *list, pid_t pid, int fd)
{
	for (const struct watch *w = list->v; w < list->v + list->nr; w++)
		if ((w == list->v || w->instance != w[-1].instance) &&
		    !syscall(SYS_kcmp, pid, w->pid, KCMP_FILE, fd, w->fd))
			return true;
	return false;
}

static int by_wd(const void *a, const void *b)
{
	const struct watch *x = a, *y = b;

	return (x->wd > y->wd) - (x->wd < y->wd);
}

static int add_instance(struct watches *list, pid_t pid, int fd)
{
	const uint32_t instance = list->nr_instances++;
	const size_t first = list->nr;
	struct watch w;
	int r = 0;

	TEXT_FILE_FOREACH(PROC_PATH("%d/fdinfo/%d", pid, fd), '\n', f) {
		if (r || !watch_parse(f.line, &w))
			continue;
		w.pid = pid;
		w.fd = fd;
		w.instance = instance;
		r = ARRAY_ADD(list->v, list->nr, w);
	}
	if (list->nr > first)
		qsort(list->v + first, list->nr - first, sizeof(w), by_wd);
	return r;
}

int watches_list(const struct tree *tree, struct watches *list)
{
	char link[sizeof(WATCHES_LINK) + 1];
	int r = 0;

	for (const struct tree_proc *p = tree->procs; p < tree->procs + tree->nr; p++) {
		_cleanup_dir_ DIR *fds = opendir(PROC_PATH("%d/fd", p->pid));

		DIR_FOREACH_NUMBER(fds, fd)
			if (!r &&
			    text_file_read_link(PROC_PATH("%d/fd/%d", p->pid, fd), link,
						sizeof(link)) &&
			    !strcmp(link, WATCHES_LINK) && !has_instance(list, p->pid, fd))
				r = add_instance(list, p->pid, fd);
	}
	return r;
}

bool watches_have_event(const struct tree *tree, uint32_t mask)
{
	_cleanup_watches_ struct watches list = { 0 };
	bool found = false;

	watches_list(tree, &list);
	for (size_t i = 0; i < list.nr; i++)
		found = found || list.v[i].mask & mask;
	return found;
}

void watches_release(struct watches *list)
{
	for (size_t i = 0; i < list->nr; i++)
		free(list->v[i].path);
	free(list->v);
	*list = (struct watches){ 0 };
}
