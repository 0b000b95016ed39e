/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/combine/cpu_tree.h"

#include <errno.h>

#include "procfs-cluster/paths.h"
#include "tests/unit/procfs-cluster/writer.h"

#define CPU(n, package, core) \
	"processor\t: " #n "\nphysical id\t: " #package "\ncore id\t\t: " #core "\n\n"

static struct wire_writer out;
/* The last node has the processors 30 to 34. */
static struct cpu_tree tree = { .nr_cpus = 35, .nr_possible = 2, .first_cpu = 30 };

static void setup(void)
{
	tree.cpuinfo = text_str(CPU(0, 0, 0) CPU(1, 0, 1) CPU(2, 0, 0) CPU(3, 0, 1) CPU(4, 1, 0));
}

static void teardown(void)
{
	wire_writer_release(&out);
}

TestSuite(cpu_tree, .init = setup, .fini = teardown);

static const char *file(const char *path)
{
	wire_writer_release(&out);
	wire_writer_init(&out);
	cr_assert_eq(cpu_tree_show(&tree, path, &out), PATH_FILE, "%s", path);
	return writer_str(&out);
}

Test(cpu_tree, counts)
{
	cr_assert_str_eq(file("online"), "0-34\n");
	cr_assert_str_eq(file("possible"), "0-34\n");
	cr_assert_str_eq(file("offline"), "\n");
	tree.nr_cpus = 1;
	cr_assert_str_eq(file("present"), "0\n");
}

Test(cpu_tree, possible_is_never_below_the_readers_kernel)
{
	tree.nr_possible = 128;
	cr_assert_str_eq(file("possible"), "0-127\n");
	cr_assert_str_eq(file("offline"), "35-127\n");
	cr_assert_str_eq(file("online"), "0-34\n");
}

Test(cpu_tree, topology_has_the_clusters_numbers)
{
	cr_assert_eq(cpu_tree_needs_cpuinfo("cpu31/topology/core_id"), 31);
	cr_assert_eq(cpu_tree_needs_cpuinfo("cpu31/online"), -1);
	cr_assert_str_eq(file("cpu31/topology/thread_siblings_list"), "31,33\n");
	cr_assert_str_eq(file("cpu31/topology/thread_siblings"), "00000002,80000000\n");
	cr_assert_str_eq(file("cpu31/topology/package_cpus_list"), "30-33\n");
	cr_assert_str_eq(file("cpu33/topology/physical_package_id"), "30\n");
	cr_assert_str_eq(file("cpu34/topology/physical_package_id"), "34\n");
	cr_assert_str_eq(file("cpu33/topology/core_id"), "1\n");
}

Test(cpu_tree, without_ids_each_processor_is_a_core)
{
	tree.cpuinfo = text_str("processor\t: 0\n\nprocessor\t: 1\n");
	cr_assert_str_eq(file("cpu31/topology/core_cpus_list"), "31\n");
	cr_assert_str_eq(file("cpu31/topology/core_siblings_list"), "30-31\n");
}

Test(cpu_tree, names)
{
	static const char *const none[] = { "cpu35",	      "cpu",	    "cpu01",  "cpu1x",
					    "cpu1/topology/", "cpu1/cache", "cpufreq" };

	for (size_t i = 0; i < sizeof(none) / sizeof(*none); i++)
		cr_expect_eq(cpu_tree_show(&tree, none[i], NULL), -ENOENT, "%s", none[i]);
	cr_assert_eq(cpu_tree_show(&tree, "", NULL), PATH_DIR);
	cr_assert_eq(cpu_tree_show(&tree, "cpu0/topology", NULL), PATH_DIR);
}
