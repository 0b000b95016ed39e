/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Functions that the linker calls instead of those of the C library and of the product (-Wl,--wrap=f: __wrap_f for f,
 * and __real_f for f itself). The names are in the list `wraps`; the build looks whether the product still calls each.
 */
#ifndef CFS_TESTS_SIM_OS_WRAPS_H
#define CFS_TESTS_SIM_OS_WRAPS_H

/* Nobody but the linker knows their names. */
#pragma GCC diagnostic ignored "-Wmissing-prototypes"

/* Declares both with the type of F, so that a wrapper does not compile once F has changed. */
#define WRAPS(f) __typeof__(f) __real_##f, __wrap_##f

#endif
