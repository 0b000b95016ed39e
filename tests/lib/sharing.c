/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * sharing DIR1 DIR2 [ROUNDS]: one file used through two mounts at the same time, read, written, appended to and mapped.
 * What one has done when its system call (or store) is over, the other must find at once. 0: nothing was lost or stale.
 */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define PAGE 4096

struct pair {
	int dir[2]; /* the same directory through each mount */
	int rounds;
	volatile int64_t *said; /* shared with the other process: what it has done so far */
};

static void must(bool ok, const char *what)
{
	if (ok)
		return;
	fprintf(stderr, "sharing: %s: %s\n", what, strerror(errno));
	exit(1);
}

static int open_in(const struct pair *p, int mount, const char *name, int flags)
{
	int fd = openat(p->dir[mount], name, flags, 0644);

	must(fd >= 0, name);
	return fd;
}

static char *map(int fd, size_t len, int prot)
{
	char *m = mmap(NULL, len, prot, MAP_SHARED, fd, 0);

	must(m != MAP_FAILED, "mmap");
	return m;
}

static void pause_us(long us)
{
	nanosleep(&(struct timespec){ .tv_nsec = us * 1000 }, NULL);
}

/* FN in another process, on the second mount. */
static pid_t beside(const struct pair *p, void (*fn)(const struct pair *p))
{
	pid_t pid = fork();

	must(pid >= 0, "fork");
	if (pid)
		return pid;
	fn(p);
	exit(0);
}

static void ended_well(pid_t pid)
{
	int status;

	must(waitpid(pid, &status, 0) == pid && status == 0, "the other process");
}

/* ---- O_APPEND: one write(2) is one record ---- */

struct record {
	uint32_t len, writer, number, sum; /* len: all of it */
};

static size_t record_len(unsigned *seed)
{
	return sizeof(struct record) + (size_t)(rand_r(seed) % 100 ? rand_r(seed) % 9000 : 900000 + rand_r(seed) % 3000000);
}

static void append_records(const struct pair *p, int mount)
{
	unsigned seed = (unsigned)mount + 1;
	int fd = open_in(p, mount, "records", O_WRONLY | O_APPEND);
	char *buf = malloc(4 << 20);

	must(buf != NULL, "malloc");
	for (int i = 0; i < p->rounds * 5; i++) {
		struct record r = { (uint32_t)record_len(&seed), (uint32_t)mount, (uint32_t)i, 0 };

		memset(buf, mount * 100 + i % 100, r.len);
		memcpy(buf, &r, sizeof(r));
		must(write(fd, buf, r.len) == r.len, "append");
	}
	free(buf);
	close(fd);
}

static void append_beside(const struct pair *p)
{
	append_records(p, 1);
}

static bool is_whole(const char *at, const char *end)
{
	const struct record *r = (const void *)at;

	if ((size_t)(end - at) < sizeof(*r) || r->len < sizeof(*r) || r->len > (size_t)(end - at) || r->writer > 1)
		return false;
	for (const char *c = at + sizeof(*r); c < at + r->len; c++)
		if (*c != (char)(r->writer * 100 + r->number % 100))
			return false;
	return true;
}

static void check_records(const struct pair *p)
{
	int fd = open_in(p, 0, "records", O_RDWR | O_CREAT | O_TRUNC);
	pid_t other = beside(p, append_beside);
	int whole = 0;
	struct stat st;
	const char *all;

	append_records(p, 0);
	ended_well(other);
	must(fstat(fd, &st) == 0, "fstat");
	all = map(fd, (size_t)st.st_size, PROT_READ);
	for (const char *at = all; at < all + st.st_size; at += ((const struct record *)(const void *)at)->len, whole++)
		if (!is_whole(at, all + st.st_size))
			break;
	if (whole != p->rounds * 10) {
		printf("appended records: torn after %d of %d\n", whole, p->rounds * 10);
		exit(1);
	}
	munmap((void *)all, (size_t)st.st_size);
	close(fd);
}

/* What is open for appending can be mapped as well, and the mapping is the file. */
/* Linux before 6.6 may refuse a descriptor with O_APPEND. The manual says to map another one then. */
static char *map_appended(const struct pair *p, int fd)
{
	char *m = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	struct utsname u;

	if (m != MAP_FAILED)
		return m;
	must(errno == ENODEV && uname(&u) == 0 && strverscmp(u.release, "6.6") < 0, "mmap");
	fd = open_in(p, 0, "appended", O_RDWR);
	m = map(fd, PAGE, PROT_READ | PROT_WRITE);
	close(fd);
	return m;
}

static void check_mapping_of_appended(const struct pair *p)
{
	int fd = open_in(p, 0, "appended", O_RDWR | O_APPEND | O_CREAT | O_TRUNC), other = open_in(p, 1, "appended", O_RDWR);
	char in[8];
	char *m;

	must(write(fd, "abcdefgh", 8) == 8, "append");
	m = map_appended(p, fd);
	for (int i = 0; i < p->rounds; i++) {
		m[3] = (char)i;
		must(msync(m, PAGE, MS_SYNC) == 0 && pread(other, in, 8, 0) == 8 && in[3] == (char)i, "store through a mapping");
		must(pwrite(other, "xy", 2, 4) == 2 && m[4] == 'x', "write seen through a mapping");
		m[4] = '.';
	}
	munmap(m, PAGE);
	close(fd);
	close(other);
}

/* ---- a file grows ---- */

static void grow(const struct pair *p)
{
	int fd = open_in(p, 1, "growing", O_WRONLY);

	for (int i = 0; i < p->rounds * 10; i++) {
		must(pwrite(fd, "0123456789abcdef", 16, i * 16) == 16, "write");
		p->said[0] = i * 16 + 16;
		pause_us(200);
	}
	p->said[0] = -1;
	close(fd);
}

static void check_end_of_growing(const struct pair *p)
{
	int fd = open_in(p, 0, "growing", O_RDWR | O_CREAT | O_TRUNC);
	long reads = 0, missed = 0;
	int64_t size;
	pid_t other;

	p->said[0] = 0;
	other = beside(p, grow);
	while ((size = p->said[0]) >= 0) {
		char c;

		if (!size)
			continue;
		reads++;
		missed += pread(fd, &c, 1, size - 1) != 1 || c != 'f';
	}
	ended_well(other);
	if (missed) {
		printf("the end of a growing file: %ld of %ld reads did not find what was there\n", missed, reads);
		exit(1);
	}
	close(fd);
}

static sigjmp_buf on_bus;

static void bus(int sig)
{
	(void)sig;
	siglongjmp(on_bus, 1);
}

static void check_mapping_of_growing(const struct pair *p)
{
	const int pages = p->rounds < 250 ? p->rounds : 250;
	int w = open_in(p, 0, "mapped", O_RDWR | O_CREAT | O_TRUNC), r = open_in(p, 1, "mapped", O_RDONLY);
	volatile int beyond = 0, wrong = 0;
	char *m = map(r, (size_t)pages * PAGE, PROT_READ);
	char page[PAGE];

	signal(SIGBUS, bus);
	for (volatile int i = 0; i < pages; i++) {
		size_t len = i % 3 ? PAGE : 1; /* the last page may hold a byte only */

		memset(page, i + 1, PAGE);
		must(pwrite(w, page, len, (off_t)i * PAGE) == (ssize_t)len, "write");
		if (sigsetjmp(on_bus, 1))
			beyond++;
		else
			wrong += m[(size_t)i * PAGE] != (char)(i + 1);
	}
	signal(SIGBUS, SIG_DFL);
	if (beyond || wrong) {
		printf("the mapping of a growing file: %d of %d pages gave SIGBUS, %d old data\n", beyond, pages, wrong);
		exit(1);
	}
	munmap(m, (size_t)pages * PAGE);
	close(w);
	close(r);
}

/* ---- mappings ---- */

static void write_bursts(const struct pair *p)
{
	int fd = open_in(p, 1, "bursts", O_WRONLY);
	int64_t v[PAGE / 8] = { 0 };

	for (int i = 0; i < p->rounds; i++) {
		for (int k = 0; k < 20; k++) {
			v[0]++;
			must(pwrite(fd, v, PAGE, 0) == PAGE, "write");
			p->said[0] = v[0];
		}
		pause_us(3000);
	}
	p->said[0] = -1;
	close(fd);
}

/* A mapping is read without pause while another mount writes. */
static void check_mapping_under_writes(const struct pair *p)
{
	int fd = open_in(p, 0, "bursts", O_RDWR | O_CREAT | O_TRUNC);
	long loads = 0, stale = 0;
	const volatile int64_t *m;
	int64_t v;
	pid_t other;

	must(ftruncate(fd, PAGE) == 0, "ftruncate");
	close(fd);
	fd = open_in(p, 0, "bursts", O_RDONLY);
	m = (const volatile int64_t *)(const void *)map(fd, PAGE, PROT_READ);
	p->said[0] = 0;
	other = beside(p, write_bursts);
	while ((v = p->said[0]) >= 0) {
		loads++;
		stale += m[0] < v;
	}
	ended_well(other);
	if (stale) {
		printf("a mapping under writes: %ld of %ld loads were older than a write that had returned\n", stale, loads);
		exit(1);
	}
	munmap((void *)(uintptr_t)m, PAGE);
	close(fd);
}

/* Two mounts store into different bytes of one page. */
static void check_stores(const struct pair *p)
{
	int fd[2] = { open_in(p, 0, "stores", O_RDWR | O_CREAT | O_TRUNC), open_in(p, 1, "stores", O_RDWR) };
	char *m[2];
	int lost = 0;

	must(ftruncate(fd[0], PAGE) == 0, "ftruncate");
	for (int i = 0; i < 2; i++)
		m[i] = map(fd[i], PAGE, PROT_READ | PROT_WRITE);
	for (int i = 0; i < p->rounds; i++) {
		int at = i % 2;

		m[at][100 * at] = (char)i;
		lost += ((volatile char *)m[1 - at])[100 * at] != (char)i;
	}
	if (lost) {
		printf("stores through two mappings: %d of %d were not seen by the other\n", lost, p->rounds);
		exit(1);
	}
	for (int i = 0; i < 2; i++) {
		munmap(m[i], PAGE);
		close(fd[i]);
	}
}

/* ---- a file that is written anew: empty, or all of it ---- */

enum { ANEW_LEN = 20 };

static void write_anew(const struct pair *p)
{
	char text[ANEW_LEN];

	memset(text, 'x', sizeof(text));
	for (int i = 0; i < 20 * p->rounds; i++) {
		int fd = open_in(p, 1, "anew", O_WRONLY | O_CREAT | O_TRUNC);

		must(write(fd, text, sizeof(text)) == sizeof(text), "write");
		close(fd);
		p->said[0] = i;
	}
	p->said[0] = -1;
}

static void check_written_anew(const struct pair *p)
{
	long reads = 0, bad = 0;
	pid_t other;

	close(open_in(p, 0, "anew", O_WRONLY | O_CREAT | O_TRUNC));
	p->said[0] = 0;
	other = beside(p, write_anew);
	while (p->said[0] >= 0) {
		char text[2 * ANEW_LEN];
		int fd = open_in(p, 0, "anew", O_RDONLY);
		ssize_t n = read(fd, text, sizeof(text));

		close(fd);
		/* That others change it this node learns by the first changes. */
		if (p->said[0] < 10)
			continue;
		reads++;
		bad += n && (n != ANEW_LEN || memchr(text, 0, ANEW_LEN));
	}
	ended_well(other);
	if (bad) {
		printf("a file that is written anew: %ld of %ld reads brought what was never written\n", bad, reads);
		exit(1);
	}
}

/* ---- a file becomes shorter ---- */

/* Its bytes are written meanwhile, so the notifier of the first mount is busy. */
static void write_beside(const struct pair *p)
{
	int fd = open_in(p, 1, "shorter", O_WRONLY);

	while (p->said[0] >= 0) {
		must(pwrite(fd, "x", 1, 0) == 1, "write");
		pause_us(rand() % 300);
	}
	close(fd);
}

static int wrong_ends(const struct pair *p, int mine, int theirs)
{
	int wrong = 0;

	for (int i = 0; i < p->rounds * 10; i++) {
		struct stat st;

		must(ftruncate(theirs, 9000) == 0 && fstat(mine, &st) == 0 && st.st_size == 9000, "longer");
		must(ftruncate(theirs, 5000) == 0 && write(mine, "0123456789", 10) == 10, "shorter, then append");
		wrong += lseek(mine, 0, SEEK_END) != 5010;
	}
	return wrong;
}

static void check_end_of_shortened(const struct pair *p)
{
	int mine = open_in(p, 0, "shorter", O_RDWR | O_APPEND | O_CREAT | O_TRUNC), theirs = open_in(p, 1, "shorter", O_RDWR);
	int alone = wrong_ends(p, mine, theirs), beside_writes;
	pid_t other;

	p->said[0] = 0;
	other = beside(p, write_beside);
	beside_writes = wrong_ends(p, mine, theirs);
	p->said[0] = -1;
	ended_well(other);
	if (alone || beside_writes) {
		printf("the end of a file that was made shorter: %d and, while others write, %d of %d were where it had been\n",
		       alone, beside_writes, p->rounds * 10);
		exit(1);
	}
	close(mine);
	close(theirs);
}

int main(int argc, char **argv)
{
	static const struct {
		const char *what;
		void (*check)(const struct pair *p);
	} checks[] = {
		{ "appended records", check_records },
		{ "mapping of what is appended to", check_mapping_of_appended },
		{ "end of a growing file", check_end_of_growing },
		{ "mapping of a growing file", check_mapping_of_growing },
		{ "mapping under writes", check_mapping_under_writes },
		{ "stores through two mappings", check_stores },
		{ "a file that is written anew", check_written_anew },
		{ "end of a file that was made shorter", check_end_of_shortened },
	};
	struct pair p = { .rounds = argc > 3 ? atoi(argv[3]) : 200 };
	int failed = 0;

	if (argc < 3)
		return 2;
	for (int m = 0; m < 2; m++) {
		p.dir[m] = open(argv[1 + m], O_RDONLY | O_DIRECTORY);
		must(p.dir[m] >= 0, argv[1 + m]);
	}
	p.said = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	must(p.said != MAP_FAILED, "mmap");
	/* Each in a process of its own: all are tried, whatever fails. */
	for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
		int status;
		pid_t pid;

		fflush(stdout);
		pid = fork();
		must(pid >= 0, "fork");
		if (!pid) {
			checks[i].check(&p);
			printf("%s: ok\n", checks[i].what);
			exit(0);
		}
		must(waitpid(pid, &status, 0) == pid, "waitpid");
		if (status)
			printf("%s: FAILED (status %x)\n", checks[i].what, (unsigned)status);
		failed |= status;
	}
	return !!failed;
}
