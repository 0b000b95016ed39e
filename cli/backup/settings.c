/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/settings.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/jobs.h"
#include "cli/fs/fs_storage.h"
#include "cli/notify/documents.h"
#include "cluster/config/config_address.h"
#include "cluster/config/config_service.h"
#include "cluster/config/config_tier.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "fs/stream/calls.h"
#include "wire/errors.h"

/* ---- the stored form ---- */

/* A backup has the cold data itself, so it needs no tier and gets none of their secrets. */
json_t *settings_save(const struct config *c)
{
	_cleanup_config_ struct config *copy = config_copy(c);
	_cleanup_free_ void *bytes = NULL;
	_cleanup_free_ char *hex = NULL;
	json_t *tiers = json_array();
	size_t len = 0;

	if (!copy)
		abort();
	for (size_t i = 0; i < c->nr_tiers; i++)
		json_array_append_new(tiers, json_string(c->tiers[i].name));
	copy->nr_tiers = copy->nr_tokens = 0;
	for (size_t i = 0; i < copy->nr_fs; i++)
		copy->fs[i].tier = copy->fs[i].cold_after_s = 0;
	if (config_encode(copy, &bytes, &len) < 0)
		abort();
	hex = malloc(2 * len + 1);
	if (!hex || !OPENSSL_buf2hexstr_ex(hex, 2 * len + 1, NULL, bytes, len, '\0'))
		abort();
	return json_pack("{ss so}", "config", hex, "tiers", tiers);
}

const struct config *settings_load(const json_t *saved)
{
	const char *hex = field_text(saved, "config");
	size_t len = strlen(hex) / 2;
	_cleanup_free_ unsigned char *bytes = malloc(len + 1);
	const struct config *c = NULL;
	int r = -EBADMSG;

	if (bytes && OPENSSL_hexstr2buf_ex(bytes, len, &len, hex, '\0'))
		r = config_decode(bytes, len, &c);
	if (r == -EPROTONOSUPPORT)
		print_error("cfs backup: the backup is of a newer version of CFS: install that\n");
	else if (r < 0)
		print_error("cfs backup: the settings in the backup are damaged: choose another "
			    "backup with --snapshot\n");
	return c;
}

void settings_tell_rest(const json_t *saved)
{
	const json_t *tier;
	size_t i;

	json_array_foreach(json_object_get(saved, "tiers"), i, tier)
		printf("The data of the tier %s is on this cluster's disks. To offload it again, "
		       "run cfs tier add.\n",
		       json_string_value(tier) ?: "");
}

/* Passes on whether R is a success. */
static bool check(int r, const char *kind, const char *name)
{
	if (r < 0)
		print_error("cfs backup: %s %s could not be restored: %s\n", kind, name,
			    wire_error_text(r));
	return r >= 0;
}

/* ---- a filesystem ---- */

/* Its nodes and the classes of its disks were those of the old machines. */
bool settings_restore_fs(struct cli_node *n, const struct config_fs *old)
{
	const struct config_fs *fs = config_fs_by_name(n->config, old->name);
	struct config_fs after = *old;
	unsigned given = 0;
	int r;

	if (!fs)
		return check(-ENOENT, "the settings of", old->name);
	after.id = fs->id;
	for (unsigned i = 0; i < NR_STORAGE_SETTINGS; i++) {
		if (i == STORAGE_CLASS || i == STORAGE_DATA_CLASS || i == STORAGE_RESERVED)
			after.storage[i] = fs->storage[i];
		given |= (unsigned)(after.storage[i] != fs->storage[i]) << i;
	}
	if (given & 1U << STORAGE_CODE &&
	    !fs_storage_check(n->config, &after, 1U << STORAGE_CODE)) {
		print_error("cfs backup: warning: %s is restored without its erasure code\n",
			    old->name);
		given &= ~(1U << STORAGE_CODE);
	}
	r = cli_order(n, CMD_fs_set_rate, &(struct cmd_fs_set_rate){ after.id, old->rate });
	r = r	  ?:
		    cli_order(n, CMD_fs_set_ack,
			      &(struct cmd_fs_set_ack){ after.id, old->ack_copies });
	r = r	  ?:
		    cli_order(n, CMD_fs_set_copies,
			      &(struct cmd_fs_set_copies){ after.id, old->copies });
	r = r	  ?:
		    cli_order(n, CMD_fs_set_spread_after,
			      &(struct cmd_fs_set_spread_after){ after.id, old->spread_after_s });
	r = r	  ?:
		    cli_order(n, CMD_fs_set_spread,
			      &(struct cmd_fs_set_spread){ after.id, old->spread });
	return check(r ?: fs_storage_set(n, &after, given), "the settings of", old->name);
}

/* ---- addresses ---- */

static bool restore_range(const struct cli_node *n, const struct config_range *range)
{
	const struct cmd_range_set cmd = { config_ip_blob(&range->first),
					   config_ip_blob(&range->last), range->everybody,
					   range->users, range->groups };
	char text[IP_TEXT_MAX];
	const int r = cli_order(n, CMD_range_set, &cmd);

	return check(r, "the range of addresses from", ip_format(&range->first, text));
}

/* Gives IDS the nodes of the same names, and drops the others with their VALUES, if any. */
static void map_nodes(const struct config *old, const struct config *c, struct wire_u32s *ids,
		      struct wire_u32s *values)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < ids->n; i++) {
		const struct config_node *node =
			config_node_by_name(c, node_name_or(old, ids->v[i], ""));

		if (node && values)
			values->v[nr] = values->v[i];
		if (node)
			ids->v[nr++] = node->id;
	}
	ids->n = nr;
	if (values)
		values->n = nr;
}

static bool restore_service(const struct cli_node *n, const struct config *old,
			    const struct config_service *s)
{
	const struct config_vip *vip = config_vip_by_id(old, s->vip);
	struct service_spec spec = { *s, *vip };
	REPLY_SCOPE(bytes);
	int r;

	if (config_service_by_name(n->config, s->name))
		return true;
	spec.service.revision = 0;
	map_nodes(old, n->config, &spec.service.nodes, NULL);
	map_nodes(old, n->config, &spec.service.weighted, &spec.service.weights);
	map_nodes(old, n->config, &spec.vip.directors, NULL);
	/* An empty list would mean all nodes. */
	if ((s->nodes.n && !spec.service.nodes.n) || (vip->directors.n && !spec.vip.directors.n)) {
		print_error(
			"cfs backup: the service %s needs a node such as %s: add or rename one, "
			"and repeat the command\n",
			s->name,
			node_name_of(old, s->nodes.n && !spec.service.nodes.n ?
						  s->nodes.v[0] :
						  vip->directors.v[0]));
		return false;
	}
	if (spec.service.nodes.n < s->nodes.n || spec.vip.directors.n < vip->directors.n)
		print_error("cfs backup: warning: this cluster lacks some nodes of the service %s: "
			    "add them later with cfs service set\n",
			    s->name);
	service_spec_put(&bytes, &spec);
	r = bytes.err ?:
			cli_order(n, CMD_service_set,
				  &(struct cmd_service_set){ wire_blob_of(&bytes) });
	if (r >= 0 && s->user.kind)
		r = cli_order(n, CMD_service_set_user,
			      &(struct cmd_service_set_user){ s->name, s->user.kind, s->user.uid });
	return check(r, "the service", s->name);
}

/* ---- notifications and balancing ---- */

static int add_missing(json_t *document, void *old)
{
	return json_object_update_missing(document, old) ? -ENOMEM : 0;
}

static bool restore_document(struct cli_node *n, const struct config *old,
			     enum notify_document which, const char *what)
{
	json_auto_t *document = notify_document(old, which);

	return !json_object_size(document) ||
	       check(document_update(n, which, add_missing, document), what, "cfs notify");
}

static int restore_balancing(const struct cli_node *n, const struct config *old)
{
	char programs[sizeof(old->balanced_programs)], *rest = programs;
	int r = cli_order(n, CMD_balance_switch,
			  &(struct cmd_balance_switch){ 0, !old->balancing_is_off });

	for (size_t i = 0; !r && i < old->nr_nodes; i++) {
		const struct config_node *node = config_node_by_name(n->config, old->nodes[i].name);

		if (node && old->nodes[i].is_balancing_exception)
			r = cli_order(n, CMD_balance_switch,
				      &(struct cmd_balance_switch){ node->id,
								    old->balancing_is_off });
	}
	memcpy(programs, old->balanced_programs, sizeof(programs));
	for (const char *program; !r && (program = strsep(&rest, "\n"));)
		if (*program)
			r = cli_order(n, CMD_balance_program,
				      &(struct cmd_balance_program){ program, true });
	r = r ?: cli_order(n, CMD_auto_balance, &(struct cmd_auto_balance){ old->auto_balance });
	return r     ?:
		       cli_order(n, CMD_rebuild_after,
				 &(struct cmd_rebuild_after){ old->rebuild_after_s });
}

/* The jobs come after their addresses. */
bool settings_restore(struct cli_node *n, const struct config *old)
{
	bool is_good = check(restore_balancing(n, old), "the settings of", "balancing");

	for (size_t i = 0; i < old->nr_ranges; i++)
		is_good &= restore_range(n, &old->ranges[i]);
	for (size_t i = 0; i < old->nr_services; i++)
		is_good &= restore_service(n, old, &old->services[i]);
	is_good &= jobs_restore(n, old);
	is_good &= restore_document(n, old, NOTIFY_SETTINGS, "the settings of");
	is_good &= restore_document(n, old, NOTIFY_TARGETS, "the targets of");
	return is_good;
}
