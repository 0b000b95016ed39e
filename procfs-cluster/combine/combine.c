/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/combine/combine.h"

#include <inttypes.h>

#include "common/bytes.h"
#include "procfs-cluster/combine/aggregate.h"

/* Linux has 12 bits for a major number. */
enum { MAJORS = 4096 };

static bool is_same(struct text a, struct text b)
{
	return text_len(a) == text_len(b) && !memcmp(a.p, b.p, text_len(a));
}

static void put(struct wire_writer *out, struct text t)
{
	wire_put_bytes(out, t.p, text_len(t));
}

/* ---- devices: the reader's own as they are, then the others under the name of their node ---- */

typedef void (*device_fn)(const struct combine_part *p, struct text line, struct wire_writer *out);

static void put_devices(const struct combine_input *in, unsigned nr_headings, device_fn put_device,
			struct wire_writer *out)
{
	put(out, in->own->text);
	for (const struct combine_part *p = in->parts; p < in->parts + in->nr; p++) {
		struct text t = p->text, line;

		for (unsigned i = 0; p != in->own && text_line(&t, &line); i++)
			if (i >= nr_headings)
				put_device(p, line, out);
	}
}

/* The major number changes too, or tools would take the disk for the reader's with that number. */
static void put_disk(const struct combine_part *p, struct text line, unsigned nr_before_name,
		     struct wire_writer *out)
{
	struct text rest = line, major, word;
	uint64_t number;

	if (!text_word(&rest, &major) || !text_u64(major, &number))
		return;
	for (unsigned i = 0; i < nr_before_name; i++)
		if (!text_word(&rest, &word))
			return;
	text_printf(out, "%4" PRIu64, number + (uint64_t)p->node * MAJORS);
	put(out, (struct text){ major.end, word.p });
	text_printf(out, "%s/", p->name);
	put(out, (struct text){ word.p, line.end });
	text_put(out, "\n", 1);
}

static void put_diskstat(const struct combine_part *p, struct text line, struct wire_writer *out)
{
	put_disk(p, line, 2, out);
}

static void put_partition(const struct combine_part *p, struct text line, struct wire_writer *out)
{
	put_disk(p, line, 3, out);
}

/* No interface has a slash in its name. */
static void put_interface(const struct combine_part *p, struct text line, struct wire_writer *out)
{
	struct text rest = line, name;

	if (!text_word(&rest, &name))
		return;
	text_printf(out, "%s/", p->name);
	put(out, (struct text){ name.p, line.end });
	text_put(out, "\n", 1);
}

static void put_swap(const struct combine_part *p, struct text line, struct wire_writer *out)
{
	text_printf(out, "%s:", p->name);
	put(out, line);
	text_put(out, "\n", 1);
}

static void combine_diskstats(const struct combine_input *in, struct wire_writer *out)
{
	put_devices(in, 0, put_diskstat, out);
}

static void combine_partitions(const struct combine_input *in, struct wire_writer *out)
{
	put_devices(in, 2, put_partition, out);
}

static void combine_interfaces(const struct combine_input *in, struct wire_writer *out)
{
	put_devices(in, 2, put_interface, out);
}

static void combine_swaps(const struct combine_input *in, struct wire_writer *out)
{
	put_devices(in, 1, put_swap, out);
}

/* ---- counters: sums ---- */

/* Finds the value of the counter LABEL in the line of KEY. Returns 0 if the text has none. */
typedef uint64_t (*counter_fn)(struct text t, struct text key, struct text label);

static uint64_t sum_of(const struct combine_input *in, counter_fn find, struct text key,
		       struct text label)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < in->nr; i++)
		sum += find(in->parts[i].text, key, label);
	return sum;
}

/* Each number follows its label, as in "TCP: inuse 5 orphan 0" and "Ip6InReceives 7". */
static uint64_t find_labelled(struct text t, struct text key, struct text label)
{
	struct text line, before, word;
	uint64_t v;

	while (text_line(&t, &line)) {
		if (!text_word(&line, &before) || !is_same(before, key))
			continue;
		for (; text_word(&line, &word); before = word)
			if (is_same(before, label) && text_u64(word, &v))
				return v;
	}
	return 0;
}

static void combine_labelled(const struct combine_input *in, struct wire_writer *out)
{
	struct text t = in->own->text, line, key, word;
	uint64_t v;

	while (text_line(&t, &line)) {
		if (!text_word(&line, &key))
			continue;
		put(out, key);
		for (struct text before = key; text_word(&line, &word); before = word) {
			put(out, (struct text){ before.end, word.p });
			if (text_u64(word, &v))
				text_printf(out, "%" PRIu64,
					    sum_of(in, find_labelled, key, before));
			else
				put(out, word);
		}
		text_put(out, "\n", 1);
	}
}

/* A line of labels precedes each line of numbers, as in net/snmp. Kernels differ in the labels. */
static uint64_t find_in_column(struct text t, struct text key, struct text label)
{
	struct text labels, numbers, name, number;
	uint64_t v;

	while (text_line(&t, &labels) && text_line(&t, &numbers)) {
		if (!text_word(&labels, &name) || !is_same(name, key) ||
		    !text_word(&numbers, &number))
			continue;
		while (text_word(&labels, &name) && text_word(&numbers, &number))
			if (is_same(name, label) && text_u64(number, &v))
				return v;
	}
	return 0;
}

static bool is_setting(struct text label)
{
	static const char *const settings[] = { "Forwarding", "DefaultTTL", "RtoAlgorithm",
						"RtoMin",     "RtoMax",	    "MaxConn" };

	for (size_t i = 0; i < ARRAY_LEN(settings); i++)
		if (text_is(label, settings[i]))
			return true;
	return false;
}

static void combine_columns(const struct combine_input *in, struct wire_writer *out)
{
	struct text t = in->own->text, labels, numbers, key, label, number;

	while (text_line(&t, &labels) && text_line(&t, &numbers)) {
		put(out, labels);
		text_put(out, "\n", 1);
		if (!text_word(&labels, &key) || !text_word(&numbers, &number))
			continue;
		put(out, key);
		while (text_word(&labels, &label) && text_word(&numbers, &number)) {
			text_put(out, " ", 1);
			if (is_setting(label))
				put(out, number);
			else
				text_printf(out, "%" PRIu64,
					    sum_of(in, find_in_column, key, label));
		}
		text_put(out, "\n", 1);
	}
}

/* ---- pressure: means, because a share of the time cannot exceed the whole ---- */

static bool split_assignment(struct text word, struct text *ret_label, struct text *ret_value)
{
	const char *sign = memchr(word.p, '=', text_len(word));

	if (!sign)
		return false;
	*ret_label = (struct text){ word.p, sign };
	*ret_value = (struct text){ sign + 1, word.end };
	return true;
}

/* In hundredths. */
static uint64_t find_assigned(struct text t, struct text key, struct text label)
{
	struct text line, word, name, value;
	uint64_t v;

	while (text_line(&t, &line)) {
		if (!text_word(&line, &word) || !is_same(word, key))
			continue;
		while (text_word(&line, &word))
			if (split_assignment(word, &name, &value) && is_same(name, label) &&
			    aggregate_hundredths(value, &v))
				return v;
	}
	return 0;
}

static void combine_pressure(const struct combine_input *in, struct wire_writer *out)
{
	struct text t = in->own->text, line, key, word, label, value;

	while (text_line(&t, &line) && text_word(&line, &key)) {
		put(out, key);
		while (text_word(&line, &word) && split_assignment(word, &label, &value)) {
			uint64_t mean = sum_of(in, find_assigned, key, label) / in->nr;

			text_printf(out, " %.*s=%" PRIu64, (int)text_len(label), label.p,
				    mean / 100);
			if (memchr(value.p, '.', text_len(value)))
				text_printf(out, ".%02" PRIu64, mean % 100);
		}
		text_put(out, "\n", 1);
	}
}

const struct combine_file *combine_of(const char *path)
{
	static const struct combine_file files[] = {
		{ "diskstats", combine_diskstats, false },
		{ "partitions", combine_partitions, false },
		{ "swaps", combine_swaps, false },
		{ "net/dev", combine_interfaces, false },
		{ "net/netstat", combine_columns, false },
		{ "net/snmp", combine_columns, false },
		{ "net/snmp6", combine_labelled, false },
		{ "net/sockstat", combine_labelled, false },
		{ "net/sockstat6", combine_labelled, false },
		{ "pressure/cpu", combine_pressure, false },
		{ "pressure/io", combine_pressure, false },
		{ "pressure/irq", combine_pressure, false },
		{ "pressure/memory", combine_pressure, false },
		{ "interrupts", combine_interrupts, true },
		{ "softirqs", combine_interrupts, true },
		{ "schedstat", combine_schedstat, true },
		{ "net/softnet_stat", combine_softnet, true },
	};

	for (size_t i = 0; i < ARRAY_LEN(files); i++)
		if (!strcmp(path, files[i].path))
			return &files[i];
	return NULL;
}
