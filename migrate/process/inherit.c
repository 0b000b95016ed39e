/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/process/inherit.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/text_file.h"
#include "migrate/process/rlimits.h"

enum { AT_NICE = 16 * RLIM_NLIMITS, AT_OOM = AT_NICE + 8, AT_CAPS = AT_OOM + 8, AT_IGNORED = AT_CAPS + 8 };

_Static_assert(RLIM_INFINITY == UINT64_MAX, "limits are packed as they are");

int inherit_read(pid_t pid, uint8_t ret_packed[INHERITED_LEN])
{
	struct rlimit limits[RLIM_NLIMITS];
	struct proc_status s;
	char oom[16];
	int nice;

	errno = 0;
	nice = getpriority(PRIO_PROCESS, (id_t)pid);
	if (errno || !rlimits_read(pid, limits) || proc_status_read(pid, &s) ||
	    !text_file_read(PROC_PATH("%d/oom_score_adj", pid), oom, sizeof(oom)))
		return -ESRCH;
	for (unsigned i = 0; i < RLIM_NLIMITS; i++) {
		put_le64(ret_packed + 16 * i, limits[i].rlim_cur);
		put_le64(ret_packed + 16 * i + 8, limits[i].rlim_max);
	}
	put_le64(ret_packed + AT_NICE, (uint64_t)(int64_t)nice);
	put_le64(ret_packed + AT_OOM, (uint64_t)(int64_t)atoi(oom));
	put_le64(ret_packed + AT_CAPS, s.cap_bounding);
	put_le64(ret_packed + AT_IGNORED, s.sig_ignored);
	return 0;
}

void inherit_limit(const uint8_t *packed, unsigned resource)
{
	const uint8_t *p = packed + 16 * resource;
	struct rlimit want = { get_le64(p), get_le64(p + 8) }, have;

	if (setrlimit(resource, &want) == 0 || getrlimit(resource, &have))
		return;
	want.rlim_max = have.rlim_max;
	want.rlim_cur = want.rlim_cur < have.rlim_max ? want.rlim_cur : have.rlim_max;
	setrlimit(resource, &want);
}

void inherit_change_limit(uint8_t *packed, unsigned resource, struct rlimit limit, bool may_raise)
{
	uint8_t *p = packed + 16 * resource;
	const rlim_t most = may_raise ? RLIM_INFINITY : get_le64(p + 8);

	put_le64(p, limit.rlim_cur < most ? limit.rlim_cur : most);
	put_le64(p + 8, limit.rlim_max < most ? limit.rlim_max : most);
}

void inherit_clear_signals(uint8_t *packed)
{
	put_le64(packed + AT_IGNORED, 0);
}

/* All 64: signal(3) does not touch those that the C library keeps for itself, and somebody may have ignored them. */
static void use_signals(uint64_t ignored)
{
	for (int i = 1; i <= 64; i++) {
		struct {
			void (*handler)(int);
			unsigned long flags;
			void (*restorer)(void);
			uint64_t mask;
		} action = { .handler = ignored >> (i - 1) & 1 ? SIG_IGN : SIG_DFL };

		syscall(SYS_rt_sigaction, i, &action, NULL, sizeof(uint64_t));
	}
}

void inherit_oom(const uint8_t *packed)
{
	char text[16];

	snprintf(text, sizeof(text), "%d", (int)(int64_t)get_le64(packed + AT_OOM));
	text_file_write(PROC_PATH("%d/oom_score_adj", getpid()), text);
}

int inherit_use(const struct wire_blob *packed)
{
	const uint8_t *p = packed->p;

	if (packed->len != INHERITED_LEN)
		return -EINVAL;
	for (int cap = 0; prctl(PR_CAPBSET_READ, cap) >= 0; cap++)
		if (!(get_le64(p + AT_CAPS) >> cap & 1) && prctl(PR_CAPBSET_DROP, cap))
			return -EPERM;
	inherit_oom(p);
	setpriority(PRIO_PROCESS, 0, (int)(int64_t)get_le64(p + AT_NICE));
	use_signals(get_le64(p + AT_IGNORED));
	for (unsigned i = 0; i < RLIM_NLIMITS; i++)
		inherit_limit(p, i);
	return 0;
}
