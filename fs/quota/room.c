/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/quota/room.h"

#include <errno.h>
#include <sys/param.h>

static uint64_t less(uint64_t from, uint64_t n)
{
	return from > n ? from - n : 0;
}

/*
 * How large the others' disks are is not known: root has at least a little there. A copy that makes way when it is full
 * needs to keep nothing: the others do.
 */
static uint64_t users_part(const struct room_left *l)
{
	uint64_t roots = room_root_part(l->total);
	uint64_t all_stay = less(l->here, roots), one_goes = less(l->others, roots + ROOM_WORTH);

	if (l->free < l->here && all_stay > less(l->free, ROOM_LOW))
		all_stay = less(l->free, ROOM_LOW);
	if (one_goes > l->free)
		one_goes = l->free;
	return all_stay > one_goes ? all_stay : one_goes;
}

int room_on_disks(const struct room *room, const struct fs_view *view, struct room_left *ret_left)
{
	struct room_left left = { 0 };
	int r = room->space ? room->space(room->ctx, &left) : view->room(view->files, &left.total, &left.here);

	if (r < 0)
		return r;
	if (!room->space)
		left.free = left.here;
	left.users = users_part(&left);
	*ret_left = left;
	return 0;
}

int room_space(const struct room *room, const struct fs_view *view, struct room_left *ret_left)
{
	const struct room_debt *debt = &room->debt;
	int r = room_on_disks(room, view, ret_left);

	if (r < 0 || !debt->exists)
		return r;
	if (debt->is_paid) {
		ret_left->users = ret_left->free;
	} else {
		ret_left->free = MIN(less(ret_left->free, debt->kept), debt->limit);
		ret_left->users = MIN(less(ret_left->users, debt->kept), debt->limit);
	}
	return 0;
}

uint64_t room_size(const struct room_left *l)
{
	/* Below level 9 a copy does not tell its size. It then counts as having as much in use as this one. */
	return l->fullest_total > l->free ? l->fullest_total : less(l->total, l->here) + l->free;
}

int room_settle(const struct room *room, const struct fs_view *view, bool root)
{
	struct room_left left;
	int r;

	if (!room->taken)
		return 0;
	r = room_space(room, view, &left);
	return r < 0 ? r : (root ? left.free : left.users) < room->taken ? -ENOSPC : 0;
}
