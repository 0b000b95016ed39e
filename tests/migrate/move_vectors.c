/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * move_vectors SECONDS, on arm64 with SVE: it spends nearly all its time with values in a vector
 * and a predicate register, and checks them. It has enough memory to be copied while it runs.
 */
#include <stdint.h>
#include <string.h>

#include "tests/migrate/mover.h"

#ifdef __aarch64__

char ballast[40 << 20];

static uint64_t count_lost_bytes(void)
{
	uint64_t count = 20000000;

	__asm__ volatile(".arch_extension sve\n"
			 "dup z1.b, 7\n"
			 "ptrue p1.b\n"
			 "1: subs %0, %0, 1\n"
			 "b.ne 1b\n"
			 "cmpeq p2.b, p1/z, z1.b, 7\n"
			 "cntb %0\n"
			 "decp %0, p2.b"
			 : "+r"(count)
			 :
			 : "v1", "cc");
	return count;
}

int main(int argc, char **argv)
{
	double end = mover_end(argc, argv);

	memset(ballast, 1, sizeof(ballast));
	dprintf(STDOUT_FILENO, "ready\n");
	while (mover_goes_on(end))
		CHECK(!count_lost_bytes(), "the registers of SVE have changed");
	return mover_pass();
}

#endif
