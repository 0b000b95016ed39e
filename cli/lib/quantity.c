/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/quantity.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/lib/args.h"
#include "cli/lib/units.h"
#include "common/input.h"

/* The number of words before the next option. */
static int nr_words_ahead(const struct argp_state *state)
{
	int i = state->next;

	while (i < state->argc && state->argv[i][0] != '-')
		i++;
	return i - state->next;
}

/* A bare number is an argument of its own, such as a pid. */
static bool ends_in_unit(const char *word)
{
	struct text t = input_trim(input_of(word));

	return text_len(t) && isalpha((unsigned char)t.end[-1]);
}

char *quantity_join(struct argp_state *state, char *arg,
		    int (*parse)(const char *text, uint64_t *ret), int nr_needed)
{
	while (nr_words_ahead(state) > nr_needed && ends_in_unit(state->argv[state->next])) {
		char *longer;

		if (asprintf(&longer, "%s %s", arg, state->argv[state->next]) < 0)
			abort();
		if (parse(longer, &(uint64_t){ 0 }) == -EINVAL) {
			free(longer);
			break;
		}
		/* In argv it lives as long as the other arguments. */
		arg = state->argv[state->next++] = longer;
	}
	return arg;
}

uint64_t quantity_number(const struct argp_state *state, const char *option, const char *arg,
			 uint64_t min, uint64_t max)
{
	uint64_t n = min;

	if (input_number(input_of(arg), min, max, &n) < 0)
		usage_error(state, "%s %s: give a number from %" PRIu64 " to %" PRIu64, option, arg,
			    min, max);
	return n;
}

uint64_t quantity_time(struct argp_state *state, const char *option, char *arg, int nr_needed)
{
	const char *text = quantity_join(state, arg, units_parse_time, nr_needed);
	uint64_t s = 1;
	int r = units_parse_time(text, &s);

	if (r == -ERANGE)
		usage_error(state, "%s %s: " UNITS_TIME_TOO_LONG, option, text);
	else if (r < 0 && input_remedy(input_of(text), NULL))
		usage_error(state, "%s %s: %s", option, text, input_remedy(input_of(text), NULL));
	else if (r < 0)
		usage_error(state, "%s %s is not a time above 0, such as 90s, 30min or 1h 30m",
			    option, text);
	return s;
}
