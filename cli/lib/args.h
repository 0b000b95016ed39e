/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Arguments that several verbs take, and the addresses in them. */
#ifndef CFS_CLI_ARGS_H
#define CFS_CLI_ARGS_H

#include <argp.h>
#include <stdbool.h>
#include <stdint.h>

#include "cli/lib/resolve.h"
#include "cluster/identity/state_dir.h"

enum { EXIT_USAGE = 2 };

#define CLI_VERSION "cfs (CFS) " PACKAGE_VERSION

/* The fields of an argp_option, and where cli_parse() stores the option. A row without `doc` ends the table. */
struct cli_option {
	const char *name;
	int key;
	const char *arg;
	int flags;
	const char *doc;
	int group;
	bool *flag; /* becomes true; may be NULL */
	const char **text; /* becomes the argument; may be NULL */
};

/*
 * Parses argv by OPTIONS and PARSE, and --state-dir, which every verb has. DOC is that of argp; argv[0] names
 * the row of commands.def. PARSE may be NULL. It also sees the options that are stored, and may ignore them. An argument that it does
 * not take is wrong use. Ends the program after --help and on wrong use (EXIT_USAGE).
 * It calls cli_tell_seconds() for each option whose `arg` is "TIME".
 */
void cli_parse(int argc, char **argv, const struct cli_option *options, argp_parser_t parse, const char *doc, void *input);
/* If TEXT is a time without a unit, says on stderr what it means. BEFORE is what the user typed in front of it. */
void cli_tell_seconds(const char *verb, const char *before, const char *text);
/* From now on cli_parse() parses nothing: it passes the command's options to FUNCTION and ends the program. */
void cli_parse_intercept(void (*function)(const struct argp *argp));

/* argp_error() for a message that repeats an argument, which may hold a newline. */
void usage_error(const struct argp_state *state, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

/* Name and address of this node, from arguments that may be NULL; says on stderr what is wrong with them. 0 or -errno. */
int cli_identity(const char *verb, const char *name, const char *address, struct node_identity *ret_id);
/* 0, or -EADDRNOTAVAIL with the reason on stderr: see address_fault(). */
int cli_address_check_reachable(const char *verb, const struct node_identity *id, bool in_local_cluster);
/* A non-blocking socket that listens at HOST, which is numeric; or -errno. */
int cli_listen(const char *host, uint16_t port);
/*
 * Whether cfsd will be able to listen on its ports. -EADDRINUSE: a cfsd that still runs, as a rule, though its state is gone;
 * -EADDRNOTAVAIL: it is no address of this machine. It was said on stderr.
 */
int cli_address_check(const char *verb, const struct node_identity *id);
/* The same for one address. */
int cli_host_check(const char *verb, const char *host, uint16_t base_port);

#endif
