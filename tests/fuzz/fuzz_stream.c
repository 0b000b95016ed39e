/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Snapshot streams: the parser refuses one, or its records become changes that a store can apply.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "cfsd/store/store.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "fs/ops/op.h"
#include "fs/stream/apply.h"
#include "tests/lib/fuzz.h"
#include "tests/lib/mem.h"
#include "wire/level.h"

enum { HEAD_LEN = 24 };

static void require(int ok)
{
	if (!ok)
		abort();
}

/* Otherwise no change would get past them. */
static void mend_checksums(uint8_t *data, size_t size)
{
	uint64_t sum = 0;

	for (size_t at = HEAD_LEN, len; at + 12 <= size; at += len + 8) {
		len = 4 + (size_t)get_le32(data + at);
		if (len + 8 > size - at)
			return;
		sum = XXH3_64bits_withSeed(data + at, len, sum);
		put_le64(data + at + len, sum);
	}
}

static int call(void *store, enum msg_type type, void *req, struct wire_writer *reply)
{
	const struct wire_logpos at = store_position(store), next = { at.epoch, at.lsn + 1 };
	REPLY_SCOPE(scratch);
	struct op_env env = {
		.view = store_view(store), .level = LEVEL_NEWEST, .pos = next, .scratch = &scratch
	};
	union op_reply rep = { 0 };
	struct txn t = { 0 };
	int r = op_execute(&env, type, req, &rep, &t);

	if (!r && !txn_is_empty(&t))
		r = store_apply(store, &(struct record){ at, next, t.meta.buf, t.meta.len,
							 t.extents.buf, t.extents.len, NULL });
	require(r != -EBADMSG);
	txn_release(&t);
	return r < 0 ? r : msg_info((uint16_t)type)->encode_rep(reply, &rep);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	_cleanup_free_ uint8_t *copy = size ? malloc(size) : NULL;
	struct fs_calls calls = { call, NULL };
	struct applier a = { .calls = &calls };
	struct stream_record rec;
	struct stream in = { 0 };
	struct store *s;
	struct meta *m;
	struct data *d;
	int r;

	if (!copy)
		return 0;
	mend_checksums(memcpy(copy, data, size), size);
	in.file = fmemopen(copy, size, "r");
	require(in.file && !meta_mem_open(&m) && !data_mem_open(64 << 20, &d) &&
		!store_open(m, d, &s) && !store_format(s, 1, 1));
	calls.ctx = s;
	for (r = stream_read(&in, &rec); !r && rec.kind != STREAM_end;) {
		r = stream_read(&in, &rec);
		if (!r)
			applier_put(&a, &rec);
	}
	require(r != -EBADMSG || in.fault);
	applier_release(&a);
	stream_release(&in);
	fclose(in.file);
	store_close(s);
	return 0;
}
