/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>

#include "cli/tier/credentials.h"
#include "common/bytes.h"
#include "common/input.h"

#define SECRET "s3/c#r+t="
#define AWS "aws_access_key_id = AKID\naws_secret_access_key = " SECRET "\n"
#define OTHER "aws_access_key_id = a\naws_secret_access_key = b\n"
#define RCLONE \
	"[drive]\ntype = drive\nclient_secret = x\ntoken = {\"access_token\":\"y\"}\n\n" \
	"[nas]\ntype = s3\naccess_key_id = AKID\nsecret_access_key = " SECRET "\n" \
	"endpoint = http://nas:9000\nsse_kms_key_id = z\n"

static void expect_key(struct text input, const char *profile)
{
	char why[CREDENTIALS_WHY_MAX] = "";
	struct tier_access a = { 0 };

	cr_expect(credentials_parse(&a, input, profile, why), "%s: %s", input.p, why);
	cr_expect_str_eq(a.key_id, "AKID", "%s", input.p);
	cr_expect_str_eq(a.secret, SECRET, "%s", input.p);
}

static void expect_refusal(const char *input, const char *profile, const char *reason)
{
	char why[CREDENTIALS_WHY_MAX] = "";
	struct tier_access a = { 0 };

	cr_expect_not(credentials_parse(&a, input_of(input), profile, why), "%s", input);
	cr_expect(strstr(why, reason), "%s: %s", input, why);
	cr_expect(!strstr(why, SECRET) && !strstr(why, "AKID") && !*a.secret, "%s", why);
}

static const char *const files[] = {
	"AKID\n" SECRET,
	"AKID \n\n" SECRET "\n\n",
	"# the NAS\n\"AKID\"\n'" SECRET "'\n",
	"AKID:" SECRET "\n",
	"AKID," SECRET "\n",
	"[default]\naws_secret_access_key = " SECRET "\naws_access_key_id = AKID\nregion = x\n",
	"[work]\n" OTHER "aws_session_token = c\n[default] ; mine\n" AWS,
	"[default]\nregion = x\n[profile work]\n" AWS,
	"#aws_access_key_id = old\n; aws_secret_access_key = old\n" AWS,
	"aws_access_key_id = AKID ; was: a\naws_secret_access_key = " SECRET "\t# secret_key=b\n",
	"export AWS_ACCESS_KEY_ID=\"AKID\"  # the NAS\nexport AWS_SECRET_ACCESS_KEY='" SECRET "'\n",
	"#!/bin/sh\nexport AWS_ACCESS_KEY_ID=AKID AWS_SECRET_ACCESS_KEY=" SECRET "\n",
	"export AWS_ACCESS_KEY_ID=AKID; export AWS_SECRET_ACCESS_KEY=" SECRET ";\n",
	"$Env:AWS_ACCESS_KEY_ID=\"AKID\"\n$Env:AWS_SECRET_ACCESS_KEY = \"" SECRET "\"\n",
	"SET AWS_ACCESS_KEY_ID=AKID\nSET AWS_SECRET_ACCESS_KEY=" SECRET "\n",
	AWS "AWS_SESSION_TOKEN=\nAWS_SECURITY_TOKEN=\"\"\naws_session_token = # none\n",
	"SECRET_KEY=django\nACCESS_TOKEN=github\n" AWS,
	"S3_ACCESS_KEY=AKID\nS3_SECRET_KEY=" SECRET "\n",
	"AWSAccessKeyId=AKID\nAWSSecretKey=" SECRET "\n",
	"[default]\naccess_key = AKID\naccess_token = \nsecret_key = " SECRET "\n",
	"Key name: cfs\nKey ID: AKID\nSecret key: " SECRET "\n",
	"s3:\n  accessKeyId: AKID\n  secretAccessKey: \"" SECRET "\"\n",
	RCLONE,
	"Access key ID,Secret access key\nAKID," SECRET "\n",
	"\"Secret access key\";\"Access key ID\"\n\"" SECRET "\";\"AKID\"",
	"Access Key Id\tSecret Access Key\nAKID\t" SECRET "\n",
	"User name,Password,Access key ID,Secret access key,Console login link\n"
	"ann,\"a,\"\"b'\",AKID," SECRET ",https://example.org\n",
	"User name,Password,Access key ID,Secret access key\nann,,AKID, " SECRET "\n,,,\n",
	"{\n\"AccessKey\": {\"UserName\": \"ann\", \"AccessKeyId\": \"AKID\",\n"
	"\"SecretAccessKey\": \"s3\\/c#r+t=\"}}\n",
	"{\"url\":\"http://nas\",\"accessKey\":\"AKID\",\"secretKey\":\"" SECRET "\"}",
};

Test(credentials, each_file_in_each_encoding)
{
	for (size_t i = 0; i < ARRAY_LEN(files); i++) {
		char windows[1024] = "\xef\xbb\xbf", wide[2048] = "\xff\xfe";
		size_t len = 3;

		for (const char *p = files[i]; *p; p++) {
			if (*p == '\n')
				windows[len++] = '\r';
			windows[len++] = *p;
		}
		for (size_t k = 3; k < len; k++)
			wide[2 * (k - 2)] = windows[k];
		expect_key(input_of(files[i]), NULL);
		expect_key(input_of(windows), NULL);
		expect_key(text_of(wide, 2 * (len - 2)), NULL);
	}
}

Test(credentials, a_cut_file_is_read_within_its_bounds)
{
	for (size_t i = 0; i < ARRAY_LEN(files); i++) {
		for (size_t len = 1; len < strlen(files[i]); len++) {
			char *cut = memcpy(malloc(len), files[i], len);
			char why[CREDENTIALS_WHY_MAX] = "";
			struct tier_access a = { 0 };

			if (!credentials_parse(&a, text_of(cut, len), NULL, why))
				cr_assert(*why && !strstr(why, "s3/c"), "%s", why);
			free(cut);
		}
	}
}

Test(credentials, a_profile_is_chosen_by_its_name)
{
	static const char two[] = "[home]\n" OTHER "[profile work]\n" AWS;

	expect_key(input_of(two), "work");
	expect_key(input_of("[default]\n" OTHER "[work]\n" AWS), "work");
	expect_key(input_of(RCLONE "[b2]\n" OTHER), "nas:");
	expect_key(input_of("User Name,Access Key Id,Secret Access Key\nbob,a,b\nann,AKID," SECRET),
		   "ann");
	expect_key(input_of("{\"aliases\": {\"play\": {\"accessKey\": \"a\", \"secretKey\": \"b\"},"
			    "\"nas\": {\"accessKey\": \"AKID\", \"secretKey\": \"" SECRET "\"}}}"),
		   "nas");
	expect_refusal(two, NULL, "several profiles (home, work): choose one with --profile");
	expect_refusal(two, "play", "no profile play with an access key: choose from home, work");
	expect_refusal(RCLONE, "drive", "choose from nas");
	expect_refusal(AWS, "work", "leave out --profile");
	expect_refusal("[default]\n" AWS "[default]\n" OTHER, NULL, "twice");
}

Test(credentials, a_refusal_names_its_cause)
{
	expect_refusal("", NULL, "no access key");
	expect_refusal("AKID\n", NULL, "no access key");
	expect_refusal("AKID\n" SECRET "\nmore\n", NULL, "no access key");
	expect_refusal("[nas]\nenv_auth=true\n", NULL, "no access key");
	expect_refusal("Access key ID,Secret access key\n", NULL, "no access key");
	expect_refusal("\xef\xbb\xbfUser name,Password,Console sign-in URL\r\nann," SECRET
		       ",https://console.example/\r\n",
		       NULL, "login for the web console");
	expect_refusal("User name,Password,Access key ID,Secret access key,Console login link\n"
		       "ann," SECRET ",,,https://console.example/\n",
		       NULL, "login for the web console");
	expect_refusal("[default]\naws_access_key_id=AKID\n", NULL, "no secret key");
	expect_refusal("[a]\naws_secret_access_key=" SECRET, NULL, "no access key id");
	expect_refusal(AWS "aws_access_key_id=c\n", NULL, "several access keys");
	expect_refusal("Access key ID,Secret access key\na,b\nc,d\n", NULL, "several access keys");
	expect_refusal(AWS "aws_session_token=c\n", NULL, "session token");
	expect_refusal(RCLONE "session_token = c\n", NULL, "session token");
	expect_refusal("{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"SessionToken\":\"c\"}",
		       NULL, "session token");
	expect_refusal("{\"AccessKeyId\":\"AKID\",\n\"Secret", NULL, "JSON");
	expect_refusal("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=$(pass s3)\n", NULL, "shell");
	expect_refusal("# Encrypted\n\nRCLONE_ENCRYPT_V0:\nabc\n", NULL, "rclone config show");
}
