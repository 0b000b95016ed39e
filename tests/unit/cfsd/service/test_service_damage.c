/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A disk that gives back something else than was written, or nothing: no application sees it while a good copy lives. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cfsd/store/damage.h"
#include "cfsd/store/store_length.h"
#include "cfsd/volume/data_loss.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "fs/ops/content.h"
#include "tests/lib/service_world.h"

enum { FILES = 200 };

static uint64_t inos[FILES];

static const char *text_of(int i)
{
	static char text[64];

	snprintf(text, sizeof(text), "contents of file %d, and they are its own", i);
	return text;
}

static void make_files(struct client *c)
{
	char name[16];
	uint64_t off;

	for (int i = 0; i < FILES; i++) {
		snprintf(name, sizeof(name), "f%d", i);
		cr_assert_eq(create_at(c, next(c), name, &inos[i]), 0);
		cr_assert_eq(append_at(c, next(c), inos[i], text_of(i), &off), 0);
	}
}

enum { MANY = 0 };

/* The bits of MASK in each of those files of the node's metadata, PERCENT into it; or MANY in its first half. */
static void flip_mask(const struct node *n, const char *pattern, int percent, char mask)
{
	char path[256];
	glob_t found;

	snprintf(path, sizeof(path), "%s/meta/%s", n->dir, pattern);
	cr_assert_eq(glob(path, 0, NULL, &found), 0, "%s", path);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		_cleanup_close_ int fd = open(found.gl_pathv[i], O_RDWR);
		struct stat st;
		char c;

		cr_assert_eq(fstat(fd, &st), 0);
		for (off_t at = percent ? st.st_size * percent / 100 : 100; at <= st.st_size / 2; at += percent ? st.st_size : 500) {
			cr_assert_eq(pread(fd, &c, 1, at), 1);
			c ^= mask;
			cr_assert_eq(pwrite(fd, &c, 1, at), 1);
		}
	}
	globfree(&found);
}

/* Two, because a single one in a log can be corrected. */
static void flip_bits(const struct node *n, const char *pattern, int percent)
{
	flip_mask(n, pattern, percent, 6);
}

static int read_file(struct client *c, int i)
{
	struct msg_read_req req = { .h = hdr(c, 0, 0), .ino = inos[i], .len = 63 };
	struct msg_read_rep rep;

	return call(c, MSG_read, &req, &rep, sizeof(rep));
}

/* As a mount does it: what is said to be elsewhere is asked there. The number of files that gave EIO. */
static int check_files(struct client *c)
{
	int failed = 0, moved = 0;

	for (int i = 0; i < FILES; i++) {
		int r = read_file(c, i);

		if (r == -EREMCHG || r == -ECONNRESET || r == -ENOTCONN) {
			cr_assert_lt(moved++, 20);
			client_open(c, inos, 0);
			i--;
			continue;
		}
		failed += r == -EIO;
		if (r != -EIO)
			cr_assert_str_eq(content(c, inos[i]), text_of(i));
	}
	return failed;
}

Test(damage, a_server_that_cannot_read_its_copy_hands_over)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);

	make_files(c);
	/* Opened again, the changes are in tables. */
	fail_over(w);
	node_up(w, 1);
	UNTIL(w, nr_in_sync(w) == 3);
	set_in_sync(w, (uint32_t[]){ 1, 2, 3 }, 3, 1);
	flip_bits(&w->nodes[1], "*.ldb", MANY);
	client_open(c, NULL, 0);
	cr_assert_eq(check_files(c), 0, "an application got EIO");
	cr_assert_neq(w->config.fs[0].server, 1);
	UNTIL(w, nr_in_sync(w) == 3);
	set_in_sync(w, (uint32_t[]){ 1, 2, 3 }, 3, 1);
	client_open(c, NULL, 0);
	cr_assert_eq(check_files(c), 0, "what was copied anew is good");
	cr_assert_eq(w->config.fs[0].server, 1);
	world_free(w);
}

Test(damage, the_last_copy_gives_what_it_can)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	int failed;

	make_files(c);
	node_down(w, 1);
	node_up(w, 1);
	client_open(c, NULL, 0);
	flip_bits(&w->nodes[1], "*.ldb", MANY);
	failed = check_files(c);
	cr_assert_gt(failed, 0);
	cr_assert_eq(w->config.fs[0].server, 1);
	world_free(w);
}

/* Node 2 misses records that node 1 no longer has in memory, so it will need a resync. */
static void leave_member_behind(struct world *w, struct client *c)
{
	node_down(w, 2);
	set_in_sync(w, (uint32_t[]){ 1 }, 1, 1);
	client_open(c, NULL, 0);
	make_files(c);
	node_down(w, 1);
	node_up(w, 1);
	client_open(c, NULL, 0);
}

static bool reports_loss(struct world *w)
{
	json_t *loss = data_loss_json(volume_find(w->nodes[w->config.fs[0].server].svc, FS));
	bool is_lost = json_is_object(loss);

	json_decref(loss);
	return is_lost;
}

/* Flips two bits in the first place of the node's metadata that has TEXT. */
static void flip_text(const struct node *n, const char *pattern, const char *text)
{
	char path[256], *found = NULL;
	glob_t files;

	snprintf(path, sizeof(path), "%s/meta/%s", n->dir, pattern);
	cr_assert_eq(glob(path, 0, NULL, &files), 0, "%s", path);
	for (size_t i = 0; !found && i < files.gl_pathc; i++) {
		_cleanup_close_ int fd = open(files.gl_pathv[i], O_RDWR);
		static char bytes[1 << 20];
		ssize_t len = read(fd, bytes, sizeof(bytes));

		found = memmem(bytes, (size_t)len, text, strlen(text));
		if (found)
			cr_assert_eq(pwrite(fd, &(char){ *found ^ 3 }, 1, found - bytes), 1);
	}
	globfree(&files);
	cr_assert(found, "%s is in no file", text);
}

/* No compression shortens it, and it fills a block of a table. */
static const char *random_text(unsigned seed)
{
	static char text[4001];

	for (size_t i = 0; i + 1 < sizeof(text); i++)
		text[i] = (char)('0' + rand_r(&seed) % 75);
	return text;
}

static const char *middle_of(unsigned seed)
{
	static char text[17];

	return memcpy(text, random_text(seed) + 2000, sizeof(text) - 1);
}

enum { RANDOM_FILES = 8 };

static void make_random_files(struct client *c, char letter, uint64_t ret_inos[RANDOM_FILES])
{
	uint64_t off;

	for (unsigned i = 0; i < RANDOM_FILES; i++) {
		cr_assert_eq(create_at(c, next(c), (char[]){ letter, (char)('0' + i), 0 }, &ret_inos[i]), 0);
		cr_assert_eq(append_at(c, next(c), ret_inos[i], random_text((unsigned)letter * 10 + i), &off), 0);
	}
}

/* How many of them give EIO. The others must be right. */
static int check_random_files(struct world *w, char letter, const uint64_t of[RANDOM_FILES])
{
	struct store *s = w->nodes[w->config.fs[0].server].store;
	struct op_env env = { .view = store_view(s) };
	int failed = 0;

	for (unsigned i = 0; i < RANDOM_FILES; i++) {
		char got[4001] = "";
		struct inode in;
		int r = inode_load(env.view, of[i], &in);

		cr_assert_eq(r, 0);
		r = content_read(&env, &in, got, in.size, 0);
		failed += r == -EIO;
		cr_assert(r == -EIO || !strcmp(got, random_text((unsigned)letter * 10 + i)));
	}
	return failed;
}

static void restart(struct world *w, uint32_t node)
{
	node_down(w, node);
	node_up(w, node);
}

Test(damage, a_last_copy_takes_a_damaged_block_of_a_table_from_one_that_is_behind)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	uint64_t old[RANDOM_FILES];

	make_random_files(c, 'o', old);
	leave_member_behind(w, c);
	flip_text(&w->nodes[1], "*.ldb", middle_of('o' * 10 + 4));
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	client_open(c, NULL, 0);
	cr_assert_eq(check_random_files(w, 'o', old), 0);
	cr_assert_eq(check_files(c), 0);
	cr_assert_not(reports_loss(w), "the inodes prove that nothing is lost");
	world_free(w);
}

Test(damage, what_no_replica_has_gives_eio_and_is_reported_until_acknowledged)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	uint64_t new[RANDOM_FILES];
	struct volume *v;

	leave_member_behind(w, c);
	make_random_files(c, 'n', new);
	restart(w, 1);
	flip_text(&w->nodes[1], "*.ldb", middle_of('n' * 10 + 4));
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	client_open(c, NULL, 0);
	cr_assert_gt(c->loss.lsn, 0, "clients are told");
	cr_assert_gt(check_random_files(w, 'n', new), 0);
	cr_assert_eq(check_files(c), 0);
	set_in_sync(w, (uint32_t[]){ 1, 2 }, 2, 2);
	client_open(c, NULL, 0);
	cr_assert(reports_loss(w), "also by the next server");
	v = volume_find(w->nodes[2].svc, FS);
	cr_assert_eq(data_loss_acknowledge(v, 2), -ESTALE);
	cr_assert_eq(data_loss_acknowledge(v, 1), 0);
	cr_assert_not(reports_loss(w));
	world_free(w);
}

/* Wherever the damage is: in names, contents, inodes or the system keys. */
Test(damage, a_last_copy_with_damage_all_over_a_table_gets_its_files_back)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	struct msg_lookup_rep l;
	char name[16];

	make_files(c);
	node_down(w, 2);
	set_in_sync(w, (uint32_t[]){ 1 }, 1, 1);
	client_open(c, NULL, 0);
	restart(w, 1);
	client_open(c, NULL, 0);
	cr_assert_eq(create_at(c, next(c), "later", NULL), 0);
	restart(w, 1);
	node_down(w, 1);
	flip_bits(&w->nodes[1], "00000[0-6].ldb", MANY);
	node_up(w, 1);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	client_open(c, NULL, 0);
	cr_assert_eq(check_files(c), 0);
	cr_assert_eq(lookup(c, "later", &l), 0);
	for (int i = 0; i < FILES; i++) {
		snprintf(name, sizeof(name), "f%d", i);
		cr_assert_eq(lookup(c, name, &l), 0, "%s", name);
	}
	world_free(w);
}

Test(damage, a_last_copy_with_a_damaged_log_waits_for_the_replica_that_has_the_record)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	uint64_t old[RANDOM_FILES], new[RANDOM_FILES];
	struct volume *v;

	make_random_files(c, 'o', old);
	node_down(w, 2);
	set_in_sync(w, (uint32_t[]){ 1 }, 1, 1);
	client_open(c, NULL, 0);
	make_random_files(c, 'n', new);
	node_down(w, 1);
	flip_text(&w->nodes[1], "*.log", middle_of('o' * 10 + 4));
	node_up(w, 1);
	v = volume_find(w->nodes[1].svc, FS);
	UNTIL(w, v->donations.awaited == 2);
	cr_assert_not(v->serves);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	cr_assert_eq(check_random_files(w, 'o', old) + check_random_files(w, 'n', new), 0);
	world_free(w);
}

Test(damage, two_replicas_with_different_damage_complete_each_other)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	uint64_t old[RANDOM_FILES];

	make_random_files(c, 'o', old);
	restart(w, 2);
	leave_member_behind(w, c);
	flip_text(&w->nodes[1], "*.ldb", middle_of('o' * 10 + 1));
	flip_text(&w->nodes[2], "*.ldb", middle_of('o' * 10 + 6));
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	cr_assert_eq(check_random_files(w, 'o', old), 0);
	cr_assert_not(reports_loss(w));
	world_free(w);
}

Test(damage, a_resync_does_not_keep_a_backing_file_that_is_too_short)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	static char text[10001], got[sizeof(text)];
	uint64_t ino, off;
	struct data *d;

	memset(text, 'x', sizeof(text) - 1);
	cr_assert_eq(create_at(c, next(c), "long", &ino), 0);
	cr_assert_eq(append_at(c, next(c), ino, text, &off), 0);
	d = store_data(w->nodes[2].store);
	cr_assert_eq(d->ops->truncate(d, ino, 5000), 0);
	leave_member_behind(w, c);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2 && !store_lengths(w->nodes[2].store)->missing);
	cr_assert_eq(store_read(w->nodes[2].store, ino, got, sizeof(got), 0), (ssize_t)strlen(text));
	cr_assert_str_eq(got, text);
	world_free(w);
}

enum { LONG = 10000 };

/* A file with a backing file, full of LETTER. */
static uint64_t make_long(struct client *c, char letter)
{
	char text[LONG + 1] = "";
	uint64_t ino, off;

	memset(text, letter, LONG);
	cr_assert_eq(create_at(c, next(c), (char[]){ letter, 0 }, &ino), 0);
	cr_assert_eq(append_at(c, next(c), ino, text, &off), 0);
	return ino;
}

static void cut(struct world *w, uint32_t node, uint64_t ino, uint64_t length)
{
	struct data *d = store_data(w->nodes[node].store);

	cr_assert_eq(length ? d->ops->truncate(d, ino, length) : d->ops->remove(d, ino), 0);
}

/* Does the node's own copy have LEN times LETTER at OFF? */
static bool has(struct world *w, uint32_t node, uint64_t ino, uint64_t off, size_t len, char letter)
{
	char got[LONG + 1] = "";

	return store_read_checked(w->nodes[node].store, ino, got, len, off) == (ssize_t)len &&
	       strspn(got, (char[]){ letter, 0 }) == len;
}

/* A client reads the last byte of a long file: the number of bytes, or -errno. */
static int last_byte(struct client *c, uint64_t ino)
{
	struct msg_read_req req = { .h = hdr(c, 0, 0), .ino = ino, .off = LONG - 1, .len = 1 };
	struct msg_read_rep rep;
	int r = call(c, MSG_read, &req, &rep, sizeof(rep));

	return r < 0 ? r : (int)rep.data.len;
}

Test(damage, each_replica_has_the_only_good_copy_of_one_file)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	uint64_t epoch = w->config.fs[0].epoch, ino[3];

	for (uint32_t i = 0; i < 3; i++) {
		ino[i] = make_long(c, (char)('a' + i));
		cut(w, 1 + (i + 1) % 3, ino[i], 0);
		cut(w, 1 + (i + 2) % 3, ino[i], 5000);
	}
	for (uint32_t i = 0; i < 3; i++) {
		cr_assert_eq(last_byte(c, ino[i]), 1);
		for (uint32_t node = 1; node <= 3; node++)
			UNTIL(w, has(w, node, ino[i], 0, LONG, (char)('a' + i)));
	}
	cr_assert_eq(w->config.fs[0].epoch, epoch, "no replica has left");
	world_free(w);
}

Test(damage, a_file_that_every_replica_has_lost_does_not_stop_a_resync)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	uint64_t lost, good, off;
	char byte;

	leave_member_behind(w, c);
	lost = make_long(c, 'l');
	good = make_long(c, 'g');
	cut(w, 1, lost, 5000);
	cr_assert_eq(append_at(c, next(c), lost, "eee", &off), 0);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	cr_assert(has(w, 2, good, 0, LONG, 'g'));
	cr_assert(has(w, 2, lost, 0, 5000, 'l'));
	cr_assert(has(w, 2, lost, LONG, 3, 'e'));
	cr_assert_eq(store_read_checked(w->nodes[2].store, lost, &byte, 1, 5000), -EIO);
	client_open(c, NULL, 0);
	cr_assert_eq(last_byte(c, lost), -EIO);
	set_in_sync(w, (uint32_t[]){ 1, 2 }, 2, 2);
	client_open(c, NULL, 0);
	cr_assert_eq(last_byte(c, lost), -EIO);
	cr_assert_eq(check_files(c), 0);
	world_free(w);
}

Test(damage, a_member_that_was_away_brings_back_what_the_last_copy_has_lost)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	uint64_t a = make_long(c, 'a'), b = make_long(c, 'b');

	cut(w, 1, a, 0);
	cut(w, 2, b, 0);
	leave_member_behind(w, c);
	node_up(w, 2);
	UNTIL(w, nr_in_sync(w) == 2);
	UNTIL(w, has(w, 1, a, 0, LONG, 'a') && has(w, 2, b, 0, LONG, 'b'));
	world_free(w);
}

Test(damage, a_member_with_damaged_metadata_keeps_the_only_good_copy_of_a_block)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);
	uint64_t ino = make_long(c, 'a');
	struct data *d = store_data(w->nodes[1].store);

	make_files(c);
	cr_assert_eq(d->ops->write(d, ino, "x", 1, 5000), 0);
	node_down(w, 2);
	flip_bits(&w->nodes[2], "*.log", 50);
	node_up(w, 2);
	UNTIL(w, w->nodes[2].said.copy == LEASE_COPY_BROKEN);
	UNTIL(w, w->nodes[2].said.copy == LEASE_COPY_WHOLE && nr_in_sync(w) == 2);
	UNTIL(w, has(w, 1, ino, 0, LONG, 'a') && has(w, 2, ino, 0, LONG, 'a'));
	world_free(w);
}

Test(damage, damage_that_is_not_repaired_is_known_after_a_restart)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	uint64_t ino = make_long(c, 'a');
	struct data *d = store_data(w->nodes[1].store);

	make_files(c);
	cr_assert_eq(d->ops->write(d, ino, "x", 1, LONG - 2), 0);
	cr_assert_eq(last_byte(c, ino), -EIO);
	UNTIL(w, reports_loss(w));
	restart(w, 1);
	cr_assert(damage_is_known(w->nodes[1].store));
	UNTIL(w, w->nodes[1].said.damaged);
	world_free(w);
}

Test(damage, a_member_with_a_damaged_log_copies_anew)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);

	make_files(c);
	node_down(w, 2);
	flip_bits(&w->nodes[2], "*.log", 50);
	node_up(w, 2);
	UNTIL(w, w->nodes[2].said.copy == LEASE_COPY_BROKEN);
	UNTIL(w, w->nodes[2].said.copy == LEASE_COPY_WHOLE && nr_in_sync(w) == 3);
	set_in_sync(w, (uint32_t[]){ 1, 2, 3 }, 3, 2);
	client_open(c, NULL, 0);
	cr_assert_eq(check_files(c), 0);
	world_free(w);
}

/* Its daemon was killed right after the repair. Later it turns out to be the only one. */
Test(damage, a_repaired_copy_is_not_whole_and_better_than_none)
{
	struct world *w = world_of(2);
	struct client *c = client_new(w, 100);

	make_files(c);
	node_down(w, 2);
	node_down(w, 1);
	cr_assert_eq(store_repair_disk(w->nodes[2].dir), 0);
	node_up(w, 2);
	UNTIL(w, w->nodes[2].said.copy == LEASE_COPY_BROKEN);
	set_in_sync(w, (uint32_t[]){ 2 }, 1, 2);
	client_open(c, NULL, 0);
	cr_assert_gt(c->loss.lsn, 0, "clients are told");
	cr_assert_eq(check_files(c), 0);
	world_free(w);
}

/* Nothing is left that a repair could make a store of. */
Test(damage, a_member_without_a_store_to_speak_of_copies_anew)
{
	struct world *w = world_of(3);
	struct client *c = client_new(w, 100);
	char path[256];
	FILE *f;

	make_files(c);
	node_down(w, 2);
	snprintf(path, sizeof(path), "rm %s/meta/*.log %s/meta/*.ldb 2>/dev/null", w->nodes[2].dir, w->nodes[2].dir);
	cr_assert_geq(system(path), 0);
	snprintf(path, sizeof(path), "%s/meta/CURRENT", w->nodes[2].dir);
	f = fopen(path, "w");
	fputs("nonsense", f);
	fclose(f);
	node_up(w, 2);
	UNTIL(w, w->nodes[2].said.copy == LEASE_COPY_NONE);
	UNTIL(w, w->nodes[2].said.copy == LEASE_COPY_WHOLE && nr_in_sync(w) == 3);
	world_free(w);
}

Test(damage, the_last_copy_with_a_damaged_log_goes_on_with_what_is_left)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	struct msg_lookup_rep l;
	int left = 0;
	char name[16];

	make_files(c);
	node_down(w, 1);
	flip_bits(&w->nodes[1], "*.log", 50);
	node_up(w, 1);
	client_open(c, NULL, 0);
	cr_assert_gt(c->loss.lsn, 0, "clients are told");
	for (int i = 0; i < FILES; i++) {
		snprintf(name, sizeof(name), "f%d", i);
		left += lookup(c, name, &l) == 0;
	}
	cr_assert_gt(left, FILES / 3);
	cr_assert_eq(create_at(c, next(c), "new", NULL), 0);
	world_free(w);
}

Test(damage, the_last_copy_corrects_a_flipped_bit_in_its_log_or_manifest)
{
	for (int percent = 5; percent <= 50; percent += 5) {
		struct world *w = world_of(1);
		struct client *c = client_new(w, 100);

		make_files(c);
		node_down(w, 1);
		flip_mask(&w->nodes[1], percent % 10 ? "MANIFEST-*" : "*.log", percent, (char)(1 << percent % 7));
		node_up(w, 1);
		client_open(c, NULL, 0);
		cr_assert_eq(w->nodes[1].nr_repairs, 1);
		cr_assert_eq(check_files(c), 0);
		cr_assert_not(reports_loss(w));
		world_free(w);
	}
}

/* Both the tables and the log have one: it cannot be opened, and the repair leaves parts out. */
Test(damage, the_last_copy_loses_nothing_with_the_name_of_its_manifest)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);

	make_files(c);
	node_down(w, 1);
	flip_bits(&w->nodes[1], "CURRENT", 50);
	node_up(w, 1);
	client_open(c, NULL, 0);
	cr_assert_eq(check_files(c), 0);
	cr_assert_not(reports_loss(w));
	world_free(w);
}

Test(damage, what_a_repair_leaves_out_is_no_zeros)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	int right = 0;

	make_files(c);
	node_down(w, 1);
	node_up(w, 1);
	client_open(c, NULL, 0);
	for (int i = 0; i < 50; i++)
		cr_assert_eq(create_at(c, next(c), text_of(i), NULL), 0);
	node_down(w, 1);
	flip_bits(&w->nodes[1], "*.ldb", 25);
	flip_bits(&w->nodes[1], "*.log", 50);
	node_up(w, 1);
	client_open(c, NULL, 0);
	for (int i = 0; i < FILES; i++) {
		struct msg_getattr_rep st;

		/* Of an inode an earlier state may have been left, when the file was still empty. */
		if (getattr(c, inos[i], &st) < 0 || !st.attr.size || read_file(c, i) < 0)
			continue;
		cr_assert_str_eq(content(c, inos[i]), text_of(i));
		right++;
	}
	cr_assert_gt(right, FILES / 4);
	cr_assert_lt(right, FILES);
	world_free(w);
}

Test(damage, a_repair_that_failed_is_not_repeated_for_every_configuration)
{
	struct world *w = world_new(1, 1);

	w->nodes[1].open_error = -EBADMSG;
	for (uint32_t id = 1; id <= NODES; id++)
		node_up(w, id);
	cr_assert_eq(w->nodes[1].nr_repairs, 1);
	set_in_sync(w, (uint32_t[]){ 1 }, 1, 1);
	cr_assert_eq(w->nodes[1].nr_repairs, 2, "but for a new epoch");
	world_free(w);
}

Test(damage, repairs_on_a_failing_disk_become_rarer)
{
	struct world *w = world_new(1, 1);
	uint64_t third_ms;

	w->nodes[1].open_error = -EIO;
	node_up(w, 1);
	UNTIL(w, w->nodes[1].nr_repairs == 3);
	third_ms = uv_now(&w->loop);
	UNTIL(w, w->nodes[1].nr_repairs == 4);
	cr_assert_gt(uv_now(&w->loop), third_ms + 1200);
	world_free(w);
}

Test(damage, a_last_copy_that_cannot_be_opened_again_is_served_when_it_can)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	struct node *n = &w->nodes[1];

	make_files(c);
	n->open_error = -EMFILE;
	volume_give_up(volume_find(n->svc, FS));
	UNTIL(w, read_file(c, 0) == -EREMCHG && !volume_find(n->svc, FS));
	n->open_error = 0;
	UNTIL(w, volume_find(n->svc, FS));
	client_open(c, NULL, 0);
	cr_assert_eq(check_files(c), 0);
	world_free(w);
}

static void count(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	(void)conn, (void)rq, (void)msg;
	++*(int *)ctx;
}

/* Neither the node nor the epoch changes, so nothing else would make an idle mount come and say what it holds open. */
Test(damage, the_mounts_of_a_last_copy_are_told_that_it_begins_anew)
{
	struct world *w = world_of(1);
	struct client *c = client_new(w, 100);
	int nr_told = 0;

	rpc_handle(w->client, MSG_session_lost, count, &nr_told);
	make_files(c);
	volume_give_up(volume_find(w->nodes[1].svc, FS));
	UNTIL(w, nr_told);
	client_open(c, NULL, 0);
	cr_assert_eq(check_files(c), 0);
	cr_assert_eq(nr_told, 1);
	world_free(w);
}

Test(damage, a_member_that_cannot_begin_anew_does_so_later)
{
	struct world *w = world_of(2);
	struct node *n = &w->nodes[2];

	cr_assert_eq(copy_state_mark_copying(n->store), 0);
	node_down(w, 2);
	node_up(w, 2);
	volume_find(n->svc, FS)->distrust = true;
	volume_find(n->svc, FS)->rollback.is_copied = true;
	n->open_error = -EMFILE;
	UNTIL(w, !volume_find(n->svc, FS));
	cr_assert_eq(nr_in_sync(w), 1);
	n->open_error = 0;
	UNTIL(w, nr_in_sync(w) == 2);
	world_free(w);
}
