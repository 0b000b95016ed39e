/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Words, lists, numbers, sizes and times as people type them, for commands, mount options and
 * control files. White space around a value, CR included, a byte order mark before it, and the
 * letter case do not count. Text that people read in two ways is invalid.
 *
 * A function that returns int returns 0, -EINVAL for text of another kind or a negative value, or
 * -ERANGE for a value outside the limits.
 */
#ifndef CFS_COMMON_INPUT_H
#define CFS_COMMON_INPUT_H

#include "common/text.h"

static inline struct text input_of(const char *string)
{
	return text_of(string, strlen(string));
}

/* T without the UTF-8 byte order mark that it may begin with. */
struct text input_skip_bom(struct text t);
struct text input_trim(struct text t);
/* Whether T is the keyword WORD. */
bool input_is(struct text t, const char *word);
/* Takes the next item off LIST, whose items are separated by commas or white space. */
bool input_item(struct text *list, struct text *ret_item);
/* Trims T to its only line. False if T is empty, has several lines, or contains a NUL. */
bool input_line(struct text t, struct text *ret_line);
/* Removes the slashes that end PATH, in place. "/" stays. */
void input_trim_slashes(char *path);

/* yes, true, on or 1; no, false, off or 0. */
int input_flag(struct text t, bool *ret_is_on);
/* TERM, SIGTERM or 15. Also 0. */
int input_signal(struct text t, uint64_t *ret_number);
/* Permission bits in octal, up to 777. */
int input_mode(struct text t, uint64_t *ret_mode);

/* A decimal integer from MIN to MAX. */
int input_number(struct text t, uint64_t min, uint64_t max, uint64_t *ret_n);
/* The same with a percent sign. */
int input_percent(struct text t, uint64_t min, uint64_t max, uint64_t *ret_n);
/* Bytes: 4096, 10G, 10 GB, 1.5 TiB. All units are powers of 1024. Fractions are rounded up. */
int input_size(struct text t, uint64_t *ret_bytes);
/* Bytes a second: a size, which "/s" or "a second" may follow. Not 100Mb, which means bits. */
int input_rate(struct text t, uint64_t *ret_bytes);
/* 100000, 100,000, 100k, 1.5M. The units are powers of 1000. */
int input_count(struct text t, uint64_t *ret_n);
/* Seconds, up to UINT32_MAX: 90, 90s, 30min, 1.5h, 1h 30m, 2 weeks. */
int input_time(struct text t, uint64_t *ret_s);

/* Whether two words look like one number with a blank for thousands: 100 000. */
bool input_is_split_number(struct text first, struct text second);
/* For the message about T, which a parser has refused: how to make it unambiguous, or USUAL. */
const char *input_remedy(struct text t, const char *usual);

#endif
