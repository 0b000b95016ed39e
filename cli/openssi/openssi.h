/* SPDX-License-Identifier: GPL-2.0-or-later */
/* OpenSSI's commands are one program, which acts by the name that it was started under. */
#ifndef CFS_CLI_OPENSSI_H
#define CFS_CLI_OPENSSI_H

#include <stdbool.h>

/* The command line. main.c has checked which options and how many operands a command takes. */
struct request {
	const char *name; /* of the command */
	const char *node, *pid;
	bool all, pin, json, names, verbose, details;
	char **operands; /* ends in NULL */
	int nr_operands;
};

enum { OWN_WORDS = 8 };

/* In run.c. Runs cfs with those of WORDS that are not NULL, then the operands from FIRST on. */
_Noreturn void exec_cfs(const struct request *rq, const char *const words[OWN_WORDS], int first);

/* Each returns the exit status. In run.c: */
int openssi_onnode(const struct request *rq);
int openssi_onall(const struct request *rq);
int openssi_fast(const struct request *rq);
int openssi_migrate(const struct request *rq);
int openssi_loadlevel(const struct request *rq);

/* In show.c: */
int openssi_fastnode(const struct request *rq);
int openssi_loads(const struct request *rq);
int openssi_where_pid(const struct request *rq);
int openssi_cluster(const struct request *rq);
int openssi_clusternode_num(const struct request *rq);

/* In keep.c. Their options mean other things than those of the rest, so they parse them. */
int openssi_spawndaemon(int argc, char **argv);
int openssi_keepalive(int argc, char **argv);

#endif
