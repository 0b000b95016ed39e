/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A service world at the newest level, with one client that changes files at random. */
#ifndef CFS_TESTS_SNAPSHOT_WORLD_H
#define CFS_TESTS_SNAPSHOT_WORLD_H

#include "cfsd/volume/volume.h"
#include "fs/stream/calls.h"
#include "tests/lib/service_world.h"
#include "wire/snapshot.h"

#define LIVE SNAPSHOT_LIVE

struct client *snapshot_world_new(size_t nr_nodes);
struct volume *primary_of(const struct client *c);

struct fs_calls calls_of(struct client *c);
/* For an operation whose reply does not matter, or borrows nothing. REP may be NULL. */
int ask(struct client *c, enum msg_type type, void *req, void *rep);
int control(struct client *c, struct msg_snapshot_control_req req,
	    struct snapshot_table *ret_table);
uint32_t take_snapshot(struct client *c, const char *name);
void remove_snapshot(struct client *c, const char *name);

uint64_t make_file(struct client *c, uint64_t dir, const char *name);
/* LEN bytes that depend on FILL. */
int write_filled(struct client *c, uint64_t ino, uint64_t off, size_t len, unsigned fill);
void change_at_random(struct client *c, uint64_t *seed);

/* Of names, contents, holes and attributes, without inode numbers and ctimes. */
uint64_t tree_digest(struct client *c, uint32_t id);
/* Versions, their index, pending blocks and hidden inodes. */
size_t nr_snapshot_keys(const struct client *c);

#endif
