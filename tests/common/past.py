"""Reads as of a revision, and a model of what they must return.

    model = Model()
    model.note(7, {"a": "1", "b": None})        revision 7 put a and deleted b
    list_at(node, "", 7) == model.at(7)

A read raises Compacted for a 410, a RequestException for a 5xx or no answer, and an AssertionError for anything else.
"""

import collections

import requests

from nodes import PATIENCE, bearer

Key = collections.namedtuple("Key", "key value create modify version")


class Compacted(Exception):
    def __init__(self, oldest):
        super().__init__(f"the oldest revision is {oldest}")
        self.oldest = oldest


def body_of(answer):
    if answer.status_code >= 500:
        answer.raise_for_status()
    assert answer.status_code == 200, f"{answer.url}: {answer.status_code} {answer.text}"
    return answer.json()


def page_at(node, prefix, revision, session=requests, patience=PATIENCE, **query):
    """One page. Revision None: the present."""
    answer = session.get(node.url + "/v1/kv", params={"prefix": prefix, "revision": revision, **query}, headers=bearer(), timeout=patience)
    if answer.status_code == 410:
        said = answer.json()
        assert said["code"] == "compacted" and said["oldest"] > revision, f"{answer.url}: {said}"
        raise Compacted(said["oldest"])
    return body_of(answer)


def keys_of(page):
    return [Key(*(k[field] for field in Key._fields)) for k in page["keys"]]


class Listing:
    """A list in pages, each from any node. Without a revision it keeps to that of its first page."""

    def __init__(self, prefix, revision=None, take=keys_of, **options):
        self.prefix, self.revision, self.take, self.options = prefix, revision, take, options
        self.keys, self.after, self.ended = [], None, False

    def next_page(self, node):
        assert not self.ended
        page = page_at(node, self.prefix, self.revision, after=self.after, **self.options)
        self.revision = self.revision or page["revision"]
        self.keys += self.take(page)
        self.after, self.ended = page["next"], page["next"] is None

    def finish(self, node):
        while not self.ended:
            self.next_page(node)
        return self.keys


def list_at(node, prefix, revision, **options):
    return Listing(prefix, revision, **options).finish(node)


def count_at(node, prefix, revision, **options):
    return page_at(node, prefix, revision, count=1, limit=1, **options)["count"]


def steps_of(changes):
    """The steps of a transaction that makes these changes: {key: value, or None to delete it}."""
    return [{"delete": {"key": k}} if v is None else {"put": {"key": k, "value": v}} for k, v in changes.items()]


class Model:
    def __init__(self):
        self.changes = {}  # by revision

    def note(self, revision, changes):
        assert revision not in self.changes, f"revision {revision} was given out twice"
        self.changes[revision] = changes

    def at(self, revision):
        """The keys as of this revision, in order."""
        keys = {}
        for made in sorted(r for r in self.changes if r <= revision):
            for key, value in self.changes[made].items():
                old = keys.pop(key, Key(key, None, made, 0, 0))
                if value is not None:
                    keys[key] = Key(key, value, old.create, made, old.version + 1)
        return sorted(keys.values())
