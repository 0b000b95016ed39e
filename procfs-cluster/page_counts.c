/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/page_counts.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

#include "procfs-cluster/rewrite.h"

enum { STAT_FIELD_RSS = 24 };

int page_counts_convert(struct wire_writer *text, enum page_counts_file file, int from, int to)
{
	struct text all, counts, word;
	struct wire_writer out;
	uint64_t pages;

	if (from == to || text->err || !text->len)
		return text->err;
	counts = all = text_of(text->buf, text->len);
	if (file == PAGE_COUNTS_STAT && !stat_field(all, STAT_FIELD_RSS, &counts))
		return -EBADMSG;
	wire_writer_init(&out);
	while (text_word(&counts, &word) && text_u64(word, &pages)) {
		text_put(&out, all.p, (size_t)(word.p - all.p));
		text_printf(&out, "%" PRIu64, howmany(pages * (unsigned)from, (unsigned)to));
		all.p = word.end;
	}
	text_put(&out, all.p, text_len(all));
	wire_writer_release(text);
	*text = out;
	return text->err;
}
