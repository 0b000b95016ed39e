/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The command line of cfs tier. */
#include <string.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/quantity.h"
#include "cli/tier/tier.h"
#include "common/input.h"

enum {
	OPT_ENDPOINT = 256,
	OPT_REGION,
	OPT_VIRTUAL_HOST,
	OPT_CREDENTIALS,
	OPT_PROFILE,
	OPT_COLD_AFTER,
	OPT_GRACE,
	OPT_DEFAULT,
	OPT_NO_DEFAULT,
	OPT_COMPRESS,
	OPT_NO_COMPRESS,
	OPT_CLAIM,
	OPT_FORCE,
	OPT_NO_WAIT,
};

static bool is(const struct tier_args *a, const char *subcommand)
{
	return !strcmp(a->subcommand ?: "list", subcommand);
}

static void check(const struct tier_args *a, const struct argp_state *state)
{
	const bool has_setting = a->endpoint || a->region || a->virtual_host || a->credentials ||
				 a->cold_after_s || a->has_grace || a->is_default ||
				 a->no_default || a->compress || a->no_compress || a->claim;

	if (!is(a, "list") && !a->name)
		argp_error(state, "the tier's name is missing");
	if (is(a, "add") && !a->url)
		argp_error(state, "give a name and s3://BUCKET[/PREFIX]");
	if (a->profile && !a->credentials && !is(a, "add"))
		argp_error(state, "--profile chooses among credentials: add --credentials FILE");
	if (is(a, "set") && !has_setting)
		argp_error(state, "give an option that says what to change");
	if (a->is_default && a->no_default)
		argp_error(state, "give either --default or --no-default");
	if (a->compress && a->no_compress)
		argp_error(state, "give either --compress or --no-compress");
}

static int parse_time_or_zero(const char *text, uint64_t *ret_s)
{
	return input_time(input_of(text), ret_s);
}

static void parse_grace(struct tier_args *a, char *arg, struct argp_state *state)
{
	char *text = quantity_join(state, arg, parse_time_or_zero, 0);
	uint64_t seconds = 0;

	if (parse_time_or_zero(text, &seconds) < 0)
		usage_error(state,
			    "--grace %s: give a time from 0 to 49710 days, such as 12h or 30d",
			    text);
	a->grace_s = (uint32_t)seconds;
	a->has_grace = true;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct tier_args *a = state->input;

	if (key == OPT_COLD_AFTER)
		a->cold_after_s = (uint32_t)quantity_time(state, "--cold-after", arg, 0);
	else if (key == OPT_GRACE)
		parse_grace(a, arg, state);
	else if (key == ARGP_KEY_ARG && !a->subcommand)
		a->subcommand = arg;
	else if (key == ARGP_KEY_ARG && !a->name && !is(a, "list"))
		a->name = arg;
	else if (key == ARGP_KEY_ARG && !a->url && is(a, "add"))
		a->url = arg;
	else if (key == ARGP_KEY_END)
		check(a, state);
	else
		return ARGP_ERR_UNKNOWN;
	return 0;
}

int cmd_tier(int argc, char **argv)
{
	struct tier_args a = { 0 };
	const struct cli_option options[] = {
		{ "endpoint", OPT_ENDPOINT, "URL", 0, "The service [Amazon S3 in the region]",
		  .text = &a.endpoint },
		{ "region", OPT_REGION, "REGION", 0, "The bucket's region [us-east-1]",
		  .text = &a.region },
		{ "virtual-host", OPT_VIRTUAL_HOST, NULL, 0,
		  "Name the bucket in the host, not in the path", .flag = &a.virtual_host },
		{ "credentials", OPT_CREDENTIALS, "FILE", 0,
		  "Has the access key id and the secret key: a line each, or as AWS, rclone or "
		  "s3cmd "
		  "write them [add: standard input]",
		  .text = &a.credentials },
		{ "profile", OPT_PROFILE, "PROFILE", 0,
		  "The profile or remote in the credentials [the only one, or default]",
		  .text = &a.profile },
		{ "cold-after", OPT_COLD_AFTER, "TIME", 0, "Move data unused for so long [30d]" },
		{ "grace", OPT_GRACE, "TIME", 0,
		  "Keep unneeded objects for so long, for backups [7d]" },
		{ "default", OPT_DEFAULT, NULL, 0, "New filesystems use this tier",
		  .flag = &a.is_default },
		{ "no-default", OPT_NO_DEFAULT, NULL, 0, "Filesystems get it only by cfs fs set",
		  .flag = &a.no_default },
		{ "compress", OPT_COMPRESS, NULL, 0, "Compress new objects where that pays [add]",
		  .flag = &a.compress },
		{ "no-compress", OPT_NO_COMPRESS, NULL, 0, "Store new objects at their full size",
		  .flag = &a.no_compress },
		{ "claim", OPT_CLAIM, NULL, 0, "Write and delete again after a recovery or restore",
		  .flag = &a.claim },
		{ "force", OPT_FORCE, NULL, 0, "Delete nothing in the bucket", .flag = &a.force },
		{ "yes", 'y', NULL, 0, "Do not ask for confirmation", .flag = &a.yes },
		{ "no-wait", OPT_NO_WAIT, NULL, 0, "Only begin to empty it", .flag = &a.no_wait },
		{ "json", 'j', NULL, 0, "As JSON", .flag = &a.json },
		{ 0 },
	};
	_cleanup_node_ struct cli_node n = { 0 };

	cli_parse(argc, argv, options, parse,
		  "Lets the unused data of large files move to an S3 service, encrypted.\v"
		  "The data comes back when it is read. The first tier applies to all filesystems.",
		  &a);
	if (cli_connect("tier", &n, TIER_ASK_MS) < 0)
		return 1;
	if (is(&a, "add"))
		return tier_add(&n, &a);
	if (is(&a, "set"))
		return tier_set(&n, &a);
	return is(&a, "remove") ? tier_remove(&n, &a) : tier_list(&n, &a);
}
