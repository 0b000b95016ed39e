/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/container.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"

#define VOLUME_OPTIONS \
	"ro rw z Z U idmap exec noexec suid nosuid dev nodev bind rbind private rprivate slave " \
	"rslave shared rshared"

const char *container_dir(const char *top, const struct config_job *job, uint32_t index,
			  char ret_path[CONTAINER_PATH_MAX])
{
	snprintf(ret_path, CONTAINER_PATH_MAX, "%s/%u-%u-%u", top, job->id, index + 1,
		 job->def->uid);
	return ret_path;
}

const char *container_url(const struct config_job *job, uint32_t index,
			  char ret_url[2 * CONTAINER_PATH_MAX])
{
	snprintf(ret_url, 2 * (size_t)CONTAINER_PATH_MAX, "unix://%s/" CONTAINER_SOCKET,
		 CONTAINER_DIR(CONTAINER_RUN_DIRS, job, index));
	return ret_url;
}

static const char *after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

const char *container_archive(const char *image)
{
	static const char *const suffixes[] = { ".tar", ".tar.gz", ".tgz", ".tar.zst", ".tar.xz" };
	const char *path = after(image, "docker-archive:") ?: after(image, "oci-archive:");
	const size_t len = strlen(image);

	if (path || *image == '/' || *image == '.')
		return path ?: image;
	for (size_t i = 0; i < ARRAY_LEN(suffixes) && !strchr(image, ':'); i++)
		if (len > strlen(suffixes[i]) &&
		    !strcmp(image + len - strlen(suffixes[i]), suffixes[i]))
			return image;
	return NULL;
}

bool container_image_is_good(const char *image)
{
	if (container_archive(image))
		return *container_archive(image);
	for (const char *p = image; *p; p++)
		if (!isalnum((unsigned char)*p) && (p == image || !strchr("._-/:@[]", *p)))
			return false;
	return true;
}

bool container_volume_is_good(const char *volume)
{
	const char *colon = strchr(volume, ':');
	char options[256], *next = options;

	if ((*volume != '/' && *volume != '.') || !colon || colon[1] != '/')
		return false;
	colon = strchr(colon + 1, ':');
	snprintf(options, sizeof(options), "%s", colon ? colon + 1 : "rw");
	while (next)
		if (!job_names_have(VOLUME_OPTIONS, strsep(&next, ",")))
			return false;
	return true;
}

/* A port or a range of them, up to END. */
static bool is_ports(const char *p, const char *end)
{
	for (int i = 0; i < 2 && isdigit((unsigned char)*p); i++) {
		char *next;
		const unsigned long port = strtoul(p, &next, 10);

		if (!port || port > UINT16_MAX || (next != end && *next != '-'))
			return false;
		if (next == end)
			return true;
		p = next + 1;
	}
	return false;
}

bool container_port_is_good(const char *port)
{
	const char *end = port + strcspn(port, "/");
	const char *inner = memrchr(port, ':', (size_t)(end - port));
	const char *outer = inner ? memrchr(port, ':', (size_t)(inner - port)) : NULL;

	if (*end && !job_names_have("/tcp /udp /sctp", end))
		return false;
	return inner && is_ports(inner + 1, end) && is_ports(outer ? outer + 1 : port, inner);
}
