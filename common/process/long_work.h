/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Work whose length a user or a peer decides. In libuv's pool, four would hold up all the rest. */
#ifndef CFS_COMMON_PROCESS_LONG_WORK_H
#define CFS_COMMON_PROCESS_LONG_WORK_H

#include <uv.h>

/* As uv_queue_work(), with a thread of its own. */
int long_work_queue(uv_loop_t *loop, uv_work_t *work, uv_work_cb run, uv_after_work_cb done);

#endif
