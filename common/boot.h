/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which boot of the machine this is: what was written without a sync in an earlier one may be gone. */
#ifndef CFS_COMMON_BOOT_H
#define CFS_COMMON_BOOT_H

#include <stdbool.h>
#include <stdint.h>

enum { BOOT_ID_LEN = 36 };

/* As text, without a NUL. 0 or -EIO. */
int boot_id(char ret_id[BOOT_ID_LEN]);

/* Milliseconds since the boot, including the time in suspend: the clock for leases of jobs. */
uint64_t boot_time_ms(void);
/* True once cfs-shutdown has seen that the machine shuts down. */
bool machine_is_stopping(void);

#endif
