/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Jansson for reports. The library fails on text that is not UTF-8 as if it were out of memory, and
 * drops the whole object. With this header in place of <jansson.h>, its functions write each
 * invalid byte of a string or a key in octal instead: caf\351.
 */
#ifndef CFS_COMMON_JSON_H
#define CFS_COMMON_JSON_H

#include <jansson.h>

json_t *lenient_string(const char *text);
json_t *lenient_stringn(const char *text, size_t len);
json_t *lenient_sprintf(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
json_t *lenient_vsprintf(const char *fmt, va_list ap) __attribute__((format(printf, 1, 0)));
/* FMT cannot join strings with "+", and keys are a plain "s". */
json_t *lenient_pack(const char *fmt, ...);
json_t *lenient_object_get(const json_t *object, const char *key);
int lenient_object_set_new(json_t *object, const char *key, json_t *value);

#define json_string lenient_string
#define json_stringn lenient_stringn
#define json_sprintf lenient_sprintf
#define json_vsprintf lenient_vsprintf
#define json_pack lenient_pack
#define json_object_get(object, key) lenient_object_get(object, key)
#define json_object_set_new(object, key, value) lenient_object_set_new(object, key, value)
#define json_object_set(object, key, value) lenient_object_set_new(object, key, json_incref(value))

#endif
