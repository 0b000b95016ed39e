/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Services and their addresses in the configuration. */
#include <criterion/criterion.h>
#include <errno.h>
#include <netinet/in.h>

#include "cluster/config/config_address.h"
#include "tests/lib/configs.h"
#include "tests/lib/service_config.h"

static struct config *c;

static void set_up(void)
{
	c = cluster_of(3);
}

static void tear_down(void)
{
	config_unref(c);
}

TestSuite(config_service, .init = set_up, .fini = tear_down);

static struct service_spec stored(const char *name)
{
	const struct config_service *s = config_service_by_name(c, name);

	cr_assert_not_null(s);
	return (struct service_spec){ *s, *config_vip_by_id(c, s->vip) };
}

static int remove_service(const char *name)
{
	return apply_command(c, CMD_service_remove,
			     &(struct cmd_service_remove){ stored(name).service.id });
}

static int add_range(const char *address)
{
	struct ip ip = spec_at("", address, 0).vip.ip;

	return apply_command(c, CMD_range_set,
			     &(struct cmd_range_set){ config_ip_blob(&ip), config_ip_blob(&ip) });
}

Test(config_service, an_address_lives_as_long_as_its_services)
{
	uint32_t first;

	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	cr_assert_eq(apply_spec(c, spec_at("tls", "10.0.0.100", 443)), 0);
	cr_assert_eq(c->nr_vips, 1);
	first = c->vips[0].id;
	cr_assert_eq(remove_service("web"), 0);
	cr_assert_eq(c->nr_vips, 1);
	cr_assert_eq(remove_service("tls"), 0);
	cr_assert_eq(c->nr_vips, 0);
	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	cr_assert_neq(c->vips[0].id, first, "an old lease must not fit the new address");
}

Test(config_service, refuses_what_is_taken)
{
	struct service_spec udp = spec_at("dns", "10.0.0.100", 80);

	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	cr_assert_eq(add_range("10.0.0.200"), 0);
	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.101", 80)), -EEXIST);
	cr_assert_eq(apply_spec(c, spec_at("two", "10.0.0.100", 80)), -EADDRINUSE);
	cr_assert_eq(apply_spec(c, spec_at("two", "10.0.0.2", 80)), -EADDRNOTAVAIL);
	cr_assert_eq(apply_spec(c, spec_at("two", "10.0.0.200", 80)), -EADDRNOTAVAIL);
	cr_assert_eq(apply_spec(c, spec_at("two", "127.0.0.1", 80)), -EINVAL);
	cr_assert_eq(apply_spec(c, spec_at("t;o", "10.0.0.101", 80)), -EINVAL);
	cr_assert_eq(add_range("10.0.0.100"), -EADDRINUSE);
	cr_assert_eq(configs_join(c, "node4", "10.0.0.100", 7480), -EADDRINUSE);
	udp.service.protocol = IPPROTO_UDP;
	cr_assert_eq(apply_spec(c, udp), 0);
}

Test(config_service, a_change_needs_the_current_revision_and_may_be_repeated)
{
	struct service_spec one, other;

	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	one = other = stored("web");
	one.service.persistence_s = 60;
	other.service.by_load = true;
	cr_assert_eq(apply_spec(c, one), 0);
	cr_assert_eq(apply_spec(c, one), 0);
	cr_assert_eq(apply_spec(c, other), -EAGAIN);
	cr_assert_eq(stored("web").service.revision, 2);
	other = stored("web");
	other.service.port = 81;
	cr_assert_eq(apply_spec(c, other), -EINVAL);
	cr_assert_eq(remove_service("web"), 0);
	cr_assert_eq(apply_spec(c, one), -ENOENT);
}

Test(config_service, a_change_keeps_the_director)
{
	struct service_spec spec;
	struct cmd_vip_direct direct;

	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	spec = stored("web");
	direct = (struct cmd_vip_direct){ spec.vip.id, spec.vip.epoch, 2 };
	cr_assert_eq(apply_command(c, CMD_vip_direct, &direct), 0);
	cr_assert_eq(apply_command(c, CMD_vip_direct, &direct), -EAGAIN);
	spec.vip.engine = ENGINE_IPVS;
	cr_assert_eq(apply_spec(c, spec), 0);
	cr_assert_eq(stored("web").vip.director, 2);
	cr_assert_eq(stored("web").vip.epoch, direct.expected + 1);
}

Test(config_service, one_refused_service_changes_nothing)
{
	const struct service_spec specs[] = { spec_at("a", "10.0.0.100", 80),
					      spec_at("b", "10.0.0.1", 80) };
	_cleanup_config_ struct config *before = config_copy(c);

	cr_assert_eq(apply_specs(c, specs, 2), -EADDRNOTAVAIL);
	cr_assert(configs_are_equal(before, c));
}

Test(config_service, has_limits)
{
	char name[16], address[IP_TEXT_MAX];

	for (unsigned i = 0; i <= CONFIG_VIPS_MAX; i++) {
		snprintf(name, sizeof(name), "a%u", i);
		snprintf(address, sizeof(address), "10.0.1.%u", i);
		cr_assert_eq(apply_spec(c, spec_at(name, address, 0)),
			     i < CONFIG_VIPS_MAX ? 0 : -EMLINK);
	}
	for (uint16_t i = CONFIG_VIPS_MAX; i <= CONFIG_SERVICES_MAX; i++) {
		snprintf(name, sizeof(name), "p%u", i);
		cr_assert_eq(apply_spec(c, spec_at(name, "10.0.1.1", i)),
			     i < CONFIG_SERVICES_MAX ? 0 : -EMLINK);
	}
}

Test(config_service, needs_the_level)
{
	c->level = CONFIG_SERVICE_LEVEL - 1;
	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), -EOPNOTSUPP);
}

static void must_come_back(void)
{
	_cleanup_config_ const struct config *again = NULL;
	_cleanup_free_ void *bytes = NULL;
	size_t len;

	cr_assert_eq(config_encode(c, &bytes, &len), 0);
	cr_assert_eq(config_decode(bytes, len, &again), 0);
	cr_assert(configs_are_equal(c, again));
	cr_assert_eq(again->nr_services, c->nr_services);
	cr_assert_eq(again->last_service_id, c->last_service_id);
	cr_assert_eq(config_decode(bytes, len - 1, &again), -EBADMSG);
}

Test(config_service, survives_encoding_with_and_without_ranges)
{
	struct service_spec spec = spec_at("web", "2001:db8::1", 80);

	spec.service.weighted = (struct wire_u32s){ 1, { 2 } };
	spec.service.weights = (struct wire_u32s){ 1, { 7 } };
	snprintf(spec.service.check, sizeof(spec.service.check), "test -e /ok");
	cr_assert_eq(apply_spec(c, spec), 0);
	must_come_back();
	cr_assert_eq(remove_service("web"), 0);
	must_come_back();
	cr_assert_eq(add_range("10.0.0.200"), 0);
	cr_assert_eq(apply_spec(c, spec), 0);
	must_come_back();
}

static int set_user(uint8_t kind, uint32_t uid, bool is_first)
{
	return apply_command(c, CMD_service_set_user,
			     &(struct cmd_service_set_user){ "web", kind, uid, is_first });
}

static bool admits(uint32_t uid)
{
	return config_service_admits(c, config_service_by_name(c, "web"), uid);
}

Test(config_service, the_first_user_stays_through_changes_and_encoding)
{
	const struct config *decoded = NULL;
	void *buf;
	size_t len;

	cr_assert_eq(apply_spec(c, spec_at("web", "10.0.0.100", 80)), 0);
	cr_assert(set_user(SERVICE_USER_ONE, 1500, true) == -EOPNOTSUPP && admits(1501));
	c->level = CONFIG_SERVICE_USER_LEVEL;
	cr_assert(!set_user(SERVICE_USER_ONE, 1500, true) &&
		  !set_user(SERVICE_USER_ONE, 1501, true));
	cr_assert_eq(apply_spec(c, stored("web")), 0);
	cr_assert(admits(0) && admits(1500) && !admits(1501));
	cr_assert(!config_encode(c, &buf, &len) && !config_decode(buf, len, &decoded));
	cr_assert_eq(config_service_by_name(decoded, "web")->user.uid, 1500);
	config_unref(decoded);
	free(buf);
	cr_assert_eq(set_user(SERVICE_USER_ALL, 1, false), -EINVAL);
	cr_assert(!set_user(SERVICE_USER_ALL, 0, false) && admits(1501));
}
