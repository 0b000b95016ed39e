/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_WIRE_TCP_PACE_H
#define CFS_WIRE_TCP_PACE_H

#include <stdbool.h>
#include <stdint.h>

#include "wire/tcp/resend.h"

/* What a link is taken to carry after the kernel has measured SAMPLE, in bytes a second. This is pure. */
uint64_t tcp_pace_next(uint64_t pace, uint64_t sample, bool had_no_more);
/* Brings *PACE, the bytes a second that the link of a socket takes, up to date by what the kernel has measured. */
void tcp_pace_look(int fd, uint64_t *pace);
/* How long nothing came from the other end's kernel, idle time included. 0: it owes no acknowledgement. */
uint32_t tcp_silence_ms(int fd);
/* Whether the other end has acknowledged all that was written. */
bool tcp_is_idle(int fd);
/* False: FD is no TCP socket. */
bool tcp_sample(int fd, struct resend_sample *ret_sample);

#endif
