"""The linters: which files each one reads, and how it is called. Their settings are dot files at the top of the tree.

A linter takes its files and the set of all new files. It returns its findings as texts; none means that all is well.

mypy reads only the Python outside tests/, where every function needs annotations. A script without a known suffix is recognised by its
first line. clang-tidy's analyser has a budget of steps for each function, so it may miss a mistake on a long path.
"""

import concurrent.futures
import json
import os
import re
import subprocess

from checkout import ROOT, read

CALL_SECONDS = 300
JS_TOOLS = "node_modules/.bin/"
PYTHON_CLIENT, JS_CLIENT = "clients/python/", "clients/js/"
# The analyser's steps for each function. Its default of 225,000 takes three times as long, and minutes on some files.
ANALYSER_BUDGET = ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=40000"]
SUFFIXES = {".c": "c", ".h": "c", ".def": "table", ".py": "python", ".sh": "shell", ".js": "javascript", ".mjs": "javascript"}
SUFFIXES |= {".go": "go", ".ts": "typescript"}
INTERPRETERS = {"python": r"python[\d.]*", "shell": r"(ba|da)?sh", "javascript": r"node(js)?"}


def language_of(path):
    """By its suffix, or else by its first line. None if no linter reads it."""
    suffix = os.path.splitext(path)[1]
    if path.startswith("tests/fuzz/corpus/"):
        return None
    if suffix in SUFFIXES:
        return SUFFIXES[suffix]
    first = read(path).partition("\n")[0]
    return next((language for language, name in INTERPRETERS.items() if re.match(rf"#!.*[/ ]{name}(\s|$)", first)), None)


def call(*command):
    """Returns (exit status, output). The status is None if the program did not run to its end."""
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    try:
        # clang-tidy makes its paths from PWD, which may lead here through a link.
        done = subprocess.run(command, cwd=ROOT, env={**os.environ, "PWD": ROOT}, timeout=CALL_SECONDS, **streams)
    except (OSError, subprocess.TimeoutExpired) as e:
        return None, str(e)
    return done.returncode, done.stdout.decode(errors="replace").replace(ROOT + "/", "")


def findings_of(*command):
    status, output = call(*command)
    return [] if status == 0 else [output.strip() or f"{' '.join(command)} ended with status {status}"]


def compiler_flags():
    """By source, the flags of the shipped build. The warnings are left to gcc."""
    calls = {entry["file"]: entry["arguments"] for entry in json.loads(read("compile_commands.json"))}
    kept = ("-std", "-I", "--embed-dir", "-D", "-U", "-pthread")
    return {path: [word for word in words if word.startswith(kept) and "_FORTIFY_" not in word] for path, words in calls.items()}


def analyse(path, flags, new):
    status, output = call("clang-tidy-22", "--quiet", path, "--", "-xc", "-w", *ANALYSER_BUDGET, *flags)
    if status != 0:
        return [f"{path}: clang-tidy failed:\n{output.strip()}"]
    # A finding goes on with its source line and its notes.
    findings = re.split(r"^(?=\S+:\d+:\d+: warning: )", re.sub(r"(?m)^\d+ warnings? generated\.\n", "", output), flags=re.MULTILINE)
    return [finding.strip().removeprefix("./") for finding in findings if os.path.normpath(finding.partition(":")[0]) in new]


def without_included(paths):
    """A header is read with a source that includes it. The analyser begins only at functions of the file that it is given."""
    included = {header for path in paths if path.endswith(".c") for header in re.findall(r'(?m)^#include "(.*)"', read(path))}
    return [path for path in paths if path not in included or "\n{\n" in read(path)]


def clang_tidy(paths, new):
    flags = compiler_flags()
    plain = min(flags.values(), key=len)
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        found = pool.map(lambda path: analyse(path, flags.get(path, plain), new), without_included(paths))
    return sorted({finding for findings in found for finding in findings})


def flake8(paths, _new):
    return findings_of("flake8", "--jobs=1", *paths)


def mypy(paths, _new):
    """Scripts go one at a time, because all are modules of the same name. The client library is read with its examples."""
    scripts = [path for path in paths if not path.startswith(PYTHON_CLIENT)]
    library = [[PYTHON_CLIENT + "holdfast", PYTHON_CLIENT + "examples"]] if scripts != paths else []
    return [finding for group in [*library, *zip(scripts)] for finding in findings_of("mypy", *group)]


def shellcheck(paths, _new):
    return findings_of("shellcheck", "--format=gcc", "--external-sources", *paths)


def eslint(paths, _new):
    """Its status is 1 if it has findings, and 2 if it could not run."""
    status, output = call(JS_TOOLS + "eslint", "--format=json", "--max-warnings=0", *paths)
    if status not in (0, 1):
        return [output.strip()]
    files = json.loads(output.partition("\n")[0])
    return [f"{f['filePath']}:{m.get('line', 1)}: {m['message']} [{m['ruleId']}]" for f in files for m in f["messages"]]


def gofmt(paths, _new):
    status, output = call("gofmt", "-l", *paths)
    if status != 0:
        return [output.strip()]
    return [f"{path}: it is not formatted; run gofmt -w" for path in output.splitlines()]


def go_vet(paths, _new):
    """One at a time, because each file is a program. vet needs the sources of all imports, also of etcd's client."""
    go = ["env", "GO111MODULE=off", "GOPATH=/usr/share/gocode", f"GOCACHE={ROOT}/build/go", "go"]
    return [finding for path in paths for finding in findings_of(*go, "vet", path)]


def tsc(paths, _new):
    """The imports have no types here, so a parameter may have none either. `make compatibility` checks against the real ones."""
    checks = ["--strict", "--noImplicitAny", "false", "--noUnusedLocals", "--noUnusedParameters", "--noImplicitReturns"]
    setting = ["--target", "esnext", "--module", "nodenext", "--types", "node", "--skipLibCheck"]
    return findings_of(JS_TOOLS + "tsc", "--noEmit", *checks, *setting, "tests/lint/imports.d.ts", *paths)


def js_client(paths, _new):
    """The library is one project, with its own strict settings for tsc and eslint."""
    return findings_of(JS_CLIENT + "lint") if any(path.startswith(JS_CLIENT) for path in paths) else []


# Name: (linter, language, the folders that it leaves out).
LINTERS = {
    "clang-tidy": (clang_tidy, "c", ()),
    "flake8": (flake8, "python", ()),
    "mypy": (mypy, "python", ("tests/",)),
    "shellcheck": (shellcheck, "shell", ()),
    "eslint": (eslint, "javascript", ()),
    "gofmt": (gofmt, "go", ()),
    "go-vet": (go_vet, "go", ()),
    "tsc": (tsc, "typescript", (JS_CLIENT,)),
    "js-client": (js_client, "typescript", ("tests/",)),
}
