/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/process/proc_maps.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/sysmacros.h>

#include "common/cleanup.h"

struct proc_map proc_maps_open(const char *path)
{
	struct text_file file = text_file_open(path, '\n');

	return (struct proc_map){ .err = file.err, .file = file };
}

void proc_maps_close(struct proc_map *map)
{
	text_file_close(&map->file);
	free(map->first_line);
}

/* The file of a zombie is empty, and that of a process which has been reaped cannot be read. */
static bool next_line(struct proc_map *map)
{
	if (map->err)
		return false;
	if (text_file_next(&map->file))
		return true;
	map->err = map->file.err || !map->end ? -ESRCH : 0;
	return false;
}

/* A line is "start-end mode offset major:minor inode   name". */
bool proc_maps_next(struct proc_map *map)
{
	unsigned maj, min;
	int name_at = 0;

	if (!next_line(map))
		return false;
	if (sscanf(map->file.line, "%" SCNx64 "-%" SCNx64 " %4s %" SCNx64 " %x:%x %" SCNu64 " %n",
		   &map->start, &map->end, map->mode, &map->offset, &maj, &min, &map->ino,
		   &name_at) != 7) {
		map->err = -EBADMSG;
		return false;
	}
	map->dev = makedev(maj, min);
	map->name = map->file.line + name_at;
	return true;
}

static const char *value_of(const char *line, const char *key)
{
	return strncmp(line, key, strlen(key)) ? NULL : line + strlen(key);
}

static uint64_t bytes_of(const char *line, const char *key)
{
	const char *kib = value_of(line, key);

	return kib ? strtoull(kib, NULL, 10) << 10 : 0;
}

bool proc_smaps_next(struct proc_map *map)
{
	if (!proc_maps_next(map))
		return false;
	/* The name points into this line, so the following ones get another buffer. */
	free(map->first_line);
	map->first_line = TAKE_PTR(map->file.line);
	map->rss_bytes = map->swap_bytes = map->shared_bytes = 0;
	while (next_line(map)) {
		const char *line = map->file.line;

		map->flags = value_of(line, "VmFlags:");
		if (map->flags)
			return true;
		map->rss_bytes += bytes_of(line, "Rss:");
		map->swap_bytes += bytes_of(line, "Swap:");
		map->shared_bytes += bytes_of(line, "Shared_Clean:");
		map->shared_bytes += bytes_of(line, "Shared_Dirty:");
	}
	return false;
}
