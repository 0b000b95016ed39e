/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/cluster_proc.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>

#include "cli/lib/mounted.h"
#include "cluster/config/node_name.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/proc.h"

int cluster_proc_open(void)
{
	char control[PATH_MAX];
	int r = mounted_control(control);

	if (r < 0)
		return r;
	r = open(dirname(dirname(control)), O_PATH | O_DIRECTORY | O_CLOEXEC);
	return r < 0 ? -errno : r;
}

const char *cluster_proc_strerror(int err)
{
	switch (-err) {
	case ENODEV:
		return "the cluster is not mounted on this machine; as root, run cfs up";
	case EHOSTUNREACH:
		return "the node does not answer; see cfs status";
	case ENOSYS:
		return "the mount runs an earlier release of CFS; see cfs-upgrade(1)";
	default:
		return strerror(-err);
	}
}

int cluster_proc_read(int proc, char *buf, size_t size, const char *path_fmt, ...)
{
	_cleanup_close_ int fd = -1;
	char path[PATH_MAX];
	ssize_t len;
	va_list ap;

	va_start(ap, path_fmt);
	vsnprintf(path, sizeof(path), path_fmt, ap);
	va_end(ap);
	*buf = '\0';
	fd = openat(proc, path, O_RDONLY | O_CLOEXEC);
	len = fd < 0 ? -1 : read(fd, buf, size - 1);
	if (len < 0)
		return -errno;
	if (len && buf[len - 1] == '\n')
		len--;
	buf[len] = '\0';
	return (int)len;
}

int cluster_proc_control(int proc, uint32_t pid, const char *name, const char *value,
			 char *ret_reason, size_t size)
{
	_cleanup_close_ int fd = -1;
	char path[64];
	int err;

	snprintf(path, sizeof(path), "%u/%s", pid, name);
	fd = openat(proc, path, O_WRONLY | O_CLOEXEC);
	if (fd >= 0 && write(fd, value, strlen(value)) >= 0)
		return 0;
	err = -errno;
	if (fd >= 0 && cluster_proc_read(proc, ret_reason, size, "%u/error", pid) > 0)
		return err;
	*strchrnul(path, '/') = '\0';
	if (err == -ENOENT)
		err = faccessat(proc, path, F_OK, 0) < 0 ? -ESRCH : -ENOSYS;
	format_line(ret_reason, size, "%s",
		    err == -EACCES ? "the process belongs to another user" :
				     cluster_proc_strerror(err));
	return err;
}

/* The object for LINE, whose words have the names in HEADER; NULL if words are missing. */
static json_t *parse_row(struct text header, struct text line)
{
	json_auto_t *row = json_object();
	struct text name, word;

	while (text_word(&header, &name)) {
		const bool is_name = text_is(name, "name") || text_is(name, "node");
		json_t *value = NULL;
		char key[32];

		if (!text_word(&line, &word))
			return NULL;
		if (text_is(word, "-"))
			value = json_null();
		else if (!is_name)
			value = json_loadb(word.p, text_len(word), JSON_DECODE_ANY, NULL);
		if (!value)
			value = json_stringn(word.p, text_len(word));
		snprintf(key, sizeof(key), "%.*s", (int)text_len(name), name.p);
		json_object_set_new(row, is_name ? "name" : key, value);
	}
	return TAKE_PTR(row);
}

/* Without COLUMNS, the first line of the file names them. */
static int read_nodes(int proc, const char *path, const char *columns, json_t **ret_nodes)
{
	json_auto_t *nodes = json_object();
	_cleanup_free_ char *content = NULL;
	struct text rest, header, line;
	int r = proc_load(proc, path, &content);

	if (r < 0)
		return r == -ESRCH ? -ENOSYS : r;
	rest = text_of(content, strlen(content));
	if (columns)
		header = text_of(columns, strlen(columns));
	else if (!text_line(&rest, &header))
		return -EBADMSG;
	while (text_line(&rest, &line)) {
		json_t *row = parse_row(header, line);

		if (json_object_set_new(nodes, field_text(row, "name"), row) < 0)
			return -EBADMSG;
	}
	*ret_nodes = TAKE_PTR(nodes);
	return 0;
}

int cluster_proc_members(int proc, json_t **ret_nodes)
{
	return read_nodes(proc, "cluster/members", "id name state host port", ret_nodes);
}

int cluster_proc_loads(int proc, json_t **ret_nodes)
{
	return read_nodes(proc, "cluster/loads", NULL, ret_nodes);
}

int cluster_proc_summary(int proc, json_t **ret_nodes)
{
	return read_nodes(proc, "cluster/summary", NULL, ret_nodes);
}

json_t *cluster_proc_find_node(const char *program, json_t *members, const char *word)
{
	_cleanup_free_ struct config_node *nodes = calloc(json_object_size(members) + 1,
							  sizeof(*nodes));
	const struct text wanted = text_of(word, strlen(word));
	struct config c = { .nodes = nodes };
	const struct config_node *found;
	char why[NODE_NAME_WHY_MAX];
	const char *name;
	json_t *member;

	if (!nodes) {
		print_error("%s: %s\n", program, strerror(ENOMEM));
		return NULL;
	}
	json_object_foreach(members, name, member) {
		nodes[c.nr_nodes].id = (uint32_t)field_number(member, "id");
		snprintf(nodes[c.nr_nodes++].name, CONFIG_NAME_MAX, "%s", name);
	}
	found = node_name_find(&c, wanted);
	if (found)
		return json_object_get(members, found->name);
	print_error("%s: %s\n", program, node_name_explain(&c, wanted, why));
	return NULL;
}
