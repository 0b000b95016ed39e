/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/fileop.h"

#include <errno.h>
#include <string.h>

#include "common/bytes.h"
#include "wire/message.h"

int fileop_next_entry(struct wire_blob *entries, struct wire_attr *ret_attr, const char **ret_name)
{
	const uint8_t *p = entries->p;
	uint32_t len = entries->len < 2 ? 0 : get_le16(p);
	struct wire_reader r;

	if (!entries->len)
		return 0;
	if (len < 2 || len > entries->len)
		return -EBADMSG;
	r = (struct wire_reader){ p + 2, p + len };
	if (wire_get_attr(&r, ret_attr) < 0)
		return -EBADMSG;
	/* The name ends exactly where the entry does. */
	if (r.p == r.end || r.end - r.p > WIRE_NAME_MAX + 1 || memchr(r.p, '\0', (size_t)(r.end - r.p)) != r.end - 1 || !*r.p)
		return -EBADMSG;
	*ret_name = (const char *)r.p;
	*entries = (struct wire_blob){ r.end, entries->len - len };
	return 1;
}

void fileop_put_name_change(struct wire_writer *w, const struct name_change *c)
{
	wire_put_name(w, &c->name);
	wire_put_u64(w, &c->ino);
	wire_put_u32(w, &c->mode);
}

int fileop_next_name_change(struct wire_blob *names, struct name_change *ret_change)
{
	struct wire_reader r = wire_reader_of(names);
	struct name_change c;

	if (!names->len)
		return 0;
	if (wire_get_name(&r, &c.name) || wire_get_u64(&r, &c.ino) || wire_get_u32(&r, &c.mode))
		return -EBADMSG;
	*names = (struct wire_blob){ r.p, (uint32_t)(r.end - r.p) };
	*ret_change = c;
	return 1;
}

int fileop_next_access(struct wire_blob *accesses, struct wire_access *ret_access)
{
	struct wire_reader rd;

	if (!accesses->len)
		return 0;
	rd = (struct wire_reader){ accesses->p, (const uint8_t *)accesses->p + accesses->len };
	if (wire_get_access(&rd, ret_access) < 0)
		return -EBADMSG;
	*accesses = (struct wire_blob){ rd.p, (uint32_t)(rd.end - rd.p) };
	return 1;
}
