/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Adds 1 to a counter that all nodes share, and prints it.
 *
 *   cc -o counter counter.c $(pkg-config --cflags --libs cfs-shm)
 *   ./counter /cluster/counter.shm
 */
#include <cfs-shm.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static void check(const char *path, int r)
{
	if (r < 0) {
		fprintf(stderr, "counter: %s: %s\n", path, cfs_shm_strerror(r));
		exit(1);
	}
}

int main(int argc, char **argv)
{
	const char *path = argv[1];
	struct cfs_shm *shm;
	long *counter, value;
	int r;

	if (argc != 2 || path[0] == '-') {
		fprintf(stderr, "usage: counter SEGMENT\n");
		return 2;
	}
	r = cfs_shm_create(path, sizeof(*counter), 0666);
	if (r != -EEXIST)
		check(path, r);
	check(path, cfs_shm_open(path, 0, &shm));
	counter = cfs_shm_data(shm);

	r = cfs_shm_lock(shm, 0);
	/* A single number cannot be half changed, so a dead holder leaves nothing to repair. */
	if (r != -EOWNERDEAD)
		check(path, r);
	value = ++*counter;
	check(path, cfs_shm_unlock(shm, 0));

	/* The new value now survives the death of any node. */
	printf("%ld\n", value);
	check(path, cfs_shm_close(shm));
	return 0;
}
