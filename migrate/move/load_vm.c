/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/load_vm.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/dump/replace.h"

#define BACKUP ".before-restart"
#define INCOMPLETE BACKUP ".part"
#define NAME_SIZE (PATH_MAX + sizeof(INCOMPLETE))
#define QCOW2_MAGIC "QFI\xfb"

enum { QCOW2_CLUSTER_BITS_AT = 20, QCOW2_CLUSTER_BITS_MAX = 21, SECTOR = 512 };
/* A node that has died keeps its locks until its session expires. */
enum { LOCK_TRIES = 600, LOCK_PAUSE_US = 100000 };

static int explain(struct load_vm *vm, const struct load_vm_file *f, int error, const char *text)
{
	format_line(vm->problem, sizeof(vm->problem), "%.600s: %s", f->path,
		    text ?: strerror(-error));
	return error;
}

/* ---- locks ---- */

static int lock_from(int fd, short type, off_t start)
{
	const struct flock lock = { .l_type = type, .l_start = start };

	return fcntl(fd, F_OFD_SETLK, &lock) ? -errno : 0;
}

/* As cfs-vm does, so no other machine can boot the disk. QEMU needs the other bytes. */
static int keep_first_byte(int fd)
{
	return lock_from(fd, F_RDLCK, 0) ?: lock_from(fd, F_UNLCK, 1);
}

static int wait_until_unused(int fd)
{
	int r;

	for (int i = 0; (r = lock_from(fd, F_WRLCK, 0)) == -EAGAIN && i < LOCK_TRIES; i++)
		usleep(LOCK_PAUSE_US);
	return r;
}

/* ---- the backup; its names are used only with the rights of the user ---- */

static char *name_of(const struct load_vm_file *f, const char *suffix, char ret_name[NAME_SIZE])
{
	snprintf(ret_name, NAME_SIZE, "%s%s", f->path, suffix);
	return ret_name;
}

static int find_backup(void *file)
{
	char name[NAME_SIZE];
	struct stat st;

	return lstat(name_of(file, BACKUP, name), &st) ? -errno : 0;
}

static int remove_backup(void *file)
{
	char name[NAME_SIZE];

	return unlink(name_of(file, BACKUP, name)) ? -errno : 0;
}

static int back_up(struct load_vm *vm, struct load_vm_file *f)
{
	char name[NAME_SIZE], partial[NAME_SIZE];
	const struct kept_copy where = { AT_FDCWD, name_of(f, BACKUP, name),
					 name_of(f, INCOMPLETE, partial), &vm->user };
	const int r = replace_keep(f->fd, 0, where, &f->backup);

	f->is_backup_named = !r;
	if (r < 0)
		format_line(vm->problem, sizeof(vm->problem),
			    "%.600s: cannot keep a copy during the restart: %s: free space, or "
			    "delete this file if you no longer need its contents",
			    f->path, strerror(-r));
	return r;
}

/* ---- contents ---- */

static int replace(struct load_vm *vm, struct load_vm_file *f)
{
	/* This keeps qemu-img out, and does not conflict with the QEMU that waits. */
	int r = lock_from(f->fd, F_RDLCK, 0);

	if (r)
		return explain(vm, f, r, NULL);
	r = back_up(vm, f);
	if (r < 0)
		return r;
	f->is_touched = true;
	r = replace_contents(f->fd, f->saved) ?: keep_first_byte(f->fd);
	f->is_replaced = !r;
	return r ? explain(vm, f, r, NULL) : 0;
}

static bool begin_alike(int a, int b, off_t len)
{
	char in_a[SECTOR], in_b[SECTOR];

	for (off_t at = 0; at < len; at += SECTOR)
		if (pread(a, in_a, SECTOR, at) != SECTOR || pread(b, in_b, SECTOR, at) != SECTOR ||
		    memcmp(in_a, in_b, SECTOR) != 0)
			return false;
	return true;
}

/*
 * QEMU reads the disk anew when the guest resumes, but keeps the backing files that it has opened
 * at its start. The first cluster of a qcow2 image names those, and has its size and features.
 */
static bool has_same_layout(const struct load_vm_file *f)
{
	uint8_t head[QCOW2_CLUSTER_BITS_AT + 4] = { 0 };
	struct stat saved, newer;
	uint32_t bits;

	if (pread(f->saved, head, sizeof(head), 0) < 0)
		return false;
	if (memcmp(head, QCOW2_MAGIC, strlen(QCOW2_MAGIC)) != 0)
		return !fstat(f->saved, &saved) && !fstat(f->fd, &newer) &&
		       saved.st_size == newer.st_size;
	bits = get_be32(head + QCOW2_CLUSTER_BITS_AT);
	return bits <= QCOW2_CLUSTER_BITS_MAX && begin_alike(f->saved, f->fd, (off_t)1 << bits);
}

static int roll_back(struct load_vm *vm, const struct load_vm_file *f)
{
	/* If only the answer to the commit was lost, the guest runs, and keeps its disk. */
	const int r = wait_until_unused(f->fd) ?: replace_contents(f->fd, f->backup);

	if (r && f->is_backup_named)
		format_line(
			vm->problem, sizeof(vm->problem),
			"%.250s was already overwritten; its newer contents are in %.250s" BACKUP,
			f->path, f->path);
	else if (r)
		format_line(vm->problem, sizeof(vm->problem), "%.500s was already overwritten",
			    f->path);
	return r;
}

/* ---- the steps ---- */

static int duplicate(int fd)
{
	return fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

int load_vm_add(struct load_vm *vm, const struct rights *user, const char *path, int fd, int saved,
		int spare)
{
	struct load_vm_file *f;
	int r;

	if (vm->nr == LOAD_VM_FILES_MAX)
		return explain(vm, vm->files, -E2BIG, "the virtual machine writes too many files");
	vm->user = *user;
	f = &vm->files[vm->nr++];
	*f = (struct load_vm_file){ .fd = duplicate(fd),
				    .saved = duplicate(saved),
				    .backup = duplicate(spare) };
	snprintf(f->path, sizeof(f->path), "%s", path);
	if (f->fd < 0 || f->saved < 0 || f->backup < 0)
		return explain(vm, f, -EMFILE, NULL);
	r = lock_from(fd, F_WRLCK, 0) ?: keep_first_byte(fd);
	if (r == -EAGAIN)
		return explain(vm, f, -EBUSY,
			       "a virtual machine or another program uses this file: end it first");
	if (r)
		return explain(vm, f, r, NULL);
	if (rights_use(user, find_backup, f))
		return 0;
	format_line(vm->problem, sizeof(vm->problem),
		    "%.600s" BACKUP " holds the contents from before an interrupted restart: "
		    "rename or delete it",
		    path);
	return -EEXIST;
}

int load_vm_prepare(struct load_vm *vm)
{
	struct load_vm_file *disk = vm->nr ? &vm->files[vm->nr - 1] : NULL;

	return !disk || has_same_layout(disk) ? 0 : replace(vm, disk);
}

int load_vm_replace(struct load_vm *vm)
{
	int r = 0;

	for (unsigned i = 0; !r && i < vm->nr; i++)
		if (!vm->files[i].is_replaced)
			r = replace(vm, &vm->files[i]);
	return r;
}

int load_vm_finish(struct load_vm *vm, bool has_failed)
{
	int error = 0;

	for (unsigned i = 0; i < vm->nr; i++) {
		struct load_vm_file *f = &vm->files[i];
		const int r = has_failed && f->is_touched ? roll_back(vm, f) : 0;

		if (!r && f->is_backup_named)
			rights_use(&vm->user, remove_backup, f);
		error = r ?: error;
		cleanup_close_p(&f->fd);
		cleanup_close_p(&f->saved);
		cleanup_close_p(&f->backup);
	}
	vm->nr = 0;
	return error;
}
