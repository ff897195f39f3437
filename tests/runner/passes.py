"""Remembers in .passes which jobs have passed on which tree, so that `make full` can resume. The file has a line of JSON for each pass.

Every tier records its passes, under a hash of the sources, the configuration and the variables that tests read. A changed document
repeats only the jobs that read documents. A later failure revokes a pass.
"""

import contextlib
import hashlib
import json
import os
import pathlib
import re
import time

import costs
from job import ROOT, checkout
from timings import Record

FILE = pathlib.Path(ROOT, ".passes")
LINES_MOST = 5000  # some five trees
SAVE_SECONDS = 10  # jobs that are shorter are saved together, because each saving looks at the whole tree
READS_VARIABLE = re.compile(rb'(?:environ\.get\(|environ\[|getenv\()f?"([A-Z_0-9]+)["{]')
# Every variable that a test reads may change what it tries. So do the first of these, and the second do not. NAME_ is a prefix.
OTHER_VARIABLES = "CC CFLAGS CPPFLAGS LDFLAGS HOLDFAST_ PYTEST_ ASAN_OPTIONS LSAN_OPTIONS TSAN_OPTIONS".split()
HARMLESS_VARIABLES = {"CI", "HOME", "MAKEFLAGS", "PATH", "PROGRAMS", "RELEASES_DIR", "ROOTS", "SHARED", "T"}


def read():
    """(key, record) of each pass."""
    passes = []
    for line in FILE.read_bytes().splitlines() if FILE.exists() else []:
        with contextlib.suppress(ValueError, TypeError):  # its job just runs again
            key, fields = json.loads(line)
            passes.append((key, Record(**fields)))
    return passes


def write(passes):
    new = FILE.with_name(f"{FILE.name}.{os.getpid()}")
    new.write_text("".join(json.dumps([key, vars(record)]) + "\n" for key, record in passes[-LINES_MOST:]), encoding="ascii")
    new.replace(FILE)


def revoke_if_failed(job, record):
    """A job that fails only now and then has still found a bug."""
    if record.failed and FILE.exists():
        write([(key, passed) for key, passed in read() if passed.title != job.title])


def is_document(path):
    return path.startswith("docs/") or path.endswith(".md") or path == costs.TABLE


def look_at_tree():
    """For each file, what would show that it has changed."""
    seen = {}
    for path in [*checkout.files(), "config.mk"]:
        with contextlib.suppress(FileNotFoundError):
            stat = os.stat(os.path.join(ROOT, path))
            seen[path] = stat.st_mode & 0o100, stat.st_size, stat.st_mtime_ns
    return seen


class Passes:
    """Of the tree as it is now. Once a file changes, it remembers no more passes that depend on that file."""

    def __init__(self):
        self.files, self.unsaved, self.saved_at = look_at_tree(), [], time.monotonic()
        sources, documents, names = hashlib.sha256(), hashlib.sha256(), set(OTHER_VARIABLES)
        for path, (is_program, *_) in self.files.items():
            content = pathlib.Path(ROOT, path).read_bytes()
            (documents if is_document(path) else sources).update(repr((path, is_program, len(content))).encode() + content)
            if path.startswith("tests/"):
                names.update(map(bytes.decode, READS_VARIABLE.findall(content)))
        prefixes, names = tuple(name for name in names if name.endswith("_")), names - HARMLESS_VARIABLES
        given = [(name, value) for name, value in os.environ.items() if value and (name in names or name.startswith(prefixes))]
        sources.update(repr(sorted(given)).encode())
        self.sources, self.documents = sources.hexdigest(), documents.hexdigest()

    def key_of(self, job):
        return hashlib.sha256(repr((self.sources, "documents" in job.needs and self.documents, job.command_line)).encode()).hexdigest()[:32]

    def find(self, jobs):
        """The records of those that have passed, by title."""
        known = {(key, record.title): record for key, record in read()}
        return {job.title: known[self.key_of(job), job.title] for job in jobs if (self.key_of(job), job.title) in known}

    def note(self, job, record):
        revoke_if_failed(job, record)
        if record.passed and not record.failed and not record.missing:
            self.unsaved.append((job, record))
            if max(record.seconds, time.monotonic() - self.saved_at) > SAVE_SECONDS:
                self.save()

    def save(self):
        changed = {path for path, _ in look_at_tree().items() ^ self.files.items()}
        good = [(job, record) for job, record in self.unsaved if not (changed and "documents" in job.needs)]
        if good and all(map(is_document, changed)):
            write(read() + [(self.key_of(job), record) for job, record in good])
        self.unsaved, self.saved_at = [], time.monotonic()
