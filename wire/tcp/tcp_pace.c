/* SPDX-License-Identifier: GPL-2.0-or-later */
/* In a file of its own because linux/tcp.h, which knows the newer fields, and libuv's netinet/tcp.h do not mix. */
#include "wire/tcp/tcp_pace.h"

#include <linux/in.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum { FALL = 4 }; /* One sample takes at most this part of the pace away. */

/*
 * No link delivers more than it can, but it delivers less whenever one of its ends waits for a processor, or has nothing more to send.
 * So a high sample is believed at once, and low ones only when they keep coming.
 */
uint64_t tcp_pace_next(uint64_t pace, uint64_t sample, bool had_no_more)
{
	uint64_t least = had_no_more ? pace : pace - pace / FALL;

	return sample > least ? sample : least;
}

void tcp_pace_look(int fd, uint64_t *pace)
{
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0 ||
	    len < offsetof(struct tcp_info, tcpi_delivery_rate) + sizeof(info.tcpi_delivery_rate))
		return;
	*pace = tcp_pace_next(*pace, info.tcpi_delivery_rate, info.tcpi_delivery_rate_app_limited);
}

uint32_t tcp_silence_ms(int fd)
{
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0)
		return UINT32_MAX;
	return info.tcpi_unacked ? info.tcpi_last_ack_recv : 0;
}

bool tcp_is_idle(int fd)
{
	int queued;

	return ioctl(fd, SIOCOUTQ, &queued) == 0 && !queued;
}

bool tcp_sample(int fd, struct resend_sample *ret_sample)
{
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);
	int queued;

	if (ioctl(fd, SIOCOUTQ, &queued) < 0 || (queued && getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0))
		return false;
	/* Without a route nothing is in flight, although the window is open. The first probe of a closed window may be on its way. */
	*ret_sample = (struct resend_sample){
		.queued = (size_t)queued,
		.is_owed = queued && (info.tcpi_unacked || info.tcpi_snd_wnd >= info.tcpi_snd_mss || info.tcpi_probes > 1),
		.round_trip_ms = info.tcpi_rtt / 1000,
	};
	return true;
}
