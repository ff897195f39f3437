"""No failure of a search may get lost. Shell commands stand in for the searches."""

import pathlib
import re
import runpy

import pytest

from searches import Search

AT_ONCE = ["--minutes", "1e-9"]


@pytest.fixture
def main():
    return runpy.run_path(str(pathlib.Path(__file__).with_name("run")))["main"]


def shell(script, name="one"):
    return Search(name, 1, lambda seed, _: ["sh", "-c", script, seed])


def test_seeds_are_fresh_unless_one_is_given(main, tmp_path):
    for words in [], [], ["--seed", "7"], ["--seed", "7"]:
        assert main(AT_ONCE + words, [shell(f"echo $0 >>{tmp_path}/seeds")], tmp_path) == 0
    seeds = (tmp_path / "seeds").read_text().split()
    assert len(set(seeds)) == 3 and seeds[2] == seeds[3]
    assert len(list(tmp_path.glob("*/*.log"))) == 4


def test_arguments_can_be_checked_before_the_build(main, tmp_path):
    assert main(["--check", "--only", "one"], [shell("false")], tmp_path) == 0 and not any(tmp_path.iterdir())
    with pytest.raises(SystemExit):
        main(["--check", "--only", "two"], [shell("false")], tmp_path)


def test_a_failure_names_its_commands_and_its_log_and_the_next_search_runs(main, tmp_path, capsys):
    failing = shell("echo not ok 1 - lost; echo '# to see it again:' sim --seed 5; exit 1")
    assert main(AT_ONCE, [failing, shell("true", "two")], tmp_path) == 1
    end = re.search(r"The log is (\S+)\. To repeat it:\n    sim --seed 5\n    sh -c .*\n\n1 passed, 1 failed\n$", capsys.readouterr().out)
    assert "not ok 1 - lost" in pathlib.Path(end[1]).read_text()


@pytest.mark.parametrize("search, cause", [
    (shell("echo '1..0 # SKIP it takes root'"), "it has searched nothing: it takes root"),
    (shell("kill -9 $$"), "exit status -9"),
    (Search("one", 1, lambda *_: ["tests/nightly/absent"]), "it cannot start"),
])
def test_a_search_that_cannot_work_fails_and_is_given_up(main, tmp_path, capsys, search, cause):
    assert main([], [search], tmp_path) == 1
    said = capsys.readouterr().out
    assert f"one: {cause}" in said and said.endswith("0 passed, 3 failed\n")


def test_a_search_that_hangs_is_ended(main, tmp_path, capsys):
    main.__globals__.update(OVERTIME_SECONDS=0.2, CLEANUP_SECONDS=0.2)
    assert main(AT_ONCE, [shell("trap '' INT; sleep 10000")], tmp_path) == 1
    assert "it did not end within" in capsys.readouterr().out


def test_an_interrupt_hides_no_failure_of_the_running_search(main, tmp_path, capsys):
    def print_until_waiting(text, **how):
        if text.strip() == "waiting":
            raise KeyboardInterrupt
        print(text, **how)

    main.__globals__.update(NOTE_SECONDS=0.05, print=print_until_waiting)
    assert main([], [shell("echo '# to see it again:' sim --seed 5; echo waiting; sleep 10000"), shell("true", "two")], tmp_path) == 130
    assert re.search(r"To repeat it:\n    sim --seed 5\n.*\n\n0 passed, 1 failed\n$", capsys.readouterr().out)


@pytest.mark.parametrize("said, status", [("", 1), ("0 mutations", 1), ("7 mutations", 0)])
def test_a_fuzzer_must_execute_something(tmp_path, monkeypatch, said, status):
    monkeypatch.setenv("CORPUS", str(tmp_path / "corpus"))
    explore = runpy.run_path(str(pathlib.Path(__file__).parents[1] / "fuzz/run"))["explore"]
    explore.__globals__["command"] = lambda *_: ["echo", said]
    monkeypatch.chdir(tmp_path)
    for folder in "corpus/one", "tests/fuzz/corpus/one", "build/fuzz":
        (tmp_path / folder).mkdir(parents=True)
    assert explore("build/asan/tests/fuzz", "one", 1, "1")[0] == status
