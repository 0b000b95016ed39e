/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/boot_wait.h"

#include <errno.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cfsd/address_watch.h"
#include "cluster/identity/boot_needs.h"
#include "cluster/identity/own_address.h"
#include "common/log.h"
#include "common/process/spawn.h"

enum { LOOK_MS = 250, LOOKS_PER_MOUNT = 15000 / LOOK_MS };
enum { PATIENT_LOOKS = ADDRESS_PATIENCE_MS / LOOK_MS, LOOKS_PER_REPLACE = 5000 / LOOK_MS };

static void announce(const struct notify *n, const char *what)
{
	char state[sizeof(((struct missing_disk *)0)->text) + 32];

	log_warn("cfsd", "waiting: %s", what);
	snprintf(state, sizeof(state), "READY=1\nSTATUS=waiting: %s", what);
	notify_send(n, state);
}

/* UNIT may be a mount point. An active unit starts those that it wants again. */
static void start_unit(const struct notify *n, const char *unit)
{
	const char *const args[] = { "systemctl", "--no-block", "start", unit, NULL };
	const pid_t pid = n->address_len ?
				  spawn_without_loop("/bin/systemctl", args, STDOUT_FILENO, true) :
				  -1;

	if (pid > 0)
		waitpid(pid, NULL, 0);
}

int boot_wait_for_disks(const char *state_dir, bool may_wait, const struct notify *n)
{
	struct missing_disk disk;

	if (!boot_lacks_disk(state_dir, &disk))
		return 0;
	if (!may_wait) {
		log_error("cfsd", "%s: mount it, and start cfsd again", disk.text);
		return -ENODEV;
	}
	announce(n, disk.text);
	for (unsigned looks = 1; boot_lacks_disk(state_dir, &disk); looks++) {
		/* systemd gives a device up after 90 s, and does not mount it when it appears. */
		if (disk.is_automatic && looks % LOOKS_PER_MOUNT == 0)
			start_unit(n, disk.mount_point);
		uv_sleep(LOOK_MS);
	}
	log_info("cfsd", "the disks of %s are mounted", state_dir);
	notify_send(n, "STATUS=");
	/* Without the state, the first was skipped and the mounts have failed. */
	start_unit(n, "cfs-away.service");
	start_unit(n, "remote-fs.target");
	return 0;
}

void boot_wait_for_address(const char *state_dir, struct node_identity *id, const struct notify *n,
			   void (*waits)(void *ctx), void *ctx)
{
	char what[CONFIG_ADDRESS_MAX + 64];

	if (!own_address_is_missing(id)) {
		/* A node with several addresses waits for none, but one may have changed. */
		if (*id->other_hosts)
			address_replace(state_dir, id, false);
		return;
	}
	snprintf(what, sizeof(what), "this machine does not have the node's address %s", id->host);
	announce(n, what);
	waits(ctx);
	for (unsigned looks = 1; own_address_is_missing(id); looks++) {
		uv_sleep(LOOK_MS);
		node_identity_load(state_dir, id);
		if (looks >= PATIENT_LOOKS && looks % LOOKS_PER_REPLACE == 0)
			address_replace(state_dir, id, looks == PATIENT_LOOKS);
	}
	notify_send(n, "STATUS=");
}
