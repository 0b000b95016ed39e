/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Positions and grants as heartbeats carry them: packed entries of one length (wire/messages.def). */
#include <errno.h>

#include "cluster/lease/lease.h"
#include "common/bytes.h"
#include "common/cleanup.h"

static int count(const struct wire_blob *b, size_t len, size_t *ret_nr)
{
	if (b->len % len || b->len / len > CONFIG_FS_MAX)
		return -EBADMSG;
	*ret_nr = b->len / len;
	return 0;
}

struct wire_blob lease_pack_positions(const struct lease_position *pos, size_t nr, uint8_t *buf)
{
	for (size_t i = 0; i < nr; i++) {
		uint8_t *p = buf + i * LEASE_POSITION_LEN;

		put_le32(p, pos[i].fs);
		put_le64(p + 4, pos[i].epoch);
		put_le64(p + 12, pos[i].lsn);
		put_le64(p + 20, pos[i].at);
		p[28] = (uint8_t)pos[i].copy;
		p[29] = pos[i].full;
	}
	return (struct wire_blob){ buf, (uint32_t)(nr * LEASE_POSITION_LEN) };
}

int lease_unpack_positions(const struct wire_blob *b, struct lease_position **ret, size_t *ret_nr)
{
	_cleanup_free_ struct lease_position *v = NULL;
	size_t nr;
	int r = count(b, LEASE_POSITION_LEN, &nr);

	if (r < 0)
		return r;
	v = calloc(nr, sizeof(*v));
	if (nr && !v)
		return -ENOMEM;
	for (size_t i = 0; i < nr; i++) {
		const uint8_t *p = (const uint8_t *)b->p + i * LEASE_POSITION_LEN;

		if (p[28] > LEASE_COPY_BROKEN || p[29] > 1)
			return -EBADMSG;
		v[i] = (struct lease_position){ .fs = get_le32(p),
						.epoch = get_le64(p + 4),
						.lsn = get_le64(p + 12),
						.at = get_le64(p + 20),
						.copy = (enum lease_copy)p[28],
						.full = p[29] };
	}
	*ret = TAKE_PTR(v);
	*ret_nr = nr;
	return 0;
}

struct wire_blob lease_pack_grants(const struct lease_grant *grants, size_t nr, uint8_t *buf)
{
	for (size_t i = 0; i < nr; i++) {
		put_le32(buf + i * LEASE_GRANT_LEN, grants[i].fs);
		put_le64(buf + i * LEASE_GRANT_LEN + 4, grants[i].epoch);
	}
	return (struct wire_blob){ buf, (uint32_t)(nr * LEASE_GRANT_LEN) };
}

int lease_unpack_grants(const struct wire_blob *b, struct lease_grant **ret, size_t *ret_nr)
{
	_cleanup_free_ struct lease_grant *v = NULL;
	size_t nr;
	int r = count(b, LEASE_GRANT_LEN, &nr);

	if (r < 0)
		return r;
	v = calloc(nr, sizeof(*v));
	if (nr && !v)
		return -ENOMEM;
	for (size_t i = 0; i < nr; i++) {
		const uint8_t *p = (const uint8_t *)b->p + i * LEASE_GRANT_LEN;

		v[i] = (struct lease_grant){ get_le32(p), get_le64(p + 4) };
	}
	*ret = TAKE_PTR(v);
	*ret_nr = nr;
	return 0;
}

struct wire_blob lease_pack_floors(const struct lease_floor *floors, size_t nr, uint8_t *buf)
{
	for (size_t i = 0; i < nr; i++) {
		uint8_t *p = buf + i * LEASE_FLOOR_LEN;

		put_le32(p, floors[i].fs);
		put_le64(p + 4, floors[i].epoch);
		put_le64(p + 12, floors[i].pos.epoch);
		put_le64(p + 20, floors[i].pos.lsn);
	}
	return (struct wire_blob){ buf, (uint32_t)(nr * LEASE_FLOOR_LEN) };
}

int lease_unpack_floors(const struct wire_blob *b, struct lease_floor **ret, size_t *ret_nr)
{
	struct lease_floor *v;
	size_t nr;
	int r = count(b, LEASE_FLOOR_LEN, &nr);

	if (r < 0)
		return r;
	v = calloc(nr, sizeof(*v));
	if (nr && !v)
		return -ENOMEM;
	for (size_t i = 0; i < nr; i++) {
		const uint8_t *p = (const uint8_t *)b->p + i * LEASE_FLOOR_LEN;

		v[i] = (struct lease_floor){ get_le32(p), get_le64(p + 4),
					     { get_le64(p + 12), get_le64(p + 20) } };
	}
	*ret = v;
	*ret_nr = nr;
	return 0;
}

/* Wire format. Other bits are ignored, so that later versions can add some. */
enum { HISTORY_UNCONFIRMED = 1, HISTORY_RESTORED = 2, HISTORY_WAS_IN_SYNC = 4, HISTORY_DAMAGED = 8, HISTORY_CHECKING = 16, HISTORY_GIVEN_UP = 32, HISTORY_REPAIRED = 64,
       HISTORY_OWES_SYNC = 128 };

struct wire_blob lease_pack_histories(const struct lease_position *pos, size_t nr, uint8_t *buf)
{
	for (size_t i = 0; i < nr; i++) {
		uint8_t *p = buf + i * LEASE_HISTORY_LEN;

		put_le64(p, pos[i].committed.epoch);
		put_le64(p + 8, pos[i].committed.lsn);
		p[16] = (uint8_t)((pos[i].unconfirmed ? HISTORY_UNCONFIRMED : 0) |
				  (pos[i].restored ? HISTORY_RESTORED : 0) |
				  (pos[i].was_in_sync ? HISTORY_WAS_IN_SYNC : 0) |
				  (pos[i].damaged ? HISTORY_DAMAGED : 0) |
				  (pos[i].checking ? HISTORY_CHECKING : 0) |
				  (pos[i].given_up ? HISTORY_GIVEN_UP : 0) |
				  (pos[i].repaired ? HISTORY_REPAIRED : 0) |
				  (pos[i].owes_sync ? HISTORY_OWES_SYNC : 0));
	}
	return (struct wire_blob){ buf, (uint32_t)(nr * LEASE_HISTORY_LEN) };
}

int lease_unpack_histories(const struct wire_blob *b, struct lease_position *pos, size_t nr)
{
	if (b->len != nr * LEASE_HISTORY_LEN)
		return -EBADMSG;
	for (size_t i = 0; i < nr; i++) {
		const uint8_t *p = (const uint8_t *)b->p + i * LEASE_HISTORY_LEN;

		pos[i].committed = (struct wire_logpos){ get_le64(p), get_le64(p + 8) };
		pos[i].unconfirmed = p[16] & HISTORY_UNCONFIRMED;
		pos[i].restored = p[16] & HISTORY_RESTORED;
		pos[i].was_in_sync = p[16] & HISTORY_WAS_IN_SYNC;
		pos[i].damaged = p[16] & HISTORY_DAMAGED;
		pos[i].checking = p[16] & HISTORY_CHECKING;
		pos[i].given_up = p[16] & HISTORY_GIVEN_UP;
		pos[i].repaired = p[16] & HISTORY_REPAIRED;
		pos[i].owes_sync = p[16] & HISTORY_OWES_SYNC;
	}
	return 0;
}
