/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/job/declare.h"

#include <errno.h>
#include <netinet/in.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cli/job/image.h"
#include "cli/job/options.h"
#include "cli/process/vm_image.h"
#include "cluster/config/config_address.h"
#include "cluster/config/node_name.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "common/process/crlf.h"
#include "migrate/declared/external.h"
#include "migrate/plan/plan.h"
#include "migrate/process/inherit.h"
#include "migrate/vm/spec.h"

enum { CALLER_ROOM = 2048 }; /* for what the deputy adds to a user's definition */

struct draft {
	const struct config *c;
	struct declaration *all, *d;
	size_t nr;
	bool prunes, allows_external;
	const struct unit *unit;
	const struct config_job *old; /* NULL: it is new */
	struct wire_job_definition def; /* borrows from the following */
	struct wire_writer after, apart, addresses, text, account;
	uint8_t inherited[INHERITED_LEN];
	struct unit_error error;
};

#define FAIL(t, key, ...) unit_fail((t)->unit, key, &(t)->error, __VA_ARGS__)

static const char *name_of(const struct declaration *d)
{
	return unit_text(&d->unit, UNIT_NAME);
}

static const struct declaration *find(const struct declaration *v, size_t nr, uint32_t owner,
				      const char *name)
{
	for (size_t i = 0; i < nr; i++)
		if (v[i].owner == owner && !strcmp(name_of(&v[i]), name))
			return &v[i];
	return NULL;
}

bool declare_lacks(const struct declaration *v, size_t nr, const struct config_job *job)
{
	return job->owner == geteuid() && !find(v, nr, job->owner, job->name);
}

/* ---- the user ---- */

static bool find_group(struct draft *t, const char *name)
{
	const struct group *group = getgrnam(name);
	uint64_t gid = group ? group->gr_gid : 0;

	if (!group && input_number(input_of(name), 0, UINT32_MAX - 1, &gid))
		return FAIL(t, UNIT_GROUP, "there is no group %.80s", name);
	if (t->d->owner && gid != t->def.gid)
		return FAIL(t, UNIT_GROUP, "only root can choose the group: leave it out");
	t->def.gid = (uint32_t)gid;
	return true;
}

static bool take_account(struct draft *t, const struct passwd *user)
{
	int nr = WIRE_U32S_MAX;

	text_printf(&t->account, "HOME=%s%cUSER=%s%cLOGNAME=%s%cSHELL=%s%c", user->pw_dir, 0,
		    user->pw_name, 0, user->pw_name, 0, user->pw_shell, 0);
	t->def.account = wire_blob_of(&t->account);
	if (t->d->owner)
		return true;
	t->def.gid = user->pw_gid;
	if (getgrouplist(user->pw_name, user->pw_gid, t->def.groups.v, &nr) < 0)
		return FAIL(t, UNIT_USER, "%s is in more than %u groups", user->pw_name,
			    WIRE_U32S_MAX);
	t->def.groups.n = (uint32_t)nr;
	return true;
}

/* For an ordinary user the deputy puts in the truth. Root keeps that when it changes such a job. */
static bool set_user(struct draft *t)
{
	const char *name = unit_text(t->unit, UNIT_USER), *group = unit_text(t->unit, UNIT_GROUP);
	const struct passwd *user = name ? getpwnam(name) : NULL;
	uint64_t uid = user ? user->pw_uid : t->d->owner;

	if (name && !user && input_number(input_of(name), 0, UINT32_MAX - 1, &uid))
		return FAIL(t, UNIT_USER, "there is no user %.80s", name);
	if (t->d->owner && uid != t->d->owner)
		return FAIL(t, UNIT_USER, "only root's jobs can run as another user: leave it out");
	inherit_read(getpid(), t->inherited);
	t->def.inherited = t->old ? t->old->def->inherited :
				    (struct wire_blob){ t->inherited, INHERITED_LEN };
	t->def.limits = t->old ? t->old->def->limits : "";
	t->def.uid = (uint32_t)uid;
	t->def.gid = t->d->owner ? getegid() : (uint32_t)uid;
	if (t->old && t->d->owner != geteuid()) {
		t->def.gid = t->old->def->gid;
		t->def.groups = t->old->def->groups;
	}
	user = getpwuid((uid_t)uid);
	return (!user || take_account(t, user)) && (!group || find_group(t, group));
}

/* The file that cfs job show prints for a user's job would declare a second one, of root's. */
static bool check_owner(struct draft *t)
{
	const struct config_job *own = config_job_by_name(t->c, t->def.uid, name_of(t->d));

	if (t->old || !own || own->wish == JOB_WISH_REMOVE)
		return true;
	return FAIL(t, UNIT_USER,
		    "the job %s exists, and would run twice: declare it as that user, or choose "
		    "another name",
		    JOB_LABEL(own));
}

/* ---- the cluster ---- */

static bool set_nodes(struct draft *t)
{
	char why[NODE_NAME_WHY_MAX];

	WORDS_FOREACH(name, &t->unit->values[UNIT_NODES])
	{
		const struct config_node *n = config_node_called(t->c, name);

		if (!n)
			return FAIL(t, UNIT_NODES, "%s",
				    node_name_explain(t->c, input_of(name), why));
		if (t->def.nodes.n == WIRE_U32S_MAX)
			return FAIL(t, UNIT_NODES, "name at most %u nodes", WIRE_U32S_MAX);
		t->def.nodes.v[t->def.nodes.n++] = n->id;
	}
	return true;
}

static bool may_use(const struct config_range *range, uint32_t owner)
{
	struct wire_u32s groups = { 0 };
	const int nr = getgroups(WIRE_U32S_MAX, groups.v);

	groups.n = nr < 0 ? 0 : (uint32_t)nr;
	return range &&
	       (owner != geteuid() ||
		config_range_allows(range, &(struct wire_cred){ owner, getegid() }, &groups));
}

static bool check_addresses(struct draft *t)
{
	const struct copy_id own = { t->old ? t->old->id : 0 };
	bool has_range = false;
	struct ip ip;

	for (size_t i = 0; i < t->c->nr_ranges; i++)
		has_range |= may_use(&t->c->ranges[i], t->d->owner);
	WORDS_FOREACH(word, &t->unit->values[UNIT_ADDRESS])
	{
		const bool is_auto = ip_parse(word, &ip);
		const struct config_job *other = is_auto ? NULL : config_job_at(t->c, &ip, own);

		if (is_auto ? !has_range : !may_use(config_range_of(t->c, &ip), t->d->owner))
			return FAIL(
				t, UNIT_ADDRESS,
				"%s: you have no such range of addresses: root can add one with "
				"cfs ip add",
				word);
		if (other && other != t->old)
			return FAIL(t, UNIT_ADDRESS, "%s belongs to the job %s: choose another",
				    word, JOB_LABEL(other));
	}
	return true;
}

/* NULL: it will not exist. */
static const struct config_job *lasting_job(const struct draft *t, const char *name)
{
	const struct config_job *job = config_job_by_name(t->c, t->d->owner, name);

	return job && job->wish != JOB_WISH_REMOVE && !t->prunes ? job : NULL;
}

/* Adds to SEEN the jobs that NAME starts after, as they will be. */
static void add_predecessors(const struct draft *t, const char *name, struct unit *seen)
{
	const struct declaration *d = find(t->all, t->nr, t->d->owner, name);
	const struct config_job *job = d ? NULL : lasting_job(t, name);
	struct wire_writer joined = { 0 };
	struct text rest = input_of(d	? unit_join(&d->unit, UNIT_AFTER, &joined) :
				    job ? job->def->after :
					  ""),
		    word;
	char other[CONFIG_NAME_MAX];

	while (text_word(&rest, &word)) {
		snprintf(other, sizeof(other), "%.*s", (int)text_len(word), word.p);
		unit_set(seen, UNIT_AFTER, other, &(struct unit_error){ 0 });
	}
	wire_writer_release(&joined);
}

static bool check_order(struct draft *t)
{
	_cleanup_unit_ struct unit seen = { 0 };
	const struct wire_writer *list = &seen.values[UNIT_AFTER];
	char name[CONFIG_NAME_MAX];

	add_predecessors(t, name_of(t->d), &seen);
	for (size_t at = 0; at < list->len; at += strlen(name) + 1) {
		snprintf(name, sizeof(name), "%s", (const char *)list->buf + at);
		if (!strcmp(name, name_of(t->d)))
			return FAIL(t, UNIT_AFTER,
				    "the job would wait for itself: break the circle");
		add_predecessors(t, name, &seen);
	}
	return true;
}

static bool will_exist(const struct draft *t, const char *name)
{
	return find(t->all, t->nr, t->d->owner, name) || lasting_job(t, name);
}

/* A file of systemd's names units with their suffixes. As there, one that is absent is no error. */
static void translate_predecessors(const struct draft *t)
{
	struct wire_writer given = t->d->unit.values[UNIT_AFTER];
	char stem[CONFIG_NAME_MAX];

	t->d->unit.values[UNIT_AFTER] = (struct wire_writer){ 0 };
	WORDS_FOREACH(name, &given)
	{
		const char *suffix = strrchr(name, '.') ?: "";
		const bool is_unit = job_names_have(".service .container", suffix);

		snprintf(stem, sizeof(stem), "%.*s", (int)(strlen(name) - strlen(suffix)), name);
		if (will_exist(t, name) ||
		    (!is_unit && !job_names_have(".target .socket .slice", suffix)))
			unit_set(&t->d->unit, UNIT_AFTER, name, &(struct unit_error){ 0 });
		else if (is_unit && will_exist(t, stem))
			unit_set(&t->d->unit, UNIT_AFTER, stem, &(struct unit_error){ 0 });
		else if (is_unit)
			print_error("cfs job: warning: %s does not wait for %s, which is no job: "
				    "declare it, or remove it from After\n",
				    name_of(t->d), name);
	}
	wire_writer_release(&given);
}

static bool check_names(struct draft *t, enum unit_key key)
{
	WORDS_FOREACH(name, &t->unit->values[key])
	{
		/* A job that was removed since does not keep this one from being changed. */
		if (key == UNIT_APART && t->old && job_names_have(t->old->def->apart, name))
			continue;
		if (!will_exist(t, name))
			return FAIL(t, key,
				    "there is no job %s: declare that first, or leave it out",
				    name);
	}
	return true;
}

/* ---- files that the job needs ---- */

static bool is_on_cluster(const struct stat *st)
{
	struct plan_devs cfs;

	plan_devs_read(getpid(), "fuse.cfs", &cfs);
	return plan_devs_has(&cfs, st->st_dev);
}

static bool check_image(struct draft *t, enum unit_key key)
{
	const char *path = unit_text(t->unit, key);
	struct stat st;

	if (path && stat(path, &st))
		return FAIL(t, key, "%.200s: %s", path, strerror(errno));
	if (path && (!S_ISREG(st.st_mode) || !st.st_size))
		return FAIL(t, key, "%.200s is empty or no regular file: give %s", path,
			    key == UNIT_COMPOSE ? "a Compose file" : "an image file");
	if (path && key >= UNIT_IMAGE && key <= UNIT_COMPOSE && access(path, R_OK))
		return FAIL(t, key, "%.200s cannot be read: correct its mode", path);
	if (path && !is_on_cluster(&st))
		return FAIL(t, key, "%.200s is not on a CFS filesystem: copy it to /cluster", path);
	return true;
}

static bool check_vm(struct draft *t)
{
	const char *disk = unit_text(t->unit, UNIT_DISK), *type = unit_text(t->unit, UNIT_MACHINE);
	const char *family = vm_spec_family(&(struct vm_spec){ .arch = VM_ARCH });
	const char *format = unit_text(t->unit, UNIT_FORMAT);

	if (!disk)
		return true;
	if (!check_image(t, UNIT_DISK) || !check_image(t, UNIT_KERNEL) ||
	    !check_image(t, UNIT_INITRD))
		return false;
	if (type && !vm_machine_is_of(type, family))
		return FAIL(t, UNIT_MACHINE, "give a type with its version, such as %s10.0",
			    family);
	format = format ?: vm_image_format("job", disk);
	if (format && !strcmp(format, "qcow2"))
		vm_image_check_backing("job", disk);
	return format != NULL;
}

static bool check_volume(struct draft *t, const char *volume)
{
	const char *options = strchr(strchr(volume, ':') + 1, ':') ?: "";
	char source[PATH_MAX];
	struct stat st;

	snprintf(source, sizeof(source), "%.*s", (int)strcspn(volume, ":"), volume);
	if (t->def.nodes.n == 1)
		return true;
	if (stat(source, &st))
		return errno != ENOENT ||
		       FAIL(t, UNIT_VOLUME, "%.200s does not exist: make it first", source);
	if (!is_on_cluster(&st) && (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode)) &&
	    !strstr(options, ":ro") && !strstr(options, ",ro"))
		print_error(
			"cfs job: warning: %s: its volume %s is local to each node; to keep its "
			"data, use a directory in /cluster\n",
			name_of(t->d), source);
	return true;
}

/* A job with an address has a network of its own, with the kernel's default rules. */
static bool check_port(struct draft *t, const char *port)
{
	const char *inner = strrchr(port, ':');
	const char *colon = memrchr(port, ':', (size_t)(inner - port));

	if (!unit_text(t->unit, UNIT_ADDRESS))
		return true;
	if (colon && strncmp(port, "0.0.0.0:", 8) != 0 && strncmp(port, "[::]:", 5) != 0)
		return FAIL(t, UNIT_PUBLISH, "the port opens at the job's own address: give %.40s",
			    colon + 1);
	if (t->def.uid && strtoul(colon ? colon + 1 : port, NULL, 10) < IPPORT_RESERVED)
		return FAIL(t, UNIT_PUBLISH,
			    "only root's jobs can open a port below 1024: give a higher one");
	return true;
}

static bool check_container(struct draft *t)
{
	const struct unit *u = t->unit;
	const char *image = unit_text(u, UNIT_IMAGE) ?: "";
	const enum unit_key key = *image ? UNIT_PUBLISH : UNIT_COMPOSE;

	if ((*image == '/' && !check_image(t, UNIT_IMAGE)) || !check_image(t, UNIT_COMPOSE))
		return false;
	if (!t->def.uid && unit_text(u, key) && !unit_text(u, UNIT_ADDRESS))
		return FAIL(
			t, key,
			"root's container would leave firewall rules on the node: add --ip auto, "
			"or Address=auto in [Cluster]");
	WORDS_FOREACH(port, &u->values[UNIT_PUBLISH])
	if (!check_port(t, port))
		return false;
	WORDS_FOREACH(volume, &u->values[UNIT_VOLUME])
	if (!check_volume(t, volume))
		return false;
	return true;
}

/* A job that has such a command already keeps it. */
static bool check_external(struct draft *t)
{
	const struct external e = external_command(t->unit);
	_cleanup_unit_ struct unit old = { 0 };
	const struct wire_writer *a = &t->unit->values[UNIT_EXEC_START];
	const struct wire_writer *b = &old.values[UNIT_EXEC_START];

	if (!e.program || t->allows_external)
		return true;
	if (t->old && unit_parse_job(&old, t->old, NULL) && a->len == b->len &&
	    !memcmp(a->buf, b->buf, a->len))
		return true;
	return FAIL(
		t, UNIT_EXEC_START,
		"%s %s leaves the work to processes that CFS cannot end, so it could run twice: "
		"%s, or accept that with %s",
		e.program, e.verb, e.remedy,
		t->d->file ? "AllowExternal=yes in [Cluster]" : "--allow-external");
}

static bool check_zone(struct draft *t)
{
	if (!*t->def.calendar || schedule_now(&t->def, wall_clock_now()))
		return true;
	return FAIL(t, UNIT_CALENDAR,
		    "there is no time zone %s: give one of timedatectl list-timezones",
		    calendar_describe(t->def.calendar).zone);
}

/* Only by its path: the job does not have our $PATH. */
static bool check_script(struct draft *t)
{
	const char *command = unit_text(t->unit, UNIT_EXEC_START) ?: "";
	const char *dir = *command == '/' ? "" : unit_text(t->unit, UNIT_DIRECTORY);
	struct script_fault fault;
	char path[PATH_MAX];

	if (!dir || !strchr(command, '/'))
		return true;
	snprintf(path, sizeof(path), "%s/%s", dir, command);
	fault = crlf_check_script(path);
	if (fault.is_fatal)
		return FAIL(t, UNIT_EXEC_START, "%.200s: %s", command, fault.text);
	if (fault.text)
		print_error("cfs job: warning: %s: %s: %s\n", name_of(t->d), command, fault.text);
	return true;
}

static void warn_of_directory(const struct draft *t)
{
	const char *dir = unit_text(t->unit, UNIT_DIRECTORY);
	struct stat st;

	if (!dir || !strcmp(dir, "/") || unit_text(t->unit, UNIT_DISK) || t->def.nodes.n == 1)
		return;
	if (stat(dir, &st))
		print_error("cfs job: warning: %s: its directory %s: %s\n", name_of(t->d), dir,
			    strerror(errno));
	else if (!is_on_cluster(&st))
		print_error(
			"cfs job: warning: %s: its directory %s is local to each node; to share "
			"files, work in /cluster\n",
			name_of(t->d), dir);
}

/* ---- the change ---- */

/* Prints the mistake of a step that has failed, so that the next step can have its own. */
static bool passes(struct draft *t, bool is_good)
{
	if (!is_good && *t->error.text)
		job_print_error(t->d->file, &t->error);
	*t->error.text = 0;
	return is_good;
}

/* Completes the unit before it becomes a definition. */
static bool prepare(struct draft *t)
{
	struct unit *u = &t->d->unit;
	enum unit_key key;

	t->allows_external = unit_number(u, UNIT_EXTERNAL, 0);
	if (unit_key_beyond(u, t->c->level) == UNIT_EXTERNAL)
		unit_set(u, UNIT_EXTERNAL, "", &t->error);
	key = unit_key_beyond(u, MAX(t->c->level, CONFIG_JOB_LEVEL));
	if (key < UNIT_KEYS)
		return FAIL(t, key,
			    "this needs a higher cluster level than %u: root must run cfs upgrade",
			    t->c->level);
	return image_resolve(t->d, t->old, &t->error);
}

static bool build(struct draft *t)
{
	const struct unit *u = t->unit;
	bool is_good;

	unit_format(u, &t->text);
	t->def = (struct wire_job_definition){
		.count = (uint32_t)unit_number(u, UNIT_COUNT, 1),
		.after = unit_join(u, UNIT_AFTER, &t->after),
		.apart = unit_join(u, UNIT_APART, &t->apart),
		.every_s = (uint32_t)unit_number(u, UNIT_EVERY, 0),
		.calendar = unit_text(u, UNIT_CALENDAR) ?: "",
		.addresses = unit_join(u, UNIT_ADDRESS, &t->addresses),
		.unit = wire_blob_of(&t->text),
	};
	t->def.restart = (uint8_t)unit_number(u, UNIT_RESTART,
					      config_job_is_scheduled(&t->def) ?
						      JOB_RESTART_NEVER :
						      JOB_RESTART_ON_FAILURE);
	if (find(t->all, t->nr, t->d->owner, name_of(t->d)) != t->d)
		return FAIL(t, UNIT_NAME, "%s has the job %s too: give each job one file",
			    find(t->all, t->nr, t->d->owner, name_of(t->d))->file, name_of(t->d));
	if (t->d->owner && t->def.every_s && t->def.every_s < SCHEDULE_USER_GAP_S)
		return FAIL(t, UNIT_EVERY, "only root's jobs can run more often than every %d s",
			    SCHEDULE_USER_GAP_S);
	if (t->text.len + t->after.len + t->apart.len > CONFIG_DEFINITION_MAX - CALLER_ROOM ||
	    t->after.len > WIRE_STR_MAX || t->apart.len > WIRE_STR_MAX)
		return FAIL(t, UNIT_KEYS,
			    "the definition is longer than %d KiB: put the rest into a script in "
			    "/cluster",
			    (CONFIG_DEFINITION_MAX - CALLER_ROOM) >> 10);
	is_good = passes(t, set_user(t) && check_owner(t));
	is_good &= passes(t, set_nodes(t));
	is_good &= passes(t, check_addresses(t));
	is_good &= passes(t, check_names(t, UNIT_AFTER) && check_order(t));
	is_good &= passes(t, check_names(t, UNIT_APART));
	is_good &= passes(t, check_zone(t));
	is_good &= passes(t, check_external(t));
	return is_good;
}

static bool has_same_user(const struct draft *t)
{
	const struct wire_job_definition *old = t->old->def;

	return t->d->owner ||
	       (old->uid == t->def.uid && old->gid == t->def.gid &&
		old->groups.n == t->def.groups.n &&
		!memcmp(old->groups.v, t->def.groups.v, old->groups.n * sizeof(uint32_t)));
}

static bool is_unchanged(const struct draft *t)
{
	return t->old && t->old->wish != JOB_WISH_REMOVE && has_same_user(t) &&
	       t->old->def->unit.len == t->text.len &&
	       !memcmp(t->old->def->unit.p, t->text.buf, t->text.len) &&
	       !memcmp(t->old->def->nodes.v, t->def.nodes.v, t->def.nodes.n * sizeof(uint32_t));
}

static bool needs_new_run(const struct draft *t)
{
	_cleanup_unit_ struct unit old = { 0 };

	if (!t->old || t->old->wish == JOB_WISH_REMOVE || config_job_is_scheduled(t->old->def))
		return true;
	return !unit_parse_job(&old, t->old, NULL) || !has_same_user(t) ||
	       unit_needs_restart(&old, t->unit);
}

static void put_change(const struct draft *t, struct wire_writer *changes)
{
	const struct config_job *old = t->old;
	const bool is_new = !old || old->wish == JOB_WISH_REMOVE;
	struct wire_job_change change = { t->d->owner, name_of(t->d), old ? old->revision : 0,
					  is_new ? JOB_WISH_RUN : old->wish };
	struct wire_writer bytes = { 0 };

	if (!config_job_is_scheduled(&t->def))
		change.restarts = needs_new_run(t);
	else if (is_new || old->def->every_s != t->def.every_s || old->def->count < t->def.count ||
		 strcmp(old->def->calendar, t->def.calendar) != 0)
		change.schedule_from = schedule_now(&t->def, wall_clock_now());
	changes->err = changes->err ?: wire_put_job_definition(&bytes, &t->def);
	change.definition = wire_blob_of(&bytes);
	wire_put_job_change(changes, &change);
	wire_writer_release(&bytes);
	t->d->outcome = is_new ? "added" : "changed";
}

static bool declare(struct draft t, struct wire_writer *changes)
{
	bool is_good;

	t.unit = &t.d->unit;
	t.old = config_job_by_name(t.c, t.d->owner, name_of(t.d));
	t.d->outcome = "unchanged";
	is_good = passes(&t, prepare(&t) && build(&t) &&
				     (is_unchanged(&t) ||
				      (check_vm(&t) && check_container(&t) && check_script(&t))));
	if (is_good && !is_unchanged(&t)) {
		if (needs_new_run(&t))
			warn_of_directory(&t);
		put_change(&t, changes);
	}
	wire_writer_release(&t.after);
	wire_writer_release(&t.apart);
	wire_writer_release(&t.addresses);
	wire_writer_release(&t.text);
	wire_writer_release(&t.account);
	return is_good;
}

bool declare_jobs(const struct config *c, struct declaration *v, size_t nr, bool prunes,
		  struct wire_writer *changes)
{
	bool is_good = true;

	/* First, so that the new jobs have room. */
	for (const struct config_job *job = c->jobs; prunes && job < c->jobs + c->nr_jobs; job++)
		if (declare_lacks(v, nr, job))
			wire_put_job_change(changes, &(struct wire_job_change){
							     job->owner, job->name, job->revision,
							     JOB_WISH_REMOVE });
	for (size_t i = 0; i < nr; i++)
		if (v[i].file)
			translate_predecessors(&(struct draft){ c, v, &v[i], nr, prunes });
	for (size_t i = 0; i < nr; i++)
		is_good &= declare((struct draft){ c, v, &v[i], nr, .prunes = prunes }, changes);
	return is_good;
}
