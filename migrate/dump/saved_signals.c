/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/saved_signals.h"

#include <stdio.h>
#include <string.h>

#include "migrate/dump/image_edit.h"

siginfo_t saved_signals_get(const SignalQueueEntry *queue, size_t index)
{
	const ProtobufCBinaryData *bytes = &queue->signals[index]->siginfo;
	siginfo_t si = { 0 };

	if (bytes->len == sizeof(si))
		memcpy(&si, bytes->data, sizeof(si));
	return si;
}

static void count_queue(const SignalQueueEntry *queue, int lowest, unsigned counts[NSIG])
{
	for (size_t i = 0; queue && i < queue->n_signals; i++) {
		const siginfo_t si = saved_signals_get(queue, i);

		if (si.si_signo >= lowest && si.si_signo < NSIG)
			counts[si.si_signo]++;
	}
}

static int count_core(void *counts, ProtobufCMessage *msg)
{
	const CoreEntry *core = (CoreEntry *)msg;

	if (core->thread_core)
		count_queue(core->thread_core->signals_p, 1, counts);
	if (core->tc)
		count_queue(core->tc->signals_s, FIRST_REALTIME_SIGNAL, counts);
	return 0;
}

int saved_signals_count(const char *images, pid_t nspid, unsigned counts[NSIG])
{
	char name[32];

	snprintf(name, sizeof(name), "core-%d.img", nspid);
	return image_edit(images, name, &core_entry__descriptor, count_core, counts);
}
