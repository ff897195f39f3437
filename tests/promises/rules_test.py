"""The rules of the comparison itself. These tests need no earlier release."""

import re

import pytest

from accepted import ACCEPTED
from answers import Answer, differences
from documents import read, section
from messages import ROOT, files_in, lost, shown_phrases
from releases import RELEASES
from verdict import Verdict


def upgrade_notes(version):
    """Those of the newest version are in the manual, and the others in the changelog."""
    newest, changelog = section(read("docs/operate/UPGRADING.md"), "What to check"), read("CHANGELOG.md")
    if f"### Version {version}\n" in newest:
        return section(newest, f"Version {version}")
    heading = re.search(rf"^## (\[{re.escape(version)}\.0\].*)", changelog, re.M)[1]
    return section(section(changelog, heading), "Upgrade notes")


def test_each_accepted_difference_has_its_upgrade_note():
    assert [one for one in ACCEPTED if one.row not in upgrade_notes(one.since)] == []


def test_the_releases_are_in_the_changelog():
    assert set(RELEASES.values()) <= set(re.findall(r"^## \[?([\d.]+)", read("CHANGELOG.md"), re.M))


def test_the_sources_have_each_message_that_a_script_may_match():
    assert lost(files_in(ROOT)) == []


def test_a_reworded_message_is_noticed():
    files = files_in(ROOT)
    files["worker/replica/state/applier.c"] = files["worker/replica/state/applier.c"].replace("level is %u now", "level is now %u")
    assert lost(files) == ["the feature level is % now"]


def test_examples_quotations_and_patterns_count_as_shown():
    source = """puts("moved %" PRIu64 " keys, " "revision %d\\n"); warn("the disk has melted; cool it"); warn("a pump has failed today");
                warn("nobody shows this line"); /* "moved in a comment" */"""
    page = "```\nmoved 3 keys, revision 4\n```\nIf it says `disk has\nmelted`, nobody shows this line."
    files = {"ctl/a.c": source, "README.md": page, "etc/monitoring/alerts.yml": "Read journalctl -g 'pump has failed|valve'."}
    assert shown_phrases(files) == {"moved % keys, revision %", "disk has melted", "pump has failed"}


def test_a_difference_stays_only_for_earlier_versions_and_without_another_fault():
    known = "RuntimeDirectory=holdfast/%i is gone"
    for version, faults, word in ((0, 1), [known], "stays"), ((0, 3), [known], "FALL"), ((0, 1), [known, "User= is gone"], "FALL"):
        verdict = Verdict(version)
        verdict.probe("systemd", faults)
        assert verdict.lines[0].split()[0] == word and bool(verdict.falls) == (word == "FALL")


@pytest.mark.parametrize("status, body, headers, is_kept", [
    (200, '{"key":"a","revision":9,"list":[1],"new":1}', {"etag": "2", "content-type": "a/b", "new": "1"}, True),
    (201, '{"key":"a","revision":1,"list":[1]}', None, False),
    (200, '{"key":"b","revision":1,"list":[1]}', None, False),
    (200, '{"key":"a","revision":"1","list":[1]}', None, False),
    (200, '{"key":"a","list":[1]}', None, False),
    (200, '{"key":"a","revision":1,"list":[1,2]}', None, False),
    (200, '{"key":"a","revision":1,"list":[1]}', {"content-type": "a/b"}, False),
    (200, '{"key":"a","revision":1,"list":[1]}', {"etag": "1", "content-type": "a/c"}, False),
])
def test_an_answer_may_only_gain(status, body, headers, is_kept):
    old = Answer(200, '{"key":"a","revision":1,"list":[1]}', {"etag": "1", "content-type": "a/b"}, "exact")
    assert (differences(old, Answer(status, body, headers or old.headers, "exact")) == []) == is_kept
