/* SPDX-License-Identifier: GPL-2.0-or-later */
/* From a command of somebody's terminal to a process of the system. */
#ifndef CFS_COMMON_DAEMON_H
#define CFS_COMMON_DAEMON_H

/* A session of its own, nothing of the caller's is held any more. Messages go, as NAME's, to LOG, or, when it is NULL, to the
   system's journal, unless standard error is a file: whoever gave us that wants them there. */
void daemon_detach(const char *name, const char *log);
/* The process may open as many descriptors as its hard limit allows. */
void daemon_raise_file_limit(void);

#endif
