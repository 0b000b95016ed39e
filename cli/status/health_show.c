/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>
#include <string.h>

#include "cli/lib/lookup.h"
#include "cli/status/health_report.h"
#include "cluster/config/times.h"

enum { NAMES_SHOWN = 8, REMEDY_LEN = 288 };

/* Of NR risks that share it. */
static const char *remedy_text(const struct config *c, const struct health_risk *risk, size_t nr,
			       char buf[REMEDY_LEN])
{
	const char *other = node_name_of(c, risk->other);
	const char *name = risk->fs && nr == 1 ? config_fs_by_id(c, risk->fs)->name : "NAME";

	switch (risk->remedy) {
	case REMEDY_JOIN:
		return risk->fs ? "Join another node that stores files." :
				  "Join more nodes: it takes three, of which one may be a witness.";
	case REMEDY_START:
		snprintf(buf, REMEDY_LEN, "Start cfsd on %s, or join another node.", other);
		return buf;
	case REMEDY_START_ONLY:
		snprintf(buf, REMEDY_LEN, "Start cfsd on %s.", other);
		return buf;
	case REMEDY_START_OR_WAIT:
		snprintf(buf, REMEDY_LEN,
			 "Start cfsd on %s, or wait: another node gets its vote "
			 "when it has been down for %d seconds.",
			 other, TIME_REPLACE_VOTER_MS / 1000);
		return buf;
	case REMEDY_START_OR_DRAIN:
		snprintf(buf, REMEDY_LEN,
			 "Start cfsd on %s, or move its replica to another "
			 "node, which may have to join first: cfs node drain %s.",
			 other, other);
		return buf;
	case REMEDY_CONNECT:
		snprintf(buf, REMEDY_LEN, "Let the other nodes connect to the ports of %s.", other);
		return buf;
	case REMEDY_SPACE:
		snprintf(buf, REMEDY_LEN, "Free disk space on %s.", other);
		return buf;
	case REMEDY_DISK:
		snprintf(buf, REMEDY_LEN, "Bring back or replace the failed disk of %s.", other);
		return buf;
	case REMEDY_COPIES:
		if (config_fs_by_id(c, risk->fs)->is_data)
			return "Set copies=2 or spread=off for each filesystem that spreads with "
			       "one replica.";
		snprintf(buf, REMEDY_LEN, "Add a second replica%s: cfs fs set %s copies=2.",
			 nr == 1 ? "" : " to each", name);
		return buf;
	case REMEDY_WAIT:
		break;
	}
	if (!risk->fs)
		return "Wait for more nodes to get a vote; if none does, see the leader's log.";
	snprintf(buf, REMEDY_LEN, "Wait for the second replica: cfs fs show %s shows the progress.",
		 name);
	return buf;
}

/* ---- text ---- */

/* One line for all nodes from FIRST on that found the same at TARGET; marks them as TOLD. */
static void print_blocked(const struct health_report *r, size_t first, size_t target, bool *told)
{
	const uint8_t *states = r->map.states[first][target];
	const struct config_node *to = health_node_at(r, target);
	size_t nr = 0;

	printf("UNREACHABLE:");
	for (size_t f = first; f < r->map.nr_sources; f++) {
		if (memcmp(r->map.states[f][target], states, NODE_PORTS))
			continue;
		printf("%s %s", f == first ? "" : ",", health_node_at(r, f)->name);
		told[f] = true;
	}
	printf(" cannot connect to %s (%s) on", to->name, to->host);
	for (unsigned p = 0; p < NODE_PORTS; p++)
		if (port_state_is_closed(states[p]))
			printf("%s port %u (%s: %s)", nr++ ? "," : "", to->port + p,
			       port_purpose(p), port_state_text(states[p]));
	printf(". Check firewalls and routes, and the log of cfsd on %s.\n", to->name);
}

static void print_unreachable(const struct health_report *r)
{
	size_t nr_lines = 0;

	for (size_t t = 0; t < r->map.nr_targets; t++) {
		bool told[HEALTH_SOURCES_MAX] = { 0 };

		for (size_t f = 0; f < r->map.nr_sources; f++) {
			if (told[f] || !health_closed_ports(&r->map, f, t))
				continue;
			if (!nr_lines++)
				putchar('\n');
			print_blocked(r, f, t, told);
		}
	}
}

static void print_failed_networks(const struct health_report *r)
{
	json_t *list = health_failed_networks(r), *text;
	const char *address;
	size_t i = 0;

	json_object_foreach(list, address, text)
		printf("%sWARNING: %s. Check the links and firewalls of that network.\n",
		       i++ ? "" : "\n", json_string_value(text));
	json_decref(list);
}

static void print_unchecked(const struct health_report *r)
{
	size_t nr = 0;

	for (size_t f = 0; f < r->map.nr_targets; f++)
		if (!r->map.has_answered[f])
			printf("%s %s", nr++ ? "," : "\nUNKNOWN: connections from",
			       health_node_at(r, f)->name);
	if (nr)
		printf(": cfsd there is an older version, or did not answer this machine.\n");
	if (r->nr_left_out)
		printf("\nThe connections of %zu of %zu nodes were checked. Run cfs status on a "
		       "node to check its own.\n",
		       r->map.nr_targets, r->map.nr_targets + r->nr_left_out);
}

static bool share_a_line(const struct config *c, const struct health_risk *a,
			 const struct health_risk *b)
{
	if (!a->fs || !b->fs)
		return a->fs == b->fs;
	if (config_fs_by_id(c, a->fs)->is_data != config_fs_by_id(c, b->fs)->is_data)
		return false;
	return a->node == b->node && a->remedy == b->remedy && a->other == b->other;
}

static void print_risk(const struct config *c, const struct health_risk *risks, size_t nr)
{
	char buf[REMEDY_LEN];

	printf("WARNING: one more node failure would stop ");
	if (!risks->fs) {
		printf("the cluster: its quorum needs");
		for (size_t i = 0; i < nr; i++)
			printf("%s %s", i ? " and" : "", node_name_of(c, risks[i].node));
	} else {
		printf("%s%s", fs_noun(config_fs_by_id(c, risks->fs)), nr == 1 ? "" : "s");
		for (size_t i = 0; i < nr && i < NAMES_SHOWN; i++)
			printf("%s %s", i ? "," : "", config_fs_by_id(c, risks[i].fs)->name);
		if (nr > NAMES_SHOWN)
			printf(" and %zu more", nr - NAMES_SHOWN);
		printf(": only %s has a replica that is in sync and can be served",
		       node_name_of(c, risks->node));
	}
	printf(". %s\n", remedy_text(c, risks, nr, buf));
}

static bool find_outage(const struct health_report *r, size_t fs, struct outage *ret_outage)
{
	return r->serving && outage_find(r->config, &r->config->fs[fs], r->serving[fs], ret_outage);
}

static void print_unconfirmed(const struct health_report *r)
{
	const struct config *c = r->config;
	struct outage o;
	size_t nr = 0;

	for (size_t i = 0; r->serving && i < c->nr_fs; i++) {
		if (!c->fs[i].copies || r->serving[i] != SERVING_UNKNOWN || find_outage(r, i, &o))
			continue;
		if (nr++ < NAMES_SHOWN)
			printf("%s %s", nr > 1 ? "," : "\nUNKNOWN: the state of", c->fs[i].name);
	}
	if (nr > NAMES_SHOWN)
		printf(" and %zu more", nr - NAMES_SHOWN);
	if (nr)
		printf(": the server did not answer this machine. See the log of cfsd there.\n");
}

static void print_unserved(const struct health_report *r)
{
	enum { VOLUMES_SHOWN = 2 };
	size_t nr = 0, nr_volumes = 0;
	struct outage o;

	for (size_t i = 0; i < r->config->nr_fs; i++) {
		const struct config_fs *fs = &r->config->fs[i];

		if (find_outage(r, i, &o) && (!fs->is_data || nr_volumes++ < VOLUMES_SHOWN))
			printf("%sNOT SERVED: %s %s: %s. %s\n", nr++ ? "" : "\n", fs_noun(fs),
			       fs->name, o.reason, o.remedy);
	}
	if (nr_volumes > VOLUMES_SHOWN)
		printf("NOT SERVED: %zu more of the data volumes: see cfs fs volumes.\n",
		       nr_volumes - VOLUMES_SHOWN);
	if (nr_volumes)
		printf("Any large file of a filesystem that spreads may have parts there.\n");
}

void health_print(const struct health_report *r)
{
	print_unreachable(r);
	print_failed_networks(r);
	print_unchecked(r);
	print_unconfirmed(r);
	if (r->nr_risks || r->is_left_behind)
		putchar('\n');
	for (size_t first = 0, end; first < r->nr_risks; first = end) {
		end = first + 1;
		while (end < r->nr_risks &&
		       share_a_line(r->config, &r->risks[first], &r->risks[end]))
			end++;
		print_risk(r->config, r->risks + first, end - first);
	}
	if (r->is_left_behind)
		printf("WARNING: mounts and cfsd on this node wait: the voters have changed, and "
		       "this node reaches no majority of the voters that it last knew. Start cfsd "
		       "on those voters; if they are gone for good, delete %s and join again.\n",
		       state_dir_choose(NULL));
	print_unserved(r);
}

/* ---- JSON ---- */

static void add_closed(const struct health_report *r, size_t source, size_t target, json_t *list)
{
	const struct config_node *to = health_node_at(r, target);

	for (unsigned p = 0; p < NODE_PORTS; p++) {
		uint8_t state = r->map.states[source][target][p];

		if (port_state_is_closed(state))
			json_array_append_new(list, json_pack("{s:s, s:s, s:i, s:s}", "from",
							      health_node_at(r, source)->name, "to",
							      to->name, "port", (int)(to->port + p),
							      "reason", port_state_text(state)));
	}
}

json_t *health_risk_remedy(const struct config *c, const struct health_risk *risk)
{
	char buf[REMEDY_LEN];

	return json_string(remedy_text(c, risk, 1, buf));
}

static json_t *pack_risk(const struct config *c, const struct health_risk *risk)
{
	const char *fs = risk->fs ? config_fs_by_id(c, risk->fs)->name : NULL;

	return json_pack("{s:s, s:s?, s:o}", "node", node_name_of(c, risk->node), "filesystem", fs,
			 "remedy", health_risk_remedy(c, risk));
}

static json_t *pack_unserved(const struct health_report *r)
{
	json_t *list = json_array();
	struct outage o;

	for (size_t i = 0; i < r->config->nr_fs; i++)
		if (find_outage(r, i, &o))
			json_array_append_new(list, json_pack("{s:s, s:s, s:s}", "filesystem",
							      r->config->fs[i].name, "reason",
							      o.reason, "remedy", o.remedy));
	return list;
}

void health_add_json(const struct health_report *r, json_t *all)
{
	json_t *unreachable = json_array(), *checked = json_array(), *risks = json_array();

	for (size_t f = 0; f < r->map.nr_sources; f++) {
		if (r->map.has_answered[f])
			json_array_append_new(checked, json_string(health_node_at(r, f)->name));
		for (size_t t = 0; t < r->map.nr_targets; t++)
			add_closed(r, f, t, unreachable);
	}
	for (size_t i = 0; i < r->nr_risks; i++)
		json_array_append_new(risks, pack_risk(r->config, &r->risks[i]));
	json_object_set_new(all, "unreachable", unreachable);
	json_object_set_new(all, "checked", checked);
	json_object_set_new(all, "risks", risks);
	json_object_set_new(all, "unserved", pack_unserved(r));
	json_object_set_new(all, "left_behind", json_boolean(r->is_left_behind));
}
