/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/mount/control_reason.h"

#include <errno.h>
#include <stdio.h>

#include "cluster/config/node_name.h"
#include "common/bytes.h"
#include "common/escape.h"
#include "common/input.h"

/* In the place of a file: all files of a process, of a filesystem, or of both. */
#define ANY_OF_PROCESS TREE_PID
#define ANY_OF_FS TREE_FS
#define ANY TREE_ROOT

_Static_assert(CONFIG_MEMBERS_MAX == 8, "the reasons name the limit");

/* The first row that matches counts. */
static const struct {
	enum tree_id file;
	int error;
	const char *text;
} reasons[] = {
	{ TREE_GOTO, EOPNOTSUPP, "the process cannot move; its file cantmove says why" },
	{ TREE_GOTO, EHOSTUNREACH, "the target or the process's node is not up; see cfs status" },
	{ TREE_CHECKPOINT, EINVAL,
	  "write one absolute path, of a directory that does not exist yet" },
	{ TREE_CHECKPOINT, EOPNOTSUPP, "the process cannot be saved; its file cantmove says why" },
	{ TREE_SIGNAL, EINVAL,
	  "write a signal's name, such as TERM, or its number, without a dash" },
	{ TREE_NICE, EINVAL, "write a number from -20 to 19" },
	{ TREE_NICE, EACCES, "only root may lower a nice value" },
	{ TREE_AFFINITY, EINVAL,
	  "write a hexadecimal mask, such as 3, with a processor that the process may use" },
	{ TREE_BALANCE, EINVAL, "write 1 or 0" },
	{ TREE_LOCK, EINVAL, "write 1 or 0" },
	{ TREE_MIGNODES, EINVAL, "write up to 4095 bytes of node names and ranges, or all" },
	{ ANY_OF_PROCESS, EOPNOTSUPP, "the process's node runs an earlier release; upgrade it" },
	{ ANY_OF_PROCESS, ESRCH, "the process has exited" },
	{ ANY_OF_PROCESS, EPERM, "only root and the process's owner may do this" },
	{ ANY_OF_PROCESS, EBUSY, "the process is being moved or saved; try again" },
	{ ANY_OF_PROCESS, EHOSTUNREACH, "the process's node does not answer; see cfs status" },
	{ TREE_FS_SERVER, ECANCELED, "another request has replaced this one" },
	{ TREE_FS_COPIES, EINVAL, "write add NODE, remove NODE, or a number from 1 to 8" },
	{ TREE_FS_COPIES, EMLINK, "the filesystem has 8 replicas; remove one first" },
	{ TREE_FS_COPIES, ENOTEMPTY, "the last replica cannot be removed; add another one first" },
	{ TREE_FS_QUOTA, EINVAL,
	  "write TYPE ID SOFT HARD SOFT-FILES HARD-FILES or grace TYPE ID TIME TIME, with values "
	  "such as 10G, 100k and 1d12h that are not negative or too large, and a numeric ID other "
	  "than 0; see cfs-proc(5)" },
	{ TREE_FS_QUOTA, ENOENT, "the filesystem has no such directory" },
	{ TREE_FS_QUOTA, ENODATA, "no tree quota is set on this directory" },
	{ TREE_FS_QUOTA, EOPNOTSUPP, "CFS keeps no quota for an external filesystem" },
	{ ANY_OF_FS, EHOSTDOWN, "the node is down; start it, or choose another node" },
	{ ANY_OF_FS, ENODEV, "the node is drained or is a witness; choose another node" },
	{ ANY_OF_FS, EHOSTUNREACH,
	  "the cluster has no quorum, or cfsd does not run; see cfs status" },
	{ ANY, EINTR, "a signal interrupted the write; the request continues" },
};

void control_quote(struct text written, char ret_quoted[CONTROL_WRITTEN_MAX])
{
	written = input_trim(written);
	escape(written.p, text_len(written), 0, ret_quoted, CONTROL_WRITTEN_MAX);
}

/* Whether the write to FILE names a node; REST is then cut down to that name. */
static bool find_node_name(enum tree_id file, struct text *rest)
{
	struct text verb;

	if (file == TREE_FS_COPIES)
		return text_word(rest, &verb) &&
		       (input_is(verb, "add") || input_is(verb, "remove"));
	return file == TREE_GOTO || file == TREE_FS_SERVER;
}

/* NULL unless a value in the LINE for a quota file is ambiguous. */
static const char *quota_remedy(struct text line)
{
	const char *remedy = NULL;

	for (struct text word; !remedy && text_word(&line, &word);)
		if (input_size(word, &(uint64_t){ 0 }) == -EINVAL &&
		    input_time(word, &(uint64_t){ 0 }) == -EINVAL)
			remedy = input_remedy(word, NULL);
	return remedy;
}

static const char *own_reason(const struct config *c, enum tree_id file, const char *written,
			      int status, char why[NODE_NAME_WHY_MAX])
{
	enum tree_id dir = tree_entry(file)->parent;
	struct text name = input_of(written);

	if (status == -EINVAL && find_node_name(file, &name) && !node_name_find(c, name))
		return node_name_explain(c, name, why);
	if (status == -EINVAL && file == TREE_FS_QUOTA && quota_remedy(name))
		return quota_remedy(name);
	for (size_t i = 0; i < ARRAY_LEN(reasons); i++)
		if (reasons[i].error == -status &&
		    (reasons[i].file == file || reasons[i].file == dir || reasons[i].file == ANY))
			return reasons[i].text;
	return strerror(-status);
}

void control_reason(const struct config *c, enum tree_id file, const char *written, int status,
		    const char *given, char ret_reason[FAILURE_REASON_MAX])
{
	char why[NODE_NAME_WHY_MAX], joined[2 * FAILURE_REASON_MAX];
	struct text lines = input_trim(input_of(given ? given : "")), line;
	size_t len = (size_t)snprintf(joined, sizeof(joined), "\"%s\"", written);
	const char *separator = ": ";

	if (!text_len(lines))
		lines = input_of(own_reason(c, file, written, status, why));
	while (len < sizeof(joined) && text_line(&lines, &line)) {
		line = input_trim(line);
		len += (size_t)snprintf(joined + len, sizeof(joined) - len, "%s%.*s", separator,
					(int)text_len(line), line.p);
		separator = text_len(line) && line.end[-1] == ':' ? " " : "; ";
	}
	escape(joined, strlen(joined), 0, ret_reason, FAILURE_REASON_MAX);
}
