/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A move away from this node: the steps that the files of move/ share. */
#ifndef CFS_MIGRATE_SOURCE_INTERNAL_H
#define CFS_MIGRATE_SOURCE_INTERNAL_H

#include "migrate/move/source_state.h"

void source_feed(struct source *s, enum source_event event);
/* As source_fail(), for the lines of a struct reasons, which are escaped already. */
void source_refuse(struct source *s, const char *reasons);
/* The tree is stopped: takes down who goes, and under which cluster pids. 0 or -errno. */
int source_final_tree(struct source *s);
/* CRIU has ended: put everything back, or tidy up, as the state says. May free S. */
void source_criu_over(struct source *s, const char *reason);

/* All files that were compared, as move_file (saved.h). */
int source_files_write(const struct source *s, struct wire_writer *w);
/* It is saved, and does not move (source_save.c): the place for it; what it has open; the rest, when it runs again. */
void source_save_begin(struct source *s);
void source_save_files(struct source *s);
void source_save_finish(struct source *s);
void source_save_release(struct source *s);
/* Tells who asked. */
void source_reply(struct source *s);

/* CRIU, if there was one, has let go of it: it ends, or becomes a stub; then SOURCE_ENDED. */
void source_end_original(struct source *s);

/* Actions: begin and dump (source_io.c), send (source_send.c); the rest is in source.c. */
void source_begin(struct source *s);
void source_dump(struct source *s);
void source_send(struct source *s);

/* Compares the tree's files with the target's (source_files.c). DONE is called once; s->error is set if they differ. */
void source_files_compare(struct source *s, void (*done)(struct source *s));
/* [worker] Once more, when it is stopped: what is wrong goes into s->reasons. Then on the loop ask for the new ones. */
void source_files_look_again(struct source *s);
void source_files_ask(struct source *s, void (*done)(struct source *s));
/* What the copy must hold; valid as long as S. */
struct wire_blob source_file_uses(const struct source *s);
/* The files of the stopped tree, as reports for its supervisor (migrate/job/file_report.h). */
struct wire_blob source_files_held(const struct source *s);
void source_files_release(struct source *s);

/* The directory of the images is there: begins to send what comes into it. 0 or -errno. */
int source_send_open(struct source *s);
/* Nothing more will be sent. */
void source_send_stop(struct source *s);

#endif
