/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/top/rates.h"

#include <math.h>
#include <stdio.h>

#include "cli/lib/json.h"
#include "cli/top/sample.h"

enum { KEY_LEN = 32 };

static const char *key_of(const json_t *row, const char *field, char buf[KEY_LEN])
{
	snprintf(buf, KEY_LEN, "%lld", field_integer(row, field));
	return buf;
}

static json_t *index_by(const json_t *rows, const char *field)
{
	json_t *index = json_object(), *row;
	char key[KEY_LEN];
	size_t i;

	json_array_foreach(rows, i, row)
		json_object_set(index, key_of(row, field, key), row);
	return index;
}

static double growth(const json_t *row, const json_t *before, const char *field)
{
	return field_number(row, field) - field_number(before, field);
}

/* Null if a counter has started again, as after a reboot. */
static json_t *percent(double part, double whole, double max)
{
	if (part < 0 || whole <= 0)
		return json_null();
	return json_real(fmin(round(1000 * part / whole) / 10, max));
}

static void add_process_rates(json_t *sample, const json_t *previous)
{
	json_auto_t *index = index_by(json_object_get(previous, "processes"), "pid");
	const double elapsed_s = growth(sample, previous, "monotonic_ms") / 1000;
	char key[KEY_LEN];
	json_t *row;
	size_t i;

	json_array_foreach(json_object_get(sample, "processes"), i, row) {
		const json_t *before = json_object_get(index, key_of(row, "pid", key));
		/* A process that was not seen before may be old: its node did not answer. */
		const double span_s = fmax(elapsed_s,
					   before ? 0 : field_number(row, "age_seconds"));

		json_object_set_new(row, "cpu_percent",
				    percent(growth(row, before, "cpu_seconds"), span_s,
					    100 * field_number(row, "threads")));
	}
}

static void add_memory_percent(json_t *row)
{
	json_object_set_new(row, "memory_percent",
			    percent(field_number(row, "memory_used_bytes"),
				    field_number(row, "memory_bytes"), 100));
}

static void add_node_rates(json_t *nodes, const json_t *previous)
{
	json_auto_t *index = index_by(json_object_get(previous, "nodes"), "id");
	char key[KEY_LEN];
	json_t *row;
	size_t i;

	json_array_foreach(nodes, i, row) {
		const json_t *before = json_object_get(index, key_of(row, "id", key));

		add_memory_percent(row);
		/* The nodes of a large cluster report their own rate. */
		if (field_number(before, "total_ticks") > 0 &&
		    !json_is_number(json_object_get(row, "cpu_percent")))
			json_object_set_new(row, "cpu_percent",
					    percent(growth(row, before, "busy_ticks"),
						    growth(row, before, "total_ticks"), 100));
	}
}

/* A true field counts as 1. */
static json_t *sum(const json_t *rows, const char *field)
{
	json_int_t total = 0;
	const json_t *row;
	size_t i;

	json_array_foreach(rows, i, row) {
		const json_t *value = json_object_get(row, field);

		total += json_is_true(value) ? 1 : json_integer_value(value);
	}
	return json_integer(total);
}

/* Over the nodes for which FIELD is known. */
static json_t *mean_per_cpu(const json_t *nodes, const char *field)
{
	double total = 0, cpus = 0;
	const json_t *row;
	size_t i;

	json_array_foreach(nodes, i, row) {
		if (!json_is_number(json_object_get(row, field)))
			continue;
		total += field_number(row, field) * field_number(row, "cpus");
		cpus += field_number(row, "cpus");
	}
	return cpus > 0 ? json_real(round(100 * total / cpus) / 100) : json_null();
}

void rates_add(json_t *sample, const json_t *previous)
{
	json_t *nodes = json_object_get(sample, "nodes"), *totals = json_object();
	const json_t *filesystems = json_object_get(sample, "filesystems");

	if (previous)
		add_process_rates(sample, previous);
	add_node_rates(nodes, previous);
	json_object_set_new(totals, "nodes", json_integer((json_int_t)json_array_size(nodes)));
	json_object_set_new(totals, "nodes_up", sum(nodes, "ok"));
	json_object_set_new(totals, "processes",
			    sample_scope(sample) ? json_null() : sum(nodes, "processes"));
	json_object_set_new(totals, "cpus", sum(nodes, "cpus"));
	json_object_set_new(totals, "cpu_percent", mean_per_cpu(nodes, "cpu_percent"));
	json_object_set_new(totals, "load", mean_per_cpu(nodes, "load"));
	json_object_set_new(totals, "memory_bytes", sum(nodes, "memory_bytes"));
	json_object_set_new(totals, "memory_used_bytes", sum(nodes, "memory_used_bytes"));
	add_memory_percent(totals);
	json_object_set_new(totals, "filesystem_bytes", sum(filesystems, "bytes"));
	json_object_set_new(totals, "requests_per_second", sum(filesystems, "requests_per_second"));
	json_object_set_new(sample, "totals", totals);
}
