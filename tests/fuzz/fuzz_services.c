/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What services read: a cvip.conf, the settings in a command, and the reports of other nodes. */
#include "cli/service/cvip_file.h"
#include "cluster/lease/director.h"
#include "tests/lib/configs.h"
#include "tests/lib/fuzz.h"
#include "tests/lib/service_config.h"

static void check_command(const struct wire_blob *bytes)
{
	_cleanup_config_ struct config *c = cluster_of(3), *before = config_copy(c);
	_cleanup_config_ const struct config *again = NULL;
	_cleanup_free_ void *encoded = NULL;
	size_t len;
	int r = apply_command(c, CMD_service_set, &(struct cmd_service_set){ *bytes });

	assert(!r || configs_are_equal(before, c));
	r = config_encode(c, &encoded, &len) ?: config_decode(encoded, len, &again);
	assert(!r && configs_are_equal(c, again));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static struct cvip_file file;
	const struct wire_blob bytes = { data, (uint32_t)len };
	_cleanup_config_ struct config *c = cluster_of(3);
	struct service_reports reports = { 0 };
	bool is_good = cvip_file_parse((const char *)data, len, c, &file);

	assert(is_good ? file.nr_cvips > 0 : file.error_line > 0);
	for (size_t i = 0; is_good && i < file.nr_cvips; i++)
		assert(file.cvips[i].vip.ip.family && file.cvips[i].vip.directors.n);
	check_command(&bytes);
	service_reports_unpack(&bytes, &reports);
	for (size_t i = 0; i < reports.nr; i++)
		assert(!strchr(reports.v[i].problem, '\n'));
	service_reports_release(&reports);
	director_holder_answered(&(struct director_holder){ 0 }, &bytes);
	return 0;
}
