"""The commands of holdfastctl that last: watch, lock and run."""

import json
import signal

import pytest
import requests

from ctl import next_line, ready
from nodes import PATIENCE, is_alive, wait_until


def lock_state(node):
    return requests.get(node.url + "/v1/locks/job", timeout=PATIENCE).json()


def test_watch_lock_and_waiter_outlive_their_node(nodes):
    ctl, a, b, _ = ready(nodes, 3)
    watch = ctl.start("watch -p app/ --since 1 -n 3")
    holder = ctl.start("lock job -- sh -c 'holdfastctl put app/a 1; cat; holdfastctl put app/a 2'")
    assert next_line(watch).endswith("\tput\tapp/a\t1")
    waiter = ctl.start("lock job -- holdfastctl del app/a")
    wait_until(lambda: lock_state(b).get("waiters") == 1)
    a.kill_all()
    ctl.finish(holder)
    ctl.finish(waiter)
    assert [line.split()[1:] for line in ctl.finish(watch).out.splitlines()] == [["put", "app/a", "2"], ["delete", "app/a"]]


def test_watch_runs_a_command_for_each_change(nodes):
    ctl, node = ready(nodes)
    ctl("import", stdin=b'{"key":"a","value":"$(x)"}\n{"key":"b","value64":"AAE="}')
    ctl("put c", stdin=b"x" * 200000)
    ctl("del a")
    script = "echo $HOLDFAST_EVENT_ID $HOLDFAST_EVENT $HOLDFAST_KEY $HOLDFAST_VALUE/$HOLDFAST_VALUE64 $(wc -c)"
    assert ctl(f"watch --since 1 -n 4 -- sh -c '{script}'").out == "2.1 put a $(x)/ 4\n2 put b /AAE= 2\n3 put c / 200000\n4 delete a / 0\n"
    assert "--since 2.1\n" in ctl("watch --since 1 -- sh -c '[ $HOLDFAST_KEY = a ] || exit 42'", 42).err
    watch = ctl.start("watch a --since 3 --previous -o json -t 2s")
    assert json.loads(next_line(watch))["previous"]["value"] == "$(x)"
    node.kill_all()
    assert "--since 4\n" in ctl.finish(watch, 5).err


def test_lock_passes_on_status_and_signals(nodes):
    ctl, node = ready(nodes)
    fence = ctl("lock 'a b' -- sh -c 'printf %s $HOLDFAST_FENCE; holdfastctl put a 1 >&2 && exit 42'", 42).out
    ctl("put a late", 4, HOLDFAST_FENCE=fence)
    ctl("lock job -- ./absent", 127)
    holder = ctl.start("lock job --value alice -- sh -c 'echo; exec sleep 99'")
    next_line(holder)
    for wait in ("0s", "100ms"):
        assert "alice" in ctl(f"lock job --wait {wait} -- true", 4).err
    waiter = ctl.start("lock job -- echo ran")
    wait_until(lambda: lock_state(node)["waiters"] == 1)
    for process in (waiter, holder):
        process.terminate()
        assert ctl.finish(process, 128 + signal.SIGTERM).out == ""
    assert not lock_state(node)["held"] and ctl("lease list -o json").out == ""


@pytest.mark.parametrize("how", ["in time", "has ended", "has released"])
def test_a_lost_lock_stops_the_command_and_its_children(nodes, how):
    ctl, node = ready(nodes)
    deaf = 'trap "" TERM;' if how == "in time" else ""
    holder = ctl.start(f"lock job --ttl 3s -- sh -c '{deaf} sleep 99 & echo $!; wait'")
    child, held = int(next_line(holder)), lock_state(node)
    if how == "in time":
        node.freeze()
    elif how == "has ended":
        ctl(f"lease revoke {held['lease']}")
    else:
        requests.delete(f"{node.url}/v1/locks/job?token={held['token']}", timeout=PATIENCE).raise_for_status()
    wait_until(lambda: not is_alive(child), seconds=10)
    node.thaw()
    assert how in ctl.finish(holder, 75).err


@pytest.mark.parametrize("status", [75, 128 + signal.SIGTERM], ids=["lost", "terminated"])
def test_children_outside_the_process_group_do_not_run_on_without_the_lock(nodes, status):
    """timeout(1) makes a group of its own. In the foreground of a terminal, the command has none at all."""
    ctl, node = ready(nodes)
    holder = ctl.start("""lock job --ttl 3s -- sh -c 'timeout 20 sh -c "echo \\$\\$; exec sleep 20"; true'""")
    child = int(next_line(holder))
    if status == 75:
        ctl(f"lease revoke {lock_state(node)['lease']}")
    else:
        holder.terminate()
    assert holder.wait(PATIENCE) == status and not is_alive(child)


def test_the_lock_is_held_while_children_of_a_killed_command_clean_up(nodes):
    ctl, _ = ready(nodes)
    child = 'trap "sleep 0.3; holdfastctl put clean yes; kill -9 \\$!; exit" TERM; sleep 20 & echo; wait'
    holder = ctl.start(f"lock job -- sh -c '({child}); true'")
    next_line(holder)
    holder.terminate()
    ctl.finish(holder, 128 + signal.SIGTERM)
    assert ctl("get clean").out == "yes"


def test_a_short_grace_does_not_hasten_sigterm(nodes):
    ctl, _ = ready(nodes)
    assert ctl("lock job --grace 10ms -- sh -c '(sleep 0.3; echo done) &'").out == "done\n"


def test_leases_last_as_long_as_their_commands(nodes):
    ctl, _ = ready(nodes)
    holder = ctl.start("lock job --ttl 3s -- sh -c 'echo; cat'")
    next_line(holder)
    waiter = ctl.start("lock job --ttl 3s -- true")
    assert ctl("run web/a here --ttl 3s -- sh -c 'sleep 4; holdfastctl get web/a'").out == "here"
    ctl("get web/a", 3)
    ctl.finish(holder)
    ctl.finish(waiter)
    lease = ctl("lease grant 1h").out.strip()
    ctl(f"run web/b there --lease {lease} -- true")
    assert ctl(f"lease show {lease}").out.endswith("\nweb/b\n") and lease in ctl("lease list").out
    ctl(f"lease renew {lease}")
    ctl(f"lease revoke {lease}")
    assert ctl(f"run --lease {lease} -- echo ran", 3).out == ""
    killed = ctl.start("run -- sh -c 'echo $$; exec sleep 99'")
    child = int(next_line(killed))
    killed.kill()
    wait_until(lambda: not is_alive(child))
