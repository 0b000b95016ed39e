/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/stat_times.h"

#include <inttypes.h>

enum { FIELD_STATE = 3, FIELD_TIMES = 14 };

/* Fields 21 and 22. */
static void put_start(int64_t ticks, struct wire_writer *out)
{
	if (ticks < 0)
		text_printf(out, "%" PRIu64 " 0", -(uint64_t)ticks);
	else
		text_printf(out, "0 %" PRId64, ticks);
}

/* REST is the text behind the name. */
static int put_fields(struct text rest, const struct proc_stat *st, const struct job_time *time,
		      struct wire_writer *out)
{
	struct text word;

	for (int field = FIELD_STATE; field <= STAT_FIELD_START && text_word(&rest, &word);
	     field++) {
		int which = field - FIELD_TIMES;

		if (which >= 0 && which < PROC_TIMES)
			text_printf(out, " %" PRIu64,
				    job_time_total(time, which, st->time_ticks[which]));
		else if (field < STAT_FIELD_BEFORE_BOOT)
			text_printf(out, " %.*s", (int)text_len(word), word.p);
	}
	text_put(out, " ", 1);
	put_start(time->birth_ticks, out);
	return text_put(out, rest.p, text_len(rest));
}

int stat_times_correct(const struct job_times *sorted, bool is_thread, struct wire_writer *stat)
{
	struct text in = text_of(stat->buf, stat->len), pid, comm, rest;
	const struct job_time *time;
	struct wire_writer out;
	struct proc_stat st;
	uint64_t id;
	int r;

	if (!sorted->nr || proc_stat_split(in, &pid, &comm, &rest) || !text_u64(pid, &id) ||
	    proc_stat_parse(in, &st))
		return 0;
	time = job_times_find(sorted, (struct job_task){ st.start_ticks, (pid_t)id, is_thread });
	if (!time)
		return 0;
	wire_writer_init(&out);
	r = put_fields(rest, &st, time, &out);
	if (!r) {
		stat->len = (size_t)(comm.end - in.p);
		r = text_put(stat, (const char *)out.buf, out.len);
	}
	wire_writer_release(&out);
	return r;
}

bool stat_times_shift_early(struct text word, struct text *rest, int64_t shift_ticks,
			    struct wire_writer *out)
{
	struct text behind = *rest, start_word;
	uint64_t before_boot;
	int64_t start;

	if (!text_u64(word, &before_boot) || !before_boot || !text_word(&behind, &start_word) ||
	    !text_is(start_word, "0") || __builtin_sub_overflow(shift_ticks, before_boot, &start))
		return false;
	*rest = behind;
	put_start(start, out);
	return true;
}
