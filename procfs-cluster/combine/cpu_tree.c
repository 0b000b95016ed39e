/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/combine/cpu_tree.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "procfs-cluster/combine/aggregate.h"
#include "procfs-cluster/paths.h"

enum {
	KERNEL_MAX = 8191, /* the highest that Linux can be built with */
	NODE_CPUS_MAX = KERNEL_MAX + 1,
};

static const char *const top_files[] = { "kernel_max", "offline", "online", "possible", "present" };

static const struct topology_file {
	const char *name;
	enum { OF_CORE, OF_PACKAGE } group;
	enum { ID, LIST, MASK } form;
} topology_files[] = {
	{ "core_cpus", OF_CORE, MASK },
	{ "core_cpus_list", OF_CORE, LIST },
	{ "core_id", OF_CORE, ID },
	{ "core_siblings", OF_PACKAGE, MASK },
	{ "core_siblings_list", OF_PACKAGE, LIST },
	{ "package_cpus", OF_PACKAGE, MASK },
	{ "package_cpus_list", OF_PACKAGE, LIST },
	{ "physical_package_id", OF_PACKAGE, ID },
	{ "thread_siblings", OF_CORE, MASK },
	{ "thread_siblings_list", OF_CORE, LIST },
};

/* Returns the N of a path that begins with the name cpuN, or -1. */
static int take_cpu(const char *path, const char **ret_rest)
{
	struct text digits;
	uint64_t n;

	if (strncmp(path, "cpu", 3) != 0)
		return -1;
	digits = text_of(path + 3, strcspn(path + 3, "/"));
	if (!text_u64(digits, &n) || n > INT32_MAX || (path[3] == '0' && text_len(digits) > 1))
		return -1;
	*ret_rest = digits.end;
	return (int)n;
}

static const struct topology_file *topology_file_of(const char *rest)
{
	static const char dir[] = "/topology/";

	for (size_t i = 0; i < ARRAY_LEN(topology_files) && !strncmp(rest, dir, strlen(dir)); i++)
		if (!strcmp(rest + strlen(dir), topology_files[i].name))
			return &topology_files[i];
	return NULL;
}

int cpu_tree_needs_cpuinfo(const char *path)
{
	const char *rest;
	int cpu = take_cpu(path, &rest);

	return cpu >= 0 && topology_file_of(rest) ? cpu : -1;
}

/* ---- topology ---- */

struct node_cpus {
	unsigned nr;
	struct cpu_ids {
		uint64_t package, core;
	} ids[NODE_CPUS_MAX];
	bool chosen[NODE_CPUS_MAX];
};

/* Where cpuinfo has no ids, as on arm64, each processor is a core of the node's one package. */
static void read_ids(struct text cpuinfo, struct node_cpus *cpus)
{
	struct text line;
	uint64_t v;

	while (text_line(&cpuinfo, &line)) {
		if (aggregate_cpuinfo_number(line, "processor", &v) && cpus->nr < NODE_CPUS_MAX)
			cpus->ids[cpus->nr++] = (struct cpu_ids){ .core = v };
		else if (cpus->nr && aggregate_cpuinfo_number(line, "physical id", &v))
			cpus->ids[cpus->nr - 1].package = v;
		else if (cpus->nr && aggregate_cpuinfo_number(line, "core id", &v))
			cpus->ids[cpus->nr - 1].core = v;
	}
}

static void put_list(const struct node_cpus *cpus, unsigned first, struct wire_writer *out)
{
	const char *comma = "";

	for (unsigned i = 0, last; i < cpus->nr; i = last + 1) {
		for (last = i; cpus->chosen[i] && last + 1 < cpus->nr && cpus->chosen[last + 1];)
			last++;
		if (!cpus->chosen[i])
			continue;
		text_printf(out, "%s%u", comma, first + i);
		if (last > i)
			text_printf(out, "-%u", first + last);
		comma = ",";
	}
}

static void put_mask(const struct node_cpus *cpus, const struct cpu_tree *tree,
		     struct wire_writer *out)
{
	for (unsigned word = howmany(tree->nr_cpus, 32); word--;) {
		uint32_t bits = 0;

		for (unsigned b = 0; b < 32; b++) {
			unsigned i = 32 * word + b - tree->first_cpu;

			bits |= (uint32_t)(i < cpus->nr && cpus->chosen[i]) << b;
		}
		text_printf(out, "%08x%s", bits, word ? "," : "");
	}
}

/* The id of a package is the number of its first processor, so no two nodes share one. */
static int put_topology(const struct cpu_tree *tree, unsigned cpu, const struct topology_file *f,
			struct wire_writer *out)
{
	_cleanup_free_ struct node_cpus *cpus = calloc(1, sizeof(*cpus));
	unsigned own = cpu - tree->first_cpu, first = 0;

	if (!cpus)
		return -ENOMEM;
	read_ids(tree->cpuinfo, cpus);
	if (own >= cpus->nr)
		return -ENOENT;
	for (unsigned i = cpus->nr; i--;) {
		cpus->chosen[i] = cpus->ids[i].package == cpus->ids[own].package &&
				  (f->group == OF_PACKAGE ||
				   cpus->ids[i].core == cpus->ids[own].core);
		first = cpus->chosen[i] ? i : first;
	}
	if (f->form == LIST)
		put_list(cpus, tree->first_cpu, out);
	else if (f->form == MASK)
		put_mask(cpus, tree, out);
	else
		text_printf(out, "%u",
			    f->group == OF_CORE ? (unsigned)cpus->ids[own].core :
						  tree->first_cpu + first);
	return text_put(out, "\n", 1);
}

/* ---- the tree ---- */

static int show_cpu(const struct cpu_tree *tree, unsigned cpu, const char *rest,
		    struct wire_writer *out)
{
	const struct topology_file *f = topology_file_of(rest);

	if (f)
		return (out ? put_topology(tree, cpu, f, out) : 0) ?: PATH_FILE;
	if (!strcmp(rest, "/online"))
		return (out ? text_put(out, "1\n", 2) : 0) ?: PATH_FILE;
	if (*rest && strcmp(rest, "/topology") != 0)
		return -ENOENT;
	if (out && !*rest) {
		path_put_entry(out, PATH_FILE, "online");
		path_put_entry(out, PATH_DIR, "topology");
	}
	for (size_t i = 0; out && *rest && i < ARRAY_LEN(topology_files); i++)
		path_put_entry(out, PATH_FILE, topology_files[i].name);
	return PATH_DIR;
}

static void list_top(const struct cpu_tree *tree, struct wire_writer *out)
{
	char name[16];

	for (size_t i = 0; i < ARRAY_LEN(top_files); i++)
		path_put_entry(out, PATH_FILE, top_files[i]);
	for (unsigned cpu = 0; cpu < tree->nr_cpus; cpu++) {
		snprintf(name, sizeof(name), "cpu%u", cpu);
		path_put_entry(out, PATH_DIR, name);
	}
}

static void put_top_file(const struct cpu_tree *tree, const char *name, struct wire_writer *out)
{
	unsigned end = MAX(tree->nr_cpus, tree->nr_possible), from = 0;

	if (!strcmp(name, "kernel_max")) {
		text_printf(out, "%u\n", MAX(end - 1, (unsigned)KERNEL_MAX));
		return;
	}
	if (!strcmp(name, "offline"))
		from = tree->nr_cpus;
	else if (strcmp(name, "possible") != 0)
		end = tree->nr_cpus;
	if (from < end)
		text_printf(out, "%u", from);
	if (from + 1 < end)
		text_printf(out, "-%u", end - 1);
	text_put(out, "\n", 1);
}

int cpu_tree_show(const struct cpu_tree *tree, const char *path, struct wire_writer *out)
{
	const char *rest;
	int cpu = take_cpu(path, &rest);

	if (cpu >= 0)
		return (unsigned)cpu < tree->nr_cpus ? show_cpu(tree, (unsigned)cpu, rest, out) :
						       -ENOENT;
	if (!*path && out)
		list_top(tree, out);
	for (size_t i = 0; i < ARRAY_LEN(top_files); i++) {
		if (strcmp(path, top_files[i]) != 0)
			continue;
		if (out)
			put_top_file(tree, path, out);
		return PATH_FILE;
	}
	return *path ? -ENOENT : PATH_DIR;
}
