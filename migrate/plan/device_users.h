/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Programs whose result a new device number is sure to change, so that their move is refused. The
 * kernel does not show this, so they are known by their names and options. Pure.
 */
#ifndef CFS_MIGRATE_PLAN_DEVICE_USERS_H
#define CFS_MIGRATE_PLAN_DEVICE_USERS_H

#include <stdbool.h>
#include <stddef.h>

struct device_user {
	const char *programs; /* with commas; NULL: any program that has one of the WORDS */
	const char *letters; /* short options; NULL: none */
	const char *words; /* other arguments, with commas */
	bool is_inverse; /* it is harmed unless it has one of these options */
	bool walks; /* through directories; false: it compares only the files that it has open */
	const char *harm; /* continues "... would" */
};

/* CMDLINE is as in /proc: LEN bytes, and a NUL after each argument. NULL: no harm is known. */
const struct device_user *device_user_find(const char *program, const char *cmdline, size_t len);

#endif
