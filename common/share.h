/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A limited number of things, shared out among users. Root may have all of them. Any other user may have as many as are
 * left then: one alone half of them, two a third each; so there is always something left for who comes, and a part of it
 * for root.
 */
#ifndef CFS_COMMON_SHARE_H
#define CFS_COMMON_SHARE_H

#include <stdbool.h>
#include <stdint.h>

struct share;

struct shares {
	uint32_t max; /* 0: no limit */
	uint32_t nr;
	struct share *users; /* those who have any */
	struct shares *whole; /* What is taken here is taken of that, too; may be NULL. */
};

/* May this user have NR more? */
bool share_may_take(const struct shares *s, uint32_t uid, uint32_t nr);
/* He has, whether he may or not. */
void share_take(struct shares *s, uint32_t uid, uint32_t nr);
void share_give_back(struct shares *s, uint32_t uid, uint32_t nr);
void shares_release(struct shares *s);

#endif
