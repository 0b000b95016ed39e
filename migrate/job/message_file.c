/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/message_file.h"

#include <errno.h>
#include <sys/mman.h>

#include "common/cleanup.h"
#include "common/file.h"

int message_file(enum msg_type type, const void *req, unsigned level)
{
	_cleanup_close_ int fd = memfd_create("cfs-request", MFD_CLOEXEC);
	struct wire_writer w;
	int r;

	if (fd < 0)
		return -errno;
	wire_writer_init(&w);
	w.level = level;
	r = msg_info((uint16_t)type)->encode_req(&w, req);
	if (!r)
		r = file_write_all(fd, w.buf, w.len, 0);
	wire_writer_release(&w);
	return r ? r : TAKE_FD(fd);
}
