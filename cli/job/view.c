/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/job/view.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "common/unix.h"
#include "migrate/client/order.h"
#include "migrate/declared/node_list.h"

static void explain(const struct run_answer *a, bool is_change)
{
	switch (a->error) {
	case -EOPNOTSUPP:
		print_error("cfs job: declared jobs need cluster level %d: root must run cfs "
			    "upgrade\n",
			    CONFIG_JOB_LEVEL);
		break;
	case -EDQUOT:
		print_error(
			"cfs job: a user can have %d copies of jobs in all: remove some first\n",
			CONFIG_USER_COPIES_MAX);
		break;
	case -EMLINK:
		print_error("cfs job: the cluster can have %d copies and %d MiB of definitions, "
			    "and ordinary users half of that: remove some jobs first\n",
			    CONFIG_JOB_COPIES_MAX, CONFIG_JOB_BYTES_MAX >> 20);
		break;
	case -E2BIG:
		print_error(
			"cfs job: the changes take more than %d MiB: apply fewer files at once\n",
			CONFIG_JOBS_COMMAND_MAX >> 20);
		break;
	case -EEXIST:
	case -ENOENT:
	case -ESTALE:
		print_error("cfs job: another command has just changed the job, so this one has "
			    "changed nothing: repeat it\n");
		break;
	case -EHOSTUNREACH:
	case -ETIMEDOUT:
	case -ECONNREFUSED:
	case -ECONNRESET:
		print_error("cfs job: the cluster does not answer%s: see cfs status\n",
			    is_change ? ", and may or may not make the change" : "");
		break;
	default:
		if (*a->reason)
			print_error("cfs job: %s\n", a->reason);
	}
}

static int receive(int sock, struct view *v)
{
	_cleanup_close_ int file = -1;
	uint8_t has_quorum = 0;
	struct stat st;
	void *bytes;
	int r;

	if (unix_recv_fds(sock, &has_quorum, 1, 0, &file, 1) != 1 || fstat(file, &st))
		return -ECONNRESET;
	bytes = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, file, 0);
	if (bytes == MAP_FAILED)
		return -errno;
	v->has_quorum = has_quorum;
	r = config_decode(bytes, (size_t)st.st_size, &v->config);
	munmap(bytes, (size_t)st.st_size);
	return r;
}

bool view_change(struct view *v, const struct wire_writer *changes)
{
	struct wire_writer request = { 0 };
	_cleanup_close_ int sock = -1;
	struct run_answer answer = { .error = -ENOMEM, .reason = "out of memory" };
	struct wire_blob bytes;
	int r;

	wire_put_u8(&request, &(uint8_t){ 0 });
	text_put(&request, (const char *)changes->buf ?: "", changes->len);
	bytes = wire_blob_of(&request);
	if (!changes->err && !request.err)
		sock = order_ask(&(struct order_conf){ "job", .type = (enum msg_type)ORDER_JOBS,
						       .bytes = &bytes, .is_quiet = true },
				 &answer);
	wire_writer_release(&request);
	if (sock < 0) {
		v->is_outdated = v->may_retry && answer.error == -ESTALE;
		if (!v->is_outdated)
			explain(&answer, changes->len);
		return false;
	}
	r = receive(sock, v);
	if (r)
		print_error("cfs job: cannot read the answer of cfs-deputy: %s\n", strerror(-r));
	return !r;
}

bool view_load(struct view *v)
{
	return view_change(v, &(struct wire_writer){ 0 });
}

bool view_parse_name(const char *word, uint32_t *ret_owner, const char **ret_name)
{
	const char *slash = strchr(word, '/');
	_cleanup_free_ char *user = slash ? strndup(word, (size_t)(slash - word)) : NULL;
	const struct passwd *account = user ? getpwnam(user) : NULL;
	uint64_t uid = account ? account->pw_uid : geteuid();

	if (user && !account && input_number(input_of(user), 0, UINT32_MAX, &uid)) {
		print_error("cfs job: %s: there is no user %s\n", word, user);
		return false;
	}
	if (geteuid() && uid != geteuid()) {
		print_error("cfs job: %s: only root can manage the jobs of another user\n", word);
		return false;
	}
	*ret_owner = (uint32_t)uid;
	*ret_name = slash ? slash + 1 : word;
	return true;
}

const struct config_job *view_find(const struct view *v, const char *word)
{
	const struct config *c = v->config;
	const struct config_job *job;
	const char *name;
	uint32_t owner;

	if (!view_parse_name(word, &owner, &name))
		return NULL;
	job = config_job_by_name(c, owner, name);
	if (job)
		return job;
	for (job = c->jobs; job < c->jobs + c->nr_jobs; job++) {
		if (!strcmp(job->name, name)) {
			print_error("cfs job: there is no job %s: did you mean %s?\n", word,
				    JOB_LABEL(job));
			return NULL;
		}
	}
	print_error("cfs job: there is no job %s: see cfs job list\n", word);
	return NULL;
}

const char *view_label(const struct config_job *job, char ret_label[JOB_LABEL_MAX])
{
	char user[JOB_USER_MAX];

	if (job->owner == geteuid())
		snprintf(ret_label, JOB_LABEL_MAX, "%s", job->name);
	else
		snprintf(ret_label, JOB_LABEL_MAX, "%s/%s", job_user_name(job->owner, user),
			 job->name);
	return ret_label;
}

bool view_unit(const struct view *v, const struct config_job *job, struct unit *u)
{
	struct unit_error error;

	if (unit_parse_job(u, job, &error)) {
		memset(u->lines, 0, sizeof(u->lines));
		node_list_renew(v->config, job, u, &(struct wire_u32s){ 0 });
		return true;
	}
	print_error("cfs job: %s: this version cannot read line %u of its definition: %s\n",
		    JOB_LABEL(job), error.line, error.text);
	return false;
}
