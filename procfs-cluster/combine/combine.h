/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Combines the nodes' files about devices, traffic and single processors into one file in the
 * kernel's format. The files of files.def are combined in aggregate.h. Pure.
 */
#ifndef CFS_PROCFS_COMBINE_H
#define CFS_PROCFS_COMBINE_H

#include "wire/text.h"

struct combine_part {
	uint32_t node;
	const char *name; /* of the node */
	struct text text;
	struct text stat; /* the node's /proc/stat, if the file is `per_cpu`; may be empty */
};

/* The parts are in the order of the node ids. That of the reader's node gives the layout. */
struct combine_input {
	const struct combine_part *parts, *own;
	size_t nr;
};

struct combine_file {
	const char *path;
	void (*combine)(const struct combine_input *in, struct wire_writer *out);
	bool per_cpu;
};

/* NULL: the file at PATH is not combined. */
const struct combine_file *combine_of(const char *path);

/* For the table: combine_cpus.c. */
void combine_interrupts(const struct combine_input *in, struct wire_writer *out);
void combine_schedstat(const struct combine_input *in, struct wire_writer *out);
void combine_softnet(const struct combine_input *in, struct wire_writer *out);

#endif
