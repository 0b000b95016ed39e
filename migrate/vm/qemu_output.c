/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/vm/qemu_output.h"

#include <stdio.h>

static bool contains(struct text t, const char *part)
{
	return memmem(t.p, text_len(t), part, strlen(part)) != NULL;
}

static bool begins_with(struct text t, const char *prefix)
{
	return text_len(t) >= strlen(prefix) && !memcmp(t.p, prefix, strlen(prefix));
}

bool qemu_output_error(struct text output, struct text *ret_line)
{
	bool is_in_warning = false;
	struct text line;

	while (text_line(&output, &line)) {
		/* The hints that follow a warning do not begin with the program's name. */
		if (contains(line, ": warning: ") || contains(line, ": info: "))
			is_in_warning = true;
		else if (begins_with(line, "qemu") || (text_len(line) && !is_in_warning)) {
			*ret_line = line;
			return true;
		}
	}
	return false;
}

bool qemu_output_has_machine(struct text list, const char *type)
{
	struct text rest;

	return text_find(list, type, &rest);
}

bool qemu_output_next_machine(struct text list, const char *family, char ret_type[VM_MACHINE_SIZE])
{
	char best[VM_MACHINE_SIZE] = "", name[VM_MACHINE_SIZE];
	struct text line, word;

	while (text_line(&list, &line)) {
		if (!text_word(&line, &word) || text_len(word) >= sizeof(name) ||
		    contains(line, "(deprecated)"))
			continue;
		snprintf(name, sizeof(name), "%.*s", (int)text_len(word), word.p);
		if (vm_machine_is_of(name, family) &&
		    strverscmp(name + strlen(family), VM_MACHINE_FIRST) > 0 &&
		    (!*best || strverscmp(name, best) < 0))
			memcpy(best, name, sizeof(best));
	}
	if (*best)
		memcpy(ret_type, best, sizeof(best));
	return *best;
}
