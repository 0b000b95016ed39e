/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The files with a line or a column for each processor. They get the numbers that the processors
 * have in the cluster's stat. A node whose file is missing still takes its numbers.
 */
#include <inttypes.h>
#include <stdio.h>

#include "procfs-cluster/combine/aggregate.h"
#include "procfs-cluster/combine/combine.h"

enum { SOFTNET_CPU_COLUMN = 12, LABEL_MAX = 32 };

static void put_line(struct wire_writer *out, struct text line)
{
	wire_put_bytes(out, line.p, text_len(line));
	text_put(out, "\n", 1);
}

static bool starts_with(struct text t, const char *start)
{
	return text_len(t) >= strlen(start) && !memcmp(t.p, start, strlen(start));
}

void combine_schedstat(const struct combine_input *in, struct wire_writer *out)
{
	struct text t = in->own->text, line, key;
	unsigned first = 0;

	while (text_line(&t, &line) && !starts_with(line, "cpu"))
		put_line(out, line);
	for (size_t i = 0; i < in->nr; i++) {
		unsigned cpu = first;

		first += aggregate_cpus(in->parts[i].stat);
		/* The lines of domains hold masks of the node's own numbers, and are left out. */
		for (t = in->parts[i].text; cpu < first && text_line(&t, &line);) {
			if (!starts_with(line, "cpu") || !text_word(&line, &key))
				continue;
			text_printf(out, "cpu%u", cpu++);
			put_line(out, line);
		}
	}
}

void combine_softnet(const struct combine_input *in, struct wire_writer *out)
{
	unsigned first = 0;

	for (size_t i = 0; i < in->nr; i++) {
		struct text t = in->parts[i].text, line, word;
		unsigned cpu = first;

		first += aggregate_cpus(in->parts[i].stat);
		for (; cpu < first && text_line(&t, &line); cpu++) {
			for (unsigned k = 0; text_word(&line, &word); k++) {
				text_put(out, " ", k > 0);
				if (k == SOFTNET_CPU_COLUMN)
					text_printf(out, "%08x", cpu);
				else
					wire_put_bytes(out, word.p, text_len(word));
			}
			text_put(out, "\n", 1);
		}
	}
}

/* ---- interrupts and softirqs ---- */

/* Takes the next line of a processor off a node's stat. */
static bool next_cpu(struct text *stat, struct text *ret_number)
{
	struct text line, key;

	while (text_line(stat, &line))
		if (text_word(&line, &key) && starts_with(key, "cpu") && text_len(key) > 3) {
			*ret_number = (struct text){ key.p + 3, key.end };
			return true;
		}
	return false;
}

/* A row of one node, read from left to right. */
struct cells {
	struct text headings, counts;
};

/* Skips the columns before that of the node's processor NUMBER: softirqs has offline ones too. */
static uint64_t take_count(struct cells *c, struct text number)
{
	struct text heading, count;
	uint64_t v;

	while (text_word(&c->headings, &heading) && text_word(&c->counts, &count))
		if (text_len(heading) == 3 + text_len(number) &&
		    !memcmp(heading.p + 3, number.p, text_len(number)))
			return text_u64(count, &v) ? v : 0;
	return 0;
}

static bool is_device_row(struct text label)
{
	return *label.p >= '0' && *label.p <= '9';
}

/* Writes a count for each processor of the node: that of the row LABEL, or zeros if it is NULL. */
static void put_counts(const struct combine_part *p, const char *label, struct wire_writer *out)
{
	struct text t = p->text, stat = p->stat, number;
	struct cells c = { 0 };

	if (label && text_line(&t, &c.headings))
		text_find(t, label, &c.counts);
	while (next_cpu(&stat, &number))
		text_printf(out, " %10" PRIu64, take_count(&c, number));
}

/* Writes, for each processor of the node, the sum of the rows of all its devices. */
static void put_device_sums(const struct combine_part *p, struct wire_writer *out)
{
	enum { BATCH = 256 };
	struct text stat = p->stat, headings, rows = p->text, numbers[BATCH];
	size_t nr;

	if (!text_line(&rows, &headings))
		headings = rows;
	do {
		uint64_t sums[BATCH] = { 0 };
		struct text t = rows, line, label;

		for (nr = 0; nr < BATCH && next_cpu(&stat, &numbers[nr]);)
			nr++;
		while (text_line(&t, &line) && text_word(&line, &label) && is_device_row(label)) {
			struct cells c = { headings, line };

			for (size_t i = 0; i < nr; i++)
				sums[i] += take_count(&c, numbers[i]);
		}
		for (size_t i = 0; i < nr; i++)
			text_printf(out, " %10" PRIu64, sums[i]);
	} while (nr == BATCH);
}

/* A row for each device of each node would make the file grow with the square of the cluster. */
static void put_other_devices(const struct combine_input *in, struct wire_writer *out)
{
	text_printf(out, "DEV:");
	for (const struct combine_part *p = in->parts; p < in->parts + in->nr; p++) {
		if (p == in->own)
			put_counts(p, NULL, out);
		else
			put_device_sums(p, out);
	}
	text_printf(out, "   Devices of other nodes\n");
}

/* ERR and MIS have one number for the whole node. */
static void put_total(const struct combine_input *in, const char *label, struct wire_writer *out)
{
	struct text rest, word;
	uint64_t sum = 0, v;

	for (size_t i = 0; i < in->nr; i++)
		if (text_find(in->parts[i].text, label, &rest) && text_word(&rest, &word) &&
		    text_u64(word, &v))
			sum += v;
	text_printf(out, " %10" PRIu64 "\n", sum);
}

/* Returns true if it is the row of a device. */
static bool put_row(const struct combine_input *in, struct text headings, struct text line,
		    struct wire_writer *out)
{
	struct text rest = line, key, word;
	char label[LABEL_MAX];

	if (!text_word(&rest, &key))
		return false;
	snprintf(label, sizeof(label), "%.*s", (int)text_len(key), key.p);
	wire_put_bytes(out, line.p, (size_t)(key.end - line.p));
	if (text_is(key, "ERR:") || text_is(key, "MIS:") || text_is(key, "Err:")) {
		put_total(in, label, out);
		return false;
	}
	for (const struct combine_part *p = in->parts; p < in->parts + in->nr; p++)
		put_counts(p, p == in->own || !is_device_row(key) ? label : NULL, out);
	while (text_word(&headings, &word))
		text_word(&rest, &word);
	put_line(out, rest);
	return is_device_row(key);
}

void combine_interrupts(const struct combine_input *in, struct wire_writer *out)
{
	struct text t = in->own->text, headings, line;
	bool has_devices = false;
	unsigned nr_cpus = 0;

	if (!text_line(&t, &headings))
		return;
	for (size_t i = 0; i < in->nr; i++)
		nr_cpus += aggregate_cpus(in->parts[i].stat);
	for (line = headings; headings.p < headings.end && *headings.p == ' ';)
		headings.p++;
	wire_put_bytes(out, line.p, (size_t)(headings.p - line.p));
	for (unsigned cpu = 0; cpu < nr_cpus; cpu++)
		text_printf(out, "CPU%-8u", cpu);
	text_put(out, "\n", 1);
	while (text_line(&t, &line))
		has_devices |= put_row(in, headings, line, out);
	if (has_devices)
		put_other_devices(in, out);
}
