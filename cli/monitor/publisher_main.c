/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-status: gives the cluster's status to users other than root. */
#include <string.h>

#include "cli/lib/args.h"
#include "cli/monitor/publisher.h"
#include "common/escape.h"

int main(int argc, char **argv)
{
	escape_stderr();
	if (argc == 2 && !strcmp(argv[1], "--serve"))
		return publisher_run();
	print_error("cfs-status: only cfsd starts this program: run cfs status\n");
	return EXIT_USAGE;
}
