/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/depends.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "common/escape.h"

#define DETAIL_MAX (PATH_MAX + 256)

static void append(struct depends *d, const char *kind, uint32_t node, const char *detail)
{
	char *copy = ARRAY_RESERVE(d->v, d->nr + 1) ? NULL : strdup(detail);

	if (copy)
		d->v[d->nr++] = (struct dependency){ .kind = kind, .node = node, .detail = copy };
	else
		d->err = -ENOMEM;
}

void depends_add(struct depends *d, const char *kind, uint32_t node, const char *fmt, ...)
{
	char detail[DETAIL_MAX];
	size_t nr_alike = 0, last = 0;
	va_list ap;

	if (!d)
		return;
	va_start(ap, fmt);
	vformat_line(detail, sizeof(detail), fmt, ap);
	va_end(ap);
	for (size_t i = 0; i < d->nr; i++) {
		if (d->v[i].node != node || strcmp(d->v[i].kind, kind) != 0)
			continue;
		if (!strcmp(d->v[i].detail, detail))
			return;
		nr_alike++;
		last = i;
	}
	if (nr_alike < DEPENDS_PER_KIND)
		append(d, kind, node, detail);
	else
		d->v[last].has_more = true;
}

void depends_release(struct depends *d)
{
	if (!d)
		return;
	for (size_t i = 0; i < d->nr; i++)
		free(d->v[i].detail);
	free(d->v);
	*d = (struct depends){ 0 };
}
