/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The files of the state directory (state_dir.h). Blocking; at start, by commands and by the worker. */
#include "cluster/identity/state_dir.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <raft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/config/config_storage.h"
#include "cluster/local/cpid.h"
#include "cluster/raft/raft_store.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "wire/tls/tls.h"
#include "wire/tls/tls_replace.h"

/* At a higher level the format of `node` is the level. An old cfsd starts without a usable `config`, but not without `node`. */
enum { NODE_FORMAT_OF_FIRST_LEVEL = 1, FILE_MAX = 1 << 20 };
enum { LOCK_TRIES = 200, LOCK_PAUSE_US = 10000 };

const char *state_dir_choose(const char *given)
{
	const char *env = getenv(STATE_DIR_ENV);

	return given ? given : env && *env ? env : STATE_DIR_DEFAULT;
}

/* ---- node ---- */

static_assert(CONFIG_PID_BITS_MAX == CPID_BITS_ALL, "both say what a cluster has that was not told otherwise");

static uint8_t pid_bits_of(const struct node_identity *id)
{
	return id->pid_bits ? id->pid_bits : CPID_BITS_ALL;
}

static int get_text(const json_t *j, const char *key, char *ret, size_t size)
{
	const char *s = json_string_value(json_object_get(j, key));

	if (!s || strlen(s) >= size)
		return -EBADMSG;
	strcpy(ret, s);
	return 0;
}

/* 64 hex digits. None at all: zeros, of a version that did not write them. */
static int get_key(const json_t *j, uint8_t ret_key[32])
{
	const char *s = json_string_value(json_object_get(j, "key"));

	if (!s)
		return 0;
	if (strlen(s) != 64 || strspn(s, "0123456789abcdef") != 64)
		return -EBADMSG;
	for (size_t i = 0; i < 32; i++)
		sscanf(s + 2 * i, "%2hhx", &ret_key[i]);
	return 0;
}

static json_t *pack_key(const uint8_t key[32])
{
	char text[65];

	for (size_t i = 0; i < 32; i++)
		snprintf(text + 2 * i, 3, "%02x", key[i]);
	return json_string(text);
}

static int parse_voters(const json_t *list, struct node_identity *id)
{
	size_t i;
	const json_t *j;

	json_array_foreach(list, i, j) {
		json_int_t number = json_integer_value(json_object_get(j, "id"));
		json_int_t port = json_integer_value(json_object_get(j, "port"));
		struct node_voter *v = &id->voters[i];

		if (i == NODE_VOTERS_MAX || number < 1 || number > CONFIG_NODES_MAX || port < 1 || port > UINT16_MAX ||
		    get_text(j, "host", v->host, sizeof(v->host)) < 0 || get_key(j, v->key) < 0)
			return -EBADMSG;
		v->id = (uint32_t)number;
		v->port = (uint16_t)port;
		id->nr_voters = i + 1;
	}
	return 0;
}

static int parse_identity(const json_t *j, struct node_identity *ret_id)
{
	struct node_identity id = { 0 };
	json_int_t format = json_integer_value(json_object_get(j, "format"));
	json_int_t number = json_integer_value(json_object_get(j, "id"));
	json_int_t port = json_integer_value(json_object_get(j, "port"));
	const json_t *said_bits = json_object_get(j, "pid_bits"); /* earlier versions wrote none */
	json_int_t bits = said_bits ? json_integer_value(said_bits) : CPID_BITS_ALL;
	char cluster[17], *end;

	if (format > NODE_FORMAT_OF_FIRST_LEVEL && (format <= LEVEL_FIRST || format > LEVEL_NEWEST))
		return -EPROTONOSUPPORT;
	if (format < 1 || number < 1 || number > CONFIG_NODES_MAX || port < 1 || port > UINT16_MAX ||
	    get_text(j, "cluster", cluster, sizeof(cluster)) < 0 || get_text(j, "name", id.name, sizeof(id.name)) < 0 ||
	    get_text(j, "cluster_name", id.cluster_name, sizeof(id.cluster_name)) < 0 ||
	    get_text(j, "host", id.host, sizeof(id.host)) < 0 || parse_voters(json_object_get(j, "voters"), &id) < 0)
		return -EBADMSG;
	if (json_object_get(j, "other_hosts") && get_text(j, "other_hosts", id.other_hosts, sizeof(id.other_hosts)) < 0)
		return -EBADMSG;
	id.version = (uint64_t)json_integer_value(json_object_get(j, "version"));
	id.cluster_id = strtoull(cluster, &end, 16);
	if (!id.cluster_id || *end || bits < CONFIG_PID_BITS_MIN || bits > CONFIG_PID_BITS_MAX)
		return -EBADMSG;
	id.level = format > LEVEL_FIRST ? (unsigned)format : LEVEL_FIRST;
	id.pid_bits = (uint8_t)bits;
	id.id = (uint32_t)number;
	id.port = (uint16_t)port;
	*ret_id = id;
	return 0;
}

int node_identity_load(const char *state_dir, struct node_identity *ret_id)
{
	_cleanup_free_ char *buf = NULL;
	size_t len;
	json_t *j;
	int r = file_load(state_dir, "node", FILE_MAX, &buf, &len);

	if (r < 0)
		return r;
	j = json_loadb(buf, len, 0, NULL);
	r = j ? parse_identity(j, ret_id) : -EBADMSG;
	json_decref(j);
	return r;
}

static json_t *pack_voters(const struct node_identity *id)
{
	json_t *list = json_array();

	for (size_t i = 0; i < id->nr_voters; i++) {
		const struct node_voter *v = &id->voters[i];

		json_array_append_new(list, json_pack("{s:i, s:s, s:i, s:o}", "id", (int)v->id, "host", v->host, "port",
						     (int)v->port, "key", pack_key(v->key)));
	}
	return list;
}

int node_identity_store(const char *state_dir, const struct node_identity *id)
{
	_cleanup_free_ char *text = NULL;
	int format = id->level > LEVEL_FIRST ? (int)id->level : NODE_FORMAT_OF_FIRST_LEVEL;
	char cluster[17];
	json_t *j;

	snprintf(cluster, sizeof(cluster), "%016" PRIx64, id->cluster_id);
	j = json_pack("{s:i, s:s, s:s, s:i, s:s, s:s, s:i, s:i, s:I, s:o}", "format", format, "cluster", cluster, "cluster_name",
		      id->cluster_name, "id", (int)id->id, "name", id->name, "host", id->host, "port", (int)id->port,
		      "pid_bits", (int)pid_bits_of(id), "version", (json_int_t)id->version, "voters", pack_voters(id));
	if (j && *id->other_hosts && json_object_set_new(j, "other_hosts", json_string(id->other_hosts)) < 0)
		json_decref(TAKE_PTR(j));
	text = j ? json_dumps(j, JSON_INDENT(1)) : NULL;
	json_decref(j);
	return text ? file_replace(state_dir, "node", text, strlen(text), 0644) : -ENOMEM;
}

bool node_identity_set_voters(struct node_identity *id, const struct config *c)
{
	struct node_voter voters[NODE_VOTERS_MAX] = { 0 };
	size_t n = 0;
	bool changed;

	for (size_t i = 0; i < c->nr_nodes && n < NODE_VOTERS_MAX; i++) {
		if (!c->nodes[i].voter)
			continue;
		voters[n].id = c->nodes[i].id;
		voters[n].port = c->nodes[i].port;
		memcpy(voters[n].key, c->nodes[i].key, sizeof(voters[n].key));
		strcpy(voters[n++].host, c->nodes[i].host);
	}
	changed = n != id->nr_voters || (id->level ?: LEVEL_FIRST) != c->level;
	for (size_t i = 0; i < n && !changed; i++)
		changed = voters[i].id != id->voters[i].id || voters[i].port != id->voters[i].port ||
			  strcmp(voters[i].host, id->voters[i].host) ||
			  memcmp(voters[i].key, id->voters[i].key, sizeof(voters[i].key));
	memcpy(id->voters, voters, sizeof(voters));
	id->nr_voters = n;
	id->version = c->version;
	id->level = c->level;
	return changed;
}

/* ---- config ---- */

/* cfsd replaces `config` without a lock, so no other program may write that file. */
#define LEARNED "config.learned"

static int load_config(const char *state_dir, const char *name, const struct config **slot)
{
	_cleanup_free_ char *buf = NULL;
	size_t len;
	int r = file_load(state_dir, name, WIRE_BLOB_MAX, &buf, &len);

	return r < 0 ? r : config_decode(buf, len, slot);
}

static int store_config(const char *state_dir, const char *name, const struct config *c)
{
	_cleanup_free_ void *buf = NULL;
	size_t len;
	int r = config_encode(c, &buf, &len);

	return r < 0 ? r : file_replace(state_dir, name, buf, len, 0600);
}

static void prefer_learned(const char *state_dir, const struct config **slot)
{
	_cleanup_config_ const struct config *c = NULL;

	if (load_config(state_dir, LEARNED, &c) == 0 && c->cluster_id == (*slot)->cluster_id &&
	    c->version > (*slot)->version)
		config_set(slot, c);
}

int config_file_load(const char *state_dir, const struct config **slot)
{
	int r = load_config(state_dir, "config", slot);

	if (!r)
		prefer_learned(state_dir, slot);
	return r;
}

int config_file_store(const char *state_dir, const struct config *c)
{
	return store_config(state_dir, "config", c);
}

/* A descriptor that holds the lock, or -errno. A holder that is stopped must not hang the others. */
static int lock_learned(const char *state_dir)
{
	_cleanup_free_ char *path = file_join(state_dir, "config.lock");
	_cleanup_close_ int fd = path ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;

	if (fd < 0)
		return -errno;
	for (unsigned tries = 1; flock(fd, LOCK_EX | LOCK_NB) < 0; tries++) {
		if (errno != EWOULDBLOCK || tries == LOCK_TRIES)
			return -errno;
		usleep(LOCK_PAUSE_US);
	}
	return TAKE_FD(fd);
}

int config_learn(const char *state_dir, const struct config *c)
{
	_cleanup_close_ int lock = -1;
	_cleanup_config_ const struct config *known = NULL;
	struct node_identity id;
	/* First, so that no lock file appears in a directory that was emptied or unmounted. */
	int r = node_identity_load(state_dir, &id);

	if (r < 0)
		return r;
	if (id.cluster_id != c->cluster_id)
		return -ESTALE;
	lock = lock_learned(state_dir);
	if (lock < 0)
		return lock;
	config_recall(state_dir, &id, &known);
	if (!known)
		return -ENOMEM;
	return c->version > known->version ? store_config(state_dir, LEARNED, c) : 0;
}

/* True: C has another name for this node. */
static bool follow_rename(struct node_identity *id, const struct config *c)
{
	const struct config_node *self = config_node_by_id(c, id->id);

	if (!self || !*self->name || !strcmp(self->name, id->name))
		return false;
	memcpy(id->name, self->name, sizeof(id->name));
	return true;
}

int config_keep(const char *state_dir, const struct config *c)
{
	struct node_identity id;
	int r = config_file_store(state_dir, c);
	bool has_changed;

	if (!r)
		r = node_identity_load(state_dir, &id);
	if (r)
		return r;
	has_changed = node_identity_set_voters(&id, c);
	has_changed |= follow_rename(&id, c);
	return has_changed ? node_identity_store(state_dir, &id) : 0;
}

static int put_node(struct config *c, const struct node_voter *v, bool votes)
{
	struct config_node *n = config_add_node(c, v->id);

	if (!n)
		return -ENOMEM;
	n->port = v->port;
	n->voter = votes;
	strcpy(n->host, v->host);
	memcpy(n->key, v->key, sizeof(n->key));
	return 0;
}

/* Of this node's certificate; zeros when there is none that can be read. */
static void own_key(const char *state_dir, uint8_t ret_key[32])
{
	_cleanup_free_ char *tls = file_join(state_dir, "tls");

	if (!tls || tls_node_key(tls, ret_key) < 0)
		memset(ret_key, 0, 32);
}

/* A configuration that has this node and nothing else; NULL: no memory. */
static struct config *config_of_self(const char *state_dir, const struct node_identity *id)
{
	_cleanup_config_ struct config *c = config_new();
	struct node_voter self = { .id = id->id, .port = id->port };

	strcpy(self.host, id->host);
	own_key(state_dir, self.key);
	if (!c || put_node(c, &self, false) < 0)
		return NULL;
	c->cluster_id = id->cluster_id;
	c->level = id->level ?: LEVEL_FIRST;
	c->pid_bits = pid_bits_of(id);
	strcpy(c->name, id->cluster_name);
	return TAKE_PTR(c);
}

int config_recall(const char *state_dir, const struct node_identity *id, const struct config **slot)
{
	_cleanup_config_ struct config *c = NULL;
	int r = config_file_load(state_dir, slot);

	if (!r)
		return 0;
	c = config_of_self(state_dir, id);
	if (!c)
		return -ENOMEM;
	c->version = id->version ? id->version - 1 : 0;
	for (size_t i = 0; i < id->nr_voters; i++)
		if (put_node(c, &id->voters[i], true) < 0)
			return -ENOMEM;
	config_set(slot, c);
	prefer_learned(state_dir, slot);
	return r;
}

/* ---- making ---- */

int state_dir_is_free(const char *state_dir)
{
	struct node_identity id;
	_cleanup_free_ char *cluster = file_join(state_dir, "cluster");
	int r = node_identity_load(state_dir, &id);

	if (!cluster)
		return -ENOMEM;
	if (r == -EPROTONOSUPPORT)
		return r;
	/* A damaged identity is in use, too; only nothing is free. */
	if (r != -ENOENT || access(cluster, F_OK) == 0)
		return -EEXIST;
	return 0;
}

/* Entry 1: the membership; entry 2: the whole configuration. */
static int write_log(const char *dir, const struct config *c)
{
	struct raft_store *st = NULL;
	struct raft_job *job = raft_job_new();
	_cleanup_free_ void *conf = NULL;
	void *members = NULL;
	size_t conf_len, members_len;
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	r = job ? config_encode(c, &conf, &conf_len) : -ENOMEM;
	if (!r)
		r = config_cmd_encode(&w, CMD_bootstrap, &(struct cmd_bootstrap){ { conf, (uint32_t)conf_len } });
	if (!r)
		r = raft_core_bootstrap(&c->nodes[0].id, 1, &members, &members_len);
	if (!r)
		r = raft_job_entry(job, 1, &(struct raft_core_entry){ 1, RAFT_CORE_CHANGE, members, (uint32_t)members_len });
	if (!r)
		r = raft_job_entry(job, 2, &(struct raft_core_entry){ 1, RAFT_CORE_COMMAND, w.buf, (uint32_t)w.len });
	if (!r)
		r = raft_store_open(dir, &st);
	if (!r) {
		raft_job_hard_state(job, 1, 0);
		r = raft_store_write_now(st, TAKE_PTR(job));
	}
	raft_store_close(st);
	raft_job_free(job);
	raft_free(members);
	wire_writer_release(&w);
	return r;
}

static struct config *first_config(const char *state_dir, const struct node_identity *id)
{
	_cleanup_config_ struct config *c = config_of_self(state_dir, id);
	struct config_fs *fs = c ? config_add_fs(c, 1) : NULL;

	if (!fs)
		return NULL;
	c->next_node_id = 2;
	c->nodes[0].voter = true;
	strcpy(c->nodes[0].name, id->name);
	strcpy(c->nodes[0].other_hosts, id->other_hosts);
	*fs = (struct config_fs){ .id = 1, .name = "root", .parent = "/", .epoch = 1, .server = 1, .nr_members = 1, .nr_in_sync = 1 };
	fs->members[0] = fs->in_sync[0] = 1;
	fs->copies = CONFIG_COPIES;
	fs->spread = c->level >= CONFIG_SPREAD_LEVEL ? id->spread : SPREAD_OFF;
	config_storage_init(c, fs);
	return TAKE_PTR(c);
}

static int make_certificate(const char *tls, const struct node_identity *id)
{
	_cleanup_free_ char *csr = NULL, *cert = NULL;
	int r = tls_ca_create(tls, id->cluster_name);

	if (!r)
		r = tls_request_create(tls, &csr);
	if (!r)
		r = tls_ca_sign(tls, csr, id->id, id->name, &cert);
	return r < 0 ? r : file_replace(tls, "node.crt", cert, strlen(cert), 0644) ?: tls_copies_adopt(tls);
}

int state_dir_make(const char *state_dir)
{
	if (mkdir(state_dir, 0700) < 0 && errno != EEXIST)
		return -errno;
	return chmod(state_dir, 0700) < 0 ? -errno : 0;
}

int state_dir_init(const char *state_dir, struct node_identity *id)
{
	_cleanup_free_ char *tls = file_join(state_dir, "tls"), *cluster = file_join(state_dir, "cluster");
	_cleanup_config_ struct config *c = NULL;
	int r = state_dir_is_free(state_dir);

	if (!tls || !cluster)
		return -ENOMEM;
	if (r < 0)
		return r;
	while (!id->cluster_id)
		if (getrandom(&id->cluster_id, sizeof(id->cluster_id), 0) < 0)
			return -errno;
	r = state_dir_make(state_dir);
	if (r < 0)
		return r;
	r = make_certificate(tls, id);
	if (r < 0)
		return r;
	c = first_config(state_dir, id);
	if (!c)
		return -ENOMEM;
	node_identity_set_voters(id, c);
	r = write_log(cluster, c);
	if (!r)
		r = config_file_store(state_dir, c);
	/* Last: what has no identity was never finished. */
	return r < 0 ? r : node_identity_store(state_dir, id);
}
