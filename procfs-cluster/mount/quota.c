/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/quota.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "common/bytes.h"
#include "common/escape.h"
#include "common/input.h"
#include "wire/fileop.h"

static const char *const types[QUOTA_WIRE_TYPES] = { "user", "group", "tree", "cluster-user", "cluster-group" };
/* Of a tree that was removed. */
#define NO_PATH "-"
#define DEFAULT "default"

/* ---- out ---- */

/* Blanks would end a word: as in /proc/mounts. */
static void put_path(const char *path, struct wire_writer *out)
{
	if (!strcmp(path, NO_PATH) || !strcmp(path, DEFAULT))
		text_put(out, "./", 2);
	if (!*path)
		path = NO_PATH;
	text_put_escaped(out, path, ESCAPE_WORD);
}

static void put_id(const struct wire_quota *q, struct wire_writer *out)
{
	text_printf(out, "%s ", types[q->type]);
	if (q->id == QUOTA_DEFAULT)
		text_printf(out, DEFAULT);
	else if (q->type == QUOTA_TREE)
		put_path(q->path, out);
	else
		text_printf(out, "%" PRIu32, q->id);
}

static void put_limit(uint64_t n, uint64_t unit, struct wire_writer *out)
{
	if (n == QUOTA_UNLIMITED)
		text_printf(out, " unlimited");
	else
		text_printf(out, " %" PRIu64, n > UINT64_MAX / unit ? UINT64_MAX : n * unit);
}

static void put_grace(uint64_t ms, struct wire_writer *out)
{
	if (ms == QUOTA_UNLIMITED)
		text_printf(out, " -");
	else
		text_printf(out, " %" PRIu64, ms / 1000 + (ms % 1000 != 0));
}

/* 1 a row, 0 the end, -EBADMSG. */
static int next_row(struct wire_reader *r, struct wire_quota *ret_row)
{
	if (r->p == r->end)
		return 0;
	return wire_get_quota(r, ret_row) < 0 || ret_row->type >= QUOTA_WIRE_TYPES ? -EBADMSG : 1;
}

int quota_text_put(struct wire_blob rows, struct wire_writer *out)
{
	struct wire_reader r = { rows.p, (const uint8_t *)rows.p + rows.len };
	struct wire_quota q;
	int more;

	while ((more = next_row(&r, &q)) > 0) {
		put_id(&q, out);
		put_limit(q.soft_blocks, QUOTA_BLOCK, out);
		put_limit(q.hard_blocks, QUOTA_BLOCK, out);
		put_limit(q.soft_inodes, 1, out);
		put_limit(q.hard_inodes, 1, out);
		text_printf(out, " %" PRIu64 " %" PRIu64, q.blocks * QUOTA_BLOCK, q.inodes);
		put_grace(q.grace_blocks, out);
		put_grace(q.grace_inodes, out);
		if (q.type >= QUOTA_CLUSTER && *q.path)
			text_printf(out, " " QUOTA_PENDING);
		text_printf(out, "\n");
	}
	return more < 0 ? more : out->err;
}

int quota_text_put_wrong(struct wire_blob rows, struct wire_writer *out)
{
	struct wire_reader r = { rows.p, (const uint8_t *)rows.p + rows.len };
	struct wire_quota noted, counted;
	int more;

	while ((more = next_row(&r, &noted)) > 0) {
		if (next_row(&r, &counted) <= 0)
			return -EBADMSG;
		text_printf(out, "%s %" PRIu32 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", types[noted.type], noted.id,
			    noted.blocks * QUOTA_BLOCK, noted.inodes, counted.blocks * QUOTA_BLOCK, counted.inodes);
	}
	return more < 0 ? more : out->err;
}

/* ---- in ---- */

static int parse_path(struct text word, char *path)
{
	size_t len = 0;

	for (const char *p = word.p; p < word.end; p++) {
		unsigned c = (unsigned char)*p;

		if (c == '\\') {
			if (word.end - p < 4)
				return -EINVAL;
			c = 0;
			for (int i = 0; i < 3; i++)
				c = c * 8 + (unsigned)(*++p - '0');
		}
		if (!c || c > 255 || len == WIRE_STR_MAX)
			return -EINVAL;
		path[len++] = (char)c;
	}
	path[len] = '\0';
	return 0;
}

static int parse_id(struct text *t, char *path, struct wire_quota *q)
{
	struct text type, id;
	uint64_t n;

	if (!text_word(t, &type) || !text_word(t, &id))
		return -EINVAL;
	for (q->type = 0; q->type < QUOTA_WIRE_TYPES && !input_is(type, types[q->type]);)
		q->type++;
	if (q->type == QUOTA_WIRE_TYPES)
		return -EINVAL;
	if (q->type == QUOTA_TREE ? text_is(id, DEFAULT) : input_is(id, DEFAULT)) {
		q->id = QUOTA_DEFAULT;
		return 0;
	}
	if (q->type == QUOTA_TREE)
		return parse_path(id, path);
	if (input_number(id, 0, QUOTA_DEFAULT - 1, &n) < 0)
		return -EINVAL;
	q->id = (uint32_t)n;
	return 0;
}

typedef int (*value_parser)(struct text t, uint64_t *ret);

/* WORD, or WORD and the next word of T if that is its unit, as in 10 GiB. */
static int parse_value(struct text word, struct text *t, value_parser parse, uint64_t *ret)
{
	struct text rest = *t, unit;

	if (!text_word(&rest, &unit) || !isalpha((unsigned char)*unit.p) || parse((struct text){ word.p, unit.end }, ret) == -EINVAL)
		return parse(word, ret);
	*t = rest;
	return parse((struct text){ word.p, unit.end }, ret);
}

/* Earlier releases take more seconds than input_time() does. */
static int parse_seconds(struct text t, uint64_t *ret_s)
{
	return text_u64(t, ret_s) ? 0 : input_time(t, ret_s);
}

/* The next value, in units of UNIT, to *ret if it is not "-": then BIT is set. */
static int parse_number(struct text *t, value_parser parse, uint64_t unit, uint32_t bit, uint32_t *set, uint64_t *ret)
{
	struct text word;
	uint64_t n;

	if (!text_word(t, &word))
		return -EINVAL;
	if (text_is(word, "-"))
		return 0;
	if (input_is(word, "unlimited"))
		*ret = QUOTA_UNLIMITED;
	else if (parse_value(word, t, parse, &n) == 0)
		*ret = n / unit + (n % unit != 0);
	else
		return -EINVAL;
	*set |= bit;
	return 0;
}

static int parse_grace(struct text *t, uint32_t bit, uint32_t *set, uint64_t *ret)
{
	int r = parse_number(t, parse_seconds, 1, bit, set, ret);

	if (r < 0 || !(*set & bit))
		return r;
	return mul_overflows(*ret, (uint64_t)1000, ret) ? -EINVAL : 0;
}

/* Words after the last limit are ignored, which must not turn 100 000 or 100 KiB into 100 files. */
static bool is_cut_short(struct text rest)
{
	struct text limit, next;
	uint64_t n;

	if (!text_word(&rest, &limit) || !text_word(&rest, &next))
		return false;
	if (input_is_split_number(limit, next))
		return *next.p == '0' || !text_word(&rest, &next);
	limit.end = next.end;
	return input_size(limit, &n) == 0 && input_count(limit, &n) < 0;
}

int quota_text_parse(struct text t, char path[WIRE_STR_MAX + 1], struct msg_quota_set_req *ret_req)
{
	struct msg_quota_set_req req = { .quota.path = path };
	struct wire_quota *q = &req.quota;
	struct text line, rest, word;
	bool grace;
	int r;

	path[0] = '\0';
	if (!input_line(t, &line))
		return -EINVAL;
	rest = line;
	grace = text_word(&rest, &word) && input_is(word, "grace");
	if (grace)
		line = rest;
	r = parse_id(&line, path, q);
	if (!r && grace) {
		r = parse_grace(&line, QUOTA_SET_GRACE, &req.set, &q->grace_blocks);
		if (!r)
			r = parse_grace(&line, QUOTA_SET_GRACE << QUOTA_SET_INODES, &req.set, &q->grace_inodes);
		/* In 6d 23h 6d 23h, the period for files would be taken as 23h. */
		if (!r && text_word(&line, &word) && isdigit((unsigned char)*word.p) && !text_u64(word, &(uint64_t){ 0 }))
			r = -EINVAL;
	} else if (!r) {
		r = parse_number(&line, input_size, QUOTA_BLOCK, QUOTA_SET_SOFT, &req.set, &q->soft_blocks);
		if (!r)
			r = parse_number(&line, input_size, QUOTA_BLOCK, QUOTA_SET_HARD, &req.set, &q->hard_blocks);
		if (!r)
			r = parse_number(&line, input_count, 1, QUOTA_SET_SOFT << QUOTA_SET_INODES, &req.set, &q->soft_inodes);
		if (!r && is_cut_short(line))
			r = -EINVAL;
		if (!r)
			r = parse_number(&line, input_count, 1, QUOTA_SET_HARD << QUOTA_SET_INODES, &req.set, &q->hard_inodes);
	}
	/* Usage and grace behind the limits do not matter: a line that was read can be written. */
	if (r < 0 || !req.set)
		return -EINVAL;
	*ret_req = req;
	return 0;
}
