/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes a target from what an administrator has typed. */
#ifndef CFS_CLI_NOTIFY_TARGET_H
#define CFS_CLI_NOTIFY_TARGET_H

#include "cli/lib/json.h"

enum { TARGETS_MAX = 16, TARGET_TEXT_MAX = 2048 };

/* Each but `kind` may be NULL or 0. */
struct target_input {
	const char *kind;
	const char *address; /* NULL or "-": it is read from standard input */
	const char *token_file, *from;
	uint32_t every_s;
};

bool target_is_kind(const char *word);
/* These return what is wrong, in words that quote nothing of the input, or NULL. Pure. */
const char *target_options_fault(const struct target_input *in);
const char *target_name_fault(const char *name);
const char *target_mail_fault(const char *addresses);
const char *target_url_fault(const char *url);

/* IN has no fault of its options. The object for the document of targets, or NULL after saying why
 * on stderr. */
json_t *target_read(const struct target_input *in);

#endif
