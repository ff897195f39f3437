"""The rules of the comparison itself. These tests need no earlier release."""

import re

import pytest

from accepted import ACCEPTED, Accepted, with_notes
from answers import Answer, differences
from documents import read
from messages import ROOT, files_in, lost, shown_phrases
from releases import RELEASES
from verdict import Verdict

CHANGELOG = """# Changelog
## [2.0.0]
### Upgrade notes
* The run directory has
  moved.
* A new user.
### Other changes
* Faster.
## [1.0.0]
### Upgrade notes
* An old note.
"""


def test_each_accepted_difference_has_its_upgrade_note():
    assert [one for one in ACCEPTED if one.probe not in with_notes()] == []


def test_the_releases_are_in_the_changelog():
    assert set(RELEASES.values()) <= set(re.findall(r"^## \[?([\d.]+)", read("CHANGELOG.md"), re.M))


def test_the_sources_have_each_message_that_a_script_may_match():
    verdict = Verdict()
    verdict.probe("a message is gone", lost(files_in(ROOT)))
    assert verdict.falls == []


def test_a_reworded_message_is_noticed():
    files = files_in(ROOT)
    files["worker/replica/state/applier.c"] = files["worker/replica/state/applier.c"].replace("level is %u now", "level is now %u")
    assert set(lost(files)) - set(lost(files_in(ROOT))) == {"the feature level is % now"}


def test_examples_quotations_and_patterns_count_as_shown():
    source = """puts("moved %" PRIu64 " keys, " "revision %d\\n"); warn("the disk has melted; cool it"); warn("a pump has failed today");
                warn("nobody shows this line"); /* "moved in a comment" */"""
    page = "```\nmoved 3 keys, revision 4\n```\nIf it says `disk has\nmelted`, nobody shows this line."
    files = {"ctl/a.c": source, "README.md": page, "etc/monitoring/alerts.yml": "Read journalctl -g 'pump has failed|valve'."}
    assert shown_phrases(files) == {"moved % keys, revision %", "disk has melted", "pump has failed"}


@pytest.mark.parametrize("note, faults, falls", [
    ("run directory has moved", ["RuntimeDirectory= is gone"], []),
    ("run directory has moved", ["RuntimeDirectory= is gone", "User= is gone"], ["FALL systemd: User= is gone"]),
    *((note, ["RuntimeDirectory= is gone"], ["FALL systemd: RuntimeDirectory= is gone"]) for note in ("Faster", "An old note", "Absent")),
])
def test_a_difference_stays_only_with_an_upgrade_note_of_this_version(note, faults, falls):
    verdict = Verdict(with_notes([Accepted("systemd: RuntimeDirectory=", note)], CHANGELOG))
    verdict.probe("systemd", faults)
    assert verdict.falls == falls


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
