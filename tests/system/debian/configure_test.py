"""./configure, the profile, debian/build, and where the installed programs look.

A copy of the tree is configured, and a few of its files are compiled.
"""
# tier: full
# needs: documents

import os
import re
import shutil
import subprocess

import pytest

from nodes import BUILD, ROOT


def sh(tree, line):
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS"))}
    return subprocess.run(line, shell=True, cwd=tree, env=environment, capture_output=True, text=True, check=False)


def output_of(tree, line):
    done = sh(tree, line)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(name="tree", scope="module")
def copy_of_the_tree(tmp_path_factory):
    tree = tmp_path_factory.mktemp("configure") / "holdfast"
    shutil.copytree(ROOT, tree, ignore=shutil.ignore_patterns("build", ".git", "tests", "config.*"))
    output_of(tree, "make configure")
    return tree


def test_the_paths_are_followed_also_after_make_has_configured_again(tree):
    output_of(tree, "./configure --prefix=/opt/hf --libexecdir=/opt/lib --with-systemdsystemunitdir=/units && make clean")
    compiles = output_of(tree, "make -n build/obj/daemon/spawn.o")
    for define in ('SYSCONFDIR=\'"/opt/hf/etc"', 'WORKERDIR=\'"/opt/lib/holdfast"', 'FROM_SBINDIR=\'"../../lib/holdfast"'):
        assert define in compiles
    # Empty files stand in for the programs.
    made = [f"build/{name}" for name in ("holdfastd", "holdfast-worker", "holdfastctl", "holdfast-cluster.7", "holdfast-http.7")]
    made += [f"build/completion/{shell}" for shell in ("bash", "zsh", "fish")]
    output_of(tree, f"mkdir build/completion && touch {' '.join(made)} && cp docs/operate/MONITORING.md build/holdfast-cluster.7")
    output_of(tree, f"make -o all -o {' -o '.join(made)} install DESTDIR=root")
    files = output_of(tree / "root", "find . -type f").split()
    assert {"./opt/hf/sbin/holdfastd", "./opt/hf/bin/holdfastctl", "./opt/hf/etc/holdfast/holdfast.conf"} < set(files)
    assert sorted(f for f in files if not f.startswith("./opt/hf/")) == [
        "./opt/lib/holdfast/holdfast-worker",
        "./units/holdfast.service",
        "./units/holdfast@.service",
    ]
    for unit, conf in (("holdfast", "holdfast"), ("holdfast@", "holdfast/%i")):
        text = (tree / f"root/units/{unit}.service").read_text()
        assert f"ExecStart=/opt/hf/sbin/holdfastd -c /opt/hf/etc/{conf}\n" in text and "/usr/sbin" not in text
    assert " /opt/hf/etc/holdfast/holdfast.conf" in (tree / "root/opt/hf/share/man/man5/holdfast.conf.5").read_text()
    overview = (tree / "root/opt/hf/share/man/man7/holdfast-cluster.7").read_text()
    assert "/opt/hf/share/doc/holdfast/examples" in overview and "/usr/share/doc" not in overview
    output_of(tree, "make uninstall DESTDIR=root")
    assert sorted(output_of(tree / "root", "find . -type f").split()) == [
        f"./opt/hf/etc/holdfast/{name}.conf" for name in ("client", "holdfast")
    ]


@pytest.mark.parametrize(
    "argument, cause", [("--prefix='/opt/a b'", 'prefix is "/opt/a b"'), ("--with-systemdsystemunitdir=units", "an absolute path")]
)
def test_a_path_that_cannot_work_is_refused(tree, argument, cause):
    done = sh(tree, f"./configure {argument}")
    assert done.returncode != 0 and cause in done.stderr


def fake_compiler(path, flags):
    path.write_text(f'#!/bin/sh\nexec {shutil.which("gcc-16") or shutil.which("gcc")} {flags} "$@"\n')
    path.chmod(0o755)
    return path


@pytest.mark.parametrize("flags", ["-U__GNUC__ -D__GNUC__=15", "-D__clang__"])
def test_another_compiler_than_gcc_16_is_refused(tree, tmp_path, flags):
    done = sh(tree, f"./configure CC={fake_compiler(tmp_path / 'other', flags)}")
    assert done.returncode != 0 and all(words in done.stderr for words in ("Holdfast needs GCC 16", ".ci/install-gcc", "conda-forge"))


def test_gcc_16_is_found_beside_an_older_gcc(tree, tmp_path):
    fake_compiler(tmp_path / "gcc", "-U__GNUC__ -D__GNUC__=12")
    fake_compiler(tmp_path / "gcc-16", "")
    assert "\nCC = gcc-16\n" in output_of(tree, f"PATH={tmp_path}:$PATH ./configure --quiet && cat config.mk")


def optimizations_of(tree, arguments):
    """Returns the flags for that with which a file is compiled, and what configure has complained of."""
    warnings = sh(tree, f"./configure {arguments}").stderr
    commands = output_of(tree, "make -n -W common/mem.c build/obj/common/mem.o")
    return set(re.findall(r"-flto|-fprofile-use|-fprofile-generate", commands)), warnings


def test_only_enable_pgo_makes_the_build_slow(tree):
    assert optimizations_of(tree, "") == (set(), "")
    assert optimizations_of(tree, "--enable-pgo=generate") == ({"-fprofile-generate"}, "")
    done = sh(tree, "./configure --enable-pgo=sometimes")
    assert done.returncode != 0 and "it must be yes, no or generate" in done.stderr


def test_the_one_profile_is_found_and_unpacked_over_earlier_counts(tree):
    (profile,) = (tree / "release/profiles").iterdir()
    assert optimizations_of(tree, "--enable-pgo") == ({"-flto", "-fprofile-use"}, "")
    output_of(tree, "mkdir -p build/obj && touch build/obj/old.gcda && make build/profile.unpacked")
    assert f"PROFILE = release/profiles/{profile.name}\n" in (tree / "config.mk").read_text()
    assert (tree / "build/obj/common/mem.gcda").exists() and not (tree / "build/obj/old.gcda").exists()


def test_another_version_of_gcc_does_without_the_profile(tree, tmp_path):
    compiler = fake_compiler(tmp_path / "later", "")
    compiler.write_text(compiler.read_text().replace("exec", '[ "$1" != -dumpfullversion ] || exec echo 16.99.0\nexec'))
    flags, warnings = optimizations_of(tree, f"--enable-pgo CC={compiler}")
    assert flags == {"-flto"} and "there is no release/profiles/gcc-16.99.0.tar.xz" in warnings


TRAINED = """
volatile unsigned divisor = 7, sum;
int main(void)
{
    for (unsigned i = 0; i < 100000; i++) {
        sum += i / divisor;
        CHANGE
    }
}
"""


def test_a_function_that_has_changed_since_the_training_is_compiled(tree, tmp_path):
    source, made, dump = tree / "trained.c", "build/obj/trained", tmp_path / "dump"

    def gets_its_counts(change):
        source.write_text(TRAINED.replace("CHANGE", change))
        # Any file will do as PROFILE, since the counts are in place.
        output_of(tree, f"make {made}.o PGO=yes PROFILE=trained.c CFLAGS='-Werror -fdump-ipa-profile={dump}'")
        return "100000" in re.findall(r"count: (\d+)", dump.read_text())

    source.write_text(TRAINED.replace("CHANGE", ""))
    output_of(tree, f"./configure --enable-pgo=generate && make {made}.o")
    output_of(tree, f"$(sed -n 's/^CC = //p' config.mk) -fprofile-generate -o {made} {made}.o && {made}")
    assert gets_its_counts("")
    # GCC knows a function by its branches. If it counted the divisors too, it would now read beyond their counters, and crash.
    assert gets_its_counts("sum += i / divisor;" * 100)
    assert not gets_its_counts("if (sum == 3) sum++;")


def test_the_profile_does_no_harm_under_other_flags(tree):
    """The first file once crashed the compiler."""
    objects = " ".join(f"build/obj/{name}.o" for name in ("worker/consensus/clients/ranking", "common/mem", "common/buf", "common/wire"))
    for flags in "-g0", "-O1 -D_FORTIFY_SOURCE=0", "-O3 -D_FORTIFY_SOURCE=3 -fno-builtin":
        output_of(tree, f"./configure --enable-pgo CFLAGS='{flags} -ffat-lto-objects' && make {objects}")


def test_an_archive_of_objects_for_link_time_optimization_has_their_symbols(tree):
    output_of(tree, "./configure --enable-pgo && make build/libcommon.a SOURCES_common=common/mem.c")
    assert re.search(r"(?m)^xmalloc in \S*mem\.o$", output_of(tree, "nm --print-armap build/libcommon.a"))


def test_an_optimized_tree_refuses_the_tests_at_once(tree):
    done = sh(tree, "./configure --enable-pgo && make PACKAGES=: check")
    assert done.returncode != 0 and "need a tree without --enable-pgo" in done.stderr and "  CC " not in done.stdout


def test_the_packages_are_built_in_a_checkout_without_git(tmp_path):
    """A script stands in for dpkg-buildpackage."""
    shutil.copytree(os.path.join(ROOT, "debian"), tmp_path / "debian")
    for folder in (".git", "bin"):
        os.mkdir(tmp_path / folder)
    for name in ("rm", "mkdir", "tar", "ls", "touch"):
        os.symlink(shutil.which(name), tmp_path / "bin" / name)
    (tmp_path / "bin/dpkg-buildpackage").write_text("#!/bin/sh\ntouch ../holdfast.deb\n")
    (tmp_path / "bin/dpkg-buildpackage").chmod(0o755)
    done = sh(tmp_path, "PATH=$PWD/bin debian/build")
    assert (done.returncode, done.stdout) == (0, "build/deb/holdfast.deb\n"), done.stderr
    assert "git is not installed" in done.stderr


def test_an_installed_tree_runs_from_elsewhere(nodes, tmp_path):
    for name, place in (("holdfastd", "sbin"), ("holdfast-worker", "libexec/holdfast")):
        os.makedirs(tmp_path / "moved" / place)
        shutil.copy(os.path.join(BUILD, name), tmp_path / "moved" / place)
    os.symlink(tmp_path / "moved/sbin/holdfastd", tmp_path / "link")
    node = nodes.node(program=str(tmp_path / "link")).start()
    assert {os.readlink(f"/proc/{pid}/exe") for pid in node.workers().values()} == {f"{tmp_path}/moved/libexec/holdfast/holdfast-worker"}


def test_all_that_is_missing_is_named_at_once(tree):
    (tree / "broken").mkdir()
    for header in "db.h", "yaml.h":
        (tree / "broken" / header).write_text("#error\n")
    done = sh(tree, "./configure CPPFLAGS=-Ibroken JSDIFF_DIR=/nowhere")
    assert done.returncode != 0 and re.findall(r"apt-get install (\S+)", done.stderr) == ["libdb-dev", "libyaml-dev", "node-diff"]


def test_the_page_takes_the_modules_of_jsdiff_8_or_is_left_out(tree):
    def files_of_the_page(arguments):
        output_of(tree, f"./configure {arguments} && make build/ui_files.def")
        return set(re.findall(r'^\{ "(.*)", TYPE', (tree / "build/ui_files.def").read_text(), re.MULTILINE))

    output_of(tree, "mkdir -p 8/libesm/diff && touch 8/libesm/diff/array.js 8/libesm/diff/base.js")
    assert {"diff.js", "lib/jsdiff.js", "lib/base.js"} < files_of_the_page("JSDIFF_DIR=8")
    assert files_of_the_page("--without-web-ui JSDIFF_DIR=/nowhere CODEMIRROR_DIR=/nowhere") == {"index.html"}
