/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * For LD_PRELOAD: adds the bytes that memcpy(3), memmove(3) and realloc(3) copy to the 64-bit
 * counter in the file $CFS_COPIES. Several processes may share that file.
 */
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

static _Atomic uint64_t *counter;

__attribute__((constructor)) static void map_counter(void)
{
	const char *path = getenv("CFS_COPIES");
	int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
	void *p = mmap(NULL, sizeof(*counter), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	if (p == MAP_FAILED)
		abort();
	counter = p;
	close(fd);
}

/* The constructors of other libraries run before the counter is there. */
static void count(size_t len)
{
	if (counter)
		*counter += len;
}

static void *copy(void *dest, const void *src, size_t n)
{
	static void *(*_Atomic real)(void *, const void *, size_t);

	if (!real)
		real = dlsym(RTLD_NEXT, "memmove");
	count(n);
	return real(dest, src, n);
}

void *memmove(void *dest, const void *src, size_t n)
{
	return copy(dest, src, n);
}

void *memcpy(void *dest, const void *src, size_t n)
{
	return copy(dest, src, n);
}

void *realloc(void *ptr, size_t size)
{
	static void *(*_Atomic real)(void *, size_t);
	size_t kept = ptr ? MIN(size, malloc_usable_size(ptr)) : 0;
	uintptr_t old = (uintptr_t)ptr;
	void *p;

	if (!real)
		real = dlsym(RTLD_NEXT, "realloc");
	p = real(ptr, size);
	if ((uintptr_t)p != old)
		count(kept);
	return p;
}
