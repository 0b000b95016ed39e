/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs ip: the address ranges for cfs run --ip, and the jobs that have an address. */
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/args.h"
#include "cli/lib/ask.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/lib/lookup.h"
#include "cluster/config/config_address.h"
#include "common/escape.h"

enum { ASK_MS = 5000, RANGE_TEXT_MAX = 2 * IP_TEXT_MAX, ID_TEXT_MAX = 64 };

struct args {
	enum { NO_ACTION, LIST, SHOW, ADD, SET, REMOVE } action;
	struct config_range range;
	bool json;
};

static const char *range_format(const struct config_range *r, char ret_text[RANGE_TEXT_MAX])
{
	bool single = !ip_compare(&r->first, &r->last);

	snprintf(ret_text, RANGE_TEXT_MAX, "%s%s%s", IP_TEXT(&r->first), single ? "" : "-",
		 single ? "" : IP_TEXT(&r->last));
	return ret_text;
}
#define RANGE_TEXT(r) range_format((r), (char[RANGE_TEXT_MAX]){ 0 })

/* ---- arguments ---- */

static int range_parse(const char *text, struct config_range *ret_range)
{
	const char *dash = strchr(text, '-');
	char first[IP_TEXT_MAX];
	struct ip network;

	if (!dash) {
		if (ip_parse(text, &network))
			return -EINVAL;
		ret_range->first = ip_first(&network);
		ret_range->last = ip_last(&network);
		return 0;
	}
	if (strchr(text, '/') || dash - text >= IP_TEXT_MAX)
		return -EINVAL;
	snprintf(first, sizeof(first), "%.*s", (int)(dash - text), text);
	return ip_parse(first, &ret_range->first) ?: ip_parse(dash + 1, &ret_range->last);
}

static void take_range(struct argp_state *state, const char *text, struct config_range *r)
{
	if (range_parse(text, r))
		usage_error(state,
			    "%s is not a range: give FIRST-LAST, NETWORK/BITS or one address",
			    text);
	if (r->first.family != r->last.family || ip_compare(&r->first, &r->last) > 0)
		usage_error(state, "%s: give two addresses of one family, the lower one first",
			    text);
	if (!config_ip_is_usable(&r->first) || !config_ip_is_usable(&r->last))
		usage_error(state,
			    "%s: a job cannot have loopback, link-local, multicast or "
			    "reserved addresses",
			    text);
}

static void take_id(struct argp_state *state, bool is_user, const char *name, struct wire_u32s *ids)
{
	const struct passwd *user = is_user ? getpwnam(name) : NULL;
	const struct group *group = is_user ? NULL : getgrnam(name);
	unsigned long long id = user ? user->pw_uid : group ? group->gr_gid : UINT32_MAX;

	if (!user && !group && *name && !name[strspn(name, "0123456789")])
		id = strtoull(name, NULL, 10);
	if (id >= UINT32_MAX)
		usage_error(state, "there is no %s %s", is_user ? "user" : "group", name);
	if (ids->n == WIRE_U32S_MAX)
		usage_error(state, "a range can name at most %u users and %u groups", WIRE_U32S_MAX,
			    WIRE_U32S_MAX);
	ids->v[ids->n++] = (uint32_t)id;
}

static void take_word(struct argp_state *state, const char *word, struct args *a)
{
	if (!a->action && !strcmp(word, "list"))
		a->action = LIST;
	else if (!a->action && !strcmp(word, "add"))
		a->action = ADD;
	else if (!a->action && !strcmp(word, "show"))
		a->action = SHOW;
	else if (!a->action)
		a->action = !strcmp(word, "set") ? SET : REMOVE;
	else if (a->action != LIST && !a->range.first.family)
		take_range(state, word, &a->range);
	else
		usage_error(state, "unexpected argument %s", word);
}

static void check_arguments(struct argp_state *state, struct args *a)
{
	a->action = a->action ?: LIST;
	if (a->action != LIST && !a->range.first.family)
		argp_error(state, "the range is missing");
	if (a->action > SHOW && a->json)
		argp_error(state, "--json is only for cfs ip list and show");
	if (a->action != ADD && a->action != SET &&
	    (a->range.everybody || a->range.users.n || a->range.groups.n))
		argp_error(state,
			   "--user, --group and --everybody are only for cfs ip add and set");
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'u':
		take_id(state, true, arg, &a->range.users);
		return 0;
	case 'g':
		take_id(state, false, arg, &a->range.groups);
		return 0;
	case ARGP_KEY_ARG:
		take_word(state, arg, a);
		return 0;
	case ARGP_KEY_END:
		check_arguments(state, a);
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* ---- list ---- */

static const char *id_name(bool is_user, uint32_t id, char ret_text[ID_TEXT_MAX])
{
	const struct passwd *user = is_user ? getpwuid(id) : NULL;
	const struct group *group = is_user ? NULL : getgrgid(id);

	if (user || group)
		snprintf(ret_text, ID_TEXT_MAX, "%.60s",
			 ESCAPED_PATH(user ? user->pw_name : group->gr_name));
	else
		snprintf(ret_text, ID_TEXT_MAX, "%u", id);
	return ret_text;
}

/* A moving job has two claims. The later one is its target's, and takes the place of the other. */
static bool is_superseded(const struct config *c, size_t nr)
{
	for (size_t i = nr + 1; i < c->nr_claims; i++)
		if (!ip_compare(&c->claims[i].ip, &c->claims[nr].ip) && c->claims[i].cpid)
			return true;
	return !c->claims[nr].cpid && config_claim_of(c, &c->claims[nr].ip, 0) != &c->claims[nr];
}

/* WITHIN is NULL for all addresses. */
static bool overlaps(const struct config_range *within, const struct ip *first,
		     const struct ip *last)
{
	return !within ||
	       (ip_compare(&within->first, last) <= 0 && ip_compare(first, &within->last) <= 0);
}

static bool is_listed(const struct config *c, size_t claim, const struct config_range *within)
{
	return overlaps(within, &c->claims[claim].ip, &c->claims[claim].ip) &&
	       !is_superseded(c, claim);
}

static json_t *ids_json(const struct wire_u32s *ids)
{
	json_t *list = json_array();

	for (uint32_t i = 0; i < ids->n; i++)
		json_array_append_new(list, json_integer(ids->v[i]));
	return list;
}

static void list_json(const struct config *c, const struct config_range *within)
{
	json_t *ranges = json_array(), *addresses = json_array();
	json_t *all = json_pack("{s:o, s:o}", "ranges", ranges, "addresses", addresses);

	for (size_t i = 0; i < c->nr_ranges; i++) {
		const struct config_range *r = &c->ranges[i];

		if (!overlaps(within, &r->first, &r->last))
			continue;
		json_array_append_new(ranges, json_pack("{s:s, s:s, s:b, s:o, s:o}", "first",
							IP_TEXT(&r->first), "last",
							IP_TEXT(&r->last), "everybody",
							r->everybody, "users", ids_json(&r->users),
							"groups", ids_json(&r->groups)));
	}
	for (size_t i = 0; i < c->nr_claims; i++) {
		const struct config_claim *k = &c->claims[i];

		if (!is_listed(c, i, within))
			continue;
		json_array_append_new(addresses,
				      json_pack("{s:s, s:s, s:o, s:I}", "address", IP_TEXT(&k->ip),
						"node", node_name_of(c, k->node), "pid",
						k->cpid ? json_integer(k->cpid) : json_null(),
						"uid", (json_int_t)k->uid));
	}
	cli_print_json(all);
}

static void print_users(const struct config_range *r)
{
	char name[ID_TEXT_MAX];

	fputs(r->everybody ? "everybody" : "root", stdout);
	for (uint32_t i = 0; i < r->users.n && !r->everybody; i++)
		printf(", %s", id_name(true, r->users.v[i], name));
	for (uint32_t i = 0; i < r->groups.n && !r->everybody; i++)
		printf(", group %s", id_name(false, r->groups.v[i], name));
	puts("");
}

static void print_range(const struct config_range *r)
{
	printf("%-34s ", RANGE_TEXT(r));
	print_users(r);
}

static void list_text(const struct config *c, const struct config_range *within)
{
	size_t nr_shown = 0;

	if (!c->nr_ranges) {
		puts("The cluster has no addresses for jobs: see cfs ip --help.");
		return;
	}
	printf("%-34s %s\n", "RANGE", "FOR");
	for (size_t i = 0; i < c->nr_ranges; i++)
		if (overlaps(within, &c->ranges[i].first, &c->ranges[i].last))
			print_range(&c->ranges[i]);
	for (size_t i = 0; i < c->nr_claims; i++) {
		const struct config_claim *k = &c->claims[i];
		char pid[16] = "-", user[ID_TEXT_MAX];

		if (k->cpid)
			snprintf(pid, sizeof(pid), "%u", k->cpid);
		if (!is_listed(c, i, within))
			continue;
		if (!nr_shown++)
			printf("\n%-34s %-12s %-10s %s\n", "ADDRESS", "NODE", "PID", "USER");
		printf("%-34s %-12s %-10s %s\n", IP_TEXT(&k->ip), node_name_of(c, k->node), pid,
		       id_name(true, k->uid, user));
	}
}

/* ---- add, remove ---- */

static void name_nodes_within(const struct config *c, const struct config_range *r)
{
	struct ip own;

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nr_nodes; n++)
		if (!ip_parse(n->host, &own) && ip_compare(&r->first, &own) <= 0 &&
		    ip_compare(&own, &r->last) <= 0)
			print_error("cfs ip: no job gets %s, which is the address of %s\n", n->host,
				    n->name);
}

static int add(const struct cli_node *n, const struct config_range *r)
{
	const struct config_range *other = config_range_overlapping(n->config, &r->first, &r->last);
	struct cmd_range_set cmd = { config_ip_blob(&r->first), config_ip_blob(&r->last),
				     r->everybody, r->users, r->groups };
	int e;

	if (n->config->level < CONFIG_ADDRESS_LEVEL) {
		print_error("cfs ip: addresses for jobs need cluster level %u: run cfs upgrade "
			    "once; older versions of CFS cannot join "
			    "after that\n",
			    CONFIG_ADDRESS_LEVEL);
		return 1;
	}
	e = cli_order(n, CMD_range_set, &cmd);
	if (e == -EEXIST)
		print_error("cfs ip: %s overlaps %s: remove that range first, or choose another\n",
			    RANGE_TEXT(r), other ? RANGE_TEXT(other) : "another range");
	else if (e == -EADDRINUSE)
		print_error("cfs ip: %s contains the address of a service: choose another range, "
			    "see cfs service list\n",
			    RANGE_TEXT(r));
	else if (e == -EMLINK)
		print_error("cfs ip: a cluster can have at most %u ranges: remove one first\n",
			    CONFIG_RANGES_MAX);
	else if (e < 0)
		cli_explain("ip", n, e);
	else
		name_nodes_within(n->config, r);
	if (e >= 0 && other) {
		printf("%s: was for ", RANGE_TEXT(r));
		print_users(other);
		printf("%s: now for ", RANGE_TEXT(r));
		print_users(r);
	}
	return e < 0;
}

static bool range_exists(const struct config *c, const struct config_range *r)
{
	const struct config_range *found = config_range_of(c, &r->first);

	return found && !ip_compare(&found->first, &r->first) &&
	       !ip_compare(&found->last, &r->last);
}

static int remove_range(const struct cli_node *n, const struct config_range *r)
{
	struct cmd_range_remove cmd = { config_ip_blob(&r->first), config_ip_blob(&r->last) };
	int e = cli_order(n, CMD_range_remove, &cmd);

	if (e == -EBUSY)
		print_error("cfs ip: a job has an address of %s: end it first, see cfs ip list\n",
			    RANGE_TEXT(r));
	else if (e < 0)
		cli_explain("ip", n, e);
	return e < 0;
}

static int run(struct cli_node *n, const struct args *a)
{
	const struct config_range *r = &a->range;

	if (a->action == SHOW ? !config_range_overlapping(n->config, &r->first, &r->last) :
				a->action >= SET && !range_exists(n->config, r)) {
		print_error("cfs ip: there is no range %s: see cfs ip list\n", RANGE_TEXT(r));
		return 1;
	}
	if (a->action >= ADD)
		return a->action == REMOVE ? remove_range(n, r) : add(n, r);
	(a->json ? list_json : list_text)(n->config, a->action == SHOW ? r : NULL);
	return 0;
}

int cmd_ip(int argc, char **argv)
{
	struct args a = { 0 };
	const struct cli_option options[] = {
		{ "user", 'u', "USER", 0, "add, set: this user may use the range; can be repeated",
		  0 },
		{ "group", 'g', "GROUP", 0,
		  "add, set: the members of this group may; can be repeated", 0 },
		{ "everybody", 'e', NULL, 0, "add, set: every user may",
		  .flag = &a.range.everybody },
		{ "json", 'j', NULL, 0, "list, show: as JSON", .flag = &a.json },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	cli_parse(
		argc, argv, options, parse,
		"Manages the addresses that jobs can get with cfs run, and shows which job has "
		"which.\v"
		"RANGE is FIRST-LAST, NETWORK/BITS or one address, IPv4 or IPv6. Choose addresses "
		"of the nodes' LAN that its DHCP server does not give out. Root may use every "
		"range. Adding a range again replaces who may use it.",
		&a);
	if (cli_connect("ip", &n, ASK_MS) < 0)
		return 1;
	return run(&n, &a);
}
