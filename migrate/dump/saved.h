/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A saved process tree on disk: a directory of plain files, and a list of them with their SHA-256 that the node signed which made it.
 * So whoever owns the directory can copy, move and remove it, but what is started from it is what was saved.
 *
 *   *.img      CRIU's images                       files.N   contents that files of the cluster had, as copies says
 *   begin, files, restore, copies   what the source of a move says to its target, encoded; docs/design/migration.md, "Saved processes"
 *   manifest   "cfs-checkpoint 2", lines "WORD VALUE", an empty line, lines "SHA256 SIZE NAME". With "cfs-checkpoint 3" a sum is of
 *              le64 offset and bytes of each MiB that is not all zeros, and then of the le64 size.
 *   signature, certificate          of the manifest; the last that is written: without it the directory is not complete
 *
 * Blocking; for a worker.
 */
#ifndef CFS_MIGRATE_SAVED_H
#define CFS_MIGRATE_SAVED_H

#include "migrate/process/rights.h"
#include "wire/message.h"

struct saved {
	int dir;
	struct rights owner; /* whose the files are, and made with whose rights */
	char *list;	   /* the manifest's lines of files */
	size_t len;
	const char *scratch; /* a directory for saved_spool(), in case `dir` is read-only */
	bool is_vm; /* a virtual machine is being saved */
	bool skips_zeros; /* its sums do, so that holes cost no time; from level 9 on */
};

#define SAVED_NONE ((struct saved){ .dir = -1 })

/* Makes the directory PATH, as OWNER could (his alone), and open to nobody else. -EEXIST. */
int saved_create(const char *path, const struct rights *owner, struct saved *ret_s);
/* Adds a file of what FROM has from its beginning on; holes stay holes. */
int saved_add_file(struct saved *s, const char *name, int from);
/* The same in two steps, of which the first is quick for a small file of the cluster. */
int saved_put(const struct saved *s, const char *name, int from);
int saved_list_file(struct saved *s, const char *name);
void saved_remove_file(const struct saved *s, const char *name);
int saved_add(struct saved *s, const char *name, const void *buf, size_t len);
/* Complete: HEAD are lines "WORD VALUE". Signed with the key in TLS_DIR; durable on return. */
int saved_seal(struct saved *s, const char *head, const char *tls_dir);

/* Opens one, as READER could, and checks the signature. -EKEYREJECTED; -ENODATA: it is not complete. RET_NODE, RET_KEY: who signed. */
int saved_open(const char *path, const struct rights *reader, const char *tls_dir, struct saved *ret_s, char **ret_head, uint32_t *ret_node, uint8_t ret_key[32]);
/* Calls FN with the name of each file, until it fails. */
int saved_each(const struct saved *s, int (*fn)(void *ctx, const char *name), void *ctx);
/* Does FD have the contents that were saved as NAME? */
bool saved_matches(const struct saved *s, const char *name, int fd);
/* -EKEYREJECTED: the file NAME is not what was saved. */
int saved_verify(const struct saved *s, const char *name);
/* Copies a file to TO, which is empty and nobody else's. -EKEYREJECTED: it is not what was saved, and TO must not be used. */
int saved_extract(const struct saved *s, const char *name, int to);
/*
 * An empty file without a name, beside the others, for saved_extract(). That and saved_copy() can read it even with O_WRONLY, and the
 * cluster shows no holes in a file that is open with O_RDWR.
 */
int saved_spool(const struct saved *s, int access_mode);
/* All that FROM has, to TO, which is empty; holes stay holes. */
int saved_copy(int from, int to);
/* The same as saved_extract() into memory, malloc'ed; ends with NUL. */
int saved_read(const struct saved *s, const char *name, char **ret_buf, size_t *ret_len);

void saved_release(struct saved *s);

/* Messages in a file: one after the other, each with its length in front. */
int saved_put_message(struct wire_writer *w, enum msg_type type, const void *req);
/* 1, 0 at the end, -EBADMSG. REQ borrows from what R reads. */
int saved_next_message(struct wire_reader *r, enum msg_type type, void *ret_req);

#endif
