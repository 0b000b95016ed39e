/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/files/watches.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/cleanup.h"
#include "common/text_file.h"
#include "migrate/process/held.h"

/* The kernel prints its own encoding of device numbers. */
enum { MINOR_BITS = 20 };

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

bool watch_is_on_open_file(const struct watch *w, pid_t pid)
{
	struct watch copy = *w;

	return held_fds(pid, is_watched, &copy);
}

bool watch_find(const struct watch *w, const struct mounts_entry *mount, char ret_path[PATH_MAX])
{
	_cleanup_free_ struct file_handle *handle = malloc(sizeof(*handle) + w->handle_len);
	_cleanup_close_ int dir = open(mount->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), at = -1;
	struct stat st;

	if (!handle || dir < 0)
		return false;
	handle->handle_bytes = w->handle_len;
	handle->handle_type = w->handle_type;
	memcpy(handle->f_handle, w->handle, w->handle_len);
	at = open_by_handle_at(dir, handle, O_PATH | O_CLOEXEC);
	/* A file outside a bind mount gets a path that leads elsewhere. */
	return at >= 0 && text_file_read_link(FD_PATH(at), ret_path, PATH_MAX) &&
	       !lstat(ret_path, &st) && st.st_ino == w->ino;
}
