"""The files of the source tree, and what git knows about them. The tree may be no checkout at all."""

import fnmatch
import os
import subprocess

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
GIT_SECONDS = 120


def git(*arguments):
    """The fields that git prints, split at NUL. None if it fails, is not installed, or has no repository of this tree."""
    if not os.path.exists(os.path.join(ROOT, ".git")):
        return None
    try:
        done = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, check=False, timeout=GIT_SECONDS)
    except FileNotFoundError:
        return None
    return [field for field in os.fsdecode(done.stdout).split("\0") if field] if done.returncode == 0 else None


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8", errors="replace") as f:
        return f.read()


def walk():
    """For a tree without git. It knows the two forms that .gitignore uses: /PATH and NAME."""
    patterns = [".git", *(line.rstrip("/") for line in read(".gitignore").split())]

    def is_ignored(folder, name):
        path = "/" + os.path.relpath(os.path.join(folder, name), ROOT)
        return any(fnmatch.fnmatch(path if pattern.startswith("/") else name, pattern) for pattern in patterns)

    for folder, folders, names in os.walk(ROOT):
        folders[:] = [name for name in folders if not is_ignored(folder, name)]
        yield from (os.path.relpath(os.path.join(folder, name), ROOT) for name in names if not is_ignored(folder, name))


def files():
    """All files that are not ignored, committed or not."""
    paths = git("ls-files", "-z", "--cached", "--others", "--exclude-standard") or walk()
    return sorted({path for path in paths if os.path.isfile(os.path.join(ROOT, path))})
