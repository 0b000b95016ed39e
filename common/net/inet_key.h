/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The addresses and ports that identify a TCP or UDP socket. Pure. */
#ifndef CFS_COMMON_INET_KEY_H
#define CFS_COMMON_INET_KEY_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#define INET_TEXT_MAX 128

/* An IPv4 address is mapped into IPv6, so its wildcard is ::ffff:0.0.0.0. */
struct inet_end {
	uint8_t address[16];
	uint16_t port;
};

/* Has no padding, so it can be hashed and compared as bytes. */
struct inet_key {
	struct inet_end local;
	struct inet_end peer; /* all zeros unless it is a TCP connection */
	uint8_t protocol; /* IPPROTO_TCP or IPPROTO_UDP */
	uint8_t is_dual; /* bound to ::, and takes IPv4 too */
};

union inet_sockaddr {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* ADDRESS has 4 or 16 bytes, as FAMILY says. */
struct inet_end inet_end_make(int family, const void *address, uint16_t port);
struct inet_end inet_end_of(const union inet_sockaddr *sa);
/* The address for a socket of FAMILY. Returns its length. */
socklen_t inet_end_sockaddr(const struct inet_end *end, int family, union inet_sockaddr *ret_sa);
int inet_end_family(const struct inet_end *end);
/* The 4 or 16 bytes of its family. */
const uint8_t *inet_end_bytes(const struct inet_end *end);
bool inet_end_is_wildcard(const struct inet_end *end);
bool inet_end_is_loopback(const struct inet_end *end);
bool inet_end_is_multicast(const struct inet_end *end);
/* IPv6 only: such an address means nothing without an interface. */
bool inet_end_is_link_local(const struct inet_end *end);

/* KEY without its peer. */
struct inet_key inet_key_port(const struct inet_key *key);
/* Does a socket bound as OUTER receive everything that is addressed to INNER? Ignores the peers. */
bool inet_key_covers(const struct inet_key *outer, const struct inet_key *inner);
bool inet_key_overlaps(const struct inet_key *a, const struct inet_key *b);
/* "tcp 10.0.0.1:6379", followed by " to [::1]:80" for a connection. Returns RET_TEXT. */
const char *inet_key_format(const struct inet_key *key, char ret_text[INET_TEXT_MAX]);
#define INET_KEY_TEXT(key) inet_key_format((key), (char[INET_TEXT_MAX]){ 0 })

#endif
