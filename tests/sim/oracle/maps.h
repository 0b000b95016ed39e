/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Recounts a store's maps and its catalog of objects (docs/design/spreading.md). */
#ifndef CFS_TESTS_SIM_ORACLE_MAPS_H
#define CFS_TESTS_SIM_ORACLE_MAPS_H

#include "tests/sim/oracle/objects.h"

/* All sums are exact, and each row's object was acknowledged, and not deleted up to EPOCH. */
void maps_survey(struct sim *sim, uint32_t node, const struct store *s, uint64_t epoch);
/* Two replicas at one position have the same bytes in their backing files, also under the rows. */
void maps_compare_hidden(struct sim *sim, const struct store *a, const struct store *b);
/* Does the catalog have this very copy? */
bool maps_name_object(const struct store *s, const char *name);

#endif
