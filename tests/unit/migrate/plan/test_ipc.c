/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which System V objects count against a process that the kernel has not recorded as their user. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <link.h>
#include <sys/mman.h>
#include <sys/msg.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/process/ipc.h"

static struct ipc_object object(enum ipc_kind kind, uid_t uid, unsigned short mode, time_t made_s)
{
	return (struct ipc_object){
		.kind = kind,
		.perm = { .uid = uid, .cuid = uid, .gid = uid, .cgid = uid, .mode = mode },
		.changed_s = made_s,
	};
}

/* The process belongs to user 1000 and to group 50, and started at 100 s. */
static bool may_use(unsigned calls, struct ipc_object o)
{
	const struct ipc_process p = {
		.rights = { .uid = 1000, .gid = 1000, .groups = { .n = 1, .v = { 50 } } },
		.calls = calls,
		.since_s = 100,
	};

	return ipc_may_use(&p, &o);
}

Test(ipc, a_program_without_the_calls_uses_nothing)
{
	cr_expect_not(may_use(0, object(IPC_KIND_MSG, 1000, 0666, 200)));
	cr_expect_not(may_use(IPC_CALLS_SEM, object(IPC_KIND_MSG, 1000, 0666, 200)));
}

Test(ipc, a_program_with_the_calls_may_use_all_that_it_has_access_to)
{
	cr_expect(may_use(IPC_CALLS_MSG, object(IPC_KIND_MSG, 1000, 0600, 1)));
	cr_expect(may_use(IPC_CALLS_SEM, object(IPC_KIND_SEM, 50, 0660, 1)));
	cr_expect(may_use(IPC_CALLS_SEM, object(IPC_KIND_SEM, 7, 0666, 1)));
	cr_expect_not(may_use(IPC_CALLS_SEM, object(IPC_KIND_SEM, 50, 0600, 200)));
	cr_expect_not(may_use(IPC_CALLS_SEM, object(IPC_KIND_SEM, 7, 0660, 200)));
}

Test(ipc, an_opaque_program_may_use_what_it_could_have_created)
{
	cr_expect(may_use(IPC_CALLS_UNKNOWN, object(IPC_KIND_MSG, 1000, 0600, 100)));
	cr_expect_not(may_use(IPC_CALLS_UNKNOWN, object(IPC_KIND_MSG, 1000, 0600, 99)));
	cr_expect_not(may_use(IPC_CALLS_UNKNOWN, object(IPC_KIND_MSG, 7, 0666, 200)));
	cr_expect_not(may_use(IPC_CALLS_UNKNOWN, object(IPC_KIND_SHM, 1000, 0600, 200)));
}

static const struct ipc_mapping program = { .mem = -1, .is_program = true };
static const struct ipc_mapping library = { .mem = -1 };

static unsigned calls_of(const char *path)
{
	_cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);

	cr_assert_geq(fd, 0, "%s", path);
	return ipc_calls_of_file(fd, &program);
}

Test(ipc, imported_symbols_tell_the_calls)
{
	cr_assert_eq(msgsnd(-1, &(long){ 1 }, 0, IPC_NOWAIT), -1);
	cr_expect(calls_of("/proc/self/exe") & IPC_CALLS_MSG);
	cr_expect_eq(calls_of("/bin/sleep"), 0);
	cr_expect_eq(calls_of("/etc/passwd"), 0);
}

Test(ipc, mapped_files_tell_the_calls_of_a_process)
{
	if (geteuid())
		cr_skip_test("needs root, to open /proc/PID/map_files");
	cr_assert_eq(msgsnd(-1, &(long){ 1 }, 0, IPC_NOWAIT), -1);
	cr_expect(ipc_calls_of_process(getpid()) & IPC_CALLS_MSG);
}

Test(ipc, an_import_of_a_library_tells_nothing)
{
	_cleanup_close_ int fd = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);

	cr_expect_eq(ipc_calls_of_file(fd, &library), IPC_CALLS_UNKNOWN);
}

Test(ipc, a_damaged_program_is_opaque)
{
	_cleanup_close_ int from = open("/bin/sleep", O_RDONLY), fd = memfd_create("elf", 0);
	ElfW(Ehdr) head;

	cr_assert_gt(sendfile(fd, from, NULL, 1 << 24), 0);
	cr_assert_eq(pread(fd, &head, sizeof(head), 0), sizeof(head));
	for (size_t i = 0; i < head.e_shnum; i++) {
		const ElfW(Shdr) huge = { .sh_type = SHT_DYNSYM, .sh_size = ~0u };
		off_t at = (off_t)(head.e_shoff + i * sizeof(huge));

		cr_assert_gt(pwrite(fd, &huge, sizeof(huge), at), 0);
	}
	cr_expect_eq(ipc_calls_of_file(fd, &program), IPC_CALLS_UNKNOWN);
	cr_assert_eq(ftruncate(fd, sizeof(head)), 0);
	cr_expect_eq(ipc_calls_of_file(fd, &library), IPC_CALLS_UNKNOWN);
}
