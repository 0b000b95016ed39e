/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/tier/tier_input.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { CREDENTIALS_MAX = 1 << 20 };

static bool copy(char *buf, size_t size, struct text t)
{
	if (text_len(t) >= size || memchr(t.p, 0, text_len(t)))
		return false;
	*(char *)mempcpy(buf, t.p, text_len(t)) = '\0';
	return true;
}

static struct text trim_slashes(const char *s)
{
	struct text t = input_trim(input_of(s));

	while (t.end > t.p && t.end[-1] == '/')
		t.end--;
	return t;
}

static bool skip(struct text *t, const char *start)
{
	const bool has_it = text_len(*t) >= strlen(start) &&
			    !strncasecmp(t->p, start, strlen(start));

	t->p += has_it ? strlen(start) : 0;
	return has_it;
}

const char *tier_input_url(struct config_tier *t, const char *url)
{
	struct text rest = trim_slashes(url);
	const char *slash;

	if (!skip(&rest, "s3://"))
		return "give the bucket as s3://BUCKET[/PREFIX], and the service with --endpoint";
	slash = memchr(rest.p, '/', text_len(rest));
	if (!copy(t->bucket, sizeof(t->bucket), (struct text){ rest.p, slash ?: rest.end }))
		return "a bucket's name has at most 63 characters";
	if (slash && !copy(t->prefix, sizeof(t->prefix), (struct text){ slash + 1, rest.end }))
		return "a prefix has at most 255 characters";
	return NULL;
}

const char *tier_input_address(struct config_tier *t, const char *endpoint, const char *region,
			       bool is_virtual_host)
{
	struct tier_access *a = &t->access;

	if (!endpoint && !region && !*a->endpoint)
		return "give the service's --endpoint, or for Amazon S3 the bucket's --region";
	if ((region || !*a->region) &&
	    !copy(a->region, sizeof(a->region), input_trim(input_of(region ?: "us-east-1"))))
		return "a region has at most 63 characters";
	if (endpoint) {
		const size_t at = (size_t)snprintf(a->endpoint, sizeof(a->endpoint), "%s",
						   strstr(endpoint, "://") ? "" : "https://");

		a->is_virtual_host = false;
		if (!copy(a->endpoint + at, sizeof(a->endpoint) - at, trim_slashes(endpoint)))
			return "an endpoint has at most 255 characters";
	} else if (!*a->endpoint) {
		snprintf(a->endpoint, sizeof(a->endpoint), "https://s3.%s.amazonaws.com%s",
			 a->region, strncmp(a->region, "cn-", 3) ? "" : ".cn");
		/* A wildcard certificate covers no name with a dot. */
		a->is_virtual_host = !strchr(t->bucket, '.');
	}
	a->is_virtual_host |= is_virtual_host;
	return NULL;
}

/* ---- credentials ---- */

static size_t prompt(char buf[CREDENTIALS_MAX])
{
	const int at = snprintf(buf, CREDENTIALS_MAX, "%.999s\n", getpass("Access key id: ") ?: "");

	snprintf(buf + at, CREDENTIALS_MAX - (size_t)at, "%.999s", getpass("Secret key: ") ?: "");
	return strlen(buf);
}

/* Returns the length, or -errno. */
static int read_credentials(const char *path, char buf[CREDENTIALS_MAX])
{
	const bool is_stdin = !strcmp(path, "-");
	FILE *in = is_stdin ? stdin : fopen(path, "re");
	size_t len;
	int error;

	if (!in)
		return -errno;
	len = isatty(fileno(in)) ? prompt(buf) : fread(buf, 1, CREDENTIALS_MAX, in);
	error = ferror(in) ? errno : len == CREDENTIALS_MAX ? EFBIG : 0;
	if (!is_stdin)
		fclose(in);
	return error ? -error : (int)len;
}

bool tier_input_credentials(struct tier_access *a, const char *path, const char *profile,
			    char ret_why[CREDENTIALS_WHY_MAX])
{
	_cleanup_free_ char *buf = malloc(CREDENTIALS_MAX);
	const int len = buf ? read_credentials(path, buf) : -ENOMEM;

	if (len >= 0)
		return credentials_parse(a, text_of(buf, (size_t)len), profile, ret_why);
	snprintf(ret_why, CREDENTIALS_WHY_MAX, "%s", strerror(-len));
	return false;
}
