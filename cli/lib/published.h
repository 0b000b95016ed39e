/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The status for users who cannot read the node's key. A child of cfsd (cli/monitor/publisher.c)
 * listens on a Unix socket. A client connects and sends nothing. It receives one byte with a
 * sealed memfd, which holds the report: a JSON object with the fields below.
 */
#ifndef CFS_CLI_PUBLISHED_H
#define CFS_CLI_PUBLISHED_H

#include <stdbool.h>
#include <sys/un.h>

#include "common/encoding/json.h"

#define PUBLISHED_DIR "/run/cfs"

#define PUBLISHED_ERROR "error" /* why the other fields are missing */
#define PUBLISHED_VERDICT "verdict" /* enum status_verdict */
/* Texts, ready to print: */
#define PUBLISHED_TABLE "table"
#define PUBLISHED_FULL_TABLE "full_table" /* only in a large cluster */
#define PUBLISHED_JSON "json"
#define PUBLISHED_CHECK "check"
#define PUBLISHED_METRICS "metrics"
/* Rows of cfs fs list, if there is a quorum: */
#define PUBLISHED_FS_TABLE "fs_table"
#define PUBLISHED_FS_JSON "fs_json"

enum { PUBLISHED_WAIT_S = 60 }; /* A client waits this long. */

/* The socket of the node whose state directory was chosen; a machine may run several nodes. */
struct sockaddr_un published_address(void);
/* True if this user may not read the state directory. */
bool published_is_needed(void);
/* The report, or NULL after saying why on stderr ("cfs VERB: ..."). */
json_t *published_fetch(const char *verb);

#endif
