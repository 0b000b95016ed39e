/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The users of an LMDB environment share mutexes and the last transaction's number through a
 * mapping of its lock file, which works on one node only. Each of them read-locks the first byte,
 * and waits for that lock. So home holds a write lock there in place of the job's read lock.
 *
 * If the job's node fails, the process that has waited would trust an outdated lock file. So home's
 * file is masked meanwhile: it has a wrong magic number, and that process fails with MDB_INVALID.
 * The next one finds no other user, and initialises the file.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "migrate/files/homefs/fs.h"
#include "migrate/files/homefs/lmdb.h"

#define DATA_MAGIC_OFFSET 16

static uint32_t magic_at(struct homefs *fs, struct msg_home_file_req read)
{
	uint32_t magic = 0;
	struct answer a;

	read.op = FILE_READ;
	read.len = sizeof(magic);
	if (!backend_ask_home(fs, read, &a) && a.data.end - a.data.p == sizeof(magic))
		memcpy(&magic, a.data.p, sizeof(magic));
	return magic;
}

static bool is_in_own_directory(const struct node *n)
{
	return !strcmp(basename(n->path), LMDB_LOCK_NAME);
}

void lmdb_recognise(struct homefs *fs, struct node *n, const struct file_lock *l)
{
	char data[PATH_MAX];

	if (n->is_lmdb || l->is_flock || l->type != F_RDLCK || l->end || !n->path ||
	    !lmdb_is_lock_file(n->path))
		return;
	snprintf(data, sizeof(data), "%.*s", (int)(strlen(n->path) - strlen(LMDB_LOCK_SUFFIX)),
		 n->path);
	n->is_lmdb = is_in_own_directory(n) ||
		     magic_at(fs, (struct msg_home_file_req){
					  .path = data, .off = DATA_MAGIC_OFFSET }) == LMDB_MAGIC;
}

bool lmdb_is_use(const struct node *n, const struct file_lock *l)
{
	return n->is_lmdb && !l->is_flock && !l->end && l->type == F_RDLCK;
}

bool lmdb_is_locked(const struct node *n)
{
	struct file_lock gap;

	return n->is_lmdb && !lock_table_gap(&n->locks, &(struct file_lock){ 0 }, &gap);
}

bool lmdb_asks_if_last(const struct node *n, const struct file_lock *l)
{
	return n->is_masked && !l->is_flock && !l->end && l->type == F_WRLCK && lmdb_is_locked(n);
}

void lmdb_begin_use(struct homefs *fs, struct node *n, bool was_locked)
{
	const struct msg_home_file_req own = { .handle = n->lock_handles[0] };

	if (n->is_masked)
		return;
	n->is_masked = was_locked || fs->is_restoring || magic_at(fs, own) == LMDB_MAGIC;
	if (n->is_masked && !fs->is_restoring)
		lmdb_write_magic(fs, n);
}

void lmdb_write_magic(struct homefs *fs, struct node *n)
{
	const uint32_t magic = n->is_masked ? LMDB_MASKED_MAGIC : LMDB_MAGIC;
	const struct msg_home_file_req change = { .op = FILE_WRITE,
						  .handle = n->lock_handles[0],
						  .data = { &magic, sizeof(magic) } };
	struct answer a;

	if (change.handle && !backend_ask_home(fs, change, &a))
		n->attr = a.attr;
}

void *lmdb_translate(const struct node *n, uint64_t off, const void *data, size_t len,
		     uint32_t magic)
{
	void *copy = n->is_masked && !off && len >= sizeof(magic) ? malloc(len) : NULL;

	if (copy)
		memcpy(memcpy(copy, data, len), &magic, sizeof(magic));
	return copy;
}

struct node *lmdb_data_of(const struct homefs *fs, const struct node *n)
{
	if (!n->is_lmdb || !n->path)
		return NULL;
	return is_in_own_directory(n) ? node_beside(fs, n, strlen(LMDB_LOCK_NAME), "data.mdb") :
					node_beside(fs, n, strlen(LMDB_LOCK_SUFFIX), "");
}
