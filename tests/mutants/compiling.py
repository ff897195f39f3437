"""What the mutants are compiled from, and a quick way to find those that do not compile."""

import concurrent.futures
import functools
import glob
import os
import shlex
import subprocess
import tempfile

from diffs import ROOT, mutate, read_source

CORES = len(os.sched_getaffinity(0))
# Fortification needs the optimiser, and many mutants drop an error on purpose.
QUICKLY = ["-O0", "-g0", "-U_FORTIFY_SOURCE", "-Wno-unused-result"]


def object_of(path):
    return f"build/obj/{path.removesuffix('.c')}.o"


def sources_of(mutants):
    return sorted({c.path for m in mutants for c in m.changes if c.path.endswith(".c")})


def make_environment():
    return {k: v for k, v in os.environ.items() if k not in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL", "T", "M", "SEEDS")}


@functools.cache
def unit_links():
    """By unit test, the sources that it links."""
    subprocess.run(["make", "-s", "--no-print-directory", "-C", ROOT, "build/unit_links"], env=make_environment(), check=True)
    lines = read_source("build/unit_links").splitlines()
    return dict(sorted((os.path.basename(own).removesuffix(".c"), set(links)) for own, *links in map(str.split, lines)))


def compile_commands(sources):
    """By source, what the Makefile would run: the words before -MMD."""
    make = ["make", "--no-print-directory", "-C", ROOT]
    generated = ["build/commit", "build/ui_files.def", "build/openapi_parts.def", "build/etcd.pb-c.h"]
    subprocess.run([*make, "-s", *generated], env=make_environment(), check=True)
    pretend = [*make, "-n", *(f"--what-if={source}" for source in sources), *map(object_of, sources)]
    lines = subprocess.run(pretend, env=make_environment(), check=True, capture_output=True, text=True).stdout.splitlines()
    return {line.split()[-1]: shlex.split(line.partition(" -MMD ")[0]) for line in lines if " -MMD " in line}


def to_compile(mutant):
    """Its sources, and for a header those beside it."""
    beside = [os.path.dirname(c.path) + "/**/*.c" for c in mutant.changes if not c.path.endswith(".c")]
    return sorted({*sources_of([mutant]), *(path for pattern in beside for path in glob.glob(pattern, root_dir=ROOT, recursive=True))})


def compile_error(mutant, commands):
    """Without the optimiser, which takes most of the time and has few warnings of its own. "" if there is none."""
    with tempfile.TemporaryDirectory() as top:
        texts = mutate(mutant.changes, read_source)
        for path, text in texts.items():
            os.makedirs(os.path.join(top, os.path.dirname(path)), exist_ok=True)
            with open(os.path.join(top, path), "w", encoding="utf-8") as f:
                f.write(text)
        for path in to_compile(mutant):
            source = os.path.join(top, path) if path in texts else path
            command = [*commands[path], *QUICKLY, "-iquote", top, "-S", "-o", os.devnull, source]
            done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
            if done.returncode != 0:
                return f"{mutant.name}: it does not compile:\n{done.stderr.replace(top + '/', '')}"
    return ""


def compile_errors(mutants):
    commands = compile_commands(sorted({path for m in mutants for path in to_compile(m)})) if mutants else {}
    with concurrent.futures.ThreadPoolExecutor(CORES) as pool:
        return [error for error in pool.map(lambda m: compile_error(m, commands), mutants) if error]
