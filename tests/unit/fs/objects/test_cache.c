/* SPDX-License-Identifier: GPL-2.0-or-later */
/* More waiting reads than the cache of objects has room for. The client is a stand-in. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "fs/objects/cache.h"

enum { READS = 360, PARTS = 2, LEN = 16 };

struct object_call {
	object_done done;
	void *ctx;
	struct object_call **handle, *prev, *next;
};

static struct object_call *calls;
static struct object_cache *cache;
static bool is_done[READS];
static size_t nr_fetches, nr_done;

int object_call(struct object_client *cl, const struct object_request *rq, object_done done,
		void *ctx, struct object_call **handle)
{
	(void)cl, (void)rq;
	*handle = malloc(sizeof(**handle));
	**handle = (struct object_call){ done, ctx, handle };
	DL_APPEND(calls, *handle);
	nr_fetches++;
	return 0;
}

void object_call_cancel(struct object_call **handle)
{
	if (!*handle)
		return;
	DL_DELETE(calls, *handle);
	free(*handle);
	*handle = NULL;
}

void *object_client_keep_result(struct object_client *cl, uint32_t place, struct wire_blob *result)
{
	void *block = calloc(1, result->len);

	(void)cl, (void)place;
	result->p = block;
	return block;
}

static int read_parts(uint64_t read, void *buf)
{
	int result = 0;

	for (uint64_t i = 0; i < PARTS; i++) {
		const struct wire_object_part part = {
			.object = { .writer = read, .number = i, .size = 4 * LEN, .place = 1 },
			.ino = 1 + read,
			.len = LEN
		};

		result = object_cache_read(cache, 1, &part, buf) ?: result;
	}
	return result;
}

/* As a mount does, it looks at all reads before it answers any. */
static void arrived(void *ctx)
{
	bool is_ready[READS];
	char buf[LEN];

	(void)ctx;
	for (size_t i = 0; i < READS; i++)
		is_ready[i] = !is_done[i] && !read_parts(i, NULL);
	for (size_t i = 0; i < READS; i++) {
		if (!is_ready[i] || read_parts(i, buf))
			continue;
		is_done[i] = true;
		nr_done++;
	}
}

Test(object_cache, reads_do_not_evict_the_parts_that_other_reads_wait_for, .timeout = 300)
{
	uv_loop_t loop;

	cr_assert_eq(uv_loop_init(&loop), 0);
	cr_assert_eq(object_cache_new(&loop, NULL, arrived, NULL, &cache), 0);
	arrived(NULL);
	while (nr_done < READS) {
		struct object_call call;

		cr_assert_leq(nr_fetches, READS * PARTS, "only %zu reads have ended", nr_done);
		if (!calls) {
			uv_run(&loop, UV_RUN_ONCE);
			continue;
		}
		call = *calls;
		object_call_cancel(call.handle);
		call.done(call.ctx, 0, (struct wire_blob){ NULL, LEN });
	}
	object_cache_free(cache);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_expect_eq(uv_loop_close(&loop), 0);
}
