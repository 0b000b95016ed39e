/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-vm: the command of a virtual machine's job. As its user it locks the disk and becomes QEMU.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/job/job_vm.h"
#include "migrate/vm/qemu_args.h"
#include "wire/text.h"

enum { EXIT_NOT_STARTED = 125, LOCK_TRIES = 60, LOCK_PAUSE_US = 50000 };

/* The lock of a process that has just ended takes a moment to go. QEMU locks bytes from 100 on. */
static int lock_first_byte(short type)
{
	for (int i = 0; i < LOCK_TRIES; i++) {
		if (!fcntl(VM_FD_DISK, F_OFD_SETLK, &(struct flock){ .l_type = type, .l_len = 1 }))
			return 0;
		if (errno != EAGAIN)
			return -errno;
		usleep(LOCK_PAUSE_US);
	}
	return -EAGAIN;
}

/* QEMU drops its own locks during a move. This one is shared by both ends, so it has no gap. */
static int lock_disk(const struct vm_spec *spec)
{
	_cleanup_close_ int fd = open(spec->disk, O_RDWR | O_NOCTTY | O_CLOEXEC);
	int r = fd < 0 || dup2(fd, VM_FD_DISK) < 0 ? -errno : 0;

	if (!r && !spec->incoming)
		r = lock_first_byte(F_WRLCK);
	return r ?: lock_first_byte(F_RDLCK);
}

static void print_mode(const struct vm_spec *spec)
{
	const bool has_kvm = vm_spec_has_kvm(spec);
	const char *live = has_kvm ?
				   "it moves by live migration" :
				   "it moves by live migration, which can crash an emulated guest";

	print_error("cfs-vm: the virtual machine runs %s%s%s; %s\n",
		    has_kvm ? "with KVM" : "under emulation", spec->no_kvm ? ", because " : "",
		    spec->no_kvm ?: "",
		    vm_spec_is_live(spec) ? live : "a move pauses it while its memory is copied");
}

static int exec_qemu(const struct vm_spec *spec)
{
	char *args[QEMU_ARGS_MAX + 1] = { 0 };
	struct wire_writer words = { 0 };
	int r = qemu_args_put(&words, spec);

	if (r)
		return r;
	for (size_t at = 0, nr = 0; at < words.len; at += strlen(args[nr++]) + 1) {
		if (nr == QEMU_ARGS_MAX)
			return -E2BIG;
		args[nr] = (char *)words.buf + at;
	}
	execv(spec->qemu, args);
	return -errno;
}

int main(int argc, char **argv)
{
	static struct wire_writer words;
	struct vm_spec spec;
	int r;

	for (int i = 0; i < argc; i++)
		text_put(&words, argv[i], strlen(argv[i]) + 1);
	if (words.err ||
	    vm_spec_parse(&(struct wire_blob){ words.buf, (uint32_t)words.len }, &spec) ||
	    !spec.qemu) {
		print_error("cfs-vm: only a cfs-migrated of the same version starts this program; "
			    "see cfs-vm(7)\n");
		return 2;
	}
	r = lock_disk(&spec);
	if (r) {
		print_error("cfs-vm: %s: %s\n", spec.disk,
			    r == -EAGAIN ? "another virtual machine uses this disk: end it first" :
					   strerror(-r));
		return EXIT_NOT_STARTED;
	}
	if (!spec.incoming && !spec.quiet)
		print_mode(&spec);
	print_error("cfs-vm: cannot execute %s: %s\n", spec.qemu, strerror(-exec_qemu(&spec)));
	return EXIT_NOT_STARTED;
}
