/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Pages are read from /proc/PID/mem and not with process_vm_readv(2), which fails on PROT_NONE and
 * makes the kernel copy every page that is shared after a fork.
 */
#include "migrate/memory/batch.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/bytes.h"

static size_t list_length(size_t nr)
{
	return BATCH_HEAD + 8 * nr;
}

void page_list_fill(struct page_list *list, const struct ranges *set, uint64_t *at)
{
	for (size_t i = ranges_find(set, *at); i < set->nr && list->nr < BATCH_PAGES; i++) {
		if (*at < set->v[i].start)
			*at = set->v[i].start;
		for (; *at < set->v[i].end && list->nr < BATCH_PAGES; *at += PAGE_BYTES)
			list->address[list->nr++] = *at;
	}
}

size_t page_list_encode(const struct page_list *list, uint8_t *buf)
{
	put_le32(buf, list->pid);
	put_le32(buf + 4, list->nr);
	for (size_t i = 0; i < list->nr; i++)
		put_le64(buf + list_length(i), list->address[i]);
	return list_length(list->nr);
}

int page_list_decode(const uint8_t *buf, size_t len, struct page_list *ret)
{
	if (len < BATCH_HEAD)
		return -EBADMSG;
	ret->pid = get_le32(buf);
	ret->nr = get_le32(buf + 4);
	if (ret->nr > BATCH_PAGES || len < list_length(ret->nr))
		return -EBADMSG;
	for (size_t i = 0; i < ret->nr; i++) {
		ret->address[i] = get_le64(buf + list_length(i));
		if (ret->address[i] % PAGE_BYTES > BATCH_ZERO || ret->address[i] >= ADDRESS_END)
			return -EBADMSG;
	}
	return (int)list_length(ret->nr);
}

size_t page_list_contents(const struct page_list *list)
{
	size_t len = 0;

	for (size_t i = 0; i < list->nr; i++)
		len += list->address[i] & BATCH_ZERO ? 0 : PAGE_BYTES;
	return len;
}

static bool is_zero(const uint8_t *page)
{
	return !page[0] && !memcmp(page, page + 1, PAGE_BYTES - 1);
}

static size_t run_length(const struct page_list *list, size_t first)
{
	size_t nr = 1;

	while (first + nr < list->nr &&
	       list->address[first + nr] == list->address[first] + nr * PAGE_BYTES)
		nr++;
	return nr;
}

size_t batch_read(int mem, const struct page_list *list, uint8_t *buf, struct ranges *unread)
{
	uint8_t *contents = buf + list_length(list->nr), *end = contents;
	struct page_list got = { .pid = list->pid };

	for (size_t i = 0; i < list->nr;) {
		const uint8_t *page = end;
		ssize_t len = pread(mem, end, run_length(list, i) * PAGE_BYTES,
				    (off_t)list->address[i]);

		if (len < (ssize_t)PAGE_BYTES) {
			ranges_add(unread, list->address[i], list->address[i] + PAGE_BYTES);
			i++;
			continue;
		}
		for (size_t nr = (size_t)len / PAGE_BYTES; nr; nr--, i++, page += PAGE_BYTES) {
			bool zero = is_zero(page);

			got.address[got.nr++] = list->address[i] | (zero ? BATCH_ZERO : 0);
			if (!zero && page != end)
				memcpy(end, page, PAGE_BYTES);
			end += zero ? 0 : PAGE_BYTES;
		}
	}
	if (got.nr < list->nr)
		memmove(buf + list_length(got.nr), contents, (size_t)(end - contents));
	return page_list_encode(&got, buf) + (size_t)(end - contents);
}
