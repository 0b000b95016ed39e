/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/objects/patches.h"

#include <string.h>
#include <sys/param.h>

uint8_t *patches_add(struct wire_writer *list, uint64_t off, uint32_t len)
{
	wire_put_u64(list, &off);
	wire_put_u32(list, &len);
	return wire_reserve(list, len);
}

uint64_t patches_apply(struct wire_blob list, uint64_t off, uint64_t end, uint8_t *buf)
{
	struct wire_reader rd = wire_reader_of(&list);
	struct wire_blob bytes;
	uint64_t at, total = 0;

	while (list.len && !wire_get_u64(&rd, &at) && !wire_get_blob(&rd, &bytes) && at < end) {
		const uint64_t from = MAX(at, off), to = MIN(at + bytes.len, end);

		if (from >= to)
			continue;
		if (buf)
			memcpy(buf + (from - off), (const uint8_t *)bytes.p + (from - at),
			       to - from);
		total += to - from;
	}
	return total;
}
