/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The comparison of processors. Pure; cpu_describe.c asks the hardware. */
#include "migrate/process/cpu.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"

#define BLANKS " ,"
#define NAMES_MAX 600 /* of the list in a reason, which leaves room for the remedy */

/* The register states that glibc's lazy binding saves on the stack, in the order of XSAVE. */
static const char *const saved_states[] = {
	"avx-state",
	"mpx-state",
	"avx512-state",
	"apx-state",
};

/* Does the first line of LIST have the LEN bytes at WORD as a word? */
static bool has_word(const char *list, const char *word, size_t len)
{
	size_t n;

	for (const char *p = list; p; p += n) {
		p += strspn(p, BLANKS);
		n = strcspn(p, BLANKS "\n");
		if (!n)
			break;
		if (n == len && !memcmp(p, word, len))
			return true;
	}
	return false;
}

static bool has(const char *list, const char *word)
{
	return has_word(list, word, strlen(word));
}

static const char *next_line(const char *line)
{
	line += strcspn(line, "\n");
	return line + (*line == '\n');
}

char *cpu_history_add(const char *history, const char *cpu)
{
	size_t len = strlen(cpu);
	char *longer;

	if (!history)
		history = "";
	for (const char *line = history; *line; line = next_line(line))
		if (!strncmp(line, cpu, len) && line[len] == '\n')
			return strdup(history);
	return asprintf(&longer, "%s%s\n", history, cpu) < 0 ? NULL : longer;
}

/* Appends " WORD" to NAMES, once. */
static void add_name(char names[CPU_TEXT_MAX], const char *word, size_t len)
{
	size_t used = strlen(names);

	if (!has_word(names, word, len))
		snprintf(names + used, CPU_TEXT_MAX - used, " %.*s", (int)len, word);
}

/* States are left out: a program needs a state only for instructions that have their own word. */
static void find_missing(const char *cpu, const char *target, const char *ignored,
			 char names[CPU_TEXT_MAX])
{
	static const char suffix[] = "-state";
	const size_t tail = strlen(suffix);
	size_t n;

	for (const char *p = cpu; p += strspn(p, BLANKS), (n = strcspn(p, BLANKS "\n")); p += n) {
		bool is_state = n > tail && !memcmp(p + n - tail, suffix, tail);

		if (!is_state && !has_word(target, p, n) && !has_word(ignored, p, n))
			add_name(names, p, n);
	}
}

/*
 * glibc sizes its save area once, for the processor on which the program starts, so a state that
 * only the target has is written past the end. XSAVEC skips unused states: with it an additional
 * state does harm only by shifting a later state that is in use.
 */
static void find_overflowing(const char *cpu, const char *target, const char *ignored,
			     char names[CPU_TEXT_MAX])
{
	bool overflows = has(cpu, "xsave") && !has(cpu, "xsavec");

	for (size_t i = ARRAY_LEN(saved_states); i-- > 0;) {
		const char *state = saved_states[i];

		if (has(cpu, state))
			overflows = true;
		else if (overflows && has(target, state) && !has(ignored, state))
			add_name(names, state, strlen(state));
	}
}

static unsigned long page_kib(const char *cpu)
{
	const char *word = strstr(cpu, CPU_PAGES_KEY);

	return word ? strtoul(word + strlen(CPU_PAGES_KEY), NULL, 10) : 4;
}

bool cpu_is_same_kind(const char *history, const char *target, char *ret_reason, size_t size)
{
	int needed = (int)strcspn(history, BLANKS "\n"), offered = (int)strcspn(target, BLANKS);

	if (needed != offered || memcmp(history, target, (size_t)needed))
		snprintf(ret_reason, size,
			 "cpu architecture is %.*s, but the process needs %.*s: choose a node with "
			 "the same architecture",
			 offered, target, needed, history);
	else if (page_kib(history) != page_kib(target))
		snprintf(ret_reason, size,
			 "cpu page size is %lu KiB, but the process needs %lu KiB: choose a node "
			 "whose kernel has the same page size",
			 page_kib(target), page_kib(history));
	else
		return true;
	return false;
}

bool cpu_can_run(const char *history, const char *target, const char *ignored, char *ret_reason,
		 size_t size)
{
	char missing[CPU_TEXT_MAX] = "", overflowing[CPU_TEXT_MAX] = "";

	if (*history && !cpu_is_same_kind(history, target, ret_reason, size))
		return false;
	for (const char *cpu = history; *cpu; cpu = next_line(cpu)) {
		find_missing(cpu, target, ignored, missing);
		find_overflowing(cpu, target, ignored, overflowing);
	}
	if (*missing)
		snprintf(ret_reason, size,
			 "cpu lacks%.*s%s, which the process may be using: choose a node with the "
			 "same or a newer processor, or see cfs-migrated(8)",
			 NAMES_MAX, missing, strlen(missing) > NAMES_MAX ? "..." : "");
	else if (*overflowing)
		snprintf(ret_reason, size,
			 "cpu has more registers (%s) than the process has reserved memory for: "
			 "choose a node with the same processor, or see cfs-migrated(8)",
			 overflowing + 1);
	return !*missing && !*overflowing;
}
