/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The usual callback of uv_close(). */
#ifndef CFS_COMMON_PROCESS_HANDLE_H
#define CFS_COMMON_PROCESS_HANDLE_H

#include <stdlib.h>
#include <uv.h>

/* Frees the object that contains HANDLE, and that its `data` points to. */
static inline void handle_free_owner(uv_handle_t *handle)
{
	free(handle->data);
}

#endif
