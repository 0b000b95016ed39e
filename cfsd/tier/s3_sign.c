/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/tier/s3_sign.h"

#include <ctype.h>
#include <errno.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>

#include "common/bytes.h"

#define ALGORITHM "AWS4-HMAC-SHA256"

enum { HASH_LEN = 32, HEX_SIZE = 2 * HASH_LEN + 1 };

struct parts {
	char host[328], path[S3_KEY_MAX + 72];
	char day[9], stamp[17], scope[96];
	char body_hash[HEX_SIZE], signature[HEX_SIZE];
	char headers[1024], header_names[128]; /* in their canonical forms */
};

int s3_query_add(struct s3_request *rq, const char *name, const char *value)
{
	size_t at = strlen(rq->query);

	if (at + strlen(name) + 3 * strlen(value) + sizeof("&=") > sizeof(rq->query))
		return -E2BIG;
	at += (size_t)sprintf(rq->query + at, "%s%s=", at ? "&" : "", name);
	for (const unsigned char *p = (const unsigned char *)value; *p; p++) {
		const bool is_plain = isascii(*p) && (isalnum(*p) || strchr("-._~", *p));

		at += (size_t)sprintf(rq->query + at, is_plain ? "%c" : "%%%02X", *p);
	}
	return 0;
}

static void to_hex(const uint8_t hash[HASH_LEN], char ret_hex[HEX_SIZE])
{
	for (size_t i = 0; i < HASH_LEN; i++)
		snprintf(ret_hex + 2 * i, 3, "%02x", hash[i]);
}

static bool hash_to_hex(const void *bytes, size_t len, char ret_hex[HEX_SIZE])
{
	uint8_t hash[HASH_LEN];

	if (!EVP_Digest(bytes, len, hash, NULL, EVP_sha256(), NULL))
		return false;
	to_hex(hash, ret_hex);
	return true;
}

static bool compute_signature(const struct tier_access *a, const struct s3_request *rq,
			      struct parts *p)
{
	char text[S3_QUERY_MAX + 2048], hex[HEX_SIZE], key[sizeof(a->secret) + 4];
	const char *const chain[] = { p->day, a->region, "s3", "aws4_request", text };
	int key_len = snprintf(key, sizeof(key), "AWS4%s", a->secret);
	uint8_t mac[HASH_LEN];

	snprintf(text, sizeof(text), "%s\n%s\n%s\n%s\n%s\n%s", rq->method, p->path, rq->query,
		 p->headers, p->header_names, p->body_hash);
	if (!hash_to_hex(text, strlen(text), hex))
		return false;
	snprintf(text, sizeof(text), ALGORITHM "\n%s\n%s\n%s", p->stamp, p->scope, hex);
	for (size_t i = 0; i < ARRAY_LEN(chain); i++) {
		if (!HMAC(EVP_sha256(), key, key_len, (const uint8_t *)chain[i], strlen(chain[i]),
			  mac, NULL))
			return false;
		memcpy(key, mac, sizeof(mac));
		key_len = sizeof(mac);
	}
	to_hex(mac, p->signature);
	return true;
}

/* Call it in the order of the names, which are in lower case. */
static void add_signed_header(struct s3_signed *s, struct parts *p, const char *name,
			      const char *value)
{
	const size_t at = strlen(p->headers), names_at = strlen(p->header_names);

	snprintf(s->headers[s->nr_headers++], sizeof(s->headers[0]), "%s: %s", name, value);
	snprintf(p->headers + at, sizeof(p->headers) - at, "%s:%s\n", name, value);
	snprintf(p->header_names + names_at, sizeof(p->header_names) - names_at, "%s%s",
		 names_at ? ";" : "", name);
}

/* DeleteObjects requires the MD5, and so does a put into a bucket with Object Lock. */
static void describe_body(const struct s3_request *rq, struct s3_signed *s, struct parts *p)
{
	uint8_t md5[16], base64[25];

	if (EVP_Q_digest(NULL, "MD5", "-fips", rq->body.p, rq->body.len, md5, NULL)) {
		EVP_EncodeBlock(base64, md5, sizeof(md5));
		add_signed_header(s, p, "content-md5", (const char *)base64);
	}
	add_signed_header(s, p, "content-type",
			  *rq->key ? "application/octet-stream" : "application/xml");
}

int s3_sign(const struct config_tier *t, const struct s3_request *rq, time_t now,
	    struct s3_signed *ret_signed)
{
	const struct tier_access *a = &t->access;
	const bool is_tls = !strncmp(a->endpoint, "https", 5);
	const char *host = a->endpoint + strlen(is_tls ? "https://" : "http://");
	struct s3_signed *s = ret_signed;
	struct parts p = { 0 };
	struct tm tm;

	if (a->is_virtual_host) {
		snprintf(p.host, sizeof(p.host), "%s.%s", t->bucket, host);
		snprintf(p.path, sizeof(p.path), "/%s", rq->key);
	} else {
		snprintf(p.host, sizeof(p.host), "%s", host);
		snprintf(p.path, sizeof(p.path), "/%s%s%s", t->bucket, *rq->key ? "/" : "",
			 rq->key);
	}
	gmtime_r(&now, &tm);
	strftime(p.day, sizeof(p.day), "%Y%m%d", &tm);
	strftime(p.stamp, sizeof(p.stamp), "%Y%m%dT%H%M%SZ", &tm);
	snprintf(p.scope, sizeof(p.scope), "%s/%s/s3/aws4_request", p.day, a->region);
	if (!hash_to_hex(rq->body.p, rq->body.len, p.body_hash))
		return -ENOMEM;
	s->nr_headers = 1;
	if (rq->body.len)
		describe_body(rq, s, &p);
	add_signed_header(s, &p, "host", p.host);
	add_signed_header(s, &p, "x-amz-content-sha256", p.body_hash);
	add_signed_header(s, &p, "x-amz-date", p.stamp);
	if (!compute_signature(a, rq, &p))
		return -ENOMEM;

	snprintf(s->url, sizeof(s->url), "%s://%s%s%s%s", is_tls ? "https" : "http", p.host, p.path,
		 *rq->query ? "?" : "", rq->query);
	snprintf(s->headers[0], sizeof(s->headers[0]),
		 "Authorization: %s Credential=%s/%s, SignedHeaders=%s, Signature=%s", ALGORITHM,
		 a->key_id, p.scope, p.header_names, p.signature);
	return 0;
}
