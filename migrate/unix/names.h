/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A listener's name in the job. */
#ifndef CFS_MIGRATE_UNIX_NAMES_H
#define CFS_MIGRATE_UNIX_NAMES_H

#include "migrate/unix/relay.h"

/* Needs root's rights and a mount namespace of the caller's own. 0 or -errno. */
int names_prepare(void);
/* Sets c->given and c->file. 0 or -errno. */
int names_listen(struct relay_end *e, struct channel *c);
/* Binds SOCK to FILE among the proxies. Its clients see PATH as its name. 0 or -errno. */
int names_bind_proxy(struct relay_end *e, int sock, const char *path, const char *file);
/* For a real listener: a job with private directories does not see its file without this. */
void names_show_real(struct relay_end *e, struct channel *c);
/* The mount over a listener's file is lost when home replaces that file. 0 or -errno. */
int names_mount_again(struct relay_end *e, struct channel *c);
void names_withdraw(struct relay_end *e, struct channel *c);
/* The name belongs to the job from now on. */
void names_keep(struct relay_end *e, struct channel *c);

#endif
