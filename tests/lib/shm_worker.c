/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * shm_worker SEGMENT RANK COUNT STOP-FILE: one of COUNT processes that add to shared counters until
 * STOP-FILE exists, and multiply two matrices. Survivors do the work of the dead. It prints "round
 * N" after each unlock, and finally checks everything and prints the deaths and all ranks' rounds.
 */
#include <err.h>
#include <errno.h>
#include <stdalign.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "shm/lib/cfs-shm.h"

enum { N = 200, RANKS_MAX = 8, ADDS = 2000, ROUNDS_MAX = 100000 };

struct shared {
	/* Guarded by mutex 0. They are on different pages, so a death can leave them unequal. */
	alignas(CFS_SHM_PAGE) uint64_t total;
	alignas(CFS_SHM_PAGE) uint64_t rounds[RANKS_MAX];
	alignas(CFS_SHM_PAGE) _Atomic uint64_t all_adds;
	_Atomic uint64_t adds[RANKS_MAX];
	atomic_bool is_done[N];
	/* Rows of different ranks share pages. */
	int64_t a[N][N], b[N][N], product[N][N];
};

static struct cfs_shm *shm;
static struct shared *s;
static unsigned rank, count;

static void must(int r)
{
	if (r)
		errx(1, "%s", cfs_shm_strerror(r));
}

static void must_be(const char *what, uint64_t got, uint64_t least, uint64_t most)
{
	if (got < least || got > most)
		errx(3, "%s is %ju, expected %ju to %ju", what, got, least, most);
}

static void meet(void)
{
	int r;

	do
		r = cfs_shm_barrier(shm, 0, count - cfs_shm_deaths(shm));
	while (r == -EOWNERDEAD);
	must(r);
}

static uint64_t sum_rounds(void)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < count; i++)
		sum += s->rounds[i];
	return sum;
}

static void lock(void)
{
	int r = cfs_shm_lock(shm, 0);

	if (r == -EOWNERDEAD)
		s->total = sum_rounds();
	else
		must(r);
	must_be("the total", s->total, sum_rounds(), sum_rounds());
}

static void add(void)
{
	for (unsigned i = 0; i < ADDS; i++) {
		s->all_adds++;
		s->adds[rank]++;
	}
	lock();
	s->total++;
	s->rounds[rank]++;
	must(cfs_shm_unlock(shm, 0));
}

static int64_t element(unsigned i, unsigned j, unsigned salt)
{
	return (i * 31 + j * salt + i * j) % 1009;
}

static void compute_row(unsigned i)
{
	if (s->is_done[i])
		return;
	for (unsigned j = 0; j < N; j++) {
		int64_t sum = 0;

		for (unsigned k = 0; k < N; k++)
			sum += s->a[i][k] * s->b[k][j];
		s->product[i][j] = sum;
	}
	must(cfs_shm_publish(shm));
	s->is_done[i] = true;
}

static void check_product(void)
{
	for (unsigned cell = 0; cell < N * N; cell++) {
		unsigned i = cell / N, j = cell % N;
		uint64_t sum = 0;

		for (unsigned k = 0; k < N; k++)
			sum += (uint64_t)(element(i, k, 7) * element(k, j, 13));
		must_be("an element", (uint64_t)s->product[i][j], sum, sum);
	}
}

static void check_counters(uint64_t rounds)
{
	uint64_t adds = 0;

	must_be("this rank's rounds", s->rounds[rank], rounds, rounds);
	must_be("this rank's adds", s->adds[rank], rounds * ADDS, rounds * ADDS);
	for (unsigned i = 0; i < count; i++)
		adds += s->adds[i];
	/* A process can die between its two additions. */
	must_be("all adds", s->all_adds, adds, adds + cfs_shm_deaths(shm));
}

/* Half of the rows wait for the stop, so that a death always leaves work undone. */
static unsigned work(const char *stop)
{
	unsigned rounds = 0;

	for (unsigned row = rank; access(stop, F_OK) && rounds < ROUNDS_MAX; row += count) {
		if (row < N / 2)
			compute_row(row);
		else
			usleep(10000);
		add();
		printf("round %u\n", ++rounds);
	}
	for (unsigned row = rank; row < N; row += count)
		compute_row(row);
	return rounds;
}

int main(int argc, char **argv)
{
	unsigned rounds;
	int r;

	if (argc != 5)
		errx(2, "usage: shm_worker SEGMENT RANK COUNT STOP-FILE");
	rank = (unsigned)atoi(argv[2]);
	count = (unsigned)atoi(argv[3]);
	must_be("COUNT", count, rank + 1, RANKS_MAX);
	setlinebuf(stdout);
	r = cfs_shm_create(argv[1], sizeof(*s), 0600);
	must(r == -EEXIST ? 0 : r);
	must(cfs_shm_open(argv[1], 0, &shm));
	s = cfs_shm_data(shm);
	puts("open");
	for (unsigned i = rank; i < N; i += count) {
		for (unsigned j = 0; j < N; j++) {
			s->a[i][j] = element(i, j, 7);
			s->b[i][j] = element(i, j, 13);
		}
	}
	meet();
	rounds = work(argv[4]);
	meet();
	lock();
	for (unsigned row = 0; row < N && cfs_shm_deaths(shm); row++)
		compute_row(row);
	must(cfs_shm_unlock(shm, 0));
	check_product();
	check_counters(rounds);
	printf("exact %u", cfs_shm_deaths(shm));
	for (unsigned i = 0; i < count; i++)
		printf(" %ju", s->rounds[i]);
	putchar('\n');
	must(cfs_shm_close(shm));
	return 0;
}
