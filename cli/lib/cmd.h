/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The verbs of the cfs command, one function each in cmd_<verb>.c: returns the exit status. */
#ifndef CFS_CLI_CMD_H
#define CFS_CLI_CMD_H

#define CMD(name, function, ...) int function(int argc, char **argv);
#define OWN_SUB CMD
#include "cli/grammar/commands.def"

#endif
