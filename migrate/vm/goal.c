/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/goal.h"

#include <string.h>

static bool is(const char *status, const char *word)
{
	return !strcmp(status, word);
}

static bool is_migrating(const struct vm_report *r)
{
	return is(r->migration, "setup") || is(r->migration, "active") ||
	       is(r->migration, "pre-switchover") || is(r->migration, "device");
}

static enum vm_action run(const struct vm_report *r)
{
	if (is_migrating(r))
		return VM_DO_CANCEL;
	if (is(r->migration, "cancelling") || is(r->guest, "finish-migrate"))
		return VM_WAIT;
	if (is(r->guest, "io-error") && !r->was_disk_full)
		return VM_DISK_FAILED;
	if (r->needs_flush)
		return VM_DO_FLUSH;
	if (is(r->guest, "io-error"))
		return r->may_retry_io ? VM_DO_CONT : VM_FAILED;
	if (is(r->guest, "paused") || is(r->guest, "postmigrate"))
		return VM_DO_CONT;
	return is(r->guest, "running") ? VM_REACHED : VM_FAILED;
}

static enum vm_action pause_guest(const struct vm_report *r)
{
	if (is(r->guest, "running"))
		return VM_DO_STOP;
	return is(r->guest, "paused") ? VM_REACHED : VM_FAILED;
}

static enum vm_action precopy(const struct vm_report *r)
{
	if (!r->has_stream)
		return VM_DO_MIGRATE_LIVE;
	if (!is_migrating(r))
		return VM_FAILED;
	if (is(r->migration, "pre-switchover") || is(r->guest, "paused"))
		return VM_REACHED;
	return r->round > VM_ROUNDS_MAX && is(r->guest, "running") ? VM_DO_STOP : VM_WAIT;
}

static enum vm_action send_state(const struct vm_report *r)
{
	/* QEMU resumes the guest by itself when a live migration fails. */
	if (is(r->guest, "running"))
		return VM_FAILED;
	if (!r->has_stream)
		return VM_DO_MIGRATE;
	if (is(r->migration, "pre-switchover") && !r->has_switched_over)
		return VM_DO_SWITCH_OVER;
	if (is(r->migration, "completed"))
		return is(r->guest, "postmigrate") ? VM_REACHED : VM_WAIT;
	return is_migrating(r) ? VM_WAIT : VM_FAILED;
}

static enum vm_action load(const struct vm_report *r)
{
	if (is(r->migration, "completed"))
		return is(r->guest, "paused") ? VM_REACHED : VM_FAILED;
	return is(r->migration, "failed") ? VM_FAILED : VM_WAIT;
}

enum vm_action vm_goal_step(enum vm_goal goal, const struct vm_report *report)
{
	switch (goal) {
	case VM_RUN:
		return run(report);
	case VM_PAUSE:
		return pause_guest(report);
	case VM_PRECOPY:
		return precopy(report);
	case VM_SEND:
		return send_state(report);
	case VM_LISTEN:
		return report->has_stream ? VM_REACHED : VM_DO_LISTEN;
	case VM_LOAD:
		return load(report);
	}
	return VM_FAILED;
}
