/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The cluster level says which protocol and formats the programs of a cluster may use. A program
 * behaves like one of the cluster's level, even if it is newer. See docs/design/wire.md.
 */
#ifndef CFS_WIRE_LEVEL_H
#define CFS_WIRE_LEVEL_H

/* Macros, because the assembler needs the number (wire/rpc/rpc_level.c). */
#define LEVEL_FIRST 7 /* release 19acdda; also the level of a program that announces none */
#define LEVEL_NEWEST 11 /* the highest level that this version supports */

/* Each program that speaks the protocol has an ELF note with its LEVEL_NEWEST, as 32 bits. */
#define LEVEL_NOTE_NAME "CFS"
#define LEVEL_NOTE_TYPE 1

#endif
