/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The daemon's end of migrate/files/home_pids.h. */
#ifndef CFS_MIGRATE_PIDS_QUESTIONS_H
#define CFS_MIGRATE_PIDS_QUESTIONS_H

#include <uv.h>

#include "migrate/files/home_pids.h"

struct pids_question;

/* pids_question_answer() must follow. */
typedef void (*pids_asked)(void *ctx, pid_t job, const struct home_pids_question *text,
			   struct pids_question *q);

/* Takes a connection from LISTENER, and calls ASKED when its question has come. */
void pids_question_accept(uv_loop_t *loop, int listener, pid_t job, pids_asked asked, void *ctx);
/* Frees Q, which is a struct pids_question. */
void pids_question_answer(void *q, int answer);

#endif
