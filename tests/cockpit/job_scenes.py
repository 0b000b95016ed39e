# SPDX-License-Identifier: GPL-2.0-or-later
"""Jobs on the page. The command line confirms the effects. Each scene continues the last."""
from selenium.webdriver import Keys

from browser import DIALOG, SUBMIT, labelled, play
from nodes import cfs, lab, on, shell

HEALTH = labelled("Health")
ODD = "<img src=x> $(id) ; --help"


def job(name):
    return cfs("job", "show", name)


def names():
    return [f"{one['owner']}/{one['name']}" for one in cfs("job", "list")["jobs"]]


def edit(page, name, old, new):
    page.activate(labelled(f"Definition of {name}"))
    text = page.find(f"{DIALOG} textarea").get_attribute("value")
    assert set(job(name)["file"].splitlines()) - {"User=bob"} <= set(text.splitlines()) and old in text, text
    page.enter(file=text.replace(old, new))


def a_user_declares_a_job_by_keyboard(page):
    page.log_in("bob")
    page.activate(labelled("New job"))
    page.find("dialog")
    assert not page.count("[name=user]")
    page.press("--help", Keys.TAB, Keys.TAB, "true")
    page.sees("dialog", "cannot begin with a dash")
    assert not page.count(SUBMIT)
    page.enter(name="echo", command="sh -c 'open")
    page.sees("dialog", "quote that is not closed")
    page.enter(command=f"""sh -c 'echo "$0|$WORD"; exec sleep 900' "{ODD}" """, env="WORD=-a b")
    page.picture("new-job")
    page.type("[name=name]", Keys.ENTER)
    page.sees("aside", "The job echo is declared")
    assert page.has_focus(labelled("New job"))
    page.sees_row("Jobs", "echo", "running")
    page.until("its words arrive as text", lambda: f"{ODD}|-a b" in on("node1", "cfs", "job", "logs", "bob/echo"))
    assert not page.count("img")


def a_user_changes_a_definition(page):
    edit(page, "bob/echo", "[Cluster]", "[Cluster]\nColour=red")
    page.submit("Colour")
    page.picture("definition")
    page.close_dialog()
    edit(page, "bob/echo", "[Cluster]", "[Cluster]\nCount=2")
    page.submit("is saved")
    assert job("bob/echo")["count"] == 2
    page.sees_row("Jobs", "echo", "2 of 2")


def an_administrator_changes_the_job_of_a_user(page):
    page.log_in("ada")
    page.become_administrator()
    pid = job("bob/clock")["copies"][0]["pid"]
    edit(page, "bob/clock", "[Service]", f"[Unit]\nDescription={ODD}\n[Service]")
    page.submit("is saved")
    changed = job("bob/clock")
    assert changed["description"] == ODD and changed["copies"][0]["pid"] == pid and "root/clock" not in names()


def a_scheduled_job_runs_now(page):
    page.activate(labelled("New job"))
    page.enter(name="report", command="sh -c 'id -un >>runs'", dir="/cluster/home/bob", user="bob",
               when="calendar", calendar="2099-01-01 03:00")
    page.submit("is declared")
    assert job("report")["calendar"] == "2099-01-01 03:00"
    page.sees_row("Jobs", "report", "2099-01-01 03:00")
    assert not page.count(labelled("Run now root/web"))
    shell("test ! -e /cluster/home/bob/runs")
    page.activate(labelled("Run now root/report"))
    page.until("it has run", lambda: shell("cat /cluster/home/bob/runs 2>/dev/null || true") == "bob")
    page.sees(labelled("Events"), "The job report of root finished on node")


def a_job_is_removed(page):
    page.activate(labelled("Remove root/report"))
    page.sees("dialog", "its definition is lost")
    page.close_dialog()
    assert "root/report" in names()
    page.activate(labelled("Remove root/report"))
    page.submit("is removed")
    page.until("it is gone", lambda: "root/report" not in names() and not page.row("Jobs", "report"))


def a_container_is_declared(page):
    if not shell("ls /cluster/web.tar 2>/dev/null || true"):
        return
    shell("mkdir /cluster/site; echo hello >/cluster/site/index.html; cfs ip add 10.99.0.70")
    page.activate(labelled("New job"))
    page.enter(name="site", kind="image", image="/cluster/web.tar", volume="/cluster/site:/data",
               publish="80:8080", ip="auto")
    page.picture("new-container")
    page.submit("is declared")
    assert job("site")["image"] == "/cluster/web.tar"
    page.sees_row("Jobs", "site", "running")
    page.until("it serves", lambda: shell(
        r"printf 'GET / HTTP/1.0\r\n\r\n' | socat -t 5 - TCP:10.99.0.70:80,connect-timeout=2 || true").endswith("hello"))
    on("node1", "cfs", "job", "remove", "site")


def a_job_that_lacks_a_copy_is_degraded(page):
    on("node1", "cfs", "job", "set", "web", "--count", "3", "--wait")
    on("node1", "cfs", "job", "set", "bob/echo", "--count", "3", "--wait")
    lab("crash", "node3")
    for name in "web", "echo":
        page.sees_row("Jobs", name, "has a copy already")
        page.sees_row("Jobs", name, "degraded")
    page.until("one cause", lambda: page.count(f"{HEALTH} .notice") == 1 and "is down" not in page.text(HEALTH))
    for name in "web", "bob/echo":
        page.sees(labelled("Consequences"), f"job {name} is degraded: 2 of 3 copies run")
    page.survey("degraded")


def a_remedy_is_copied(page):
    page.activate(labelled("Copy cfs node remove node3"))
    page.find(labelled("Copied cfs node remove node3"))
    page.type(labelled("Filter events"), Keys.CONTROL, "v")
    assert page.find(labelled("Filter events")).get_attribute("value") == "cfs node remove node3"


play([
    a_user_declares_a_job_by_keyboard,
    a_user_changes_a_definition,
    an_administrator_changes_the_job_of_a_user,
    a_scheduled_job_runs_now,
    a_job_is_removed,
    a_container_is_declared,
    a_job_that_lacks_a_copy_is_degraded,
    a_remedy_is_copied,
])
