/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From a command of somebody's terminal to a process of the system. */
#ifndef CFS_COMMON_DAEMON_H
#define CFS_COMMON_DAEMON_H

/*
 * Starts a session of its own and lets go of the caller's standard streams; call it before any
 * child is started. Messages go to the first of these that can be had: the file LOG (may be NULL),
 * standard error if that is a file, the system's journal as NAME's, FALLBACK_DIR/NAME.log.
 */
void daemon_detach(const char *name, const char *log, const char *fallback_dir);
/* The process may open as many descriptors as its hard limit allows. */
void daemon_raise_file_limit(void);

#endif
