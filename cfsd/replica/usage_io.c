/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/replica/usage_io.h"

#include "cfsd/replica/resync.h"
#include "fs/quota/quota.h"

/* Every block is charged to exactly one user. After a read error *BYTES stays as it is. */
static void add_up_users(const struct fs_view *view, uint64_t *bytes)
{
	VIEW_SCAN(s, view, KEY_QUOTA(QUOTA_USER, 0), VIEW_SAME_KIND);
	uint64_t blocks = 0;
	struct quota q;

	while (view_next(&s) && ((const uint8_t *)s.at.key)[1] == QUOTA_USER)
		if (quota_decode(s.at.val, s.at.vlen, &q) == 0)
			blocks += q.blocks.used;
	if (!s.err)
		*bytes = blocks * QUOTA_BLOCK;
}

uint64_t usage_io_bytes(struct volume *v)
{
	if (v->bytes_lsn != store_position(v->store).lsn) {
		v->bytes_lsn = store_position(v->store).lsn;
		add_up_users(store_view(v->store), &v->bytes);
	}
	return v->bytes;
}

struct wire_usage usage_io_now(struct volume *v)
{
	struct wire_usage u = { .node = v->svc->conf.self, .fs = v->serves || v->resync ? v->fs : 0, .bytes = resync_bytes(v) };
	bool is_due = meter_tick(&v->meter, volume_now_ms(v));

	if (!v->serves)
		return u;
	u.bytes = is_due || !v->bytes_lsn ? usage_io_bytes(v) : v->bytes;
	u.files = store_view(v->store)->counters.nr_inodes;
	meter_read(&v->meter, &u);
	return u;
}
