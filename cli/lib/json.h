/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Prints JSON, and reads the fields of objects. */
#ifndef CFS_CLI_JSON_H
#define CFS_CLI_JSON_H

#include <stdbool.h>
#include <stdint.h>

#include "common/encoding/json.h"

/* Prints VALUE and a newline on stdout, with the FLAGS of json_dumpf(). False if that fails. */
bool cli_print_json_as(const json_t *value, size_t flags);
/* The same in the usual layout. Takes VALUE. */
void cli_print_json(json_t *value);

/* A missing field is "" or 0. */
const char *field_text(const json_t *object, const char *name);
double field_number(const json_t *object, const char *name);
json_int_t field_integer(const json_t *object, const char *name);
uint64_t field_count(const json_t *object, const char *name);
bool field_is(const json_t *object, const char *name, const char *text);

/* The width of a column that has HEADING, and the text NAME of each of the ROWS. */
int field_width(const json_t *rows, const char *name, const char *heading);

/* Appends VALUE to the array in the field NAME, which is created if it is missing. */
void field_append(json_t *object, const char *name, json_t *value);

#endif
