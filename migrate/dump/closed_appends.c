/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/closed_appends.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "cluster/local/authors.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/dump/image_edit.h"
#include "migrate/files/private.h"
#include "migrate/images.pb-c.h"

struct search {
	uint32_t author;
	uint64_t saved_ns;
	struct wire_blob open;
	const char *restored;
	struct private_file *seen; /* directories */
	char *path;
};

static bool was_open(const struct search *s, uint64_t ino)
{
	for (size_t at = 0; at < s->open.len; at += sizeof(ino))
		if (get_le64((const uint8_t *)s->open.p + at) == ino)
			return true;
	return false;
}

static bool has_appended(const struct search *s, int dir, const char *name)
{
	_cleanup_close_ int at = -1, file = -1;
	struct statx st;

	if (statx(dir, name, AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS, &st) ||
	    !S_ISREG(st.stx_mode) || nsec_of_stamp(st.stx_mtime) <= s->saved_ns ||
	    was_open(s, st.stx_ino))
		return false;
	at = openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	file = private_reopen(at, O_RDONLY);
	return reset_job_has_appended(file, s->author, s->saved_ns);
}

static int search_beside(void *ctx, ProtobufCMessage *msg)
{
	const RegFileEntry *reg = ((FileEntry *)msg)->reg;
	_cleanup_dir_ DIR *dir = NULL;
	struct search *s = ctx;
	char name[PATH_MAX];
	const char *path;

	if (!reg || (!S_ISDIR(reg->mode) && (reg->flags & O_ACCMODE) == O_RDONLY))
		return 0;
	snprintf(name, sizeof(name), "%s", reg->name);
	path = S_ISDIR(reg->mode) ? name : dirname(name);
	/* Only the cluster's filesystems know that attribute. */
	if (private_find(s->seen, path) || (s->restored && path_is_within(path, s->restored)) ||
	    getxattr(path, AUTHORSHIP_XATTR, NULL, 0) >= 0 || errno != ENODATA)
		return 0;
	dir = opendir(path);
	DIR_FOREACH(dir, e) {
		if (has_appended(s, dirfd(dir), e->d_name)) {
			path_join_into(s->path, path, e->d_name);
			return CLOSED_APPENDS_FOUND;
		}
	}
	return private_set(&s->seen, &(struct wire_pfile){ path, "", S_IFDIR });
}

int closed_appends_find(const char *images, struct wire_blob open, const char *restored,
			char ret_path[PATH_MAX])
{
	struct search s = { reset_load_author(images), reset_load_date(images), open, restored,
			    .path = ret_path };
	int r;

	if (s.author == AUTHOR_NONE)
		return 0;
	r = image_edit(images, "files.img", &file_entry__descriptor, search_beside, &s);
	private_clear(&s.seen);
	return r;
}
