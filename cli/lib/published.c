/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lib/published.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "cli/lib/json.h"
#include "cluster/identity/state_dir.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/unix.h"

struct sockaddr_un published_address(void)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	const char *dir = state_dir_choose(NULL);
	_cleanup_free_ char *canonical = realpath(dir, NULL);

	if (canonical)
		dir = canonical;
	snprintf(address.sun_path, sizeof(address.sun_path), PUBLISHED_DIR "/status-%016llx",
		 (unsigned long long)XXH64(dir, strlen(dir), 0));
	return address;
}

bool published_is_needed(void)
{
	return faccessat(AT_FDCWD, state_dir_choose(NULL), X_OK, AT_EACCESS) < 0 && errno == EACCES;
}

/* Returns the descriptor of the report, or -errno. */
static int receive(void)
{
	const struct timeval limit = { .tv_sec = PUBLISHED_WAIT_S };
	const struct sockaddr_un address = published_address();
	_cleanup_close_ int sock = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	ssize_t len;
	char byte;
	int fd;

	if (sock < 0 || setsockopt(sock, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) < 0 ||
	    setsockopt(sock, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) < 0 ||
	    connect(sock, (const struct sockaddr *)&address, sizeof(address)) < 0)
		return -errno;
	do
		len = unix_recv_fds(sock, &byte, 1, 0, &fd, 1);
	while (len == -EINTR);
	if (len < 0)
		return (int)len;
	return fd < 0 ? -ECONNRESET : fd;
}

/* Other clients share the file offset, so the file is mapped and not read. */
static json_t *load(int fd)
{
	struct stat st;
	json_t *report;
	void *text;

	if (fstat(fd, &st) < 0)
		return NULL;
	text = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (text == MAP_FAILED)
		return NULL;
	report = json_loadb(text, (size_t)st.st_size, 0, NULL);
	munmap(text, (size_t)st.st_size);
	return report;
}

static void explain(const char *verb, int err)
{
	if (err == -ENOENT || err == -ECONNREFUSED)
		print_error("cfs %s: cfsd is not running on this machine, or is an older version: "
			    "start cfsd, or run the command as root\n",
			    verb);
	else
		print_error("cfs %s: cfsd on this machine did not send the status (%s): try again, "
			    "or run the command as root\n",
			    verb, strerror(err == -EAGAIN ? ETIMEDOUT : -err));
}

json_t *published_fetch(const char *verb)
{
	_cleanup_close_ int fd = receive();
	json_t *report = fd < 0 ? NULL : load(fd);

	if (json_is_integer(json_object_get(report, PUBLISHED_VERDICT)))
		return report;
	if (*field_text(report, PUBLISHED_ERROR))
		print_error("cfs %s: %s\n", verb, field_text(report, PUBLISHED_ERROR));
	else
		explain(verb, fd < 0 ? fd : -ENODATA);
	json_decref(report);
	return NULL;
}
