/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Against the real /proc. */
#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/local/cpid.h"
#include "procfs-cluster/node/local.h"
#include "tests/unit/procfs-cluster/writer.h"

enum { NODE = 3, STRANGER = 4711 };

static struct local *l;
static struct wire_writer w;
static uint32_t self;

static void setup(void)
{
	struct local_conf conf = { "/proc", "/nonexistent", NODE, CPID_BITS_ALL };

	cr_assert_eq(local_new(&conf, &l), 0);
	self = cpid_make(CPID_BITS_ALL, NODE, (uint32_t)getpid());
	wire_writer_init(&w);
}

static void teardown(void)
{
	local_free(l);
	wire_writer_release(&w);
}

TestSuite(local_path, .init = setup, .fini = teardown);

static int get(uint32_t cpid, uint32_t uid, const char *path)
{
	w.len = 0;
	return local_path(l, &(struct local_request){ cpid, uid, uid, path }, &w);
}

static bool lists(const char *entry)
{
	for (size_t at = 0; at < w.len; at += strlen((char *)w.buf + at) + 1)
		if (!strcmp((char *)w.buf + at, entry))
			return true;
	return false;
}

Test(local_path, files_and_directories_of_the_node)
{
	cr_assert_eq(get(0, STRANGER, "sys/kernel/ostype"), PATH_FILE);
	cr_assert_str_eq(writer_str(&w), "Linux\n");
	cr_assert_eq(get(0, STRANGER, ""), PATH_DIR);
	cr_assert(lists("fstat") && lists("dnet") && lists("dsys"));
	cr_assert(!lists("d1") && !lists("dself") && !lists("Fkmsg"));
}

Test(local_path, no_path_leaves_the_nodes_files)
{
	static const char *const paths[] = {
		"..",		"../etc/passwd", "/etc/passwd",	      "net/../status",
		"self/environ", "1/environ",	 "thread-self",	      "sys//kernel",
		"kcore",	"kmsg",		 "sys/vm/drop_caches"
	};

	for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++)
		cr_expect_eq(get(0, 0, paths[i]), -ENOENT, "%s", paths[i]);
}

Test(local_path, no_path_leaves_a_process)
{
	static const char *const paths[] = { "", "mem", "root/etc/passwd", "net/../environ",
					     "ns/" };

	for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++)
		cr_expect_eq(get(self, 0, paths[i]), -ENOENT, "%s", paths[i]);
	cr_assert_eq(get(self, 0, "ns/pid/x"), -ENOTDIR);
}

Test(local_path, strangers)
{
	cr_assert_eq(get(0, STRANGER, "sys/kernel/cad_pid"), -EACCES);
	cr_assert_eq(get(self, STRANGER, "ns/pid"), -EACCES);
	cr_assert_eq(get(self, STRANGER, "auxv"), -EACCES);
	cr_assert_eq(w.len, 0u);
	cr_assert_eq(get(self, STRANGER, "net/dev"), PATH_FILE);
	cr_assert_eq(get(self, 0, "ns/pid"), PATH_LINK);
}

Test(local_path, strangers_get_no_addresses_of_the_kernel)
{
	if (geteuid() || access("/proc/iomem", R_OK))
		cr_skip_test("needs root and /proc/iomem");
	cr_assert_eq(get(0, STRANGER, "iomem"), PATH_FILE);
	for (struct text t = text_of(w.buf, w.len), line, range; text_line(&t, &line);)
		cr_assert(text_word(&line, &range) && strspn(range.p, "0-") == text_len(range));
	cr_assert_eq(get(self, 0, "ns/pid"), PATH_LINK);
	cr_assert_eq(chroot("/"), 0, "the thread has its capabilities again");
}

Test(local_path, a_socket_has_its_protocol)
{
	static struct local_link link;
	int fd = socket(AF_INET, SOCK_DGRAM, 0);
	struct stand_in s;
	struct stat st;
	char path[16];

	snprintf(path, sizeof(path), "fd/%d", fd);
	cr_assert_eq(fstat(fd, &st), 0);
	cr_assert_eq(local_link(l, &(struct local_request){ self, 0, 0, path }, &link), 0);
	cr_assert_eq(stand_in_parse(link.stand_in, &s), 0);
	cr_assert(S_ISSOCK(s.mode) && s.ino == st.st_ino && !link.has_path);
	cr_assert_str_eq(s.protocol, "UDP");
	cr_assert_eq(local_link(l, &(struct local_request){ self, STRANGER, 0, path }, &link),
		     -EACCES);
	cr_assert_eq(local_link(l, &(struct local_request){ self, 0, 0, "fd/../cwd" }, &link),
		     -ENOENT);
}
