"""The project's documents, as tests read them."""

import os
import re

from nodes import ROOT


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as f:
        return f.read()


def section(text, heading):
    """The text below a heading, up to the next one of the same or a higher level."""
    found = re.search(rf"^(#+) {re.escape(heading)}\n", text, re.MULTILINE)
    below = text[found.end() :]
    end = re.search(rf"^#{{1,{len(found[1])}}} ", below, re.MULTILINE)
    return below[: end.start()] if end else below


def examples(text):
    """(command, output) of each line with a prompt in the console blocks. A command continues until its quotes are closed."""
    for block in re.findall(r"^```console\n(.*?)^```$", text, re.MULTILINE | re.DOTALL):
        for example in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
            lines, size = example.splitlines(keepends=True), 1
            while "".join(lines[:size]).count("'") % 2 == 1:
                size += 1
            yield "".join(lines[:size]).strip(), "".join(lines[size:]).strip()


def scripts_of(document, heading):
    return re.findall(r"```sh\n(.*?)```", section(read(document), heading).replace("sudo ", ""), re.DOTALL)
