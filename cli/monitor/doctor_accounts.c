/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * CFS stores numeric ids. A name with two ids loses its files on some nodes, and an id with two
 * names gives one person's files to another.
 */
#include <stdio.h>
#include <string.h>

#include "cli/lib/json.h"
#include "cli/monitor/doctor.h"

/* The ids that useradd gives to people. Packages take lower ones, in the order of installation. */
enum { PEOPLE_MIN = 1000, PEOPLE_MAX = 60000, NAMES_SHOWN = 8 };

struct kind {
	const char *key, *noun, *command;
};

struct comparison {
	struct doctor *d;
	const struct kind *kind;
	json_t *node_of_name; /* name: index of the first node that has it */
	json_t *first_of_id; /* id: [name, index of the node] of its first account */
	json_t *system_names; /* the keys are system accounts whose ids differ */
};

static bool is_of_person(json_int_t id)
{
	return id >= PEOPLE_MIN && id <= PEOPLE_MAX;
}

static const char *name_at(const struct comparison *c, size_t node)
{
	return c->d->status->config->nodes[node].name;
}

static json_t *accounts_at(const struct comparison *c, size_t node)
{
	return json_object_get(c->d->nodes[node].facts, c->kind->key);
}

static void report(const struct comparison *c, enum doctor_result result, const char *node,
		   json_t *text)
{
	char remedy[256];

	snprintf(remedy, sizeof(remedy),
		 "%s %s the same id on all nodes, and an id of its own (%s), then chown its files.",
		 result == DOCTOR_PROBLEM ? "Give each" :
					    "If it owns files in /cluster, give such a",
		 c->kind->noun, c->kind->command);
	doctor_report(c->d, result, node, text, remedy);
}

static void compare_name(const struct comparison *c, size_t node, const char *name, json_int_t id)
{
	const json_t *first = json_object_get(c->node_of_name, name);
	size_t other = (size_t)json_integer_value(first);
	json_int_t other_id = field_integer(accounts_at(c, other), name);

	if (!first)
		json_object_set_new(c->node_of_name, name, json_integer((json_int_t)node));
	else if (id != other_id && !is_of_person(id) && !is_of_person(other_id))
		json_object_set_new(c->system_names, name, json_true());
	else if (id != other_id)
		report(c, DOCTOR_PROBLEM, name_at(c, node),
		       json_sprintf("%s %s has id %lld on %s, but %lld on %s", c->kind->noun, name,
				    id, name_at(c, node), other_id, name_at(c, other)));
}

static void compare_id(const struct comparison *c, size_t node, const char *name, json_int_t id)
{
	const char *other_name;
	json_int_t other;
	char key[24];

	snprintf(key, sizeof(key), "%lld", id);
	if (json_unpack(json_object_get(c->first_of_id, key), "[sI]", &other_name, &other) < 0) {
		json_object_set_new(c->first_of_id, key, json_pack("[sI]", name, (json_int_t)node));
		return;
	}
	/* Two names of one id on the same node are aliases. */
	if (field_integer(accounts_at(c, node), other_name) != id)
		report(c, DOCTOR_PROBLEM, name_at(c, node),
		       json_sprintf("%s id %lld is %s on %s, but %s on %s", c->kind->noun, id, name,
				    name_at(c, node), other_name, name_at(c, (size_t)other)));
}

static void compare_node(const struct comparison *c, size_t node)
{
	const char *name;
	json_t *id;

	if (c->d->nodes[node].facts && !accounts_at(c, node))
		doctor_report(c->d, DOCTOR_UNCHECKED, name_at(c, node),
			      json_sprintf("the list of %s on %s is unreadable or over 4 MiB",
					   c->kind->key, name_at(c, node)),
			      "Compare /etc/passwd and /etc/group with the other nodes.");
	json_object_foreach(accounts_at(c, node), name, id) {
		compare_name(c, node, name, json_integer_value(id));
		if (is_of_person(json_integer_value(id)))
			compare_id(c, node, name, json_integer_value(id));
	}
}

static void report_system_names(const struct comparison *c)
{
	size_t nr = json_object_size(c->system_names), nr_shown = 0, len = 0;
	char list[NAMES_SHOWN * 40] = "";
	const char *name;
	json_t *unused;

	json_object_foreach(c->system_names, name, unused) {
		if (nr_shown == NAMES_SHOWN || len + strlen(name) + 3 > sizeof(list))
			break;
		len += (size_t)sprintf(list + len, "%s%s", nr_shown++ ? ", " : "", name);
	}
	if (nr)
		report(c, DOCTOR_WARNING, NULL,
		       json_sprintf("system %s whose ids differ between nodes (%zu): %s%s",
				    c->kind->key, nr, list, nr > nr_shown ? ", ..." : ""));
}

void doctor_check_accounts(struct doctor *d)
{
	static const struct kind kinds[] = { { "users", "user", "usermod -u" },
					     { "groups", "group", "groupmod -g" } };

	for (const struct kind *kind = kinds; kind < kinds + 2; kind++) {
		const struct comparison c = { d, kind, json_object(), json_object(),
					      json_object() };

		for (size_t i = 0; i < d->status->config->nr_nodes; i++)
			compare_node(&c, i);
		report_system_names(&c);
		json_decref(c.node_of_name);
		json_decref(c.first_of_id);
		json_decref(c.system_names);
	}
}
