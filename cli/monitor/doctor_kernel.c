/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The check of cfs doctor that is about what each node's kernel has done when cfsd tried it. */
#include <linux/capability.h>

#include "cli/lib/json.h"
#include "cli/monitor/doctor.h"
#include "common/bytes.h"

#define NEWER_KERNEL \
	"Boot Linux 6.12 or later. On Debian 12, install its backports kernel (linux-image-amd64 " \
	"or linux-image-arm64 of bookworm-backports), and reboot."

static const struct {
	const char *key;
	enum doctor_result result;
	const char *lack, *remedy;
} features[] = {
	{ "fuse", DOCTOR_PROBLEM, "/dev/fuse, so it cannot mount",
	  "Run modprobe fuse, or pass the device to the container." },
	{ "loop_devices", DOCTOR_WARNING,
	  "loop devices, so it can mount only with nosyncfs, and sync then makes nothing durable",
	  "Run modprobe loop, and mount again." },
	{ "cgroup2", DOCTOR_WARNING, "a mount of cgroup v2, so no process can move there",
	  "Boot with systemd.unified_cgroup_hierarchy=1, or mount cgroup2 on /sys/fs/cgroup." },
	{ "userfaultfd", DOCTOR_WARNING,
	  "userfaultfd, so a process that moves is stopped while all its memory is copied",
	  "Boot a kernel with CONFIG_USERFAULTFD, or allow the system call in the container." },
	{ "write_tracking", DOCTOR_WARNING,
	  "a kernel that tracks writes to memory, so a process that moves away is stopped while "
	  "all its memory is copied",
	  NEWER_KERNEL },
	{ "append_mapping", DOCTOR_WARNING,
	  "a kernel that can map a file of the cluster shared if it was opened with O_APPEND, so "
	  "such an mmap fails with ENODEV",
	  NEWER_KERNEL },
};

static const struct {
	unsigned bit;
	enum doctor_result result;
	const char *lack;
} capabilities[] = {
	{ CAP_SYS_ADMIN, DOCTOR_PROBLEM, "CAP_SYS_ADMIN, so it cannot start jobs" },
	{ CAP_SYS_NICE, DOCTOR_WARNING, "CAP_SYS_NICE, so heavy load can cause a failover" },
	{ CAP_IPC_LOCK, DOCTOR_WARNING, "CAP_IPC_LOCK, so lack of memory can cause a failover" },
	{ CAP_SYS_RESOURCE, DOCTOR_WARNING,
	  "CAP_SYS_RESOURCE, so a job cannot exceed its hard limits" },
};

static void check_features(struct doctor *d, const char *name, const json_t *facts)
{
	bool has_all_facts = true;

	for (size_t i = 0; i < ARRAY_LEN(features); i++) {
		const json_t *fact = json_object_get(facts, features[i].key);

		has_all_facts &= fact != NULL;
		if (json_is_false(fact))
			doctor_report(d, features[i].result, name,
				      json_sprintf("%s lacks %s", name, features[i].lack),
				      features[i].remedy);
	}
	if (!has_all_facts)
		doctor_report(d, DOCTOR_UNCHECKED, name,
			      json_sprintf("%s runs an older version of CFS, which does not try "
					   "all features of its kernel",
					   name),
			      "Upgrade CFS there, and restart cfsd.");
}

static void check_mounts(struct doctor *d, const char *name, const json_t *facts)
{
	const json_t *dirs = json_object_get(facts, "mounts_without_sync");

	for (size_t i = 0; i < json_array_size(dirs); i++)
		doctor_report(
			d, DOCTOR_WARNING, name,
			json_sprintf("sync makes nothing durable in %s on %s, because that mount "
				     "has no loop device",
				     json_string_value(json_array_get(dirs, i)) ?: "", name),
			"Unmount it, and mount it again without the option nosyncfs.");
}

static void check_kernel(struct doctor *d, const char *name, const json_t *facts)
{
	check_features(d, name, facts);
	check_mounts(d, name, facts);
	for (size_t i = 0; i < ARRAY_LEN(capabilities); i++)
		if (!(field_count(facts, "capabilities") >> capabilities[i].bit & 1))
			doctor_report(
				d, capabilities[i].result, name,
				json_sprintf("cfsd on %s lacks %s", name, capabilities[i].lack),
				"Run cfsd as root, and give its container or unit the capability.");
	if (*field_text(facts, "criu_problem"))
		doctor_report(d, DOCTOR_WARNING, name,
			      json_sprintf("no process can move from or to %s: %s", name,
					   field_text(facts, "criu_problem")),
			      "Install the package of CFS there again, or run install-deps.");
}

void doctor_check_kernels(struct doctor *d)
{
	const struct config *c = d->status->config;

	for (size_t i = 0; i < c->nr_nodes; i++)
		if (d->nodes[i].facts)
			check_kernel(d, c->nodes[i].name, d->nodes[i].facts);
}
