/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The simulator's view of a handle of libuv. Only the first three fields are public there, and the
 * others change between versions. So the simulator has its own fields in their memory.
 */
#ifndef CFS_TESTS_SIM_OS_HANDLE_H
#define CFS_TESTS_SIM_OS_HANDLE_H

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

struct __attribute__((may_alias)) sim_handle {
	void *data;
	uv_loop_t *loop;
	uv_handle_type type;

	bool is_active, is_closing;
	uv_close_cb on_close;
	uv_handle_t *next_closing;
	union {
		uv_timer_cb on_timer;
		uv_prepare_cb on_prepare;
		uv_check_cb on_check;
		uv_poll_cb on_poll;
	};
	uint64_t due_ms, repeat_ms, start_id; /* of a timer */
	int fd; /* of a poll */
};

static_assert(sizeof(struct sim_handle) <= sizeof(uv_handle_t), "it fits into every handle");
static_assert(offsetof(struct sim_handle, data) == offsetof(uv_handle_t, data) &&
		      offsetof(struct sim_handle, loop) == offsetof(uv_handle_t, loop) &&
		      offsetof(struct sim_handle, type) == offsetof(uv_handle_t, type),
	      "the product finds the public fields");

static inline struct sim_handle *sim_handle_get(void *handle)
{
	return handle;
}

/* The handle keeps its loop running until it is closed. */
void sim_handle_init(uv_loop_t *loop, void *handle, uv_handle_type type);

#endif
