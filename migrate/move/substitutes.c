/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/substitutes.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "migrate/dump/image_edit.h"
#include "migrate/images.pb-c.h"
#include "migrate/job/file_report.h"
#include "migrate/plan/files.h"

enum { LIST_MAX = 4 << 20, HELD_MAX = 256 << 20 };

static int rename_in_image(void *list, ProtobufCMessage *msg)
{
	struct wire_reader rd = wire_reader_of(list);
	RegFileEntry *reg = ((FileEntry *)msg)->reg;
	struct file_report old, new;

	while (reg && file_report_get(&rd, &old) && file_report_get(&rd, &new)) {
		if (strcmp(reg->name, old.path) != 0)
			continue;
		free(reg->name);
		reg->name = strdup(new.path);
		return reg->name ? 1 : -ENOMEM;
	}
	return 0;
}

int substitutes_rename(const char *images_path, struct wire_blob list)
{
	return image_edit(images_path, "files.img", &file_entry__descriptor, rename_in_image,
			  &list);
}

static void redirect_uses(const struct wire_blob *uses, uint64_t what, uint64_t ino)
{
	struct file_use use;

	for (size_t i = 0; file_use_get(uses, i, &use); i++)
		if ((use.class == FILE_CLUSTER || use.class == FILE_PRIVATE) && use.what == what)
			file_use_set_inode(uses, i, ino);
}

/* CRIU opens the substitute as root. The check after the restore demands this very inode. */
static int substitute(const struct rights *user, const char *path, const char *by,
		      const struct wire_blob *held, const struct wire_blob *uses)
{
	_cleanup_close_ int root = private_root(getpid()), at = rights_find(user, root, by, R_OK);
	struct wire_reader rd = wire_reader_of(held);
	struct file_report use;
	struct plan_devs cfs;
	struct stat st;
	int r = -EBADMSG;

	if (at < 0 || fstat(at, &st))
		return at < 0 ? at : -errno;
	plan_devs_read(getpid(), "fuse.cfs", &cfs);
	if ((user->uid && st.st_uid != user->uid) || !plan_devs_has(&cfs, st.st_dev))
		return -EPERM;
	while (file_report_get(&rd, &use)) {
		if (strcmp(use.path, path) != 0)
			continue;
		if (use.flags & REPORT_HELD_WRITABLE)
			return -EPERM;
		redirect_uses(uses, use.id, st.st_ino);
		r = 0;
	}
	return r;
}

int substitutes_apply(int checkpoint, const struct rights *user, const char *images_path,
		      const struct wire_blob *uses)
{
	_cleanup_close_ int at = rights_find(user, checkpoint, "/" FILE_REPORT_SUBSTITUTES, R_OK);
	_cleanup_close_ int file = private_reopen(at, O_RDONLY);
	_cleanup_free_ char *bytes = malloc(LIST_MAX), *held = NULL;
	const ssize_t len = bytes ? read(file, bytes, LIST_MAX) : -1;
	struct wire_blob list = { bytes, (uint32_t)len };
	struct file_report old, new;
	struct wire_reader rd;
	size_t held_len;
	int r;

	if (at == -ENOENT || !len)
		return 0;
	if (len < 0 || len == LIST_MAX)
		return -EBADMSG;
	rd = wire_reader_of(&list);
	r = file_load(images_path, FILE_REPORT_HELD, HELD_MAX, &held, &held_len);
	while (!r && file_report_get(&rd, &old) && file_report_get(&rd, &new))
		r = substitute(user, old.path, new.path,
			       &(struct wire_blob){ held, (uint32_t)held_len }, uses);
	return r ?: substitutes_rename(images_path, list);
}
