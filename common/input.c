/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The syntax is ASCII and does not depend on the locale. */
#include "common/input.h"

#include <errno.h>
#include <signal.h>
#include <strings.h>

#include "common/bytes.h"

/* ---- words ---- */

static bool is_space(char c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

static bool is_separator(char c)
{
	return c == ',' || is_space(c);
}

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static bool is_letter(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/* Takes the characters of one class off the start of T. */
static struct text take(struct text *t, bool (*is_of_class)(char c))
{
	const char *start = t->p;

	while (t->p < t->end && is_of_class(*t->p))
		t->p++;
	return (struct text){ start, t->p };
}

static bool take_char(struct text *t, char c)
{
	bool found = t->p < t->end && *t->p == c;

	t->p += found;
	return found;
}

struct text input_skip_bom(struct text t)
{
	if (text_len(t) >= 3 && !memcmp(t.p, "\xef\xbb\xbf", 3))
		t.p += 3;
	return t;
}

struct text input_trim(struct text t)
{
	t = input_skip_bom(t);
	take(&t, is_space);
	while (t.p < t.end && is_space(t.end[-1]))
		t.end--;
	return t;
}

bool input_is(struct text t, const char *word)
{
	t = input_trim(t);
	return text_len(t) == strlen(word) && !strncasecmp(t.p, word, text_len(t));
}

/* Whether T is one of the keywords in LIST. */
static bool is_one_of(struct text t, const char *list)
{
	for (struct text words = input_of(list), word; text_word(&words, &word);)
		if (text_len(word) == text_len(t) && !strncasecmp(word.p, t.p, text_len(t)))
			return true;
	return false;
}

/* Takes SUFFIX off the end of T, if there is more to T than that. */
static bool take_suffix(struct text *t, const char *suffix)
{
	const size_t len = strlen(suffix);
	const bool found = text_len(*t) > len && !strncasecmp(t->end - len, suffix, len);

	t->end -= found ? len : 0;
	return found;
}

static bool is_in_item(char c)
{
	return !is_separator(c);
}

bool input_item(struct text *list, struct text *ret_item)
{
	*list = input_skip_bom(*list);
	take(list, is_separator);
	if (!text_len(*list))
		return false;
	*ret_item = take(list, is_in_item);
	return true;
}

bool input_line(struct text t, struct text *ret_line)
{
	t = input_trim(t);
	if (!text_len(t) || memchr(t.p, '\n', text_len(t)) || memchr(t.p, 0, text_len(t)))
		return false;
	*ret_line = t;
	return true;
}

void input_trim_slashes(char *path)
{
	for (size_t len = strlen(path); len > 1 && path[len - 1] == '/'; len--)
		path[len - 1] = 0;
}

int input_flag(struct text t, bool *ret_is_on)
{
	const bool is_on = is_one_of(input_trim(t), "yes true on 1");

	if (!is_on && !is_one_of(input_trim(t), "no false off 0"))
		return -EINVAL;
	*ret_is_on = is_on;
	return 0;
}

int input_signal(struct text t, uint64_t *ret_number)
{
	struct text name = input_trim(t);

	if (text_len(name) > 3 && !strncasecmp(name.p, "SIG", 3))
		name.p += 3;
	for (int i = 1; i < SIGRTMIN; i++) {
		if (sigabbrev_np(i) && is_one_of(name, sigabbrev_np(i))) {
			*ret_number = (uint64_t)i;
			return 0;
		}
	}
	return input_number(t, 0, NSIG - 1, ret_number);
}

/* ---- numbers ---- */

int input_mode(struct text t, uint64_t *ret_mode)
{
	uint64_t mode = 0;

	t = input_trim(t);
	if (!text_len(t))
		return -EINVAL;
	for (; t.p < t.end; t.p++) {
		if (*t.p < '0' || *t.p > '7')
			return -EINVAL;
		mode = mode << 3 | (uint64_t)(*t.p - '0');
		if (mode > 0777)
			return -ERANGE;
	}
	*ret_mode = mode;
	return 0;
}

int input_number(struct text t, uint64_t min, uint64_t max, uint64_t *ret_n)
{
	struct text digits;
	uint64_t n;

	t = input_trim(t);
	take_char(&t, '+');
	digits = take(&t, is_digit);
	if (!text_len(digits) || text_len(t))
		return -EINVAL;
	if (!text_u64(digits, &n) || n < min || n > max)
		return -ERANGE;
	*ret_n = n;
	return 0;
}

int input_percent(struct text t, uint64_t min, uint64_t max, uint64_t *ret_n)
{
	t = input_trim(t);
	return take_suffix(&t, "%") ? input_number(t, min, max, ret_n) : -EINVAL;
}

/* A number and the letters that follow it. */
struct quantity {
	struct text whole, fraction, unit;
};

static bool take_quantity(struct text *t, struct quantity *ret_q)
{
	struct quantity q = { .whole = take(t, is_digit) };

	take_char(t, '.');
	q.fraction = take(t, is_digit);
	take(t, is_space);
	q.unit = take(t, is_letter);
	*ret_q = q;
	return text_len(q.whole);
}

/* In much of the world, 100.000 is a hundred thousand. Before a prefix, as in 1.500G, it is not. */
static bool may_be_grouped(const struct quantity *q)
{
	return text_len(q->whole) <= 3 && *q->whole.p != '0' && text_len(q->fraction) == 3;
}

static bool is_zero(char c)
{
	return c == '0';
}

static bool is_whole(const struct quantity *q)
{
	struct text rest = q->fraction;

	take(&rest, is_zero);
	return !text_len(rest);
}

/* Q times UNIT, which is at most 2^60, rounded up. A double would lose the low digits. */
static int multiply(const struct quantity *q, uint64_t unit, uint64_t *ret_n)
{
	uint64_t n, part = 0;
	bool has_rest = false;

	for (const char *p = q->fraction.end; p > q->fraction.p; p--) {
		part += (uint64_t)(p[-1] - '0') * unit;
		has_rest |= part % 10 != 0;
		part /= 10;
	}
	if (!text_u64(q->whole, &n) || __builtin_mul_overflow(n, unit, &n) ||
	    __builtin_add_overflow(n, part + has_rest, &n))
		return -ERANGE;
	*ret_n = n;
	return 0;
}

/* 1,234,567. Every group after the first has three digits, so 1,5 and 0,125 are no integers. */
static int parse_grouped(struct text t, uint64_t *ret_n)
{
	uint64_t n = 0, group;

	if (*t.p == '0')
		return -EINVAL;
	for (bool is_first = true; is_first || take_char(&t, ','); is_first = false) {
		struct text digits = take(&t, is_digit);

		if (text_len(digits) > 3 || (!is_first && text_len(digits) < 3) ||
		    !text_u64(digits, &group))
			return -EINVAL;
		if (__builtin_mul_overflow(n, 1000U, &n) || __builtin_add_overflow(n, group, &n))
			return -ERANGE;
	}
	if (text_len(t))
		return -EINVAL;
	*ret_n = n;
	return 0;
}

/* Takes one of the letters in PREFIXES off UNIT, if it is there, and returns its factor. */
static uint64_t take_prefix(struct text *unit, const char *prefixes, uint64_t base)
{
	uint64_t factor = base;

	for (const char *p = prefixes; *p && text_len(*unit); p++, factor *= base) {
		if (!strncasecmp(unit->p, p, 1)) {
			unit->p++;
			return factor;
		}
	}
	return 1;
}

static int parse_amount(struct text t, bool is_size, uint64_t *ret_n)
{
	struct quantity q;
	uint64_t factor;
	bool says_bytes;

	t = input_trim(t);
	take_char(&t, '+');
	if (memchr(t.p, ',', text_len(t)))
		return parse_grouped(t, ret_n);
	if (!take_quantity(&t, &q) || text_len(t))
		return -EINVAL;
	factor = is_size ? take_prefix(&q.unit, "KMGTPE", 1024) : take_prefix(&q.unit, "KMG", 1000);
	says_bytes = input_is(q.unit, "B") || input_is(q.unit, "byte") ||
		     input_is(q.unit, "bytes") ||
		     (factor > 1 && (input_is(q.unit, "iB") || input_is(q.unit, "i")));
	if (text_len(q.unit) && !(is_size && says_bytes))
		return -EINVAL;
	if (factor == 1 && (may_be_grouped(&q) || (!is_size && !is_whole(&q))))
		return -EINVAL;
	return multiply(&q, factor, ret_n);
}

int input_size(struct text t, uint64_t *ret_bytes)
{
	return parse_amount(t, true, ret_bytes);
}

static struct text without_per_second(struct text t)
{
	t = input_trim(t);
	if (!take_suffix(&t, "/s"))
		take_suffix(&t, "a second");
	return input_trim(t);
}

/* Mb or Mib. Who writes mb does not care for the case, and means bytes. */
static bool is_in_bits(struct text t)
{
	if (!text_len(t) || t.end[-1] != 'b' || !take_suffix(&t, "b"))
		return false;
	take_suffix(&t, "i");
	return t.end[-1] >= 'A' && t.end[-1] <= 'Z';
}

int input_rate(struct text t, uint64_t *ret_bytes)
{
	t = without_per_second(t);
	return is_in_bits(t) ? -EINVAL : input_size(t, ret_bytes);
}

int input_count(struct text t, uint64_t *ret_n)
{
	return parse_amount(t, false, ret_n);
}

/* ---- times ---- */

/* The seconds in UNIT, or 0. */
static uint64_t seconds_in(struct text unit)
{
	static const struct {
		const char *names;
		uint32_t s;
	} units[] = {
		{ "w week weeks", 604800 },	    { "d day days", 86400 },
		{ "h hr hrs hour hours", 3600 },    { "m min mins minute minutes", 60 },
		{ "s sec secs second seconds", 1 },
	};

	if (!text_len(unit))
		return 1;
	/* To systemd and others, M is a month. */
	if (text_is(unit, "M"))
		return 0;
	for (size_t i = 0; i < ARRAY_LEN(units); i++)
		if (is_one_of(unit, units[i].names))
			return units[i].s;
	return 0;
}

int input_time(struct text t, uint64_t *ret_s)
{
	uint64_t sum = 0, previous = UINT64_MAX;

	t = input_trim(t);
	take_char(&t, '+');
	do {
		struct quantity q;
		uint64_t unit = take_quantity(&t, &q) ? seconds_in(q.unit) : 0, part;

		/* The units must descend: "1d 1d" is more likely a slip than two days. */
		if (!unit || unit >= previous)
			return -EINVAL;
		/* 1h30 is not 30 seconds more than an hour. */
		if (!text_len(q.unit) &&
		    (may_be_grouped(&q) || (previous > 60 && previous != UINT64_MAX)))
			return -EINVAL;
		if (multiply(&q, unit, &part) < 0 || part > UINT32_MAX - sum)
			return -ERANGE;
		sum += part;
		previous = unit;
		take(&t, is_separator);
	} while (text_len(t));
	*ret_s = sum;
	return 0;
}

/* ---- ambiguous text ---- */

bool input_is_split_number(struct text first, struct text second)
{
	uint64_t n;

	return text_len(first) <= 3 && text_u64(first, &n) && n && text_len(second) == 3 &&
	       text_u64(second, &n);
}

/* Whether T has SEPARATOR between two digits. */
static bool has_between_digits(struct text t, char separator)
{
	for (; text_len(t) >= 3; t.p++)
		if (is_digit(t.p[0]) && t.p[1] == separator && is_digit(t.p[2]))
			return true;
	return false;
}

const char *input_remedy(struct text t, const char *usual)
{
	struct text rest = without_per_second(t);
	struct quantity q, next;

	take_char(&rest, '+');
	if (!take_quantity(&rest, &q))
		return usual;
	if (may_be_grouped(&q) && (!text_len(q.unit) || is_one_of(q.unit, "B byte bytes")))
		return "the point could separate thousands or begin a fraction: write the number "
		       "without it";
	if (has_between_digits(t, ','))
		return "the comma could separate thousands or begin a fraction: leave it out, or "
		       "write a decimal point";
	if (has_between_digits(t, ' '))
		return "write the number without blanks";
	if (is_in_bits(q.unit) && input_size(without_per_second(t), &(uint64_t){ 0 }) == 0)
		return "a small b means bits: give bytes, such as 100MB";
	take(&rest, is_space);
	if (seconds_in(q.unit) > 60 && take_quantity(&rest, &next) && !text_len(next.unit))
		return "the last number has no unit: write it like 1h 30m";
	return usual;
}
