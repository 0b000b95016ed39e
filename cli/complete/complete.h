/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs --complete WORD...: what the scripts in cli/completions call. The words are those behind
 * "cfs", up to the one at the cursor, which may be empty. Each line of the output is a word that
 * can replace that one, or asks the shell for its own :files, :directories or :commands.
 */
#ifndef CFS_CLI_COMPLETE_H
#define CFS_CLI_COMPLETE_H

/* WORDS ends in NULL. RUN starts a command, which only hands over its options. */
int complete(char **words, int (*run)(int argc, char **argv));

#endif
