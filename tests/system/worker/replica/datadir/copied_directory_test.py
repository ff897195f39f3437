"""Data directories that tools have copied which know only names and bytes."""
# needs: disk

import os
import pathlib
import shutil
import subprocess

import pytest

from ctl import Ctl
from launched import launch
from nodes import wait_until
from overwrites import SMALL_FILES, Overwrites
from under_load import status


def shell(line):
    """The line copies the directory $1 to $2."""
    return lambda old, new: subprocess.run(["sh", "-ec", line, "sh", old, new], check=True)


def changed(line):
    """The line runs in a true copy, where $state is the link."""
    return shell(f'cp -a "$1" "$2"; cd "$2"; state=$(find . -name state); {line}')


def python_zip(old, new):
    """It makes an empty directory of a link."""
    shutil.unpack_archive(shutil.make_archive(new, "zip", old), new)


COPIES = {
    "cp -rL": shell('cp -rL --sparse=never "$1" "$2"'),
    "tar -h": shell('mkdir "$2"; tar -C "$1" -ch . | tar -C "$2" -x'),
    "zipfile": python_zip,
    "only files with bytes": changed('find . ! -type d "(" ! -type f -o -empty ")" -delete; find . -empty -delete'),
    "link as text": changed('to=$(readlink $state); rm $state; printf $to >$state'),
    "all else as empty files": changed('for f in $(find . ! -type d ! -type f); do rm $f; touch $f; done'),
    "only the followed link": changed('to=$(readlink -f $state); rm $state; mv $to $state'),
    "files of a desktop": changed('cp -rL $state s; rm $state; mv s $state; find . -type d -exec touch {}/.DS_Store ";"'),
    "link that was being replaced": changed("cp -rL $state $state.new"),
    "times and modes": changed("find . ! -type l -exec touch -d 1980-01-01 {} + -exec chmod a+rwx {} +"),
}


def start(node, program):
    (launch(node) if program == "etcd" else node.launch()).wait_log("all workers have started|damaged|is corrupt")
    assert "damaged" not in node.log() and "is corrupt" not in node.log()
    wait_until(lambda: status(node), "the node")
    return node


def copy_over(node, copy):
    original = node.data + ".original"
    if os.path.exists(original):
        shutil.rmtree(node.data)
    else:
        os.rename(node.data, original)
    copy(original, node.data)


@pytest.mark.parametrize(("program", "end"), [("holdfastd", "kill_all"), ("etcd", "stop")])
def test_a_copy_opens_with_all_keys_and_their_past(nodes, program, end):
    node = start(nodes.node(**SMALL_FILES), program)
    past = Overwrites(node)
    Ctl(nodes, node)(f"compact {past.last}")
    Ctl(nodes, node)("purge")
    past.churn(node)
    getattr(node, end)()
    for name, copy in COPIES.items():
        print(name)
        copy_over(node, copy)
        past.expect(start(node, program), past.last)
        past.expect(node, past.first)
        node.wait_log("no corruption found records=")
        Ctl(nodes, node)("put key value")
        node.stop()
        link = next(pathlib.Path(node.data).rglob("state"))
        assert link.is_symlink() and len(list(link.parent.glob("state*/state.db"))) == 2


def stop_with_an_earlier_state(nodes):
    """Returns a stopped node, its writes, and the path of a copy of its state from before the last ones."""
    node = nodes.node(**SMALL_FILES).start()
    past = Overwrites(node)
    node.stop()
    shutil.copytree(f"{node.data}/state", earlier := f"{nodes.directory}/earlier")
    past.churn(node.start())
    node.stop()
    return node, past, earlier


def test_a_copy_over_an_earlier_one_names_the_remedy_and_keeps_both_states(nodes):
    node, past, earlier = stop_with_an_earlier_state(nodes)
    os.unlink(link := f"{node.data}/state")
    os.rename(earlier, link)
    before = {path: path.read_bytes() for path in pathlib.Path(node.data).glob("state*/*")}
    assert node.launch().wait_exit() == 74
    assert "not certain which state.N" in node.log() and f"move all but one of state and state.N out of {node.data}" in node.log()
    assert before == {path: path.read_bytes() for path in pathlib.Path(node.data).glob("state*/*")}
    os.rename(link, earlier)
    past.expect(node.start(), past.last)


@pytest.mark.parametrize("copy", ["cp -rL", "link as text"])
def test_a_copy_tells_its_state_from_one_that_was_about_to_be_removed(nodes, copy):
    node, past, earlier = stop_with_an_earlier_state(nodes)
    os.rename(earlier, f"{node.data}/state.7")
    copy_over(node, COPIES[copy])
    past.expect(node.start(), past.last)
    assert os.readlink(f"{node.data}/state") == "state.0"
