/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "cli/lib/units.h"
#include "cli/status/disks.h"
#include "cluster/config/config_storage.h"
#include "common/disk/filling.h"
#include "common/escape.h"

#define ROW "%-16s %-20s %-8s %9s %9s  %-5s"

static const char *class_of(const json_t *disk, char ret_text[8])
{
	snprintf(ret_text, 8, "%.3s%s",
		 *field_text(disk, "class") ? field_text(disk, "class") : "-",
		 json_is_true(json_object_get(disk, "class_guessed")) ? "?" : "");
	return ret_text;
}

static void print_row(const json_t *disk)
{
	const json_t *replicas = json_object_get(disk, "replicas"), *name;
	const json_t *moving = json_object_get(disk, "moving");
	const bool is_known = field_count(disk, "size");
	char size[UNITS_LEN], left[UNITS_LEN], disk_class[8];
	size_t i, nr_volumes = 0;

	printf(ROW, field_text(disk, "node"), ESCAPED_PATH(field_text(disk, "dir")),
	       *field_text(disk, "error") ? "failed" : field_text(disk, "state"),
	       is_known ? units_size(field_count(disk, "size"), size) : "-",
	       is_known ? units_size(field_count(disk, "free"), left) : "-",
	       class_of(disk, disk_class));
	json_array_foreach(replicas, i, name) {
		if (*(json_string_value(name) ?: "") == '.')
			nr_volumes++;
		else
			printf(" %s", json_string_value(name));
	}
	if (nr_volumes)
		printf(" (data volumes: %zu)", nr_volumes);
	if (json_is_object(moving))
		printf(" (%s moves to %s: %s of %s)", field_text(moving, "filesystem"),
		       ESCAPED_PATH(field_text(moving, "to")),
		       units_size(field_count(moving, "copied"), left),
		       units_size(field_count(moving, "total"), size));
	puts(json_array_size(replicas) ? "" : " -");
}

void disks_print_table(const json_t *disks)
{
	printf(ROW " REPLICAS\n", "NODE", "DISK", "STATE", "SIZE", "FREE", "CLASS");
	for (size_t i = 0; i < json_array_size(disks); i++)
		print_row(json_array_get(disks, i));
}

void disks_print_problems(const json_t *disks)
{
	const json_t *disk;
	size_t i;

	json_array_foreach(disks, i, disk) {
		const char *dir = ESCAPED_PATH(field_text(disk, "dir"));
		const char *node = field_text(disk, "node");

		if (*field_text(disk, "error"))
			printf("\nDISK FAILED: %s on %s: %s. %s\n", dir, node,
			       field_text(disk, "error"), disks_remedy(disks, i));
		if (*field_text(disk, "obstacle"))
			printf("\nThe disk %s on %s waits, because %s.\n", dir, node,
			       field_text(disk, "obstacle"));
	}
}

size_t disks_count_misplaced(const json_t *disks, const struct config *c,
			     bool (*counts)(const struct config_fs *fs, const void *ctx),
			     const void *ctx)
{
	const json_t *disk, *name;
	size_t i, k, nr = 0;

	json_array_foreach(disks, i, disk) {
		json_array_foreach(json_object_get(disk, "replicas"), k, name) {
			const struct config_fs *fs = config_fs_by_name(c, json_string_value(name) ?:
										  "");

			nr += fs && config_fs_class(fs) && *field_text(disk, "class") &&
			      !field_is(disk, "class", disk_class_name(config_fs_class(fs))) &&
			      (!counts || counts(fs, ctx));
		}
	}
	return nr;
}

/* A node lists its state directory first. */
const char *disks_remedy(const json_t *disks, size_t index)
{
	if (index && field_is(json_array_get(disks, index - 1), "node",
			      field_text(json_array_get(disks, index), "node")))
		return "Bring it back, or run cfs disk remove there.";
	return "Repair that disk: the node cannot work without it.";
}

bool disks_has_node(const json_t *disks, const char *node)
{
	for (size_t i = 0; i < json_array_size(disks); i++)
		if (field_is(json_array_get(disks, i), "node", node))
			return true;
	return false;
}

bool disks_has_node_with_several(const json_t *disks)
{
	for (size_t i = 1; i < json_array_size(disks); i++)
		if (field_is(json_array_get(disks, i), "node",
			     field_text(json_array_get(disks, i - 1), "node")))
			return true;
	return false;
}

bool disks_has_filling(const json_t *disks, const char *node)
{
	const json_t *disk;
	size_t i;

	json_array_foreach(disks, i, disk)
		if (field_is(disk, "node", node) &&
		    disk_use_exceeds(field_count(disk, "size") - field_count(disk, "free"),
				     field_count(disk, "size"), DISK_FILLING_PERCENT))
			return true;
	return false;
}

const json_t *disks_find_failed(const json_t *disks, const char *node, const char *fs)
{
	json_auto_t *name = json_string(fs);
	const json_t *disk, *replica;
	size_t i, k;

	json_array_foreach(disks, i, disk) {
		if (!field_is(disk, "node", node) || !*field_text(disk, "error"))
			continue;
		json_array_foreach(json_object_get(disk, "replicas"), k, replica)
			if (json_equal(replica, name))
				return disk;
	}
	return NULL;
}
