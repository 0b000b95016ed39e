/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Pins the layout of the memory that one mount daemon hands to the next (kept.h) to that of release
 * 19acdda. If it moves, a mount ends when its daemon is replaced, in an upgrade or a downgrade.
 *
 * Never change a number here. Several of these structs contain types of other files: when one of
 * those must grow, give kept.h a copy of today's type, and put the new state behind the last table.
 */
#include <stddef.h>

#include "fuse/kernel/syncdev.h"
#include "fuse/restart/cargo.h"
#include "fuse/restart/kept.h"

#if __SIZEOF_POINTER__ == 8

#define SIZE(type, size) _Static_assert(sizeof(type) == (size), "the kept layout is frozen")
#define AT(type, member, offset) \
	_Static_assert(offsetof(type, member) == (offset), "the kept layout is frozen")

SIZE(union op_reply, 320);

SIZE(struct kept_answer, 344);
AT(struct kept_answer, unique, 0);
AT(struct kept_answer, ship, 8);
AT(struct kept_answer, lengths, 16);
AT(struct kept_answer, rep, 24);

SIZE(struct core_slot, 24);
AT(struct core_slot, ident, 8);
AT(struct core_slot, busy, 16);
AT(struct core_slot, left, 17);

SIZE(struct kept_tree, 9008);
AT(struct kept_tree, session, 0);
AT(struct kept_tree, floor, 8);
AT(struct kept_tree, slots, 16);
AT(struct kept_tree, loss, 6160);
AT(struct kept_tree, nr_losses, 6176);
AT(struct kept_tree, nr_any_losses, 6184);
AT(struct kept_tree, nr_lost_ships, 6192);
AT(struct kept_tree, nr_told, 6200);
AT(struct kept_tree, nr_told_root, 6208);
AT(struct kept_tree, was_open, 6216);
AT(struct kept_tree, tenure, 6224);
AT(struct kept_tree, nr_tenures, 6232);
AT(struct kept_tree, last_ship, 6240);
AT(struct kept_tree, nr_answers, 6248);
AT(struct kept_tree, answers, 6256);

SIZE(struct kept_head, 565776);
AT(struct kept_head, alone, 8);
AT(struct kept_head, fs_init, 12);
AT(struct kept_head, proc_init, 268);
AT(struct kept_head, dir, 524);
AT(struct kept_head, proc_dir, 4620);
AT(struct kept_head, refusals, 8720);
AT(struct kept_head, highest, 533008);

SIZE(struct kept_inode, 32);
AT(struct kept_inode, unsynced, 8);
AT(struct kept_inode, nr_files, 16);
AT(struct kept_inode, holder, 20);
AT(struct kept_inode, lost_locks, 24);
AT(struct kept_inode, nr_running, 28);

SIZE(struct kept_dir, 560);
AT(struct kept_dir, uid, 8);
AT(struct kept_dir, daemon, 16);
AT(struct kept_dir, d, 24);
AT(struct kept_dir, places, 32);

SIZE(struct cargo, 3412008);
AT(struct cargo, first_ino, 8);
AT(struct cargo, end_ino, 16);
AT(struct cargo, lengths, 24);
AT(struct cargo, weight, 32);
AT(struct cargo, keys, 40);
AT(struct cargo, extents, 1310760);

_Static_assert(LARGE_CARGO_SIZE == 5505089, "the kept layout is frozen");

SIZE(struct kept_view, 32);
AT(struct kept_view, snapshot, 4);
AT(struct kept_view, top, 8);
AT(struct kept_view, nr_lookups, 16);
AT(struct kept_view, slot, 24);

SIZE(struct syncdev_kept, 264);
AT(struct syncdev_kept, latest, 256);
AT(struct syncdev_kept, loss_mark_is_due, 260);

SIZE(struct wire_attr, 96);

#endif
