/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The start time and CPU times of a moved process in its stat file. Pure.
 *
 * The process can be older than its node's boot, but field 22, the start time, has no sign. It is
 * 0 then, and field 21, which the kernel leaves 0, has the ticks from the start to the boot.
 */
#ifndef CFS_PROCFS_STAT_TIMES_H
#define CFS_PROCFS_STAT_TIMES_H

#include "cluster/local/job_times.h"
#include "wire/text.h"

enum { STAT_FIELD_BEFORE_BOOT = 21, STAT_FIELD_START = 22 };

/* STAT holds a file of the kernel. Corrects it if SORTED has its task. 0 or -errno. */
int stat_times_correct(const struct job_times *sorted, bool is_thread, struct wire_writer *stat);
/*
 * WORD is field 21, and REST follows it. If the start lies before the boot, takes field 22 off
 * REST, writes both for a boot that was SHIFT_TICKS earlier, and returns true.
 */
bool stat_times_shift_early(struct text word, struct text *rest, int64_t shift_ticks,
			    struct wire_writer *out);

#endif
