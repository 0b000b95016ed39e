/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What witness.h needs of the operating system. The simulator replaces witness_file.c. */
#ifndef CFS_CFSD_WITNESS_FILE_H
#define CFS_CFSD_WITNESS_FILE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum witness_state { WITNESS_IDLE, WITNESS_WATCHING, WITNESS_LOST };

/* The file's contents. The next version reads them after an upgrade, so only append fields. */
struct witness {
	_Atomic uint64_t state;
	uint64_t boot;
	uint64_t mount; /* witness_mount_id() */
	_Atomic uint64_t lsn; /* of the last applied record */
	_Atomic uint64_t is_continuous; /* see witness_is_continuous() */
};

/* Maps the file PATH, and creates it with zeros if necessary. NULL: it has logged why not. */
struct witness *witness_file_map(const char *path);
void witness_file_unmap(struct witness *w);
/* A number that changes when the filesystem under DIR is mounted anew; 0: unknown. */
uint64_t witness_mount_id(const char *dir);

#endif
