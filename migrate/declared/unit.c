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
#include "migrate/declared/calendar.h"
#include "migrate/declared/container.h"
#include "migrate/declared/unit_internal.h"
#include "migrate/deputy/order.h"

enum { RUNNER_SLACK_S = 10 };

const struct unit_key_info unit_keys[UNIT_KEYS] = {
#define KEY(id, section, name, type, min, max, restarts, level) \
	[UNIT_##id] = { section, name, TYPE_##type, min, max, restarts, level },
#include "migrate/declared/unit.def"
#undef KEY
};

/* The position of a choice is its number. */
static const char *const choices[UNIT_TYPES] = {
	[TYPE_KIND] = "simple exec forking oneshot notify",
	[TYPE_RESTART] = "on-failure always no",
	[TYPE_FORMAT] = "raw qcow2",
	[TYPE_ACCEL] = "kvm tcg",
	[TYPE_MIGRATION] = "live stop",
	[TYPE_KILL_MODE] = "control-group mixed",
	[TYPE_NETWORK] = "host none",
};

static const char *const remedies[UNIT_TYPES] = {
	[TYPE_VARIABLES] = "give NAME=VALUE, with letters, digits and _ in the name",
	[TYPE_STEPS] = "give one command with closed quotes, and no prefix other than -",
	[TYPE_FILES] = "give an absolute path, after - if the file may be missing",
	[TYPE_VOLUMES] =
		"give /cluster/DIRECTORY:/PATH[:ro]; a named volume would stay on one node",
	[TYPE_PORTS] = "give [ADDRESS:]PORT:CONTAINER-PORT[/udp]",
	[TYPE_IMAGE] = "give a name such as docker.io/library/nginx:1, or an archive's path",
	[TYPE_KILL_MODE] = "CFS ends all processes of a run, so remove this line",
	[TYPE_NETWORK] = "give host or none; containers that share a network need a Compose file",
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
		"give a time such as daily, \"Mon..Fri 18:00 Europe/Rome\" or \"30 3 * * *\"",
	[TYPE_LIMIT] = "give a number, infinity, or SOFT:HARD",
	[TYPE_NUMBER] = "give a number",
	[TYPE_SIZE] = "give a size with its unit, such as 512M",
	[TYPE_TIME] = "give a time such as 30s, 15min or 1h",
	[TYPE_PERCENT] = "give a percentage of one processor, such as 150%",
	[TYPE_MODE] = "give an octal mask such as 0027",
	[TYPE_SIGNAL] = "give a signal such as SIGINT",
	[TYPE_FLAG] = "give yes or no",
	[TYPE_KIND] =
		"other types are not supported, so give simple, exec, forking, oneshot or notify",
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

bool unit_takes_commas(enum unit_key key)
{
	return unit_is_list(key) && unit_keys[key].type >= TYPE_JOBS;
}

enum unit_key unit_key_called(struct text name)
{
	enum unit_key key = 0;
	char whole[64];

	for (; key < UNIT_KEYS; key++) {
		snprintf(whole, sizeof(whole), "%s.%s", unit_keys[key].section,
			 unit_keys[key].name);
		if (input_is(name, whole) || input_is(name, unit_keys[key].name))
			break;
	}
	return key;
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

static bool is_step(const char *value)
{
	struct wire_writer words = { 0 };
	const char *command = value + (*value == '-');
	const bool is_good = !strchr("@-:+!", *command) && !words_split(command, &words) &&
			     words.len > 1;

	wire_writer_release(&words);
	return is_good;
}

/* 0, -EINVAL or -ERANGE. VALUE is not empty. */
static int check_value(const struct unit_key_info *key, const char *value)
{
	const size_t name_len = words_name_length(value);
	bool is_good = is_line(value);

	switch ((int)key->type) {
	case TYPE_COMMAND:
	case TYPE_WORDS:
		return 0;
	case TYPE_STEPS:
		is_good = is_good && is_step(value);
		break;
	case TYPE_FILES:
		is_good &= value[*value == '-'] == '/';
		break;
	case TYPE_VOLUMES:
		is_good &= container_volume_is_good(value);
		break;
	case TYPE_PORTS:
		is_good &= container_port_is_good(value);
		break;
	case TYPE_IMAGE:
		is_good &= container_image_is_good(value);
		break;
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
	if (!unit_is_list(key) || (!*value && type > TYPE_WORDS))
		list->len = 0;
	if (type == TYPE_VARIABLES && *value)
		words_assign(list, value);
	else if (type <= TYPE_WORDS || (*value && (type == TYPE_STEPS || !has_word(list, value))))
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

bool unit_notifies(const struct unit *u)
{
	return !strcmp(unit_text(u, UNIT_TYPE) ?: "", "notify");
}

bool unit_is_container(const struct unit *u)
{
	return unit_text(u, UNIT_IMAGE) || unit_text(u, UNIT_COMPOSE);
}

bool unit_keeps_runner(const struct unit *u)
{
	return unit_text(u, UNIT_STOP) || unit_text(u, UNIT_STOP_POST) || unit_notifies(u) ||
	       unit_is_container(u);
}

bool unit_has_runner(const struct unit *u)
{
	return unit_keeps_runner(u) || unit_text(u, UNIT_START_PRE) ||
	       unit_text(u, UNIT_ENVIRONMENT_FILE);
}

uint64_t unit_start_seconds(const struct unit *u)
{
	return unit_number(u, UNIT_START_TIMEOUT,
			   unit_is_container(u) ? UNIT_PULL_TIMEOUT_S : UNIT_START_TIMEOUT_S);
}

/* cfs-unit gives each stage the whole time, and needs a moment itself. */
uint64_t unit_stop_seconds(const struct unit *u)
{
	const uint64_t each = unit_number(u, UNIT_STOP_TIMEOUT, UNIT_STOP_TIMEOUT_S);

	if (!unit_keeps_runner(u))
		return each;
	return each * (1U + !!unit_text(u, UNIT_STOP) + !!unit_text(u, UNIT_STOP_POST)) +
	       RUNNER_SLACK_S;
}

enum unit_key unit_key_beyond(const struct unit *u, uint32_t level)
{
	const char *calendar = unit_text(u, UNIT_CALENDAR);
	enum unit_key key = 0;

	if (level < unit_keys[UNIT_STOP].level && unit_notifies(u))
		return UNIT_TYPE;
	if (calendar && level < calendar_level(calendar))
		return UNIT_CALENDAR;
	while (key < UNIT_KEYS && (!unit_text(u, key) || level >= unit_keys[key].level))
		key++;
	return key;
}

bool unit_needs_restart(const struct unit *a, const struct unit *b)
{
	for (enum unit_key key = 0; key < UNIT_KEYS; key++) {
		const struct wire_writer *x = &a->values[key], *y = &b->values[key];
		const bool is_of_runner = key == UNIT_KILL_SIGNAL || key == UNIT_KILL_MODE ||
					  key == UNIT_STOP_TIMEOUT;

		if ((unit_keys[key].restarts || (is_of_runner && unit_keeps_runner(a))) &&
		    (x->len != y->len || (x->len && memcmp(x->buf, y->buf, x->len) != 0)))
			return true;
	}
	return false;
}
