"""Whatever a release has shown of its messages is in messages.txt, for which rules_test.py checks the sources."""

from messages import files_in, unlisted
from verdict import unless


def test_the_messages_that_it_shows_are_listed(old, verdict):
    missing = unlisted(files_in(old.source))
    verdict.probe("tests/promises/messages.txt", unless(not missing, f"it lacks {missing}"))
