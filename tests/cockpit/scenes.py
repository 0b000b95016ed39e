# SPDX-License-Identifier: GPL-2.0-or-later
"""What users do on the page. The command line confirms the effects. Each scene continues the last."""
import os
import sys

from selenium.webdriver import Keys

from browser import SUBMIT, labelled, play
from nodes import as_user, cfs, lab, on, start

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(f"{HERE}/../lib")
from bounds import time_bound

MARKUP = "<img src=x>"
HEALTH, JOBS, FILTER = labelled("Health"), labelled("Jobs"), labelled("Filter by node, user, pid or command")
EVENTS = labelled("Events")


def tile(node, word):
    return f'{labelled(node)} .process[title*="{word}"]'


def nodes_of(name):
    return [p["node"] for p in cfs("top")["processes"] if p["name"] == name]


def tile_named(page, name):
    """Waits for the process. The shell that has started it had the same words in its command."""
    pids = page.until(f"{name} runs", lambda: [p["pid"] for p in cfs("top")["processes"] if p["name"] == name])
    page.fill(FILTER, f"{pids[0]} {name}")
    return f'.process[title^="{pids[0]} "]'


def hold_moves_until_go():
    on("node1", "sh", "-c", """mkdir -p /etc/cfs/hooks.d/pre-move && cd /etc/cfs/hooks.d/pre-move &&
        echo 10min >../timeout &&
        printf '#!/bin/sh\\nuntil [ -e /run/go ]; do sleep 0.1; done\\n' >wait && chmod 755 wait""")


def a_user_sees_only_what_cfs_allows(page):
    start("node1", "bob", MARKUP, f"time.sleep(900) # of-bob {'x' * 300}")
    start("node1", "root", "of-root", "time.sleep(900)")
    on("node1", "cfs", "quota", "set", "--fs", "home", "--user", "ada", "1G")
    on("node1", "cfs", "quota", "set", "--fs", "root", "--user", "bob", "9M", "--soft", "1M")
    on("node1", "sh", "-c", "head -c 2M /dev/zero >/cluster/large && chown bob /cluster/large && cfs sync")
    page.log_in("bob")
    page.sees(HEALTH, "healthy")
    page.sees(HEALTH, "need administrative access")
    page.sees(labelled("Usage"), "last ")
    page.sees(JOBS, "clock")
    page.sees(labelled("Filesystems"), "/cluster/home")
    page.sees(labelled("Quotas"), "user bob")
    assert "web" not in page.text(JOBS) and "ada" not in page.text(labelled("Quotas"))
    for name in "Drain node1", "Snapshots of home", "New filesystem", "Add a disk", "New quota", "Services":
        assert not page.count(labelled(name)), name
    page.fill(FILTER, "of-root")
    page.activate(tile("node1", "of-root"))
    page.sees("dialog", "only root and its owner may move")
    assert not page.count(SUBMIT)
    page.picture("refused")
    page.close_dialog()


def an_exceeded_quota_comes_first(page):
    first = f'{labelled("Quotas")} tbody tr'
    page.sees(first, "grace ends")
    page.sees(first, "hard limit 9.0\u00a0MiB")


def a_user_moves_a_process_by_keyboard(page):
    page.fill(FILTER, "of-bob")
    page.sees(tile("node1", "of-bob"), f"{MARKUP} -c import os")
    page.until("one is left", lambda: page.count(".process") == 1)
    page.press(Keys.TAB)
    graph = page.find(".line").get_attribute("d")
    page.until("the graph grows", lambda: page.find(".line").get_attribute("d") != graph)
    page.press(Keys.ENTER)
    page.close_dialog()
    assert page.has_focus(tile("node1", "of-bob"))
    page.press(Keys.ENTER, "node3")
    page.sees("dialog", "It can move to node3")
    assert page.text("dialog").count("It will depend on node1: directory") == 1
    page.picture("move")
    page.press(Keys.TAB, Keys.ENTER)
    page.sees("dialog", f"{MARKUP} now runs on node3")
    page.sees(EVENTS, f"{MARKUP} (pid ")
    page.sees(EVENTS, " of bob) moved from node1 to node3.")
    assert not page.count("img") and nodes_of(MARKUP) == ["node3"]
    page.until("it has one tile", lambda: page.count(tile("node3", "of-bob")) == page.count(".process") == 1)
    page.close_dialog()
    assert page.has_focus(tile("node3", "of-bob"))


def the_focus_outlives_a_process(page):
    pid = start("node1", "bob", "mortal", "time.sleep(900)")
    page.activate(tile_named(page, "mortal"))
    page.sees("dialog", "move to")
    on("node1", "kill", pid)
    page.until("its tile is gone", lambda: not page.count(".process"))
    page.close_dialog()
    assert page.has_focus(labelled("Nodes and processes"))


def an_administrator_watches_a_move(page):
    page.log_in("ada")
    assert not page.count(labelled("Drain node1"))
    page.become_administrator()
    page.sees(labelled("Services"), "10.99.0.80")
    page.fill(FILTER, "of-root")
    page.activate(tile("node1", "of-root"))
    page.click("option[value=node2]")
    page.sees("dialog", "It can move to node2")
    hold_moves_until_go()
    page.click(SUBMIT)
    page.sees("dialog", "Checking both nodes")
    page.picture("progress")
    page.click(labelled("Cancel the move"))
    page.sees("dialog [role=alert]", "cancelled")
    page.click(SUBMIT)
    page.close_dialog()
    on("node1", "touch", "/run/go")
    page.sees("aside", "of-root now runs on node2")
    assert nodes_of("of-root") == ["node2"]
    page.click(labelled("Dismiss message"))
    page.fill(FILTER, "")


def a_long_refusal_starts_short(page):
    pid = start("node1", "root", "starting", """import fcntl, socket as s
file = open('/run/tied', 'w'); fcntl.flock(file, fcntl.LOCK_EX)
sockets = [s.socket(family, s.SOCK_DGRAM) for family in (s.AF_UNIX, s.AF_NETLINK, s.AF_PACKET)]
sockets[0].bind('/run/tied.socket'); open('/proc/self/comm', 'w').write('tied'); time.sleep(900)""")
    page.activate(tile_named(page, "tied"))
    page.sees("dialog", "It cannot move")
    assert page.count("dialog .notice > p") <= 3 and page.count("dialog details p")
    page.picture("reasons")
    page.close_dialog()
    on("node1", "kill", pid)
    page.fill(FILTER, "")


def warnings_are_at_the_top(page):
    on("node1", "cfs", "fs", "create", "single", "--at", "/cluster/single", "--on", "node2")
    page.sees(f"{HEALTH} .notice.warning", "a failure of node2 would stop single")
    on("node1", *as_user("bob"), "env", "-C", "/", "cfs", "job", "add", "bad", "--restart", "no", "--", "/no/such")
    page.sees(HEALTH, "the job bob/bad is down")
    page.picture("warnings")
    on("node1", "cfs", "job", "remove", "bob/bad")
    on("node1", "cfs", "fs", "destroy", "single", "--yes")


def a_snapshot_is_taken(page):
    page.activate(labelled("Snapshots of home"))
    page.sees("dialog table", "monday")
    page.fill("dialog input", f"--help /{MARKUP}\n")
    page.sees("dialog", "Cannot take a snapshot")
    page.picture("snapshot")
    page.fill("dialog input", "tuesday\n")
    page.sees("dialog table", "tuesday")
    snapshots = cfs("snapshot", "list", "home")["filesystems"][0]["snapshots"]
    assert [s["name"] for s in snapshots] == ["monday", "tuesday"]
    page.close_dialog()


def a_job_is_stopped_started_and_read(page):
    page.activate(labelled("Stop bob/clock"))
    page.find(labelled("Start bob/clock"))
    assert cfs("job", "show", "bob/clock")["state"] == "stopped"
    page.activate(labelled("Start bob/clock"))
    page.until("the job runs", lambda: cfs("job", "show", "bob/clock")["state"] == "running")
    on("node1", "cfs", "job", "add", "odd", "--", "printf", f"\\377{MARKUP}\\n\\033[1;31mred\\033[0m\\r\\n1\\r2\\n")
    page.activate(labelled("Log root/odd"))
    page.sees("dialog", f"\ufffd{MARKUP}")
    page.sees("dialog", "\nred\n1\n2")
    assert not page.count("img")
    page.close_dialog()
    page.until("the log is not followed", lambda: "job logs" not in on("node1", "ps", "-eo", "args"))


def it_fits_a_phone_in_dark_mode(page):
    background = "return parseInt(getComputedStyle(document.body).backgroundColor.slice(4))"
    assert page.js(background) > 200
    page.prefer("dark")
    page.resize(375, 4400)
    page.until("dark and narrow", lambda: page.js(background) < 50 and page.js("return innerWidth") == 375)
    page.picture("phone")
    page.fill(FILTER, "of-bob")
    page.activate(tile("node3", "of-bob"))
    assert not page.overflowing()
    page.close_dialog()
    page.fill(FILTER, "")
    page.resize(1440, 1800)


def a_preview_points_out_its_obstacles(page):
    pid = start("node2", "bob", "detached", "time.sleep(900)")
    page.find(tile_named(page, "detached"))
    page.activate(labelled("Drain node2"))
    page.sees("dialog .notice.warning strong", "node2")
    page.sees("dialog .notice", "do not reboot node2 yet")
    page.sees("dialog .primary.danger", "Drain anyway")
    page.picture("obstacles")
    page.close_dialog()
    on("node2", "kill", pid)
    page.fill(FILTER, "")


def a_node_is_drained_after_a_preview(page):
    page.activate(labelled("Drain node3"))
    page.sees("dialog", "Nothing has changed yet")
    page.sees("dialog pre", MARKUP)
    page.picture("drain")
    verdict = cfs("drain", "--processes", "--dry-run", "node3")["verdict"]
    assert page.texts("dialog .notice strong") == [verdict] and page.text("dialog").count(verdict) == 1
    assert cfs("status")["nodes"][2]["use"] == "stores"
    page.click(SUBMIT)
    page.sees("dialog .notice", "node3 is drained")
    assert cfs("status")["nodes"][2]["use"] == "drained" and nodes_of(MARKUP) in (["node1"], ["node2"])
    page.close_dialog()
    page.activate(labelled("Undrain node3"))
    page.find(labelled("Drain node3"))


def a_node_dies_and_returns(page):
    lab("crash", "node3")
    page.sees(HEALTH, "node node3 is not up")
    page.sees(f"{HEALTH} .notice code", "cfs node remove node3")
    page.sees(f"{HEALTH} .notice li", "replicas up and in sync")
    page.sees(f"{HEALTH} .notice small", "since ")
    page.until("one cause with one remedy", lambda: page.count(f"{HEALTH} .notice") == page.count(f"{HEALTH} .notice p") == 1)
    page.sees(labelled("node3"), "down")
    page.click(f"{EVENTS} [type=checkbox]")
    page.fill(labelled("Filter events"), "cannot be fetched")
    page.until("a reason stands alone", lambda: "\nthe node " in page.text(EVENTS))
    page.fill(labelled("Filter events"), "NODE3 went")
    page.until("one event is left", lambda: page.count(f"{EVENTS} tbody tr") == 1)
    page.sees(EVENTS, "The node node3 went down.")
    page.until("the event is red", lambda: "node-down" in page.texts(f"{EVENTS} .danger"))
    page.picture("degraded")
    lab("start", "node3")
    page.sees(HEALTH, "3 of 3 nodes up")
    page.sees(HEALTH, "healthy")
    page.prefer("light")


def a_command_hangs_and_dies(page):
    pid = page.until("cfs top runs", lambda: on("node1", "sh", "-c", "pgrep -of '^cfs top' || true"))
    on("node1", "kill", "-STOP", pid)
    page.sees(labelled("Nodes and processes"), "cfs top has not answered")
    on("node1", "kill", "-KILL", pid)
    page.until("it runs again", lambda: not page.count(".stale"))


def the_cluster_does_not_answer(page):
    for node in "node1", "node2", "node3":
        on(node, "sh", "-c", "kill -STOP $(pgrep -x cfsd)")
    page.sees(HEALTH, "The cluster does not answer")
    page.sees(labelled("Nodes and processes"), "out of date")
    assert "healthy" not in page.text(HEALTH)
    page.picture("silent")
    for node in "node1", "node2", "node3":
        on(node, "sh", "-c", "kill -CONT $(pgrep -x cfsd)")
    page.until("all is current", lambda: "nodes up" in page.text(HEALTH) and not page.count(".stale"))


def a_large_cluster_makes_a_small_document(page):
    on("node1", "sh", "-c", 'cfs=$(command -v cfs); install -D $cfs /run/real/cfs && mount --bind "$0" $cfs',
       f"{HERE}/large_cfs.py")
    page.driver.refresh()
    page.enter_page()
    page.sees(HEALTH, "99 of 100 nodes up")
    page.sees(JOBS, "992 more")
    assert page.text(".node h3") == "node77" and page.count("*") < 2000
    assert "job-0777" in page.text(f"{JOBS} tbody tr") and "degraded" in page.text(f"{JOBS} tbody tr")
    assert "/mnt/disk2" in page.row("Disks", "node42") and "failed" in page.text(f'{labelled("Disks")} tbody tr')
    page.sees(f"{HEALTH} .notice", "a problem of an older node")
    page.fill(labelled("Filter jobs"), "job-0999")
    page.until("one job is left", lambda: page.count(f"{JOBS} tbody tr") == 1 and page.row("Jobs", "job-0999"))
    page.picture("large")
    for shown in 48, 100:
        page.activate('[aria-label$="more nodes"]')
        page.until(f"{shown} nodes", lambda: page.count(".node") == shown)
    time_bound("milliseconds to filter 5,000 processes and draw 100 nodes", page.js("""
        const start = performance.now();
        arguments[0].value = "task";
        arguments[0].dispatchEvent(new Event("input"));
        await new Promise(drawn => requestAnimationFrame(() => setTimeout(drawn)));
        return performance.now() - start""", page.find(FILTER)), 200)
    page.fill(FILTER, "task-4999")
    page.until("one is left", lambda: page.count(".process") == page.count(tile("node100", "task-4999")) == 1)


SCENES = [
    a_user_sees_only_what_cfs_allows,
    an_exceeded_quota_comes_first,
    a_user_moves_a_process_by_keyboard,
    the_focus_outlives_a_process,
    an_administrator_watches_a_move,
    a_long_refusal_starts_short,
    warnings_are_at_the_top,
    a_snapshot_is_taken,
    a_job_is_stopped_started_and_read,
    it_fits_a_phone_in_dark_mode,
    a_preview_points_out_its_obstacles,
    a_node_is_drained_after_a_preview,
    a_command_hangs_and_dies,
    a_node_dies_and_returns,
    the_cluster_does_not_answer,
    a_large_cluster_makes_a_small_document,
]

play(SCENES)
