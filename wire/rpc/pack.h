/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Bodies packed with zstd on links that are slower than the processor (docs/design/wire.md, "Compression").
 * Whether it pays is arithmetic over what was measured of a connection; pure, the caller has the clock.
 */
#ifndef CFS_WIRE_PACK_H
#define CFS_WIRE_PACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/frame.h"

enum { PACK_MIN = 16 << 10 }; /* smaller bodies go as they are */

/* Bytes of a body that are compressed by themselves. */
struct pack_part {
	size_t at, len;
};
enum { PACK_PARTS_MAX = 256 };

/* What packing has brought on one connection. All zero: not tried yet. */
struct pack_gauge {
	uint64_t speed;	   /* bytes a second that this processor packs */
	unsigned per_mill; /* what is left of 1000 bytes */
	unsigned passed_over;
};

/* LINK: bytes a second that the link takes; 0: not known. */
bool pack_pays(struct pack_gauge *g, uint64_t link);
void pack_measured(struct pack_gauge *g, size_t raw, size_t packed, uint64_t ns);

/* The contexts of zstd, for all connections of a loop. */
struct packer;
struct packer *packer_new(void);
void packer_free(struct packer *p);

/*
 * Packs the body of the frame that starts at START and ends with W. False when it stays as it is: it did not shrink, or
 * memory was short.
 */
bool pack_body(struct packer *p, struct wire_writer *w, size_t start);
/* The same, but only PARTS, which are in order, are compressed. */
bool pack_body_parts(struct packer *p, struct wire_writer *w, size_t start, const struct pack_part *parts, size_t nr);
/* FRAME with its body unpacked, at most MAX bytes; FRAME is freed in any case. -EBADMSG, -EMSGSIZE, -ENOMEM. */
int unpack_body(struct packer *p, struct frame *frame, uint32_t max, struct frame **ret_frame);

#endif
