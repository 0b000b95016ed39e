/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/bytes.h"
#include "common/encoding/utf8.h"
#include "common/escape.h"
#include "common/input.h"
#include "migrate/declared/schedule.h"
#include "migrate/declared/unit_internal.h"
#include "migrate/deputy/order.h"

const struct unit_key_info unit_keys[UNIT_KEYS] = {
#define KEY(id, section, name, type, min, max, restarts) \
	[UNIT_##id] = { section, name, TYPE_##type, min, max, restarts },
#include "migrate/declared/unit.def"
#undef KEY
};

/* The position of a choice is its number. */
static const char *const choices[UNIT_TYPES] = {
	[TYPE_KIND] = "simple exec forking oneshot",
	[TYPE_RESTART] = "on-failure always no",
	[TYPE_FORMAT] = "raw qcow2",
	[TYPE_ACCEL] = "kvm tcg",
	[TYPE_MIGRATION] = "live stop",
};

static const char *const remedies[UNIT_TYPES] = {
	[TYPE_VARIABLES] = "give NAME=VALUE, with letters, digits and _ in the name",
	[TYPE_JOBS] = "give names of jobs",
	[TYPE_NODES] = "give names of nodes",
	[TYPE_ADDRESSES] = "give an IPv4 or IPv6 address without a prefix, or auto",
	[TYPE_TEXT] = "give one line of text that does not end in a backslash",
	[TYPE_PATH] = "give an absolute path",
	[TYPE_LINE] = "give one line of text that does not end in a backslash",
	[TYPE_WORD] = "give one word",
	[TYPE_NAME] =
		"a name has up to 63 letters, digits, _, . and -, and begins with neither . nor -",
	[TYPE_CALENDAR] =
		"give a time such as daily, 03:30, \"Mon..Fri 18:00\" or \"*-*-01 04:00 UTC\"",
	[TYPE_LIMIT] = "give a number, infinity, or SOFT:HARD",
	[TYPE_NUMBER] = "give a number",
	[TYPE_SIZE] = "give a size with its unit, such as 512M",
	[TYPE_TIME] = "give a time such as 30s, 15min or 1h",
	[TYPE_PERCENT] = "give a percentage of one processor, such as 150%",
	[TYPE_MODE] = "give an octal mask such as 0027",
	[TYPE_SIGNAL] = "give a signal such as SIGINT",
	[TYPE_FLAG] = "give yes or no",
	[TYPE_KIND] = "other types are not supported, so give simple, exec, forking or oneshot",
	[TYPE_RESTART] = "give on-failure, always or no",
	[TYPE_FORMAT] = "give raw or qcow2",
	[TYPE_ACCEL] = "give kvm or tcg",
	[TYPE_MIGRATION] = "give live or stop",
};

void unit_release(struct unit *u)
{
	for (size_t i = 0; i < UNIT_KEYS; i++)
		wire_writer_release(&u->values[i]);
	*u = (struct unit){ 0 };
}

bool unit_fail(const struct unit *u, enum unit_key key, struct unit_error *error, const char *fmt,
	       ...)
{
	va_list ap;

	error->key = key;
	error->line = key < UNIT_KEYS ? u->lines[key] : 0;
	va_start(ap, fmt);
	vformat_line(error->text, sizeof(error->text), fmt, ap);
	va_end(ap);
	return false;
}

bool unit_is_list(enum unit_key key)
{
	return unit_keys[key].type <= TYPE_ADDRESSES;
}

const char *unit_key_name(enum unit_key key)
{
	return unit_keys[key].name;
}

/* ---- values ---- */

static int parse_choice(const char *list, struct text t, uint64_t *ret_n)
{
	struct text rest = input_of(list), word;

	for (*ret_n = 0; text_word(&rest, &word); ++*ret_n)
		if (text_len(word) == text_len(t) && !strncasecmp(word.p, t.p, text_len(t)))
			return 0;
	return -EINVAL;
}

static int parse_number(const struct unit_key_info *key, const char *value, uint64_t *ret_n)
{
	const struct text t = input_of(value);
	bool is_on = false;
	int r;

	switch ((int)key->type) {
	case TYPE_NUMBER:
		return input_number(t, key->min, key->max, ret_n);
	case TYPE_PERCENT:
		return input_percent(t, key->min, key->max, ret_n);
	case TYPE_SIZE:
	case TYPE_TIME:
		r = (key->type == TYPE_SIZE ? input_size : input_time)(t, ret_n);
		return r ?: *ret_n < key->min || *ret_n > key->max ? -ERANGE : 0;
	case TYPE_MODE:
		return input_mode(t, ret_n);
	case TYPE_SIGNAL:
		r = input_signal(t, ret_n);
		return r ?: *ret_n ? 0 : -EINVAL;
	case TYPE_FLAG:
		r = input_flag(t, &is_on);
		*ret_n = is_on;
		return r;
	default:
		return parse_choice(choices[key->type], t, ret_n);
	}
}

static bool parse_bound(const struct unit_key_info *key, struct text t, rlim_t *ret_bound)
{
	uint64_t n = RLIM_INFINITY;
	const bool is_count = key == &unit_keys[UNIT_LIMIT_NOFILE] ||
			      key == &unit_keys[UNIT_LIMIT_NPROC];
	const bool is_good = input_is(t, "infinity") ||
			     !(is_count ? input_count : input_size)(t, &n);

	*ret_bound = n;
	return is_good;
}

static bool parse_limit(const struct unit_key_info *key, const char *value,
			struct rlimit *ret_limit)
{
	const char *colon = strchr(value, ':');

	return parse_bound(key, text_of(value, strcspn(value, ":")), &ret_limit->rlim_cur) &&
	       parse_bound(key, input_of(colon ? colon + 1 : value), &ret_limit->rlim_max) &&
	       ret_limit->rlim_cur <= ret_limit->rlim_max;
}

/* Can it stand in a file without quotes, and on a terminal? */
static bool is_line(const char *value)
{
	const size_t len = strlen(value);

	return len < WIRE_STR_MAX && escape_name(value, (char[8]){ 0 }, 8) == value &&
	       value[0] != ' ' && value[len - 1] != ' ' && value[len - 1] != '\\';
}

/* 0, -EINVAL or -ERANGE. VALUE is not empty. */
static int check_value(const struct unit_key_info *key, const char *value)
{
	const size_t name_len = words_name_length(value);
	bool is_good = is_line(value);

	switch ((int)key->type) {
	case TYPE_COMMAND:
		return 0;
	case TYPE_VARIABLES:
		return name_len && value[name_len] == '=' ? 0 : -EINVAL;
	case TYPE_JOBS:
	case TYPE_NAME:
		is_good = job_name_is_good(value);
		break;
	case TYPE_NODES:
	case TYPE_WORD:
		is_good &= !strchr(value, ' ');
		break;
	case TYPE_ADDRESSES:
		is_good &= !strcmp(value, "auto") ||
			   (!strpbrk(value, "/ ") && !ip_parse(value, &(struct ip){ 0 }));
		break;
	case TYPE_PATH:
		is_good &= value[0] == '/';
		break;
	case TYPE_CALENDAR:
		is_good = is_good && calendar_is_good(value);
		break;
	case TYPE_LIMIT:
		is_good = is_good && parse_limit(key, value, &(struct rlimit){ 0 });
		break;
	default:
		if (is_good && key->type >= TYPE_NUMBER)
			return parse_number(key, value, &(uint64_t){ 0 });
	}
	return is_good ? 0 : -EINVAL;
}

static bool fail_range(const struct unit *u, enum unit_key key, const char *value,
		       struct unit_error *error)
{
	const struct unit_key_info *k = &unit_keys[key];
	const unsigned shift = k->type == TYPE_SIZE ? 20 : 0;

	return unit_fail(u, key, error, "%.80s is out of range: give %" PRIu64 " to %" PRIu64 "%s",
			 value, k->min >> shift, k->max >> shift,
			 k->type == TYPE_SIZE ? " MiB" :
			 k->type == TYPE_TIME ? " seconds" :
						"");
}

static const char *remedy_of(enum unit_type type, const char *value)
{
	if (type != TYPE_VARIABLES && !utf8_is_valid(value, strlen(value)))
		return "it is not UTF-8: rename or convert it";
	if (type >= TYPE_LIMIT && type <= TYPE_TIME)
		return input_remedy(input_of(value), remedies[type]);
	return remedies[type];
}

static bool has_word(const struct wire_writer *list, const char *wanted)
{
	WORDS_FOREACH(word, list)
	if (!strcmp(word, wanted))
		return true;
	return false;
}

bool unit_set(struct unit *u, enum unit_key key, const char *value, struct unit_error *error)
{
	const enum unit_type type = unit_keys[key].type;
	struct wire_writer *list = &u->values[key];
	const int r = *value ? check_value(&unit_keys[key], value) : 0;

	if (r == -ERANGE && unit_keys[key].max)
		return fail_range(u, key, value, error);
	if (r)
		return unit_fail(u, key, error, "%.80s is not valid: %s", value,
				 remedy_of(type, value));
	if (!unit_is_list(key) || (!*value && type != TYPE_COMMAND))
		list->len = 0;
	if (type == TYPE_VARIABLES && *value)
		words_assign(list, value);
	else if (type == TYPE_COMMAND || (*value && !has_word(list, value)))
		words_add(list, value);
	/* A choice is accepted in any case, and its readers compare it as text. */
	for (size_t i = 0; choices[type] && i < list->len; i++)
		list->buf[i] = (uint8_t)tolower(list->buf[i]);
	if (list->len > CONFIG_DEFINITION_MAX)
		return unit_fail(u, key, error,
				 "it is longer than %d KiB: put the rest into a script in /cluster",
				 CONFIG_DEFINITION_MAX >> 10);
	return !list->err || unit_fail(u, key, error, "out of memory");
}

const char *unit_text(const struct unit *u, enum unit_key key)
{
	return u->values[key].len ? (const char *)u->values[key].buf : NULL;
}

uint64_t unit_number(const struct unit *u, enum unit_key key, uint64_t fallback)
{
	uint64_t n;

	return unit_text(u, key) && !parse_number(&unit_keys[key], unit_text(u, key), &n) ?
		       n :
		       fallback;
}

bool unit_is_oneshot(const struct unit *u)
{
	return !strcmp(unit_text(u, UNIT_TYPE) ?: "", "oneshot");
}

bool unit_limit(const struct unit *u, enum unit_key key, struct rlimit *ret_limit)
{
	return unit_text(u, key) && parse_limit(&unit_keys[key], unit_text(u, key), ret_limit);
}

const char *unit_join(const struct unit *u, enum unit_key key, struct wire_writer *w)
{
	WORDS_FOREACH(word, &u->values[key])
	text_printf(w, w->len ? " %s" : "%s", word);
	return text_put(w, "", 1) ? "" : (const char *)w->buf;
}

/* ---- the whole ---- */

static bool check_addresses(const struct unit *u, struct unit_error *error)
{
	struct ip ips[3] = { 0 };
	size_t nr = 0;

	WORDS_FOREACH(word, &u->values[UNIT_ADDRESS])
	if (nr < ARRAY_LEN(ips))
		ip_parse(word, &ips[nr++]);
	if (nr > 2 ||
	    (nr == 2 && (!ips[0].family || !ips[1].family || ips[0].family == ips[1].family)))
		return unit_fail(u, UNIT_ADDRESS, error,
				 "give auto alone, or at most one IPv4 and one IPv6 address");
	if (ips[0].family && unit_number(u, UNIT_COUNT, 1) > 1)
		return unit_fail(u, UNIT_ADDRESS, error,
				 "the copies cannot share an address: give auto, or no address and "
				 "put them behind cfs service");
	return true;
}

static bool check_vm(const struct unit *u, struct unit_error *error)
{
	const bool is_vm = unit_text(u, UNIT_DISK);

	for (enum unit_key key = UNIT_FORMAT; key <= UNIT_MIGRATION && !is_vm; key++)
		if (unit_text(u, key))
			return unit_fail(u, key, error, "it is for virtual machines: name a disk");
	if (!is_vm)
		return true;
	if (unit_text(u, UNIT_EXEC_START))
		return unit_fail(u, UNIT_DISK, error, "a job has a command or a disk: give one");
	if (unit_number(u, UNIT_PAIR, 0))
		return unit_fail(u, UNIT_PAIR, error,
				 "a virtual machine cannot be paired: leave it out");
	if (unit_number(u, UNIT_COUNT, 1) > 1)
		return unit_fail(u, UNIT_COUNT, error,
				 "two machines would destroy one disk: declare a job for each");
	for (enum unit_key key = UNIT_INITRD; key <= UNIT_APPEND; key++)
		if (unit_text(u, key) && !unit_text(u, UNIT_KERNEL))
			return unit_fail(u, key, error, "it needs a kernel: name one");
	return true;
}

static bool check_command(const struct unit *u, struct unit_error *error)
{
	const char *command = unit_text(u, UNIT_EXEC_START);

	if (!unit_text(u, UNIT_DISK) && (!command || !*command))
		return unit_fail(u, UNIT_EXEC_START, error, "the command is missing");
	return true;
}

static bool check_schedule(const struct unit *u, struct unit_error *error)
{
	if (unit_text(u, UNIT_CALENDAR) && unit_text(u, UNIT_EVERY))
		return unit_fail(u, UNIT_EVERY, error,
				 "the job has a calendar time too: give only one");
	return true;
}

static bool check_health(const struct unit *u, struct unit_error *error)
{
	if (unit_is_oneshot(u) && unit_text(u, UNIT_CHECK))
		return unit_fail(u, UNIT_CHECK, error,
				 "a oneshot job is ready when it has finished: leave it out");
	for (enum unit_key key = UNIT_CHECK_INTERVAL; key <= UNIT_CHECK_FAILURES; key++)
		if (unit_text(u, key) && !unit_text(u, UNIT_CHECK))
			return unit_fail(u, key, error, "the job has no health check: give one");
	return true;
}

static bool check_pair(const struct unit *u, struct unit_error *error)
{
	if (unit_text(u, UNIT_EPOCH) && !unit_number(u, UNIT_PAIR, 0))
		return unit_fail(u, UNIT_EPOCH, error, "it is for a pair: pair the job");
	return true;
}

bool unit_check_all(const struct unit *u, unit_report report, void *ctx)
{
	static bool (*const checks[])(const struct unit *, struct unit_error *) = {
		check_command, check_schedule, check_health, check_pair, check_vm, check_addresses,
	};
	struct unit_error error;
	bool is_good = true;

	for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
		if (checks[i](u, &error))
			continue;
		report(ctx, &error);
		is_good = false;
	}
	return is_good;
}

void unit_keep_first(void *ctx, const struct unit_error *error)
{
	struct unit_error *first = ctx;

	if (!*first->text)
		*first = *error;
}

bool unit_check(const struct unit *u, struct unit_error *error)
{
	*error->text = 0;
	return unit_check_all(u, unit_keep_first, error);
}

bool unit_needs_restart(const struct unit *a, const struct unit *b)
{
	for (enum unit_key key = 0; key < UNIT_KEYS; key++) {
		const struct wire_writer *x = &a->values[key], *y = &b->values[key];

		if (unit_keys[key].restarts &&
		    (x->len != y->len || (x->len && memcmp(x->buf, y->buf, x->len) != 0)))
			return true;
	}
	return false;
}
