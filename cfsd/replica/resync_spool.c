/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each record is a le32 length and the message that it came in. */
#include "cfsd/replica/resync_spool.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"

int spool_open(struct spool *sp, const char *dir)
{
	_cleanup_free_ char *path = NULL;
	int fd;

	if (asprintf(&path, "%s/spool.XXXXXX", dir) < 0) {
		path = NULL;
		return -ENOMEM;
	}
	fd = mkstemp(path);
	if (fd < 0)
		return -errno;
	unlink(path);
	*sp = (struct spool){ .file = fdopen(fd, "w+") };
	if (sp->file)
		return 0;
	close(fd);
	return -ENOMEM;
}

void spool_close(struct spool *sp)
{
	if (sp->file)
		fclose(sp->file);
	sp->file = NULL;
}

int spool_add(struct spool *sp, const struct msg_repl_record_req *m)
{
	struct wire_writer w;
	uint8_t head[4];
	int r;

	wire_writer_init(&w);
	w.level = LEVEL_NEWEST;
	r = msg_info(MSG_repl_record)->encode_req(&w, m);
	put_le32(head, (uint32_t)w.len);
	if (!r &&
	    (fseek(sp->file, 0, SEEK_END) < 0 || fwrite(head, sizeof(head), 1, sp->file) != 1 ||
	     fwrite(w.buf, w.len, 1, sp->file) != 1))
		r = -EIO;
	wire_writer_release(&w);
	return r;
}

int spool_read(struct spool *sp, struct wire_writer *buf, struct msg_repl_record_req *ret_m)
{
	struct wire_reader rd;
	uint8_t head[4], *p;
	size_t len;

	buf->len = 0;
	if (fseek(sp->file, sp->read_at, SEEK_SET) < 0 ||
	    fread(head, sizeof(head), 1, sp->file) != 1)
		return -EIO;
	len = get_le32(head);
	p = wire_reserve(buf, len);
	if (!p)
		return buf->err;
	if (fread(p, len, 1, sp->file) != 1)
		return -EIO;
	sp->read_at += (long)(sizeof(head) + len);
	rd = (struct wire_reader){ p, p + len };
	return msg_info(MSG_repl_record)->decode_req(&rd, ret_m);
}
