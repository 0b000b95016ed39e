/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Rules broken on purpose, in the product as it is linked: a function that another file calls is wrapped (breaks_*.c), so the
 * product needs no switch for it. What each does is in breaks.def.
 */
#ifndef CFS_TESTS_SIM_OS_BREAKS_H
#define CFS_TESTS_SIM_OS_BREAKS_H

#include <stdbool.h>

enum rule {
#define BREAK(id, name, scenario, text) id,
#include "tests/sim/os/breaks.def"
#undef BREAK
	NR_RULES
};

/* Breaks it in all seeds from now on. Returns the scenario that shows it; NULL: there is no such rule. */
const char *breaks_set(const char *name);
bool breaks_on(enum rule rule);
/* One line for each, on standard output. */
void breaks_list(void);

struct request;
/* A mount's SUBMIT(RQ), with the rules that are broken there. */
void breaks_submit(struct request *rq, void (*submit)(struct request *rq));

#endif
