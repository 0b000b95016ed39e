/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/process/vm_image.h"

#include <endian.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/plan/plan.h"

#define QCOW2_MAGIC "QFI\xfb"
enum { BACKING_DEPTH_MAX = 64 };

static const struct {
	const char *name, *magic;
	unsigned offset;
} other_formats[] = {
	{ "vmdk", "KDMV", 0 },	   { "vmdk", "# Disk Descr", 0 }, { "vdi", "\x7f\x10\xda\xbe", 64 },
	{ "vhdx", "vhdxfile", 0 }, { "vhd", "conectix", 0 },
};

static bool has_magic(int fd, unsigned offset, const char *magic)
{
	return private_has(fd, offset, magic, strlen(magic));
}

/* Never by the contents: a guest could give its raw disk a header that names its user's files. */
const char *vm_image_format(const char *verb, const char *disk)
{
	_cleanup_close_ int fd = open(disk, O_RDONLY | O_CLOEXEC);

	for (size_t i = 0; i < ARRAY_LEN(other_formats); i++) {
		if (!has_magic(fd, other_formats[i].offset, other_formats[i].magic))
			continue;
		print_error("cfs %s: %s: it looks like %s, which is not supported: convert it "
			    "with qemu-img convert -O qcow2, or give --format raw if it is raw\n",
			    verb, disk, other_formats[i].name);
		return NULL;
	}
	if (!strcasecmp(strrchr(disk, '.') ?: "", ".qcow2"))
		return "qcow2";
	if (!has_magic(fd, 0, QCOW2_MAGIC))
		return "raw";
	print_error("cfs %s: %s: it looks like qcow2, but its name does not end in .qcow2: give "
		    "--format\n",
		    verb, disk);
	return NULL;
}

/* Replaces the absolute PATH with that of its backing file. False if it has none. */
static bool follow_backing(char path[PATH_MAX])
{
	_cleanup_close_ int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	struct {
		uint32_t magic, version;
		uint64_t name_offset;
		uint32_t name_len, cluster_bits;
	} header;
	char name[1024] = "";
	size_t len, dir_len;

	if (!has_magic(fd, 0, QCOW2_MAGIC) ||
	    pread(fd, &header, sizeof(header), 0) != sizeof(header))
		return false;
	len = be32toh(header.name_len);
	if (!header.name_offset || len >= sizeof(name) ||
	    pread(fd, name, len, (off_t)be64toh(header.name_offset)) <= 0)
		return false;
	dir_len = *name == '/' ? 0 : (size_t)(strrchr(path, '/') - path) + 1;
	if (dir_len + len >= PATH_MAX)
		return false;
	memcpy(path + dir_len, name, len + 1);
	return true;
}

void vm_image_check_backing(const char *verb, const char *disk)
{
	char path[PATH_MAX];
	struct plan_devs cfs;
	struct stat st;

	plan_devs_read(getpid(), "fuse.cfs", &cfs);
	snprintf(path, sizeof(path), "%s", disk);
	for (int i = 0; i < BACKING_DEPTH_MAX && follow_backing(path); i++) {
		if (!stat(path, &st) && plan_devs_has(&cfs, st.st_dev))
			continue;
		print_error("cfs %s: warning: the backing file %s is not on a CFS filesystem, so "
			    "the machine cannot move or be saved: copy it to /cluster, and run "
			    "qemu-img rebase -u\n",
			    verb, path);
		return;
	}
}
