/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A replica that is served after lost writes has blocks that fail their checksums, because of those
 * writes or of older damage. Such a block is undecided: nothing may read it or change a part of it.
 * A repair (repair.h) asks the other replicas for bytes that match. If none has them, the block
 * keeps its own for good. See docs/design/checksums.md.
 */
#ifndef CFS_CFSD_UNDECIDED_H
#define CFS_CFSD_UNDECIDED_H

#include "cfsd/store/damage.h"
#include "cfsd/volume/volume.h"

bool undecided_may_exist(const struct volume *v);
void undecided_tick(struct volume *v);
/* ROUND has not brought C's undecided blocks. 1: they keep their bytes; 0: not yet; -errno. */
int undecided_keep(struct volume *v, const struct damaged_chunk *c,
		   const struct source_round *round);
/* Reports that the block at OFF is served without a matching checksum. */
void undecided_warn(struct volume *v, uint64_t ino, uint64_t off);

#endif
