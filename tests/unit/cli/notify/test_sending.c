/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The outbox, the forms of messages, and the documents in the configuration. */
#include <criterion/criterion.h>
#include <errno.h>

#include "cli/notify/forms.h"
#include "cli/notify/message.h"
#include "cli/notify/outbox.h"
#include "cli/notify/target.h"
#include "cli/status/notifications.h"
#include "common/bytes.h"
#include "tests/lib/configs.h"

static int store(struct config *c, enum notify_document which, uint64_t former, uint64_t revision,
		 const char *text)
{
	return configs_apply(c, CMD_notify_set,
			     &(struct cmd_notify_set){ (uint8_t)which,
						       former,
						       revision,
						       { text, (uint32_t)strlen(text) } });
}

static struct config *make_cluster(const char *targets)
{
	struct config *c = config_new();

	c->level = CONFIG_NOTIFY_LEVEL;
	for (uint32_t id = 1; id <= 40; id++)
		config_add_node(c, id)->state = id <= 3 ? NODE_UP : NODE_DOWN;
	cr_assert_eq(store(c, NOTIFY_TARGETS, 0, 1, targets), 0);
	return c;
}

Test(documents, change_only_from_the_known_revision_and_survive_encoding)
{
	_cleanup_config_ struct config *c = config_new(), *copy = NULL;
	_cleanup_config_ const struct config *decoded = NULL;
	_cleanup_free_ void *bytes = NULL;
	size_t len;

	c->level = CONFIG_NOTIFY_LEVEL - 1;
	c->pid_bits = CONFIG_PID_BITS_MAX;
	cr_expect_eq(store(c, NOTIFY_LEDGER, 0, 5, "a"), -EOPNOTSUPP);
	c->level = CONFIG_NOTIFY_LEVEL;
	cr_expect_eq(store(c, NOTIFY_LEDGER, 0, 5, "a"), 0);
	cr_expect_eq(store(c, NOTIFY_LEDGER, 0, 5, "a"), 0);
	cr_expect_eq(store(c, NOTIFY_LEDGER, 0, 7, "b"), -EAGAIN);
	copy = config_copy(c);
	cr_expect_eq(store(c, NOTIFY_LEDGER, 5, 7, ""), 0);
	cr_expect_null(c->notify[NOTIFY_LEDGER].text);
	cr_assert_eq(config_encode(copy, &bytes, &len), 0);
	cr_assert_eq(config_decode(bytes, len, &decoded), 0);
	cr_expect_str_eq(decoded->notify[NOTIFY_LEDGER].text, "a");
	cr_expect(configs_are_equal(copy, decoded));
}

Test(documents, only_voters_and_the_first_nodes_send)
{
	_cleanup_config_ struct config *c = make_cluster("{}");

	c->nodes[39].voter = true;
	cr_expect(config_node_notifies(c, 32) && config_node_notifies(c, 40));
	cr_expect_not(config_node_notifies(c, 33));
}

Test(documents, listings_show_only_the_host_of_a_url)
{
	_cleanup_config_ struct config *c = make_cluster(
		"{\"a\":{\"kind\":\"ntfy\",\"address\":\"https://me:pw@host:8/topic@x\"},"
		"\"b\":{\"kind\":\"gotify\",\"address\":\"http://host?token=x\"}}");
	json_auto_t *rows = notifications_describe(c);

	cr_expect_str_eq(field_text(json_array_get(rows, 0), "address"), "https://host:8/...");
	cr_expect_str_eq(field_text(json_array_get(rows, 1), "address"), "http://host/...");
}

#define TARGETS \
	"{\"a\":{\"kind\":\"mail\"},\"b\":{\"kind\":\"slack\"},\"h\":{\"kind\":\"heartbeat\"}}"

Test(outbox, the_turn_goes_round_and_returns_to_the_leader_from_a_dead_node)
{
	_cleanup_config_ struct config *c = make_cluster(TARGETS);
	json_auto_t *targets = notify_document(c, NOTIFY_TARGETS), *ledger = json_object();
	struct sender one = { c, 1, true, 1000, 10 }, two = { c, 2, false, 1000, 10 };

	outbox_add(ledger, targets, NULL, json_pack("{ss}", "id", "m"));
	cr_expect_null(outbox_next(ledger, "h"));
	cr_expect(outbox_is_due(ledger, "a", &one) && !outbox_is_due(ledger, "a", &two));
	outbox_failed(ledger, "a", &one, "no");
	cr_expect(!outbox_is_due(ledger, "a", &one) && outbox_is_due(ledger, "a", &two));
	c->nodes[1].state = NODE_DOWN;
	cr_expect(outbox_is_due(ledger, "a", &one));
	c->nodes[2].state = NODE_DOWN;
	for (int i = 0; i < 100; i++)
		outbox_failed(ledger, "a", &one, "no");
	cr_expect(!outbox_is_due(ledger, "a", &one) && outbox_is_due(ledger, "b", &one));
	one.now_s += OUTBOX_RETRY_MAX_S;
	cr_expect(outbox_is_due(ledger, "a", &one));
	outbox_succeeded(ledger, "a", "m");
	cr_expect(!outbox_turn(ledger, "a") && outbox_has(ledger, "b", "m"));
	outbox_succeeded(ledger, "b", "m");
	cr_expect_eq(json_array_size(json_object_get(ledger, "outbox")), 0);
}

Test(outbox, a_long_outage_drops_the_oldest_messages_and_says_so)
{
	json_auto_t *targets = json_loads(TARGETS, 0, NULL), *ledger = json_object(), *sent = NULL;

	for (int i = 0; i < OUTBOX_MAX + 5; i++)
		outbox_add(ledger, targets, NULL, message_of_test("c", 1));
	cr_expect_eq(json_array_size(json_object_get(ledger, "outbox")), OUTBOX_MAX);
	sent = message_to_send(outbox_next(ledger, "a"), "n");
	cr_expect(strstr(field_text(sent, "text"), "were dropped: 5."));
}

static json_t *message_about(const char *text, size_t nr)
{
	json_auto_t *groups = json_array();

	while (nr--)
		json_array_append_new(groups,
				      json_pack("{ss ss ss ss}", "id", "i", "severity", "down",
						"text", text, "remedy", "Mend it."));
	return message_of_problems("c", groups, 1800000000);
}

Test(forms, text_cannot_add_a_header_or_a_mention)
{
	json_auto_t *message = message_about("d\xc3\xbc\r\nBcc: x <!channel> ```\xff", 1);
	json_auto_t *targets = json_loads(TARGETS, 0, NULL);
	json_auto_t *mail = form_mail(json_object_get(targets, "a"), message);
	json_auto_t *request = form_request(json_object_get(targets, "b"), message);
	const char *text = json_string_value(mail), *body = strstr(text, "\n\n");

	cr_expect(strstr(text, "\nSubject: =?UTF-8?B?"), "%s", text);
	cr_expect(strstr(text, "Bcc") > body && !strchr(text, '\r'), "%s", text);
	cr_expect(strstr(field_text(request, "body"), "&lt;!channel&gt; '''\\\\377"), "%s",
		  field_text(request, "body"));
}

Test(forms, a_message_stays_short_and_valid)
{
	char text[4001] = "";
	json_auto_t *message = NULL;

	for (size_t i = 0; i < 2000; i++)
		memcpy(text + 2 * i, "\xc3\xbc", 3);
	message = message_about(text, 100);
	cr_expect_lt(strlen(field_text(message, "text")), MESSAGE_TEXT_MAX);
	cr_expect(strstr(field_text(message, "text"), "More follows"));
	cr_expect(strstr(field_text(message, "title"), "(and 99 more)"));
}

Test(forms, gotify_takes_the_address_of_the_server_or_of_its_messages)
{
	static const char *const cases[][2] = {
		{ "https://h", "https://h/message" },
		{ "https://h/gotify/", "https://h/gotify/message" },
		{ "https://h/message?token=t", "https://h/message?token=t" },
		{ "http://message", "http://message/message" },
	};
	json_auto_t *message = message_of_test("c", 1);

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		json_auto_t *target = json_pack("{ss ss}", "kind", "gotify", "address",
						cases[i][0]);
		json_auto_t *request = form_request(target, message);

		cr_expect_str_eq(field_text(request, "url"), cases[i][1]);
	}
}

Test(targets, only_plain_addresses_are_taken)
{
	static const char *const bad[] = { "",	    "-oQ/tmp", "|cat",	 "/tmp/f",
					   "a@b c", "a@b,",    "a@b\nc", "a@" };

	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		cr_expect(target_mail_fault(bad[i]), "%s", bad[i]);
	cr_expect_null(target_mail_fault("root,o'neil+cfs@example.org"));
	cr_expect(target_url_fault("https://") && target_url_fault("ftp://h") &&
		  target_url_fault("http://h/a b"));
	cr_expect_null(target_url_fault("HTTPS://[::1]:8/a?b"));
}
