/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The command line, as mount(8) and people write it. */
#include "fuse/options.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>
#include <sys/mount.h>

static char error[256];

static int parse(struct options *o, const char *line)
{
	static char copy[512];
	char *argv[16] = { (char[]){ "mount.fuse.cfs" } }, *save;
	int argc = 1;

	strcpy(copy, line);
	for (char *w = strtok_r(copy, " ", &save); w; w = strtok_r(NULL, " ", &save))
		argv[argc++] = w;
	error[0] = '\0';
	return options_parse(o, argc, argv, error, sizeof(error));
}

Test(options, only_nosyncfs_waives_the_device)
{
	struct options o;

	cr_assert(parse(&o, "cfs /cluster") == 0 && !o.no_syncfs);
	options_release(&o);
	cr_assert(parse(&o, "cfs /cluster -o blockdev") == 0 && !o.no_syncfs);
	options_release(&o);
	cr_assert(parse(&o, "cfs /cluster -o nosyncfs,syncfs") == 0 && !o.no_syncfs);
	options_release(&o);
	cr_assert(parse(&o, "cfs /cluster -o syncfs,nosyncfs") == 0 && o.no_syncfs);
	options_release(&o);
}

Test(options, as_mount_calls_it)
{
	struct options o;

	cr_assert_eq(parse(&o, "cfs /cluster -o rw,nosuid,nodev,state_dir=/s,soft=3,log=/l"), 0);
	cr_assert_str_eq(o.source, "cfs");
	cr_assert_str_eq(o.dir, "/cluster");
	cr_assert_eq(o.flags, MS_NOSUID | MS_NODEV);
	cr_assert_str_eq(o.state_dir, "/s");
	cr_assert_str_eq(o.log, "/l");
	cr_assert_eq(o.soft_ms, 3000);
	options_release(&o);
	cr_assert_eq(parse(&o, "-v -n cfs /cluster -o ro -o rw,_netdev,nofail,x-systemd.automount"), 0);
	cr_assert_eq(o.flags, 0);
	options_release(&o);
}

Test(options, later_wins)
{
	struct options o;

	cr_assert_eq(parse(&o, "a b -o soft,hard"), 0);
	cr_assert_eq(o.soft_ms, 0);
	options_release(&o);
	cr_assert_eq(parse(&o, "a b -o hard,soft=7"), 0);
	cr_assert_eq(o.soft_ms, 7000);
	options_release(&o);
	cr_assert_eq(parse(&o, "a b -o timeo=15,soft"), 0);
	cr_assert_eq(o.soft_ms, 1500);
	options_release(&o);
	cr_assert_eq(parse(&o, "a b -o timeo=15"), 0);
	cr_assert_eq(o.soft_ms, 0);
	options_release(&o);
	cr_assert_eq(parse(&o, "a b -o soft,timeo=0"), -EINVAL);
	options_release(&o);
	cr_assert_eq(parse(&o, "a b -o soft"), 0);
	cr_assert_gt(o.soft_ms, 0);
	options_release(&o);
	cr_assert_eq(parse(&o, "a b -o state_dir=/x,state_dir=/y"), 0);
	cr_assert_str_eq(o.state_dir, "/y");
	options_release(&o);
}

Test(options, what_is_wrong_is_named)
{
	static const struct {
		const char *line, *word;
	} bad[] = {
		{ "a b -o bogus", "bogus" },	       { "a b -o soft=", "soft=" },
		{ "a b -o soft=-1", "soft=-1" },     { "a b -o soft=1x", "soft=1x" },
		{ "a b -o soft=99999999", "soft" },  { "a b -o state_dir=rel", "rel" },
		{ "a b -o retry=2d", "retry" },    { "a", "SOURCE DIR" },
		{ "a b c", "SOURCE DIR" },	       { "a b -Z", "-Z" },
		{ "a b -Zn", "-Z" },		       { "a b --bogus", "--bogus" },
	};
	struct options o;

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		cr_assert_eq(parse(&o, bad[i].line), -EINVAL, "%s", bad[i].line);
		cr_assert_not_null(strstr(error, bad[i].word), "%s: %s", bad[i].line, error);
		options_release(&o);
	}
}

Test(options, help_and_version_as_everywhere)
{
	static const char *const help[] = { "--help", "-h", "a b --help" }, *const version[] = { "--version", "-V" };
	struct options o;

	for (size_t i = 0; i < sizeof(help) / sizeof(help[0]); i++)
		cr_assert(parse(&o, help[i]) == 0 && o.help, "%s: %s", help[i], error);
	for (size_t i = 0; i < sizeof(version) / sizeof(version[0]); i++)
		cr_assert(parse(&o, version[i]) == 0 && o.version, "%s: %s", version[i], error);
}

Test(options, sloppy_skips_the_unknown_wherever_it_stands)
{
	struct options o;

	cr_assert_eq(parse(&o, "a b -o bogus -s"), 0);
	cr_assert_eq(parse(&o, "-s a b -o bogus,ro"), 0);
	cr_assert_eq(o.flags, MS_RDONLY);
}

Test(options, those_of_every_filesystem)
{
	struct options o;

	cr_assert_eq(parse(&o, "a b -o lazytime,nosymfollow,owner,iversion,nomand,user=me,X-mount.mkdir,context=\"s0:c1,c2\",,retry=2min"), 0);
	cr_assert_eq(o.flags, MS_LAZYTIME | MS_NOSYMFOLLOW | MS_NOSUID | MS_NODEV);
	cr_assert_str_eq(o.security, ",context=\"s0:c1,c2\"");
	cr_assert(o.retry_s == 120 && !o.fixed && !o.remount);
	options_release(&o);
	cr_assert_eq(parse(&o, "a b -o ro,remount,user_id=0,group_id=0,blksize=4096,soft,fs=a"), 0);
	cr_assert(o.remount && o.flags == MS_RDONLY);
	cr_assert_str_eq(o.fixed, ",soft,fs=a");
	options_release(&o);
}

Test(options, a_source_in_the_form_of_nfs)
{
	static const char *const labels[] = { "cfs", "my:label", "/some/where", "/some:/where", "" };

	cr_assert_str_eq(options_source_path("node1:/a"), "/a");
	cr_assert_str_eq(options_source_path("[fd00::1]:/a/b"), "/a/b");
	for (size_t i = 0; i < sizeof(labels) / sizeof(labels[0]); i++)
		cr_expect_null(options_source_path(labels[i]), "%s", labels[i]);
}

Test(options, rdma_has_three_modes)
{
	struct options o;

	cr_assert(parse(&o, "cfs /cluster") == 0 && o.rdma == RDMA_AUTO);
	options_release(&o);
	cr_assert(parse(&o, "cfs /cluster -o rdma=off,rdma=require") == 0 && o.rdma == RDMA_REQUIRE);
	options_release(&o);
	cr_assert(parse(&o, "cfs /cluster -o rdma=on") == -EINVAL && strstr(error, "give rdma=auto"));
	options_release(&o);
	cr_assert(parse(&o, "cfs /cluster -o rdma") == -EINVAL && strstr(error, "give rdma=auto"));
	options_release(&o);
}
