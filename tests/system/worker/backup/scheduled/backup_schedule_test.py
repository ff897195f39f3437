"""[backup]: which node makes the backups, which files stay, and what a bad disk or a crash does to them."""

import os
import subprocess

import pytest
import requests

from backup_file import read_backup
from guarded import guarded
from metric_text import scrape
from nodes import PATIENCE, ROOT, bearer, wait_until
from offline import offline
from slow_reader import fill, is_filled
from under_load import leader_of, status


@pytest.fixture
def place(tmp_path):
    (tmp_path / "backups").mkdir()
    return tmp_path / "backups"


def configure(node, **options):
    """Writes the section, and reloads the node if it runs."""
    node.options["config"] = node.data + ".conf"
    with open(node.options["config"], "w") as f:
        f.write("[backup]\n" + "".join(f"{name} = {value}\n" for name, value in options.items()))
    if node.process is not None:
        assert "not reloaded" not in node.hang_up()
    return node


def metric(node, name):
    return scrape(node).value("holdfast_" + name)


def wait_backups(node, count=1):
    wait_until(lambda: metric(node, "backups_total") >= count, f"{count} backups of {node.id}")


def put(node):
    requests.put(node.url + "/v1/kv/a", data=b"1", timeout=PATIENCE).raise_for_status()


def test_one_follower_makes_it_under_access_control_and_it_restores(nodes, place):
    cluster = nodes.cluster(3, configure, raft_election="2s")
    fill(leader_of(cluster), 1)
    _, leader, first, second = guarded(cluster)
    for node in cluster:
        configure(node, directory=place, every="1h")
    (path,) = wait_until(lambda: list(place.glob("*.backup")), "a backup")
    assert f"-{first.id}-" in path.name and path.stat().st_mode & 0o777 == 0o600
    restored = nodes.node("r1")
    code, said = offline(restored, "--restore", str(path))
    assert code == 0 and "restored keys=1000" in said
    answers = [requests.get(n.url + "/v1/kv/fill/000/0999", headers=bearer(), timeout=PATIENCE) for n in (restored.start(), leader)]
    assert answers[0].status_code == 200 and answers[0].content == answers[1].content

    # The second follower would be due in a sixth of a second, but the first has told it that it needs an hour.
    configure(second, directory=place, every="1s")
    configure(leader, directory=place, every="1s")
    clock = configure(nodes.node("clock"), directory=place, every="1s").start()
    put(clock)
    wait_backups(clock, 2)
    assert [metric(n, "backups_total") for n in (first, second, leader)] == [1, 0, 0]

    configure(first, directory=place, every="1s")
    wait_backups(first, 3)
    first.kill_all()
    wait_backups(second, metric(second, "backups_total") + 1)
    configure(second, directory=place / "missing", every="1s")
    second.wait_log("cannot open the directory: No such file")
    wait_backups(leader, metric(leader, "backups_total") + 1)


def test_a_node_that_is_cut_off_saves_no_old_state(nodes, place):
    cluster = nodes.cluster(2, configure, raft_election="2s", limits_request="500ms")
    leader = leader_of(cluster)
    (follower,) = (n for n in cluster if n is not leader)
    wait_until(lambda: status(follower)["leader"], "the follower to know it")
    leader.freeze()
    configure(follower, directory=place)
    wait_until(lambda: metric(follower, "backup_failures_total") or not status(follower)["leader"], "the follower to notice")
    assert not os.listdir(place)


def test_only_its_own_old_files_go_and_a_restart_keeps_the_schedule(nodes, place):
    node = configure(nodes.node()).start()
    put(node)
    own = f"holdfast-{status(node)['cluster']}-n1-"
    old = "20200101T000000Z-1.backup"
    foreign = {"notes", own + old + ".kept", own + "2-" + old, own + "20200101T000000Z-01.backup", f"holdfast-{'0' * 16}-n1-{old}"}
    for name in (*foreign, own + old, own + "20990101T000000Z-1.backup"):
        (place / name).write_text("x")
    foreign.add(link := own + "20200102T000000Z-1.backup")
    (place / link).symlink_to("notes")
    configure(node, directory=place, every="1s", keep=2)
    wait_backups(node, 3)
    configure(node)
    wait_until(lambda: metric(node, "backup_last_bytes") == 0 == metric(node, "backup_interval_seconds"), "the end of the backups")
    names = set(os.listdir(place))
    assert foreign < names
    assert [list(read_backup((place / name).read_bytes()).keys) for name in names - foreign] == [[b"a"]] * 2

    configure(node, directory=place, every="1h").kill_all()
    node.start()
    wait_until(lambda: metric(node, "backup_last_bytes") == (place / max(names - foreign)).stat().st_size, "the newest to be found")
    put(node)
    assert node.stop() == 0 and set(os.listdir(place)) == names and "backup started revision=" not in node.log()


def test_backups_from_before_a_disk_was_set_back_go_first(nodes, place):
    node = configure(nodes.node()).start()
    put(node)
    for day in 1, 2, 3:
        (place / f"holdfast-{status(node)['cluster']}-n1-2020010{day}T000000Z-202.backup").write_text("abandoned")
    configure(node, directory=place, every="1s", keep=3)
    wait_backups(node, 3)
    node.stop()
    revisions = [path.stem.rsplit("-", 1)[1] for path in place.glob("*.backup")]
    assert len(revisions) >= 3 and set(revisions) == {"2"}


@pytest.mark.parametrize("event", ["kill", "stop", "reload", "damage", "fail"])
def test_while_its_disk_hangs(nodes, place, tmp_path, event):
    illness = tmp_path / "illness"
    illness.write_text("hang")
    preload = os.path.join(ROOT, "build/tests/system/preload/sick_disk.so")
    node = configure(nodes.node(log_segment="8MiB")).start(LD_PRELOAD=preload, SICK_DISK=str(illness), SICK_PATH=str(place))
    fill(node, 5)
    configure(node, directory=place, every="2h")
    (partial,) = wait_until(lambda: [p for p in place.iterdir() if p.stat().st_size >= 4 << 20], "the first sync")
    put(node)
    assert partial.name.endswith("-partial") and os.listdir(place) == [partial.name]
    if event == "kill":
        node.kill_all()
        node.start()
    elif event == "stop":
        assert node.stop() == 0
        node.start()
    elif event == "reload":
        configure(node, directory=place, every="1h")
    elif event == "damage":
        with partial.open("r+b") as f:
            os.pwrite(f.fileno(), b"rot", 1 << 20)
    (tmp_path / "next").write_text("fail" if event == "fail" else "")
    (tmp_path / "next").rename(illness)
    wait_backups(node)
    reason = {"damage": "damaged when read back", "fail": "cannot sync the file"}.get(event, "")
    assert reason in node.log() and metric(node, "backup_failures_total") == bool(reason)
    (path,) = place.iterdir()
    assert is_filled(read_backup(path.read_bytes(), sums=False), 5)


def test_a_full_disk_costs_no_old_backup(nodes, place):
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=15m", "holdfast-test", place], check=False).returncode != 0:
        pytest.skip("mounting is not permitted")
    try:
        # 12 MiB must stay free, so one backup fits, and a second one does not.
        node = configure(nodes.node(log_segment="1MiB")).start()
        fill(node, 2)
        configure(node, directory=place, every="1s", keep=1)
        node.wait_log("less than 12582912 bytes would stay free")
        wait_until(lambda: not list(place.glob("*partial")), "the partial file to go")
        (path,) = place.glob("*.backup")
        assert is_filled(read_backup(path.read_bytes(), sums=False), 2)
        put(node)
        subprocess.run(["mount", "-o", "remount,size=32m", place], check=True)
        wait_backups(node, 2)
        assert not path.exists()
    finally:
        nodes.clean_up()
        subprocess.run(["umount", "-l", place], check=True)


def test_a_relative_directory_is_refused(nodes):
    code, said = offline(nodes.node(backup_directory="backups"), "-t")
    assert code == 78 and "absolute path" in said
