/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Requests about a move that is under way: how far it has come, and its cancellation. */
#ifndef CFS_MIGRATE_PROGRESS_REQUESTS_H
#define CFS_MIGRATE_PROGRESS_REQUESTS_H

struct service;

/* Registers the handlers of move_progress, move_cancel and move_unfetched. */
void progress_handlers(struct service *svc);

#endif
