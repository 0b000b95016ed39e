/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/combine/combine.h"

#include "tests/unit/procfs-cluster/writer.h"

static struct wire_writer out;

static void teardown(void)
{
	wire_writer_release(&out);
}

TestSuite(combine, .fini = teardown);

/* The reader is on the second node. The first has the processors 0 and 2 online, the second 0. */
static const char *combined(const char *path, const char *first, const char *own)
{
	struct combine_part parts[] = {
		{ 1, "alpha", text_str(first), text_str("cpu  9\ncpu0 4\ncpu2 5\nintr 1\n") },
		{ 2, "beta", text_str(own), text_str("cpu  3\ncpu0 3\n") },
	};

	wire_writer_release(&out);
	wire_writer_init(&out);
	combine_of(path)->combine(&(struct combine_input){ parts, &parts[1], 2 }, &out);
	return writer_str(&out);
}

Test(combine, settings_and_tables_are_not_combined)
{
	cr_assert_null(combine_of("net/tcp"));
	cr_assert_null(combine_of("sys/fs/file-nr"));
	cr_assert_null(combine_of("net"));
}

Test(combine, devices_of_other_nodes_get_names_and_numbers_of_their_own)
{
	cr_assert_str_eq(combined("diskstats", "   8       0 sda 1 2\n", "   8       0 sda 3 4\n"),
			 "   8       0 sda 3 4\n4104       0 alpha/sda 1 2\n");
	cr_assert_str_eq(combined("partitions", "major\n\n 8 0 50 sda\n", "major\n\n 8 0 70 sda\n"),
			 "major\n\n 8 0 70 sda\n4104 0 50 alpha/sda\n");
	cr_assert_str_eq(combined("net/dev", "a\nb\n  eth0: 1 2\n", "a\nb\n  eth0: 3 4\n"),
			 "a\nb\n  eth0: 3 4\nalpha/eth0: 1 2\n");
	cr_assert_str_eq(combined("swaps", "Filename\n/swap file 5\n", "Filename\n"),
			 "Filename\nalpha:/swap file 5\n");
}

Test(combine, counters_are_added_by_label_not_by_position)
{
	cr_assert_str_eq(combined("net/snmp", "Tcp: RtoMin New In\nTcp: 300 7 10\n",
				  "Tcp: RtoMin MaxConn In Out\nTcp: 200 -1 1 2\n"),
			 "Tcp: RtoMin MaxConn In Out\nTcp: 200 -1 11 2\n");
	cr_assert_str_eq(combined("net/sockstat", "UDP: inuse 9\nTCP: tw 1 inuse 5\n",
				  "TCP: inuse 2 tw 3\nUDP: inuse 1\n"),
			 "TCP: inuse 7 tw 4\nUDP: inuse 10\n");
	cr_assert_str_eq(combined("net/snmp6", "Ip6In\t5\n", "Ip6In  \t2\nIp6Out \t1\n"),
			 "Ip6In  \t7\nIp6Out \t1\n");
}

Test(combine, pressure_is_the_mean)
{
	cr_assert_str_eq(combined("pressure/io", "some avg10=100.00 total=30\n",
				  "some avg10=0.10 total=10\n"),
			 "some avg10=50.05 total=20\n");
}

Test(combine, columns_follow_the_online_processors)
{
	cr_assert_str_eq(combined("softirqs", "  CPU0 CPU1 CPU2\n HI: 1 99 3\n",
				  "  CPU0 CPU1\n HI: 4 99\n"),
			 "  CPU0       CPU1       CPU2       \n"
			 " HI:          1          3          4\n");
}

Test(combine, interrupts_of_other_nodes_devices_share_a_row)
{
	cr_assert_str_eq(combined("interrupts",
				  " CPU0 CPU2\n 1: 1 2 a\n 9: 10 20 b\nLOC: 5 6 t\nERR: 1\n",
				  " CPU0\n 1: 7 disk\nLOC: 8 timer\nERR: 2\n"),
			 " CPU0       CPU1       CPU2       \n"
			 " 1:          0          0          7 disk\n"
			 "LOC:          5          6          8 timer\n"
			 "ERR:          3\n"
			 "DEV:         11         22          0   Devices of other nodes\n");
}

Test(combine, a_node_without_the_file_keeps_its_processor_numbers)
{
	cr_assert_str_eq(combined("schedstat", "", "version 15\ncpu0 1 2\ndomain0 1 5\n"),
			 "version 15\ncpu2 1 2\n");
	cr_assert_str_eq(combined("net/softnet_stat", "", "a 1 2 3 4 5 6 7 8 9 a b 00000000 d\n"),
			 "a 1 2 3 4 5 6 7 8 9 a b 00000002 d\n");
	cr_assert_str_eq(
		combined("softirqs", "", "CPU0\nHI: 4\n"),
		"CPU0       CPU1       CPU2       \nHI:          0          0          4\n");
}

Test(combine, damaged_text_of_another_node_is_left_out)
{
	cr_assert_str_eq(combined("diskstats", "x y z\n8\n\n", "8 0 sda 1\n"), "8 0 sda 1\n");
	cr_assert_str_eq(combined("net/netstat", "TcpExt: A\n", "TcpExt: A\nTcpExt: 1\n"),
			 "TcpExt: A\nTcpExt: 1\n");
}
