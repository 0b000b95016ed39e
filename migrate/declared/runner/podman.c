/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/runner/podman.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/declared/command.h"
#include "migrate/declared/container.h"

enum { ID_SIZE = 80, EXIT_OF_PODMAN = 125, SOCKET_WAIT_MS = 60000, SOCKET_LOOK_MS = 20 };

static const char *variable(const char *name)
{
	return getenv(name) ?: "";
}

#define STORE variable(COMMAND_STORE_VARIABLE)
#define RUN_DIR variable("XDG_RUNTIME_DIR")

/* Podman wants a letter or a digit first, and Compose wants small letters and no dots. */
static const char *own_name(const struct unit *u)
{
	static char name[CONFIG_NAME_MAX + 4];
	const char *job = variable("CFS_JOB_NAME");

	snprintf(name, sizeof(name), "%s%s", *job == '_' ? "job" : "", job);
	for (char *p = name; *p && unit_text(u, UNIT_COMPOSE); p++)
		*p = (char)(*p == '.' ? '-' : tolower((unsigned char)*p));
	return name;
}

static bool save(const char *dir, const char *name, struct wire_writer *text)
{
	const int r = text->err ?:
				  file_replace(dir, name, text->buf ?: (void *)"", text->len, 0600);

	if (r)
		print_error("cfs: cannot write %s/%s: %s\n", dir, name, strerror(-r));
	wire_writer_release(text);
	return !r;
}

/* ---- the Podman ---- */

static void put_limit(struct wire_writer *text, const char *name, unsigned resource)
{
	struct rlimit limit = { 0 };

	getrlimit(resource, &limit);
	text_printf(text, "\"%s=%" PRId64 ":%" PRId64 "\",", name, (int64_t)limit.rlim_max,
		    (int64_t)limit.rlim_max);
}

/*
 * Without cgroups of their own, the containers stay under the job's limits. A user's Podman hides
 * /var/lib while it sets up a network, so the networks cannot be in the store.
 */
static bool configure(void)
{
	struct wire_writer engine = { 0 }, storage = { 0 };

	/* Podman 5 does not make it. */
	if (mkdir(PATH_JOIN(STORE, "tmp"), 0700) && errno != EEXIST) {
		print_error("cfs: cannot make %s/tmp: %s\n", STORE, strerror(errno));
		return false;
	}
	text_printf(&engine, "[containers]\ncgroups = \"disabled\"\npids_limit = 0\n"
			     "log_driver = \"k8s-file\"\nlog_size_max = 8388608\n"
			     "default_ulimits = [");
	put_limit(&engine, "nofile", RLIMIT_NOFILE);
	put_limit(&engine, "nproc", RLIMIT_NPROC);
	text_printf(&engine,
		    "]\n[engine]\nruntime = \"crun\"\ncgroup_manager = \"cgroupfs\"\n"
		    "events_logger = \"file\"\nevents_logfile_path = \"%s/events\"\n"
		    "lock_type = \"file\"\ntmp_dir = \"%s/libpod\"\n"
		    "image_copy_tmp_dir = \"%s/tmp\"\nexit_command_delay = 10\n"
		    "[network]\nnetwork_config_dir = \"%s/networks\"\n",
		    RUN_DIR, RUN_DIR, STORE, RUN_DIR);
	/* Podman 5 would insist on pasta for a user's network. */
	if (!access("/usr/bin/slirp4netns", X_OK) || !access("/usr/local/bin/slirp4netns", X_OK))
		text_printf(&engine, "default_rootless_network_cmd = \"slirp4netns\"\n");
	text_printf(&storage,
		    "[storage]\ndriver = \"%s\"\ngraphroot = \"%s/storage\"\n"
		    "rootless_storage_path = \"%s/storage\"\nrunroot = \"%s/containers\"\n",
		    getenv("STORAGE_DRIVER") ?: "overlay", STORE, STORE, RUN_DIR);
	setenv("CONTAINERS_CONF", PATH_JOIN(RUN_DIR, "containers.conf"), true);
	setenv("CONTAINERS_STORAGE_CONF", PATH_JOIN(RUN_DIR, "storage.conf"), true);
	setenv("XDG_DATA_HOME", STORE, true);
	setenv("DISABLE_HC_SYSTEMD", "true", true);
	unsetenv("CONTAINER_HOST");
	return save(RUN_DIR, "containers.conf", &engine) && save(RUN_DIR, "storage.conf", &storage);
}

/* Root's Podman uses these whatever it is told. The job's mounts are its own, and end with it. */
static void hide_node_state(void)
{
	static const char *const dirs[] = { "/run/netns", "/run/crun", "/run/containers",
					    "/run/libpod" };

	for (size_t i = 0; !geteuid() && i < ARRAY_LEN(dirs); i++)
		if (!mkdir(dirs[i], 0755) || errno == EEXIST)
			mount("tmpfs", dirs[i], "tmpfs", MS_NOSUID | MS_NODEV, "mode=755");
}

static void add_all(struct wire_writer *argv, const char *const *words)
{
	for (; *words; words++)
		words_add(argv, *words);
}

/* Two Podmans must not be the first at once, so this waits. */
static bool serve(struct processes *p)
{
	const uint64_t end_ms = monotonic_ms() + SOCKET_WAIT_MS;
	struct wire_writer argv = { 0 };

	add_all(&argv,
		PROCESS_WORDS("podman", "system", "service", "--time=0", variable("DOCKER_HOST")));
	p->step = processes_start(&argv, STDOUT_FILENO);
	wire_writer_release(&argv);
	while (p->step && !p->must_stop && monotonic_ms() < end_ms) {
		if (!access(PATH_JOIN(RUN_DIR, CONTAINER_SOCKET), F_OK))
			return true;
		processes_wait(p, monotonic_ms() + SOCKET_LOOK_MS);
	}
	return false;
}

/* A loss of power must not leave a store that claims to have an image. */
static bool mark_whole(const char *source, const char *id)
{
	_cleanup_close_ int dir = open(STORE, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct wire_writer text = { 0 };

	syncfs(dir);
	text_printf(&text, "%s\n%s", source, id);
	return save(STORE, CONTAINER_WHOLE, &text);
}

static void mark_doubtful(void)
{
	unlink(PATH_JOIN(STORE, CONTAINER_WHOLE));
	file_sync_dir(STORE);
}

/* ---- one container ---- */

/* Podman would end a path at a colon. */
static int load(struct processes *p, const char *archive, char ret_id[ID_SIZE])
{
	const char *link = PATH_JOIN(RUN_DIR, "archive");
	char said[1024];
	const char *name;
	int status = symlink(archive, link);

	status = status ?:
			  processes_ask(p, PROCESS_WORDS("podman", "load", "-q", "-i", link), said,
					sizeof(said));
	if (status)
		return status;
	status = processes_ask(p, PROCESS_WORDS("podman", "images", "-q", "--no-trunc"), said,
			       sizeof(said));
	name = strtok(said, "\n");
	snprintf(ret_id, ID_SIZE, "%s", name ?: "");
	/* An image is listed once for each of its names. */
	while (name && !strcmp(name, ret_id))
		name = strtok(NULL, "\n");
	if (!status && name)
		print_error("cfs: %s has several images: save only one in it\n", archive);
	return status ?: name != NULL;
}

static bool get_image(struct processes *p, const char *image, char ret_id[ID_SIZE])
{
	char source[PATH_MAX + 64], known[sizeof(source) + ID_SIZE];
	const size_t len = text_file_read(PATH_JOIN(STORE, CONTAINER_WHOLE), known, sizeof(known));
	char *id = memrchr(known, '\n', len);
	struct stat st = { 0 };

	if (*image == '/' && stat(image, &st)) {
		print_error("cfs: cannot read the image %s: %s\n", image, strerror(errno));
		return false;
	}
	snprintf(source, sizeof(source), "%s %jd %jd.%ld", image, (intmax_t)st.st_size,
		 (intmax_t)st.st_ctim.tv_sec, st.st_ctim.tv_nsec);
	if (id)
		*id++ = 0;
	if (id && !strcmp(known, source))
		return snprintf(ret_id, ID_SIZE, "%s", id) > 0;
	mark_doubtful();
	print_error("cfs: this node gets the image %s\n", image);
	if (len && processes_ask(p, PROCESS_WORDS("podman", "rmi", "-af"), NULL, 0))
		return false;
	if (*image == '/' ?
		    load(p, image, ret_id) :
		    processes_ask(p, PROCESS_WORDS("podman", "pull", "-q", image), ret_id, ID_SIZE))
		return false;
	return mark_whole(source, ret_id);
}

static void add_option(struct wire_writer *argv, const char *option, const char *value)
{
	text_printf(argv, "--%s=", option);
	words_add(argv, value);
}

/* Root's usual network would leave rules and a bridge on the node, unless the job has its own. */
static const char *network_of(const struct unit *u)
{
	if (unit_text(u, UNIT_NETWORK) || unit_text(u, UNIT_PUBLISH))
		return unit_text(u, UNIT_NETWORK);
	if (unit_text(u, UNIT_ADDRESS))
		return "host";
	return geteuid() ? NULL : "slirp4netns";
}

static void add_settings(struct wire_writer *argv, const struct unit *u)
{
	static const struct {
		enum unit_key key;
		const char *option;
	} options[] = {
		{ UNIT_ENTRYPOINT, "entrypoint" },
		{ UNIT_VOLUME, "volume" },
		{ UNIT_PUBLISH, "publish" },
		{ UNIT_INNER_DIRECTORY, "workdir" },
		{ UNIT_USER_NAMESPACE, "userns" },
		{ UNIT_HOST_NAME, "hostname" },
		{ UNIT_TIME_ZONE, "tz" },
		{ UNIT_SHM_SIZE, "shm-size" },
		{ UNIT_TMPFS, "tmpfs" },
		{ UNIT_LABEL, "label" },
		{ UNIT_ADD_CAPABILITY, "cap-add" },
		{ UNIT_DROP_CAPABILITY, "cap-drop" },
	};
	const char *user = unit_text(u, UNIT_INNER_USER), *group = unit_text(u, UNIT_INNER_GROUP);

	for (size_t i = 0; i < ARRAY_LEN(options); i++)
		WORDS_FOREACH(value, &u->values[options[i].key])
	add_option(argv, options[i].option, value);
	if (user)
		text_printf(argv, "--user=%s%s%s%c", user, group ? ":" : "", group ?: "", 0);
	if (network_of(u))
		add_option(argv, "network", network_of(u));
	if (unit_number(u, UNIT_READ_ONLY, 0))
		words_add(argv, "--read-only");
	if (unit_number(u, UNIT_NO_NEW_PRIVILEGES, 0))
		add_option(argv, "security-opt", "no-new-privileges");
}

/* A path after "-" may be missing. */
static void add_paths(struct wire_writer *argv, const char *option, const struct wire_writer *paths)
{
	char path[PATH_MAX];

	WORDS_FOREACH(value, paths)
	{
		snprintf(path, sizeof(path), "%.*s", (int)strcspn(value + 1, ":"), value + 1);
		if (*value != '-' || !access(path, F_OK))
			add_option(argv, option, value + (*value == '-'));
	}
}

/* The values may be secrets, which every user could read among the arguments. */
static bool add_variables(struct wire_writer *argv, const struct unit *u)
{
	struct wire_writer text = { 0 };

	WORDS_FOREACH(assignment, &u->values[UNIT_INNER_ENVIRONMENT])
	text_printf(&text, "%s\n", assignment);
	add_paths(argv, "env-file", &u->values[UNIT_INNER_ENVIRONMENT_FILE]);
	add_option(argv, "env-file", PATH_JOIN(RUN_DIR, "variables"));
	add_option(argv, "env", "CFS_JOB_*");
	return save(RUN_DIR, "variables", &text);
}

static bool prepare_container(struct processes *p, const struct unit *u,
			      const struct wire_writer *arguments, struct wire_writer *argv)
{
	char id[ID_SIZE];

	if (!get_image(p, unit_text(u, UNIT_IMAGE), id) || !processes_listen(p))
		return false;
	add_all(argv, PROCESS_WORDS("podman", "run", "--rm", "--replace", "--name", own_name(u),
				    "--cgroups=disabled", "--sdnotify=conmon", "--no-healthcheck"));
	add_settings(argv, u);
	add_paths(argv, "device", &u->values[UNIT_DEVICE]);
	if (!add_variables(argv, u))
		return false;
	WORDS_FOREACH(word, &u->values[UNIT_PODMAN_ARGUMENTS])
	words_add(argv, word);
	words_add(argv, id);
	WORDS_FOREACH(word, arguments)
	words_add(argv, word);
	return true;
}

/* ---- a stack ---- */

#define COMPOSE(u, ...) \
	PROCESS_WORDS("docker-compose", "--ansi=never", "-f", unit_text(u, UNIT_COMPOSE), "-p", \
		      own_name(u), __VA_ARGS__)

/* Podman's health checks need systemd's timers, so Compose would wait for ever. */
static bool awaits_health(struct processes *p, const struct unit *u)
{
	static char config[1 << 20];

	if (processes_ask(p, COMPOSE(u, "config"), config, sizeof(config)) ||
	    !strstr(config, " condition: service_healthy\n"))
		return false;
	print_error(
		"cfs: condition: service_healthy does not work in a job: write service_started, "
		"and give the waiting service restart: on-failure\n");
	return true;
}

static bool prepare_stack(struct processes *p, const struct unit *u, struct wire_writer *argv)
{
	char volumes[256];

	/* A node that has run an earlier stack must not give this one its containers or volumes. */
	if (processes_ask(p, PROCESS_WORDS("podman", "rm", "-af", "--time=0"), NULL, 0) ||
	    processes_ask(p, PROCESS_WORDS("podman", "volume", "rm", "-af"), NULL, 0) ||
	    processes_ask(p, COMPOSE(u, "config", "--volumes"), volumes, sizeof(volumes)))
		return false;
	if (*volumes) {
		print_error("cfs: the named volume %.*s would stay on one node: mount a directory "
			    "of /cluster in its place\n",
			    (int)strcspn(volumes, "\n"), volumes);
		return false;
	}
	if (awaits_health(p, u))
		return false;
	mark_doubtful();
	if (processes_ask(p, COMPOSE(u, "up", "--detach", "--quiet-pull"), NULL, 0))
		return false;
	add_all(argv, COMPOSE(u, "logs", "--follow", "--no-color"));
	return mark_whole("compose", "");
}

/* ---- both ---- */

bool podman_prepare(struct processes *p, const struct unit *u, const struct wire_writer *arguments,
		    struct wire_writer *argv)
{
	hide_node_state();
	if (!configure())
		return false;
	if (!serve(p)) {
		if (!p->must_stop)
			mark_doubtful();
		return false;
	}
	return unit_text(u, UNIT_IMAGE) ? prepare_container(p, u, arguments, argv) :
					  prepare_stack(p, u, argv);
}

/* cfs job has looked at the volumes of a single container. The number is FUSE's type. */
static void inspect_stack(struct processes *p)
{
	static const char script[] =
		"podman ps -q | xargs -r podman inspect 2>/dev/null --format "
		"'{{range .Mounts}}{{if and .RW (eq .Type \"bind\")}}{{println "
		".Source}}{{end}}{{end}}' | "
		"while read -r path; do [ ! -d \"$path\" ] || "
		"[ \"$(stat -fc %t \"$path\")\" = 65735546 ] || printf '%s ' \"$path\"; done";
	char paths[1024];

	if (!processes_ask(p, PROCESS_WORDS("/bin/sh", "-c", script), paths, sizeof(paths)) &&
	    *paths)
		print_error(
			"cfs: warning: the volume %s is local to each node: to keep its data, use "
			"a directory in /cluster\n",
			paths);
}

void podman_inspect(struct processes *p, const struct unit *u)
{
	static const char script[] = "podman ps -q | xargs -r podman inspect 2>/dev/null --format "
				     "'{{range .Mounts}}{{if eq .Type \"volume\"}}{{.Destination}} "
				     "{{end}}{{end}}' | xargs";
	char paths[1024];

	if (unit_text(u, UNIT_COMPOSE))
		inspect_stack(p);
	if (!processes_ask(p, PROCESS_WORDS("/bin/sh", "-c", script), paths, sizeof(paths)) &&
	    *paths)
		print_error(
			"cfs: warning: the image keeps data in %s, which ends with each run: %s "
			"a directory of /cluster there\n",
			paths, unit_text(u, UNIT_IMAGE) ? "use --volume to mount" : "mount");
}

void podman_stop(struct processes *p, const struct unit *u)
{
	char seconds[24];

	snprintf(seconds, sizeof(seconds), "%" PRIu64,
		 unit_number(u, UNIT_STOP_TIMEOUT, UNIT_STOP_TIMEOUT_S));
	if (unit_text(u, UNIT_IMAGE))
		processes_ask(p,
			      PROCESS_WORDS("podman", "stop", "--ignore", "--time", seconds,
					    own_name(u)),
			      NULL, 0);
	else
		processes_ask(p, COMPOSE(u, "stop", "--timeout", seconds), NULL, 0);
}

/* The highest status of its containers. */
static int judge_stack(struct processes *p)
{
	static const char script[] =
		"podman ps -a --format '{{if .Exited}}{{.ExitCode}}{{else}}1{{end}}'"
		" | sort -n | tail -n 1";
	char status[16];

	print_error("cfs: all containers of the stack have ended\n");
	if (processes_ask(p, PROCESS_WORDS("/bin/sh", "-c", script), status, sizeof(status)) ||
	    !*status)
		return W_EXITCODE(1, 0);
	return W_EXITCODE((int)(strtoul(status, NULL, 10) & 0xff), 0);
}

int podman_judge_end(struct processes *p, const struct unit *u, int status)
{
	if (unit_text(u, UNIT_COMPOSE))
		return judge_stack(p);
	if (status == W_EXITCODE(EXIT_OF_PODMAN, 0))
		mark_doubtful();
	return status;
}
