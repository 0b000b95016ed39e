/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the mount may remember, and when it has to forget. */
#include "fuse/cache/cache.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "wire/fileop.h"

enum { DIR_INO = 10, FILE_INO = 20, ALL = TOKEN_ATTR | TOKEN_DATA | TOKEN_NAMES };

static struct cache *make(void)
{
	struct cache *c;

	cr_assert_eq(cache_new(100, 100, &c), 0);
	return c;
}

static void put_attr(struct cache *c, uint64_t ino, uint64_t change, uint32_t tokens, uint64_t stamp)
{
	struct wire_attr a = { .ino = ino, .change = change, .size = change * 10 };

	cache_put_attr(c, &a, tokens, stamp);
}

/* Size of the cached attributes, -1: none. */
static int64_t size_of(struct cache *c, uint64_t ino)
{
	struct wire_attr a;

	return cache_get_attr(c, ino, &a) ? (int64_t)a.size : -1;
}

static enum cache_answer get(struct cache *c, const char *name)
{
	uint64_t ino;

	return cache_get_name(c, DIR_INO, name, &ino);
}

static void put(struct cache *c, const char *name, uint64_t ino)
{
	cache_put_name(c, DIR_INO, name, ino, S_IFREG, TOKEN_NAMES, cache_stamp(c));
}

/* An own change of one name of the directory, which has DIR_SIZE entries after it. */
enum { DIR_CHANGE = 9, DIR_SIZE = 7 };

static void changed(struct cache *c, const char *name, uint64_t ino, uint32_t dir_tokens, uint64_t stamp)
{
	struct wire_attr dir = { .ino = DIR_INO, .change = DIR_CHANGE, .size = DIR_SIZE };

	cache_names_changed(c, &dir, dir_tokens, &(struct cache_name){ name, ino, S_IFREG }, 1, stamp);
}

Test(cache, attributes_need_a_token)
{
	struct cache *c = make();

	put_attr(c, FILE_INO, 1, TOKEN_DATA, cache_stamp(c));
	cr_assert_eq(size_of(c, FILE_INO), -1);
	put_attr(c, FILE_INO, 1, TOKEN_ATTR, cache_stamp(c));
	cr_assert_eq(size_of(c, FILE_INO), 10);
	put_attr(c, FILE_INO, 2, 0, cache_stamp(c));
	cr_assert_eq(size_of(c, FILE_INO), -1, "newer, and ours no more");
	cache_free(c);
}

Test(cache, older_attributes_lose)
{
	struct cache *c = make();

	put_attr(c, FILE_INO, 5, ALL, cache_stamp(c));
	put_attr(c, FILE_INO, 4, ALL, cache_stamp(c));
	cr_assert_eq(size_of(c, FILE_INO), 50);
	put_attr(c, FILE_INO, 6, ALL, cache_stamp(c));
	cr_assert_eq(size_of(c, FILE_INO), 60);
	cache_free(c);
}

Test(cache, revoke_takes_what_it_names)
{
	struct cache *c = make();

	put_attr(c, DIR_INO, 1, ALL, cache_stamp(c));
	put(c, "a", FILE_INO);
	cache_revoke(c, DIR_INO, TOKEN_ATTR);
	cr_assert_eq(size_of(c, DIR_INO), -1);
	cr_assert_eq(get(c, "a"), CACHE_PRESENT);
	cache_revoke(c, DIR_INO, TOKEN_NAMES);
	cr_assert_eq(get(c, "a"), CACHE_UNKNOWN);
	cr_assert_eq(cache_nr_names(c), 0);
	cache_free(c);
}

Test(cache, overtaken_replies_are_not_kept)
{
	struct cache *c = make();
	uint64_t sent = cache_stamp(c);

	cache_revoke(c, FILE_INO, TOKEN_ATTR);
	put_attr(c, FILE_INO, 1, ALL, sent);
	cr_assert_eq(size_of(c, FILE_INO), -1);
	put_attr(c, FILE_INO, 1, ALL, cache_stamp(c));
	cr_assert_eq(size_of(c, FILE_INO), 10);

	sent = cache_stamp(c);
	cache_revoke(c, DIR_INO, TOKEN_NAMES);
	cache_put_name(c, DIR_INO, "a", FILE_INO, S_IFREG, TOKEN_NAMES, sent);
	cr_assert_eq(get(c, "a"), CACHE_UNKNOWN);
	cache_set_complete(c, DIR_INO, sent);
	cr_assert_eq(get(c, "b"), CACHE_UNKNOWN);
	cache_free(c);
}

Test(cache, clear_overtakes_everything)
{
	struct cache *c = make();
	uint64_t sent = cache_stamp(c);

	put_attr(c, FILE_INO, 1, ALL, sent);
	cache_clear(c);
	cr_assert_eq(size_of(c, FILE_INO), -1);
	put_attr(c, FILE_INO, 1, ALL, sent);
	put_attr(c, FILE_INO + 1, 1, ALL, sent);
	cr_assert_eq(size_of(c, FILE_INO), -1);
	cr_assert_eq(size_of(c, FILE_INO + 1), -1);
	cache_free(c);
}

Test(cache, names_present_and_absent)
{
	struct cache *c = make();
	uint64_t ino = 0;

	cr_assert_eq(get(c, "a"), CACHE_UNKNOWN);
	put(c, "a", FILE_INO);
	put(c, "b", 0);
	cr_assert_eq(cache_get_name(c, DIR_INO, "a", &ino), CACHE_PRESENT);
	cr_assert_eq(ino, FILE_INO);
	cr_assert_eq(get(c, "b"), CACHE_ABSENT);
	cr_assert_eq(get(c, "c"), CACHE_UNKNOWN);
	cache_put_name(c, DIR_INO, "d", 5, S_IFREG, TOKEN_ATTR, cache_stamp(c));
	cr_assert_eq(get(c, "d"), CACHE_UNKNOWN, "without the token");
	cache_free(c);
}

Test(cache, own_change_hides_the_name_until_its_reply)
{
	struct cache *c = make();
	uint64_t sent;

	put_attr(c, DIR_INO, 1, ALL, cache_stamp(c));
	put(c, "a", 0);
	sent = cache_stamp(c);
	cache_name_changing(c, DIR_INO, "a");
	cr_assert_eq(get(c, "a"), CACHE_UNKNOWN);
	/* A lookup that was sent before and is answered now saw the directory without it. */
	cache_put_name(c, DIR_INO, "a", 0, 0, TOKEN_NAMES, sent);
	cr_assert_eq(get(c, "a"), CACHE_UNKNOWN);
	changed(c, "a", FILE_INO, ALL, sent);
	cr_assert_eq(get(c, "a"), CACHE_PRESENT);
	cr_assert_eq(size_of(c, DIR_INO), DIR_SIZE, "the directory changed too");
	cache_put_name(c, DIR_INO, "a", 0, 0, TOKEN_NAMES, sent);
	cr_assert_eq(get(c, "a"), CACHE_PRESENT, "older than the change");
	cache_free(c);
}

Test(cache, own_change_brings_the_directory)
{
	struct cache *c = make();
	uint64_t sent;

	changed(c, "a", FILE_INO, ALL, cache_stamp(c));
	cr_assert_eq(get(c, "a"), CACHE_PRESENT, "the token came with it");
	cr_assert_eq(size_of(c, DIR_INO), DIR_SIZE);
	changed(c, "b", FILE_INO, TOKEN_NAMES, cache_stamp(c));
	cr_assert_eq(get(c, "b"), CACHE_PRESENT);
	cr_assert_eq(size_of(c, DIR_INO), -1, "without a token they are not kept, and those known are old");

	sent = cache_stamp(c);
	cache_revoke(c, DIR_INO, TOKEN_ATTR);
	put_attr(c, DIR_INO, 1, TOKEN_ATTR, cache_stamp(c));
	changed(c, "c", FILE_INO, ALL, sent);
	cr_assert_eq(size_of(c, DIR_INO), -1, "overtaken by a revoke: which of the two is newer, nobody knows");
	cache_free(c);
}

Test(cache, rename_in_one_directory)
{
	struct wire_attr dir = { .ino = DIR_INO, .change = DIR_CHANGE, .size = DIR_SIZE };
	struct cache_name names[] = { { .name = "a" }, { "b", FILE_INO, S_IFREG } };
	struct cache *c = make();
	uint64_t sent;

	put(c, "a", FILE_INO);
	sent = cache_stamp(c);
	cache_name_changing(c, DIR_INO, "a");
	cache_name_changing(c, DIR_INO, "b");
	cache_names_changed(c, &dir, ALL, names, 2, sent);
	cr_assert_eq(get(c, "a"), CACHE_ABSENT);
	cr_assert_eq(get(c, "b"), CACHE_PRESENT);
	cr_assert_eq(size_of(c, DIR_INO), DIR_SIZE);
	cache_names_changed(c, &dir, 0, names, 2, cache_stamp(c));
	cr_assert_eq(get(c, "a"), CACHE_UNKNOWN);
	cr_assert_eq(get(c, "b"), CACHE_UNKNOWN);
	cr_assert_eq(size_of(c, DIR_INO), -1);
	cache_free(c);
}

Test(cache, own_change_that_failed)
{
	struct cache *c = make();

	put(c, "a", FILE_INO);
	put(c, "b", FILE_INO);
	cache_set_complete(c, DIR_INO, cache_stamp(c));
	cr_assert_eq(get(c, "z"), CACHE_ABSENT);
	cache_name_changing(c, DIR_INO, "a");
	cache_name_unknown(c, DIR_INO, "a");
	cr_assert_eq(get(c, "a"), CACHE_UNKNOWN);
	cr_assert_eq(get(c, "z"), CACHE_UNKNOWN, "the list has a gap now");
	cr_assert_eq(get(c, "b"), CACHE_PRESENT);
	cache_free(c);
}

Test(cache, own_change_overtaken_by_a_revoke)
{
	struct cache *c = make();
	uint64_t sent;

	put(c, "b", FILE_INO);
	sent = cache_stamp(c);
	cache_name_changing(c, DIR_INO, "a");
	cache_revoke(c, DIR_INO, TOKEN_NAMES);
	changed(c, "a", FILE_INO, ALL, sent);
	cr_assert_eq(get(c, "a"), CACHE_UNKNOWN);
	cache_free(c);
}

struct seen {
	char text[256];
};

static int see(void *ctx, const char *name, uint64_t ino, uint32_t mode)
{
	struct seen *s = ctx;

	(void)mode;
	snprintf(s->text + strlen(s->text), sizeof(s->text) - strlen(s->text), "%s=%d ", name, (int)ino);
	return 0;
}

Test(cache, whole_listings)
{
	struct cache *c = make();
	struct seen s = { "" };
	uint64_t stamp = cache_stamp(c);

	cr_assert_eq(cache_list(c, DIR_INO, see, &s), 0);
	put(c, "b", 2);
	put(c, "a", 1);
	cr_assert_eq(cache_list(c, DIR_INO, see, &s), 0, "perhaps there are more");
	cache_set_complete(c, DIR_INO, stamp);
	cr_assert_eq(cache_list(c, DIR_INO, see, &s), 1);
	cr_assert_str_eq(s.text, "a=1 b=2 ", "in the server's order");
	cr_assert_eq(get(c, "c"), CACHE_ABSENT);

	stamp = cache_stamp(c);
	cache_name_changing(c, DIR_INO, "a");
	cr_assert_eq(cache_list(c, DIR_INO, see, &s), 0, "not while one is changing");
	cr_assert_eq(get(c, "a"), CACHE_UNKNOWN);
	changed(c, "a", 0, ALL, stamp);
	s.text[0] = '\0';
	cr_assert_eq(cache_list(c, DIR_INO, see, &s), 1, "own changes keep it whole");
	cr_assert_str_eq(s.text, "b=2 ");
	cache_free(c);
}

Test(cache, empty_directory_is_known_whole)
{
	struct cache *c = make();
	struct seen s = { "" };

	put_attr(c, DIR_INO, 1, ALL, cache_stamp(c));
	cache_set_complete(c, DIR_INO, cache_stamp(c));
	cr_assert_eq(get(c, "x"), CACHE_ABSENT);
	cr_assert_eq(cache_list(c, DIR_INO, see, &s), 1);
	cr_assert_str_eq(s.text, "");
	cache_free(c);
}

Test(cache, pages_stay_while_the_token_does)
{
	struct cache *c = make();
	uint64_t sent;

	cr_assert(!cache_pages_kept(c, FILE_INO, false));
	put_attr(c, FILE_INO, 1, ALL, cache_stamp(c));
	cr_assert(!cache_pages_kept(c, FILE_INO, false), "older pages may be about");
	cache_pages_dropped(c, FILE_INO);
	cr_assert(cache_pages_kept(c, FILE_INO, false));
	cr_assert(cache_pages_filled(c, FILE_INO, ALL, cache_stamp(c)));
	cr_assert(cache_pages_kept(c, FILE_INO, false));
	sent = cache_stamp(c);
	cache_revoke(c, FILE_INO, TOKEN_DATA);
	cr_assert(!cache_pages_kept(c, FILE_INO, false));

	put_attr(c, FILE_INO, 2, ALL, cache_stamp(c));
	cache_pages_dropped(c, FILE_INO);
	cr_assert(!cache_pages_filled(c, FILE_INO, ALL, sent), "the read was overtaken");
	cr_assert(!cache_pages_kept(c, FILE_INO, false));
	cache_pages_dropped(c, FILE_INO);
	cr_assert(!cache_pages_filled(c, FILE_INO, 0, cache_stamp(c)), "no token came with it");
	cr_assert(!cache_pages_kept(c, FILE_INO, false));
	cache_free(c);
}

Test(cache, pages_read_after_a_revoke_stay)
{
	struct cache *c = make();

	cache_revoke(c, FILE_INO, TOKEN_DATA);
	cache_pages_dropped(c, FILE_INO);
	cr_assert(!cache_pages_kept(c, FILE_INO, false), "there are none, and no token");
	cr_assert(cache_pages_filled(c, FILE_INO, TOKEN_DATA, cache_stamp(c)));
	cr_assert(cache_pages_kept(c, FILE_INO, false));
	cr_assert(!cache_pages_kept(c, FILE_INO, true), "nobody may store into them");
	cr_assert(cache_pages_filled(c, FILE_INO, TOKEN_DATA | TOKEN_STORE, cache_stamp(c)));
	cr_assert(cache_pages_kept(c, FILE_INO, true));
	cache_revoke(c, FILE_INO, TOKEN_STORE);
	cr_assert(!cache_pages_kept(c, FILE_INO, false), "they go as a whole");
	cache_free(c);
}

Test(cache, is_bounded_and_eviction_forgets_no_revoke)
{
	struct cache *c;
	uint64_t sent;
	char name[16];

	cr_assert_eq(cache_new(8, 16, &c), 0);
	sent = cache_stamp(c);
	cache_revoke(c, FILE_INO, TOKEN_ATTR);
	for (uint64_t i = 100; i < 200; i++)
		put_attr(c, i, 1, ALL, cache_stamp(c));
	cr_assert_eq(cache_nr_inodes(c), 8);
	cr_assert_eq(size_of(c, 199), 10);
	cr_assert_eq(size_of(c, 100), -1);
	put_attr(c, FILE_INO, 1, ALL, sent);
	cr_assert_eq(size_of(c, FILE_INO), -1, "still overtaken");

	for (int i = 0; i < 100; i++) {
		snprintf(name, sizeof(name), "n%d", i);
		put(c, name, 7);
	}
	cr_assert_leq(cache_nr_names(c), 16);
	cache_free(c);
}

Test(cache, use_keeps)
{
	struct cache *c;

	cr_assert_eq(cache_new(3, 16, &c), 0);
	for (uint64_t i = 1; i <= 3; i++)
		put_attr(c, i, 1, ALL, cache_stamp(c));
	cr_assert_eq(size_of(c, 1), 10);
	put_attr(c, 4, 1, ALL, cache_stamp(c));
	cr_assert_eq(size_of(c, 1), 10, "used lately");
	cr_assert_eq(size_of(c, 2), -1, "the oldest");
	cache_free(c);
}

static void put_listed(struct cache *c, uint64_t ino, uint64_t stamp)
{
	cache_put_listed(c, DIR_INO, &(struct wire_attr){ .ino = ino, .change = 1, .size = 10 }, stamp);
}

Test(cache, listed_attributes_go_with_the_listing_or_an_own_change)
{
	struct cache *c = make();
	uint64_t stamp = cache_stamp(c);

	for (uint64_t i = 0; i < 3; i++)
		put_listed(c, FILE_INO + i, stamp);
	put_attr(c, FILE_INO + 1, 2, 0, stamp);
	cache_drop_attr(c, FILE_INO + 2);
	for (uint64_t i = 1; i < 3; i++) {
		put_listed(c, FILE_INO + i, stamp);
		cr_assert_eq(size_of(c, FILE_INO + i), -1);
	}
	cr_assert_eq(size_of(c, FILE_INO), 10);
	cr_assert_eq(cache_listed_in(c, FILE_INO), DIR_INO);
	cache_revoke(c, DIR_INO, TOKEN_LISTING);
	cr_assert_eq(size_of(c, FILE_INO), -1);
	put_listed(c, FILE_INO, stamp);
	cr_assert_eq(size_of(c, FILE_INO), -1, "the revoke has overtaken the reply");
	cache_free(c);
}

Test(cache, a_long_listing_evicts_only_its_like)
{
	struct cache *c = make();

	put_attr(c, FILE_INO, 1, ALL, cache_stamp(c));
	for (uint64_t ino = 1000; ino <= 2000; ino++)
		put_listed(c, ino, cache_stamp(c));
	cr_assert(cache_pages_granted(c, FILE_INO));
	cr_assert_eq(size_of(c, 1000), -1);
	cr_assert_eq(size_of(c, 2000), 10);
	cache_free(c);
}

/* N names of DIR, in the opposite of the server's order. */
static void put_names(struct cache *c, uint64_t dir, int n, uint64_t stamp)
{
	char name[16];

	while (n--) {
		snprintf(name, sizeof(name), "n%06d", n);
		cache_put_name(c, dir, name, 7, S_IFREG, TOKEN_NAMES, stamp);
	}
}

Test(cache, names_push_out_names_only)
{
	struct cache *c = make();

	put_attr(c, FILE_INO, 1, ALL, cache_stamp(c));
	put_names(c, DIR_INO, 60, cache_stamp(c));
	cache_set_complete(c, DIR_INO, cache_stamp(c));
	put_names(c, DIR_INO + 1, 60, cache_stamp(c));
	cr_assert_eq(cache_nr_names(c), 60);
	cr_assert_eq(get(c, "n000001"), CACHE_UNKNOWN);
	cr_assert_eq(size_of(c, FILE_INO), 10);
	cache_free(c);
}

Test(cache, a_listing_that_does_not_fit_is_not_complete)
{
	struct cache *c = make();
	uint64_t stamp = cache_stamp(c);

	put_names(c, DIR_INO, 150, stamp);
	cache_put_names_token(c, DIR_INO, stamp);
	cache_set_complete(c, DIR_INO, stamp);
	cr_assert_eq(get(c, "n000149"), CACHE_UNKNOWN);
	cache_free(c);
}

Test(cache, a_long_listing_answers_for_names_but_is_not_copied)
{
	struct cache *c;

	cr_assert_eq(cache_new(100, 2 * CACHE_LISTING_MAX, &c), 0);
	put_names(c, DIR_INO, CACHE_LISTING_MAX + 1, cache_stamp(c));
	cache_set_complete(c, DIR_INO, cache_stamp(c));
	cr_assert_eq(get(c, "n000001"), CACHE_PRESENT);
	changed(c, "n000001", 0, ALL, cache_stamp(c));
	cr_assert_eq(get(c, "n000001"), CACHE_ABSENT);
	cr_assert_eq(cache_nr_names(c), CACHE_LISTING_MAX, "what is absent from a whole listing takes no room");
	put(c, "more", 7);
	cr_assert_eq(cache_list(c, DIR_INO, NULL, NULL), 0);
	cache_clear(c);
	cr_assert_eq(cache_nr_names(c), 0);
	put(c, "more", 7);
	cr_assert_eq(get(c, "n000002"), CACHE_UNKNOWN);
	cache_free(c);
}

Test(cache, what_the_server_wants_room_for_leaves_nothing_but_overtakes)
{
	struct cache *c = make();
	uint64_t sent = cache_stamp(c);

	put_attr(c, FILE_INO, 1, ALL, sent);
	cache_forget(c, FILE_INO, ALL);
	cr_assert_eq(cache_nr_inodes(c), 0);
	put_attr(c, FILE_INO, 1, ALL, sent);
	cr_assert_eq(size_of(c, FILE_INO), -1);

	sent = cache_stamp(c);
	cache_forget(c, FILE_INO + 1, ALL);
	put_attr(c, FILE_INO + 1, 1, ALL, sent);
	cr_assert_eq(size_of(c, FILE_INO + 1), -1, "also one that was not known");
	cache_free(c);
}

Test(cache, removed_files_do_not_fill_it)
{
	struct cache *c;

	cr_assert_eq(cache_new(1 << 20, 100, &c), 0);
	cache_drop_attr(c, FILE_INO);
	put_attr(c, FILE_INO, 1, ALL, cache_stamp(c));
	for (uint64_t ino = 100; ino < 100 + 2 * CACHE_DROPPED_MAX; ino++) {
		put_attr(c, ino, 1, ALL, cache_stamp(c));
		cache_drop_attr(c, ino);
	}
	cr_assert_eq(cache_nr_inodes(c), CACHE_DROPPED_MAX + 1);
	cr_assert_eq(size_of(c, FILE_INO), 10);
	cache_free(c);
}

/* The listing has "a" and "b" at the count 5, and is revoked. */
static struct cache *make_parked(void)
{
	struct cache *c = make();

	put_attr(c, DIR_INO, 5, TOKEN_ATTR, cache_stamp(c));
	put(c, "a", FILE_INO);
	put(c, "b", FILE_INO);
	cache_set_complete(c, DIR_INO, cache_stamp(c));
	cache_revoke(c, DIR_INO, TOKEN_ATTR | TOKEN_NAMES);
	cr_assert(get(c, "a") == CACHE_UNKNOWN && get(c, "z") == CACHE_UNKNOWN);
	cr_assert_eq(cache_names_from(c, DIR_INO), 6);
	return c;
}

/* The server says that "a" was removed and "c" made, and that the count is CHANGE. */
static void catch_up(struct cache *c, uint64_t change, uint32_t tokens, uint64_t stamp)
{
	struct msg_getattr_rep rep = { .attr = { .ino = DIR_INO, .change = change }, .tokens = tokens };
	struct wire_writer w = { 0 };

	fileop_put_name_change(&w, &(struct name_change){ "a", 0, 0 });
	fileop_put_name_change(&w, &(struct name_change){ "c", FILE_INO, S_IFREG });
	rep.names = (struct wire_blob){ w.buf, (uint32_t)w.len };
	cache_put_getattr(c, 6, &rep, stamp);
	wire_writer_release(&w);
}

Test(cache, a_parked_listing_returns_with_its_changes_and_a_token)
{
	struct cache *c = make_parked();
	uint64_t overtaken = cache_stamp(c);

	cache_revoke(c, DIR_INO, TOKEN_NAMES);
	catch_up(c, 7, ALL, overtaken);
	catch_up(c, 7, TOKEN_ATTR, cache_stamp(c));
	cr_assert_eq(get(c, "b"), CACHE_UNKNOWN);
	catch_up(c, 7, ALL, cache_stamp(c));
	cr_assert(get(c, "a") == CACHE_ABSENT && get(c, "z") == CACHE_ABSENT);
	cr_assert(get(c, "b") == CACHE_PRESENT && get(c, "c") == CACHE_PRESENT);
	cache_free(c);
}

Test(cache, a_parked_listing_ends_if_a_change_is_missing)
{
	struct cache *c = make_parked();

	catch_up(c, 8, ALL, cache_stamp(c));
	cr_assert(get(c, "c") == CACHE_UNKNOWN && !cache_nr_names(c));
	cache_free(c);
}

Test(cache, a_parked_listing_ends_with_an_own_change_or_a_lookup)
{
	for (int is_own = 0; is_own < 2; is_own++) {
		struct cache *c = make_parked();

		if (is_own)
			cache_name_changing(c, DIR_INO, "d");
		else
			put(c, "d", FILE_INO);
		catch_up(c, 7, ALL, cache_stamp(c));
		cr_assert(get(c, "b") == CACHE_UNKNOWN && get(c, "z") == CACHE_UNKNOWN);
		cache_free(c);
	}
}
