/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/notify/deliver.h"

#include <curl/curl.h>
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/notify/forms.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/process/spawn.h"

enum { TIMEOUT_MS = 20000, CONNECT_MS = 8000 };

#define FAIL(error, ...) (format_line(error, DELIVER_ERROR_MAX, __VA_ARGS__), DELIVER_FAILED)

/* ---- mail ---- */

struct mailer {
	uv_timer_t timer;
	pid_t pid;
	int status, signo;
};

static void on_mailer_exit(void *ctx, int status, int signo)
{
	struct mailer *m = ctx;

	m->status = status;
	m->signo = signo;
	uv_close((uv_handle_t *)&m->timer, NULL);
}

static void on_mailer_timeout(uv_timer_t *timer)
{
	const struct mailer *m = timer->data;

	kill(-m->pid, SIGKILL);
}

static const char *find_sendmail(void)
{
	static const char *const paths[] = { "/usr/local/sbin/sendmail", "/usr/sbin/sendmail",
					     "/usr/lib/sendmail" };

	for (size_t i = 0; i < ARRAY_LEN(paths); i++)
		if (!access(paths[i], X_OK))
			return paths[i];
	return NULL;
}

/* 0 or -errno. */
static int run_mailer(const char *path, const char *from, int input, int output, struct mailer *m)
{
	uv_loop_t loop;
	int r = uv_loop_init(&loop);

	if (r < 0)
		return r;
	m->pid = spawn_program(&loop,
			       &(struct spawn_options){
				       path,
				       SPAWN_ARGS(path, "-i", "-t", *from ? "-f" : NULL, from),
				       SPAWN_FDS(input, output, output), .is_detached = true,
				       .exited = on_mailer_exit, .ctx = m });
	if (m->pid > 0) {
		uv_timer_init(&loop, &m->timer);
		m->timer.data = m;
		uv_timer_start(&m->timer, on_mailer_timeout, TIMEOUT_MS, 0);
	}
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	return m->pid < 0 ? m->pid : 0;
}

static enum deliver_result send_mail(const json_t *target, const json_t *message, char *ret_error)
{
	_cleanup_close_ int input = memfd_create("mail", MFD_CLOEXEC);
	_cleanup_close_ int output = memfd_create("errors", MFD_CLOEXEC);
	json_auto_t *mail = form_mail(target, message);
	const char *path = find_sendmail();
	char said[DELIVER_ERROR_MAX] = "";
	struct mailer m = { 0 };
	int r = input < 0 || output < 0 ? -ENOMEM : 0;

	if (!path) {
		format_line(ret_error, DELIVER_ERROR_MAX,
			    "there is no sendmail; install a mail program such as Postfix or "
			    "msmtp-mta");
		return DELIVER_NO_PROGRAM;
	}
	r = r ?: file_write_all(input, json_string_value(mail), json_string_length(mail), 0);
	r = r ?: run_mailer(path, field_text(target, "from"), input, output, &m);
	if (r < 0)
		return FAIL(ret_error, "%s cannot be started: %s", path, strerror(-r));
	if (m.signo)
		return FAIL(ret_error, "%s did not finish; check its configuration", path);
	if (!m.status)
		return DELIVERED;
	if (pread(output, said, sizeof(said) - 1, 0) > 0)
		said[strcspn(said, "\n")] = '\0';
	return FAIL(ret_error, "%s has failed with status %d%s%s", path, m.status,
		    *said ? ": " : "", said);
}

/* ---- HTTP ---- */

/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl's prototype */
static size_t discard(char *bytes, size_t size, size_t count, void *ctx)
{
	(void)bytes, (void)ctx;
	return size * count;
}

/* No redirection is followed, since it could carry the token to another host. */
static CURLcode perform(CURL *e, const json_t *request, const struct curl_slist *headers)
{
	const char *body = json_string_value(json_object_get(request, "body"));

	if (curl_easy_setopt(e, CURLOPT_URL, field_text(request, "url")) ||
	    curl_easy_setopt(e, CURLOPT_USERAGENT, "cfs/" PACKAGE_VERSION) ||
	    curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L) ||
	    curl_easy_setopt(e, CURLOPT_HTTPHEADER, headers) ||
	    curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, discard) ||
	    curl_easy_setopt(e, CURLOPT_TIMEOUT_MS, (long)TIMEOUT_MS) ||
	    curl_easy_setopt(e, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS) ||
	    (body && curl_easy_setopt(e, CURLOPT_POSTFIELDS, body)))
		return CURLE_FAILED_INIT;
	return curl_easy_perform(e);
}

static const char *remedy_for(long status)
{
	if (status == 401 || status == 403)
		return "; check the token";
	return status < 500 && status != 429 ? "; check the URL" : "";
}

/* Neither libcurl's detailed error nor the answer is shown, because both can quote the URL. */
static enum deliver_result send_request(const json_t *target, const json_t *message,
					char *ret_error)
{
	json_auto_t *request = form_request(target, message);
	struct curl_slist *headers = curl_slist_append(NULL, "Expect:");
	CURL *e = curl_easy_init();
	CURLcode code = e && headers ? CURLE_OK : CURLE_OUT_OF_MEMORY;
	const json_t *line;
	long status = 0;
	size_t i;

	json_array_foreach(json_object_get(request, "headers"), i, line)
		if (!code && !curl_slist_append(headers, json_string_value(line)))
			code = CURLE_OUT_OF_MEMORY;
	code = code ?: perform(e, request, headers);
	code = code ?: curl_easy_getinfo(e, CURLINFO_RESPONSE_CODE, &status);
	curl_easy_cleanup(e);
	curl_slist_free_all(headers);
	if (code)
		return FAIL(ret_error, "%s", curl_easy_strerror(code));
	if (status < 200 || status > 299)
		return FAIL(ret_error, "the service answers with HTTP status %ld%s", status,
			    remedy_for(status));
	return DELIVERED;
}

enum deliver_result deliver(const json_t *target, const json_t *message,
			    char ret_error[DELIVER_ERROR_MAX])
{
	return (field_is(target, "kind", "mail") ? send_mail : send_request)(target, message,
									     ret_error);
}
