# SPDX-License-Identifier: GPL-2.0-or-later
"""Storage on the page. The command line confirms the effects. Each scene continues the last."""
import json
import re

from selenium.webdriver import Keys

from browser import DIALOG, SUBMIT, labelled, play
from nodes import cfs, lab, on, shell

HEALTH, SPACE, WORK = labelled("Health"), labelled("Space"), "Rebuilds and scrubs"
MIB = 1 << 20
MARKUP = "<img src=x>"
TOP = "/cluster/my work"
DISK = "/run/disk 2"
SHUT_DOWN_EXT4 = "import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], 0), 0x8004587d, struct.pack('I', 2))"


def fs(name="work"):
    return cfs("fs", "show", name)


def snapshots():
    return {one["name"]: one for one in cfs("snapshot", "list", "work")["filesystems"][0]["snapshots"]}


def quota(name, filesystem):
    return next((q for q in cfs("quota", "report") if (q["name"], q["filesystem"]) == (name, filesystem)), None)


def disk(directory, node="node2"):
    return next((one for one in cfs("disk", "list", "--node", node) if one["dir"] == directory), None)


def is_healthy():
    return cfs("status")["health"] == "healthy"


def change_settings(page, name, outcome="are saved", **values):
    page.activate(labelled(f"Settings of {name}"))
    page.enter(**values)
    page.submit(outcome)


def an_administrator_logs_in(page):
    page.log_in("ada")
    page.become_administrator()


def storage_comes_first(page):
    cards = page.js("return [...document.querySelectorAll('section')].map(e => e.ariaLabel)")
    assert [card for card in cards if card != WORK][:4] == ["Health", "Storage", "Filesystems", "Disks"], cards
    page.sees(SPACE, "of 1.8\u00a0GiB used, on 3 disks")
    page.sees(SPACE, "Too little data to say when it will be full")
    page.sees_row("Disks", "node2", "/var/lib/cfs")
    page.activate(labelled("Go to Jobs"))
    assert page.has_focus(labelled("Jobs"))
    page.survey("healthy")


def a_filesystem_is_created(page):
    page.activate(labelled("New filesystem"))
    page.enter(name="--help")
    page.submit("not done")
    assert len(cfs("fs", "list")) == 2
    page.enter(name="work", at=TOP, copies="2", spread="off")
    page.sees("dialog code", f"cfs fs create '--at={TOP}' --copies=2 --spread=off -- work")
    page.picture("new-filesystem")
    page.submit("The filesystem work is created")
    assert [fs()[key] for key in ("directory", "copies", "spread")] == [TOP, 2, "off"]
    page.sees_row("Filesystems", "work", TOP)


def the_forecast_follows_what_was_observed(page):
    """The page's own observations are dated back by a day, in which the files then seem to have grown."""
    stored = "localStorage['cfs:space:cfs']"
    page.until("an observation", lambda: page.js(f"return {stored}"))
    page.js(f"{stored} = JSON.stringify(JSON.parse({stored}).slice(-1).map(o => ({{...o, time: o.time - 86400}})))")
    before = json.loads(page.js(f"return {stored}"))[0]["used"]
    shell(f"head -c 40M /dev/urandom >'{TOP}/large'; cfs sync '{TOP}'")

    def agrees():
        disks = cfs("disk", "list")
        free = sum(one["free"] for one in disks)
        growth = sum(one["size"] for one in disks) - free - before
        shown = re.search(r"full in about (\d+) days", page.text(SPACE))
        return shown and growth >= 80 * MIB and abs(int(shown[1]) - free / growth) <= 1
    page.until("the forecast continues the growth", agrees)
    page.sees(SPACE, "a day in the 24 hours observed")


def the_throughput_shows_a_writer(page):
    def shows_mebibytes():
        shell("dd if=/dev/urandom of=/cluster/stream bs=1M count=16 conv=fsync status=none", "node2")
        return len(re.findall(r"MiB/s", page.text(labelled("Throughput")))) == 2
    page.until("files and replicas have traffic", shows_mebibytes)
    shell("rm /cluster/stream")


def a_rebuild_shows_its_progress(page):
    change_settings(page, "work", copies="3", rate="1M")
    assert (fs()["copies"], fs()["rate"]) == (3, MIB)
    bar = f'{labelled(WORK)} progress[aria-label^="Rebuilding work on node"]'
    page.until("a part is copied", lambda: 0 < float(page.find(bar).get_attribute("value")) < 40 * MIB)
    page.sees_row(WORK, "Rebuilding work", "of 40\u00a0MiB")
    page.picture("rebuild")
    change_settings(page, "work", rate="default")
    page.until("it is complete", lambda: len(fs()["in_sync"]) == 3 and not page.count(bar))
    assert fs()["rate"] is None


def a_scrub_is_started_and_stopped(page):
    def scrub():
        return next(one for one in cfs("status")["filesystems"] if one["name"] == "work")["scrub"]
    page.activate(labelled("Scrub work"))
    page.enter(rate="1M")
    page.submit("has begun")
    assert scrub()["running"]["rate"] == MIB
    page.sees_row(WORK, "Scrubbing work", "MiB")
    page.activate(labelled("Scrub work"))
    page.submit("is stopped")
    page.until("it has stopped", lambda: not scrub()["running"] and not page.row(WORK, "Scrubbing work"))
    page.activate(labelled("Scrub work"))
    page.enter(what="every", every="30d")
    page.submit("is set")
    assert scrub()["interval_seconds"] == 30 * 86400
    on("node1", "cfs", "scrub", "work")
    page.sees_row("Filesystems", "work", "clean")


def quotas_are_set_and_changed(page):
    shell(f"mkdir '{TOP}/{MARKUP}'")
    for values, name, filesystem in [
            (dict(who="ada", fs="work"), "ada", "work"),
            (dict(type="group", who="users", fs="*"), "users", None),
            (dict(type="default-group", fs="work"), "default", "work"),
            (dict(type="tree", tree=f"{TOP}/{MARKUP}"), f"{TOP}/{MARKUP}", "work")]:
        page.activate(labelled("New quota"))
        page.enter(**values, hard="300M", soft_files="2000")
        page.submit("The quota is set")
        found = quota(name, filesystem)
        assert (found["bytes"]["hard"], found["files"]["soft"]) == (300 * MIB, 2000), found
    page.sees_row("Quotas", f"{TOP}/{MARKUP}", "of 300\u00a0MiB")
    assert not page.count("img")
    page.activate(labelled("Change the quota of user ada in work"))
    assert page.find("[name=hard]").get_attribute("value") == "300M"
    page.enter(hard="-5")
    page.submit("not done")
    page.picture("quota")
    page.enter(hard="", soft="1G")
    page.submit("The quota is changed")
    found = quota("ada", "work")
    assert (found["bytes"]["hard"], found["bytes"]["soft"], found["files"]["soft"]) == (None, 1 << 30, 2000), found


def snapshots_are_held_and_released(page):
    shell(f"""cd '{TOP}'; echo old >notes; head -c 2M /dev/urandom >gone; cfs snapshot create work first
        rm gone; echo new >notes; cfs snapshot create work second""")
    page.activate(labelled("Snapshots of work"))
    page.activate(labelled("Hold first"))
    page.find(labelled("Release first"))
    assert snapshots()["first"]["held"] and not page.count(labelled("Remove first"))
    page.sees("dialog table", "2.0\u00a0MiB")
    page.picture("snapshots")
    page.press(Keys.ENTER)
    page.find(labelled("Remove first"))
    assert not snapshots()["first"]["held"]


def a_removal_names_what_is_lost(page):
    page.activate(labelled("Remove first"))
    page.sees(DIALOG, "This frees 2.0\u00a0MiB")
    assert page.texts(".removed li") == [f"{TOP}/gone"] and page.texts(".modified li") == [f"{TOP}/notes"]
    page.picture("remove-snapshot")
    page.press(Keys.ENTER)
    page.close_dialog()
    assert page.has_focus(labelled("Remove first")) and "first" in snapshots()
    page.press(Keys.ENTER)
    page.submit("The snapshot first is removed")
    assert list(snapshots()) == ["second"]
    page.until("its row is gone", lambda: "first" not in page.text("dialog table"))


def a_rollback_names_what_is_lost(page):
    shell(f"cd '{TOP}'; echo newest >notes; touch -- '-{MARKUP}'")
    page.activate(labelled("Roll back to second"))
    page.sees(DIALOG, "before-rollback")
    assert page.texts(".added li") == [f"{TOP}/-{MARKUP}"] and f"{TOP}/notes" in page.texts(".modified li")
    assert not page.count("img")
    page.picture("rollback")
    page.submit("work is rolled back to second")
    assert shell(f"cd '{TOP}'; cat notes; ls") == f"new\n{MARKUP}\nlarge\nnotes"
    page.sees("dialog table", "before-rollback-")


def a_schedule_is_set_and_ended(page):
    def schedule(outcome, **counts):
        page.activate(labelled("Schedule snapshots of work"))
        page.enter(**counts)
        page.submit(outcome)

    def scheduled():
        return [name for name, one in snapshots().items() if one["scheduled"]]

    schedule("is saved", minutely="9", monthly="1")
    page.sees("dialog", "The schedule keeps 9 minutely, 1 monthly.")
    page.until("two are taken", lambda: len(scheduled()) >= 2)
    page.activate(labelled("Schedule snapshots of work"))
    page.enter(minutely="1")
    page.sees(f"{DIALOG} .notice.warning", scheduled()[0])
    page.enter(minutely="")
    page.submit("the schedule would then remove")
    doomed = scheduled()[1]
    assert doomed in page.text(DIALOG) and page.text(SUBMIT) == "Save anyway"
    page.picture("schedule")
    page.submit("is saved")
    assert doomed not in scheduled() and cfs("snapshot", "schedule", "work")["minutely"] == 0
    schedule("is saved", monthly="0")
    page.sees("dialog", "There is no schedule.")
    assert not any(cfs("snapshot", "schedule", "work").values())
    page.close_dialog()


def a_disk_is_added_and_classed(page):
    page.activate(labelled("Add a disk"))
    page.enter(node="node2", dir="/no/such")
    page.submit("cannot add /no/such on node2")
    page.enter(dir=DISK)
    page.submit("The disk is added")
    assert disk(DISK)["state"] == "ok"
    page.sees(SPACE, "on 4 disks")
    page.activate(labelled(f"Class of {DISK} on node2"))
    page.enter(**{"class": "hdd"})
    page.submit("is recorded")
    assert (disk(DISK)["class"], disk(DISK)["class_guessed"]) == ("hdd", False)
    page.sees_row("Disks", DISK, "HDD")


def a_disk_is_removed(page):
    shell("cfs fs create single --at /cluster/single --on node2; echo kept >/cluster/single/file")
    assert "single" in disk(DISK)["replicas"]
    page.activate(labelled(f"Remove {DISK} on node2"))
    page.sees("dialog", f"loses {round(disk(DISK)['size'] / MIB)}\u00a0MiB of space, and no data")
    assert re.search("move to other disks first: .*single", page.text("dialog"))
    page.picture("remove-disk")
    page.submit("The removal has begun")
    page.until("it is gone", lambda: not disk(DISK) and not page.row("Disks", DISK))
    assert shell("cat /cluster/single/file; cfs fs destroy single --force --yes >/dev/null") == "kept"


def a_failed_disk_names_its_last_replicas(page):
    shell("""cfs disk add /run/frail
        cfs fs create only --at /cluster/only --on node2; echo alone >/cluster/only/file; cfs sync /cluster/only
        cfs fs create stale --at /cluster/stale --on node2,node3 --server node2
        echo early >/cluster/stale/file; cfs sync /cluster/stale""", "node2")
    lab("kill", "node3", "cfsd")
    # This is more than node3 could get from the log in node2's memory.
    shell("cd /cluster/stale; echo late >file; head -c 48M /dev/urandom >large; cfs sync .", "node2")
    page.until("node3 falls behind", lambda: fs("stale")["in_sync"] == ["node2"])
    on("node2", "python3", "-c", SHUT_DOWN_EXT4, "/run/frail")
    page.sees(HEALTH, "/run/frail")
    page.sees_row("Disks", "/run/frail", "failed")
    lab("start", "node3")
    page.activate(labelled("Remove /run/frail on node2"))
    page.sees("dialog [role=alert]", "are lost unless the disk returns: only.")
    page.sees("dialog [role=alert]", "keep waiting for the disk, which has their newest changes: stale.")
    page.click("[name=give-up]")
    page.sees("dialog [role=alert]", "LOST for good in: stale.")
    page.picture("failed-disk")
    on("node1", "cfs", "fs", "destroy", "only", "--force", "--yes")
    page.submit("The removal has begun")
    page.sees(HEALTH, "cfs fs acknowledge-loss stale")
    assert shell("cat /cluster/stale/file") == "early"
    on("node1", "cfs", "fs", "destroy", "stale", "--force", "--yes")
    page.until("all is well", lambda: not disk("/run/frail") and is_healthy())


def classes_packing_and_coding_are_set(page):
    shell("for n in 1 2 3; do cfs disk set /var/lib/cfs class=ssd --node node$n; done")
    change_settings(page, "work", "code=8+3 needs 11 nodes", spread="on", code="8+3")
    assert fs()["spread"] == "off"
    page.enter(ack="copies", spread_after="1s", data_class="ssd", pack="on", pack_after="2h", code="2+1",
               code_after="1s", **{"class": "ssd"})
    page.sees("dialog", "does not hold coded files")
    page.resize(1440, 1300)
    page.picture("settings")
    page.submit("are saved")
    wanted = {"ack": "copies", "spread": "on", "spread_after_seconds": 1, "class": "ssd", "data_class": "ssd",
              "pack": "on", "pack_after_seconds": 7200, "code": "2+1", "code_after_seconds": 1}
    assert wanted.items() <= fs().items(), fs()
    page.sees_row("Filesystems", "work", "coded")


def a_tier_takes_cold_data(page):
    if not cfs("tier", "list"):
        return
    page.sees_row("Tiers", "cold", "s3://archive/")
    change_settings(page, "home", tier="cold", cold_after="1s", spread_after="1s")
    assert cfs("tier", "show", "cold")["filesystems"] == [{"name": "home", "cold_after": 1}]
    page.sees_row("Tiers", "cold", "home after 1s")
    page.sees_row("Filesystems", "home", "MiB in cold")


def the_join_command_has_a_valid_token(page):
    page.activate(labelled("Add a node"))
    page.enter(uses="2", ttl="1d")
    page.submit("Run this as root on the new machine")
    page.picture("join")
    program, verb, token = page.text("dialog code").split()
    found = cfs("token", "show", token)
    assert (program, verb, found["uses"]) == ("cfs", "up", 2) and 86000 < found["seconds"] < 86500, found
    page.close_dialog()


def a_full_cluster_says_so(page):
    shell("dd if=/dev/urandom of=/cluster/filler bs=1M conv=fsync status=none 2>/dev/null || true")
    page.sees(HEALTH, "full")
    page.find(f"{SPACE} .badge.danger")
    page.survey("full")


play([
    an_administrator_logs_in,
    storage_comes_first,
    a_filesystem_is_created,
    the_forecast_follows_what_was_observed,
    the_throughput_shows_a_writer,
    a_rebuild_shows_its_progress,
    a_scrub_is_started_and_stopped,
    quotas_are_set_and_changed,
    snapshots_are_held_and_released,
    a_removal_names_what_is_lost,
    a_rollback_names_what_is_lost,
    a_schedule_is_set_and_ended,
    a_disk_is_added_and_classed,
    a_disk_is_removed,
    a_failed_disk_names_its_last_replicas,
    classes_packing_and_coding_are_set,
    a_tier_takes_cold_data,
    the_join_command_has_a_valid_token,
    a_full_cluster_says_so,
])
