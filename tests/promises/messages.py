"""Which words of the programs' messages a release has shown in its manual or as a result, so that a script may match them.

    python3 tests/promises/messages.py TREE     prints the lines that messages.txt lacks for a release
"""

import os
import pathlib
import re
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
LIST = os.path.join(ROOT, "tests/promises/messages.txt")
SOURCES = r"(common|ctl|daemon|launcher|worker)/.*\.(c|h|def)"
# Generated pages repeat the help texts, which are for people. The developers' pages promise nothing.
MANUAL = r"README\.md|clients/.*README\.md|docs/(?!decisions/|develop/|.*ETCD-MODE\.md).*\.md"
SCRIPTS = r"(systemd|docker|debian|etc/(examples|helm|kubernetes|monitoring))/(?!changelog|copyright|control|README|.*\.json).*"
LITERAL = r'"(?:[^"\\\n]|\\.)*"'
RESULT = rf'doc_report\((?:{LITERAL}|[^";])*;'  # prints the result line of a command
CONVERSION = r"%[-+ #0']*(?:\d+|\*)?(?:\.(?:\d+|\*))?(?:hh?|ll?|[zjt])?[a-zA-Z]"
ANY = "%"  # stands for a value in a message
# Commands, options and JSON have other tests.
NAMED = r"(holdfastctl|etcdctl|etcdutl|systemctl|journalctl|make|man) |\[\w+\] \w+%?$|[{\]\"]|,\""
RUN_WORDS = 4  # fewer words in a row are often equal by chance


def messages_in(source):
    """The lines of a C file's strings, with ANY in place of each conversion."""
    tokens = rf"/\*.*?\*/|'(?:[^'\\]|\\.)+'|({LITERAL}(?:[\s\\]*(?:{LITERAL}|PRI\w+))*)"
    for joined in filter(None, re.findall(tokens, source, re.S)):
        text = "".join(part[1:-1] if part[0] == '"' else "u" for part in re.findall(rf"{LITERAL}|PRI\w+", joined))
        text = re.sub(f"%%|{CONVERSION}", ANY, text).replace('\\"', '"').replace("\\t", " ")
        yield from filter(None, (" ".join(line.split()) for line in text.split("\\n")))


def shown_in(name, text):
    """The lines of a page's examples, and whatever a page or a script quotes."""
    if re.fullmatch(MANUAL, name):
        parts = re.split(r"^ *```.*", text, flags=re.M)
        lines = [line for block in parts[1::2] for line in block.splitlines()]
        prose = " ".join(parts[::2])
        lines += re.findall(r"`([^`]+)`", prose) + re.findall(r'"([^"`]{1,200})"', re.sub("`[^`]+`", "", prose))
    elif re.fullmatch(SCRIPTS, name):
        lines = [line for line in text.splitlines() if re.search("grep|journalctl", line)]
    else:
        return []
    patterns = [pattern for line in lines for quoted in re.findall(r"'([^']+)'", line) for pattern in quoted.split("|")]
    return [" ".join(line.replace('\\"', '"').split()) for line in lines + patterns]


def words_of(text):
    return tuple(re.findall(r"[\w'%/-]+|\S", text))


def is_prose(text):
    return len(re.findall(r"(?<![\w/.=-])[A-Za-z']{2,}(?![\w/=-])", text)) >= 2 and len(text.replace(ANY, "")) >= 9


def common_runs(messages, shown):
    """The longest runs of words that a message shares with a shown line."""
    def runs(words):
        return {" ".join(words[at:at + RUN_WORDS]) for at in range(len(words) - RUN_WORDS + 1)}

    known, everything = {run for line in shown for run in runs(line.split())}, "\n".join(shown)
    for message in messages:
        words, end = message.split(), 0
        for start in range(len(words)):
            if " ".join(words[start:start + RUN_WORDS]) in known:
                last = max(at for at in range(start + RUN_WORDS, len(words) + 1) if " ".join(words[start:at]) in everything)
                if last > end:
                    yield " ".join(words[start:last])
                    end = last


def shown_phrases(files):
    """`files` maps the paths of a tree to their text."""
    messages = {m for name, text in files.items() if re.fullmatch(SOURCES, name) for m in messages_in(text) if is_prose(m)}
    shown = {line for name, text in files.items() for line in shown_in(name, text)}
    all_messages, all_shown = "\n".join(messages), "\n".join(shown)

    def is_shown_whole(message):
        parts = message.split(ANY)
        return all(part in all_shown for part in parts) and re.search(r"(?<!\w)" + ".{0,80}".join(map(re.escape, parts)), all_shown)

    found = set(filter(is_shown_whole, messages)) | set(common_runs(messages, shown))
    found |= {part for line in shown for part in map(str.strip, re.split(r"\.\.\.|…|\b[A-Z]+\b", line)) if part in all_messages}
    found |= {m for name, text in files.items() if name.startswith("ctl/") for call in re.findall(RESULT, text) for m in messages_in(call)}
    found = {phrase for phrase in found if is_prose(phrase) and not re.match(NAMED, phrase)}
    return {phrase for phrase in found if not any(phrase in other and phrase != other for other in found)}


def listed():
    """The phrases of messages.txt that the sources must have, and those that they need not."""
    with open(LIST, encoding="utf-8") as f:
        lines = [line for line in f.read().splitlines() if line and not line.startswith("# ")]
    return [line for line in lines if not line.startswith("- ")], [line[2:] for line in lines if line.startswith("- ")]


def files_in(tree):
    paths = (path for path in pathlib.Path(tree).glob("[!b.]*/**/*") if path.is_file())
    names = ["README.md", *(str(path.relative_to(tree)) for path in paths)]
    wanted = (name for name in names if re.fullmatch(f"{SOURCES}|{MANUAL}|{SCRIPTS}", name))
    return {name: pathlib.Path(tree, name).read_text(encoding="utf-8", errors="replace") for name in wanted}


def unlisted(files):
    known = "\n".join(sum(listed(), []))
    return sorted(phrase for phrase in shown_phrases(files) if phrase not in known)


def lost(files):
    """The listed phrases that no string of these sources has."""
    strings = "\n".join(message for name, text in files.items() if re.fullmatch(SOURCES, name) for message in messages_in(text))
    return [phrase for phrase in listed()[0] if phrase not in strings]


if __name__ == "__main__":
    print("\n".join(unlisted(files_in(sys.argv[1]))))
