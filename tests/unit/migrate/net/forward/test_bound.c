/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <criterion/criterion.h>
#include <unistd.h>

#include "migrate/net/forward/bound.h"
#include "migrate/net/inet_sockets.h"
#include "tests/lib/emulated.h"

static struct seen_socket *seen;

struct found {
	unsigned nr;
	struct inet_entry last;
};

static void note(void *ctx, const struct inet_entry *entry)
{
	struct found *found = ctx;

	found->nr++;
	found->last = *entry;
}

static struct found search(void)
{
	struct found found = { 0 };

	cr_assert_eq(bound_each(&seen, getpid(), note, &found), 0);
	return found;
}

static uint16_t give_port(int fd)
{
	const struct sockaddr_in loopback = { AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
	struct inet_socket socket;

	cr_assert(!bind(fd, (const struct sockaddr *)&loopback, sizeof(loopback)));
	cr_assert(inet_socket_read(fd, &socket));
	return socket.key.local.port;
}

Test(bound, a_socket_is_found_from_its_bind_until_it_is_listed_or_closed)
{
	const int first = socket(AF_INET, SOCK_STREAM, 0), second = socket(AF_INET, SOCK_STREAM, 0);
	struct found found;
	uint16_t port;

	skip_if_emulated("pidfd_getfd");
	give_port(socket(AF_INET, SOCK_DGRAM, 0));
	cr_assert_eq(search().nr, 0);

	port = give_port(first);
	found = search();
	cr_assert(found.nr == 1 && found.last.key.local.port == port);
	cr_assert_eq(search().nr, 1);

	cr_assert(!listen(first, 1));
	bound_note_listed(&seen, &found.last);
	port = give_port(second);
	found = search();
	cr_assert(found.nr == 1 && found.last.key.local.port == port);

	close(second);
	cr_assert_eq(search().nr, 0);
}
