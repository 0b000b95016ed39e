/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/image_edit.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"

enum { MAGIC_LEN = 8, LENGTH_LEN = 4 };

struct editing {
	const ProtobufCMessageDescriptor *type;
	image_editor edit;
	void *ctx;
	FILE *out;
	bool changed;
};

static int put_message(FILE *out, const ProtobufCMessage *msg)
{
	size_t len = protobuf_c_message_get_packed_size(msg);
	_cleanup_free_ uint8_t *buf = malloc(LENGTH_LEN + len);

	if (!buf)
		return -ENOMEM;
	put_le32(buf, (uint32_t)len);
	protobuf_c_message_pack(msg, buf + LENGTH_LEN);
	return fwrite(buf, LENGTH_LEN + len, 1, out) == 1 ? 0 : -ENOMEM;
}

static int edit_message(struct editing *e, const uint8_t *buf, size_t len)
{
	ProtobufCMessage *msg = protobuf_c_message_unpack(e->type, NULL, len, buf);
	int r;

	if (!msg)
		return -EBADMSG;
	r = e->edit(e->ctx, msg);
	e->changed |= r > 0;
	if (r >= 0)
		r = put_message(e->out, msg);
	protobuf_c_message_free_unpacked(msg, NULL);
	return r;
}

static int edit_all(struct editing *e, const uint8_t *buf, size_t size)
{
	size_t at = MAGIC_LEN;
	int r = 0;

	if (size < MAGIC_LEN)
		return -EBADMSG;
	if (fwrite(buf, MAGIC_LEN, 1, e->out) != 1)
		return -ENOMEM;
	while (!r && at < size) {
		size_t len;

		if (size - at < LENGTH_LEN)
			return -EBADMSG;
		len = get_le32(buf + at);
		at += LENGTH_LEN;
		r = len > size - at ? -EBADMSG : edit_message(e, buf + at, len);
		at += len;
	}
	return r;
}

int image_edit(const char *dir, const char *name, const ProtobufCMessageDescriptor *type,
	       image_editor edit, void *ctx)
{
	struct editing e = { .type = type, .edit = edit, .ctx = ctx };
	_cleanup_free_ char *before = NULL, *after = NULL;
	_cleanup_close_ int fd = -1;
	size_t size, len = 0;
	int r = file_load(dir, name, SIZE_MAX, &before, &size);

	if (r)
		return r;
	e.out = open_memstream(&after, &len);
	if (!e.out)
		return -ENOMEM;
	r = edit_all(&e, (const uint8_t *)before, size);
	if (fclose(e.out) && !r)
		r = -ENOMEM;
	if (r || !e.changed)
		return r;
	fd = open(PATH_JOIN(dir, name), O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (pwrite(fd, after, len, 0) != (ssize_t)len)
		return -ENOSPC;
	return ftruncate(fd, (off_t)len) ? -errno : 0;
}
