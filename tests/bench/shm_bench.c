/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The two ends of tests/bench/shm. Rank 1 measures, and prints lines of "NAME MICROSECONDS".
 * Rank 0 takes each turn before it, and waits on their TCP connection in between.
 *
 *   shm_bench RANK ADDRESS-OF-RANK-0 segment|file PATH
 *   shm_bench hold PATH      keeps a segment open until standard input ends
 */
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "shm/lib/cfs-shm.h"

enum { PORT = 7600, PAGES = 8192, SAMPLES = 300, STRIDE = 2011, OWN_US = 300000, OWN_PAGES = 64 };

static struct cfs_shm *shm; /* NULL: it is a mapped file */
static char *memory;
static int rank, peer, file;

static void must(int r)
{
	if (r < 0)
		errx(1, "%s", cfs_shm_strerror(r));
}

static void require(bool holds, const char *what)
{
	if (!holds)
		err(1, "%s", what);
}

static double now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static void connect_ranks(const char *host)
{
	struct sockaddr_in address = { AF_INET, htons(PORT), { inet_addr(host) } };

	peer = socket(AF_INET, SOCK_STREAM, 0);
	setsockopt(peer, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
	if (!rank) {
		require(!bind(peer, (void *)&address, sizeof(address)) && !listen(peer, 1), "bind");
		peer = accept(peer, NULL, NULL);
	}
	for (int i = 0; rank && connect(peer, (void *)&address, sizeof(address)); i++) {
		require(i < 600, "connect");
		usleep(50000);
	}
	setsockopt(peer, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
}

static void transmit(int sender, size_t len)
{
	static char buf[CFS_SHM_PAGE];
	ssize_t n = rank == sender ? send(peer, buf, len, 0) : recv(peer, buf, len, MSG_WAITALL);

	require(n == (ssize_t)len, "the other rank has ended");
}

static void meet(void)
{
	transmit(1, 1);
	transmit(0, 1);
}

static volatile long *word(unsigned page)
{
	return (volatile long *)(memory + (size_t)page * CFS_SHM_PAGE);
}

static void report(const char *name, double us)
{
	if (rank)
		printf("%s %.3f\n", name, us);
}

/* The pause lets the page's minimum stay end. It also gives all samples equally idle processors. */
static double start_sample(void)
{
	meet();
	if (rank)
		usleep(400);
	return now_us();
}

static void measure_round_trip(const char *name, double start_us)
{
	transmit(1, 16);
	transmit(0, CFS_SHM_PAGE);
	report(name, now_us() - start_us);
}

static void measure_transfer(const char *name, unsigned page, long value, bool is_store)
{
	double start_us;

	if (!rank)
		*word(page) = value;
	start_us = start_sample();
	if (rank)
		require((is_store ? __sync_fetch_and_add(word(page), 1) : *word(page)) == value,
			"stale page");
	report(name, now_us() - start_us);
	meet();
}

static void measure_scan(void)
{
	double start_us;

	for (unsigned page = 0; !rank && page < PAGES; page++)
		*word(page) = -1;
	start_us = start_sample();
	for (unsigned page = 0; rank && page < PAGES; page++)
		require(*word(page) == -1, "stale page");
	report("scan", (now_us() - start_us) / PAGES);
	meet();
}

static void measure_own_pages(void)
{
	double start_us = start_sample();
	unsigned i;

	for (i = 0; i % OWN_PAGES || now_us() < start_us + OWN_US; i++)
		__sync_fetch_and_add(word((unsigned)rank * PAGES / 2 + i % OWN_PAGES), 1);
	report("own", (now_us() - start_us) / i);
	meet();
}

static void add_durably(void)
{
	if (shm) {
		must(cfs_shm_lock(shm, 0));
		++*word(0);
		must(cfs_shm_unlock(shm, 0));
	} else {
		require(!flock(file, LOCK_EX), "flock");
		++*word(0);
		require(!fdatasync(file) && !flock(file, LOCK_UN), "unlock");
	}
}

static void measure_mutex(void)
{
	double start_us;

	if (!rank)
		add_durably();
	start_us = start_sample();
	if (rank)
		add_durably();
	report("mutex", now_us() - start_us);
	meet();
}

static void map(const char *kind, const char *path)
{
	if (!strcmp(kind, "file")) {
		file = open(path, O_RDWR);
		memory = mmap(NULL, (size_t)PAGES * CFS_SHM_PAGE, PROT_READ | PROT_WRITE,
			      MAP_SHARED, file, 0);
		require(memory != MAP_FAILED, path);
	} else {
		must(cfs_shm_open(path, 0, &shm));
		memory = cfs_shm_data(shm);
	}
}

/* The scan comes first, so that the single transfers find their buffers allocated. */
static void measure(void)
{
	measure_scan();
	/* Otherwise each fault in a file would read its neighbours too. */
	if (!shm)
		madvise(memory, (size_t)PAGES * CFS_SHM_PAGE, MADV_RANDOM);
	for (unsigned i = 1; i <= SAMPLES; i++) {
		measure_round_trip("trip", start_sample());
		measure_transfer("load", 2 * i * STRIDE % PAGES, i, false);
		measure_transfer("store", (2 * i + 1) * STRIDE % PAGES, i, true);
	}
	for (unsigned i = 0; i < SAMPLES; i++)
		measure_round_trip("burst", now_us());
	for (unsigned i = 0; i < SAMPLES / 6; i++)
		measure_mutex();
	measure_own_pages();
}

int main(int argc, char **argv)
{
	if (argc == 3) {
		map(argv[1], argv[2]);
		dprintf(STDOUT_FILENO, "open\n");
		getchar();
	} else if (argc == 5) {
		rank = atoi(argv[1]);
		map(argv[3], argv[4]);
		connect_ranks(argv[2]);
		measure();
	} else {
		errx(2, "run tests/bench/shm instead");
	}
	must(cfs_shm_close(shm));
	return 0;
}
