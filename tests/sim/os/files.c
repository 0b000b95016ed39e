/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Open files of the simulated programs: /dev/fuse, event counters, the few texts of /proc that the product reads. Their
 * numbers are none that the real kernel knows. The simulator's own code, which has no process, gets the real ones.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "fuse/kernel/prune.h"
#include "tests/sim/os/disk.h"
#include "tests/sim/os/handle.h"
#include "tests/sim/os/kernel.h"
#include "tests/sim/os/os.h"
#include "tests/sim/os/wraps.h"

enum { FIRST_FD = 1000000, FILES_MAX = 1024 };
enum kind { FREE, FUSE, EVENT, TEXT };

static struct file {
	enum kind kind;
	struct process *p;
	uv_poll_t *poll;
	bool told;
	uint64_t count;
	char text[64];
} files[FILES_MAX];
static int nr_files; /* the highest that was in use */

static int file_new(enum kind kind)
{
	for (int i = 0; i < FILES_MAX; i++)
		if (!files[i].kind) {
			files[i] = (struct file){ .kind = kind, .p = os_self };
			nr_files = i < nr_files ? nr_files : i + 1;
			return FIRST_FD + i;
		}
	abort();
}

static struct file *file_of(int fd)
{
	if (fd < FIRST_FD || fd >= FIRST_FD + FILES_MAX)
		abort(); /* the product wants a file of the real machine */
	return &files[fd - FIRST_FD];
}

/* ---- polls ---- */

static bool is_readable(const struct file *f)
{
	return f->kind == FUSE ? kernel_has_requests(f->p->kernel) : f->count;
}

static void tell(struct file *f);

static void readable(void *arg)
{
	struct file *f = arg;

	f->told = false;
	if (f->poll && is_readable(f))
		sim_handle_get(f->poll)->on_poll(f->poll, 0, UV_READABLE);
	tell(f);
}

static void tell(struct file *f)
{
	if (!f->poll || f->told || !is_readable(f))
		return;
	f->told = true;
	loop_post(f->poll->loop, world_between(f->p->w, 1, 40), readable, f);
}

void fuse_readable(struct kernel *k)
{
	for (int i = 0; i < nr_files; i++)
		if (files[i].kind == FUSE && files[i].p->kernel == k)
			tell(&files[i]);
}

void files_kill(const struct process *p)
{
	for (struct file *f = files; f < files + nr_files; f++)
		if (f->p == p)
			*f = (struct file){ .kind = f->kind == FUSE ? FUSE : FREE, .p = f->p };
}

int uv_poll_init(uv_loop_t *loop, uv_poll_t *p, int fd)
{
	sim_handle_init(loop, p, UV_POLL);
	sim_handle_get(p)->fd = fd;
	return 0;
}

int uv_poll_start(uv_poll_t *p, int events, uv_poll_cb cb)
{
	struct file *f = file_of(sim_handle_get(p)->fd);

	(void)events;
	sim_handle_get(p)->on_poll = cb;
	f->poll = p;
	tell(f);
	return 0;
}

int uv_poll_stop(uv_poll_t *p)
{
	file_of(sim_handle_get(p)->fd)->poll = NULL;
	return 0;
}

/* ---- system calls ---- */

WRAPS(open);
WRAPS(read);
WRAPS(close);

int __wrap_open(const char *path, int flags, ...)
{
	int fd;

	if (disk_has_path(path))
		return openat(AT_FDCWD, path, flags, 0600);
	if (!os_self)
		return __real_open(path, flags, 0600);
	if (!strcmp(path, "/dev/fuse"))
		return file_new(FUSE);
	/* Of a thread only its signals are known. */
	if (strstr(path, "/task/") && !strstr(path, "/status")) {
		errno = ENOENT;
		return -1;
	}
	fd = file_new(TEXT);
	if (!strcmp(path, "/proc/sys/kernel/random/boot_id"))
		snprintf(file_of(fd)->text, 64, "%08x-%027u", os_self->boots, 0);
	else if (!strncmp(path, "/proc/", 6) && strstr(path, "/status"))
		snprintf(file_of(fd)->text, 64, "Name:\tprogram\nSigPnd:\t%016x\n",
			 kernel_is_killed(os_self->kernel, atoi(path + 6)) ? 1u << 8 : 0);
	else if (strcmp(path, "/dev/null"))
		abort();
	return fd;
}

ssize_t __wrap_read(int fd, void *buf, size_t len)
{
	struct file *f;
	size_t n;

	if (disk_has_fd(fd))
		return disk_call_read(fd, buf, len);
	if (!os_self)
		return __real_read(fd, buf, len);
	f = file_of(fd);
	if (f->kind == FUSE) {
		task_step("/dev/fuse");
		return kernel_read(f->p->kernel, buf, len);
	}
	n = strlen(f->text);
	if (n > len)
		n = len;
	memcpy(buf, f->text, n);
	return (ssize_t)n;
}

/* libfuse writes the answers, and the linker wraps no call of a shared library. So this takes the C library's place. */
ssize_t writev(int fd, const struct iovec *iov, int n)
{
	ssize_t r;

	if (!os_self)
		return syscall(SYS_writev, fd, iov, n);
	task_step("/dev/fuse");
	task_enter_kernel();
	r = kernel_writev(file_of(fd)->p->kernel, iov, n);
	task_leave_kernel();
	task_step("/dev/fuse");
	return r;
}

ssize_t __wrap_write(int fd, const void *buf, size_t len)
{
	return disk_has_fd(fd) ? disk_call_write(fd, buf, len) : writev(fd, &(struct iovec){ (void *)buf, len }, 1);
}

/* The same: libfuse asks whether /dev/fuse is open. */
int fcntl64(int fd, int cmd, ...)
{
	va_list args;
	long arg;

	if (cmd == F_GETFD && fd >= FIRST_FD)
		return 0;
	va_start(args, cmd);
	arg = va_arg(args, long);
	va_end(args);
	return (int)syscall(SYS_fcntl, fd, cmd, arg);
}

int __wrap_close(int fd)
{
	if (disk_has_fd(fd))
		return disk_call_close(fd);
	if (!os_self)
		return __real_close(fd);
	file_of(fd)->kind = FREE;
	return 0;
}

int __wrap_eventfd(unsigned count, int flags)
{
	(void)flags;
	if (count)
		abort();
	return file_new(EVENT);
}

int __wrap_eventfd_read(int fd, eventfd_t *v)
{
	*v = file_of(fd)->count;
	file_of(fd)->count = 0;
	return 0;
}

int __wrap_eventfd_write(int fd, eventfd_t v)
{
	file_of(fd)->count += v;
	tell(file_of(fd));
	return 0;
}

int __wrap_mount(const char *source, const char *target, const char *type, unsigned long flags, const void *data)
{
	(void)source, (void)target, (void)type, (void)flags, (void)data;
	kernel_mounted(os_self->kernel);
	return 0;
}

/* Of the notifier: no program's operation has this number. */
pid_t __wrap_gettid(void)
{
	return INT32_MAX;
}

bool __wrap_attach_look(const char *dir, uint64_t ino, bool anew, struct statx *ret_st)
{
	struct fuse_attr a;
	bool believed;

	(void)dir;
	task_set_tag((uint32_t)gettid());
	task_enter_kernel();
	believed = kernel_look(os_self->kernel, ino, anew, &a);
	task_leave_kernel();
	task_set_tag(0);
	*ret_st = (struct statx){
		.stx_mode = (uint16_t)a.mode, .stx_uid = a.uid, .stx_gid = a.gid, .stx_size = a.size
	};
	return believed;
}

WRAPS(prune_name);
void __wrap_prune_name(const char *dir, const struct prune *p, _Atomic uint32_t *ret_thread)
{
	(void)dir;
	*ret_thread = INT32_MAX - 1;
	task_set_tag(*ret_thread);
	task_enter_kernel();
	kernel_prune(os_self->kernel, p->ino);
	task_leave_kernel();
	task_set_tag(0);
}

int __wrap_umount2(const char *target, int flags)
{
	(void)target, (void)flags;
	return 0;
}
