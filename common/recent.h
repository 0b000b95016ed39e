/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who has used a thing lately: a small table of fixed size that may say "somebody else" too often (things share
 * places), never too seldom. Pure: the time is passed in.
 */
#ifndef CFS_COMMON_RECENT_H
#define CFS_COMMON_RECENT_H

#include <stdbool.h>
#include <stdint.h>

struct recent;

/* 0 or -ENOMEM. */
int recent_new(struct recent **ret_r);
void recent_free(struct recent *r);
void recent_note(struct recent *r, uint64_t thing, uint64_t who, uint64_t now_ms);
/* WHO may have used anything. */
void recent_note_all(struct recent *r, uint64_t who, uint64_t now_ms);
/* Has anybody but WHO used it at or after SINCE_MS? */
bool recent_others(const struct recent *r, uint64_t thing, uint64_t who, uint64_t since_ms);

#endif
