"""Generated chains of certificates, judged by the verifier of Go and by our TLS settings.

CHAINS and SEED choose others. RELEASED may name a built checkout of a release, whose verdicts then stand in for those of OpenSSL alone.

There are 2,000 chains, and two forged twins of each accepted one.
"""
# needs: documents

import collections
import concurrent.futures
import os
import pathlib
import subprocess

import install
from any_certificate import Certificate, chain_file, name
from chains import differences, generator
from nodes import BUILD, ROOT

GO = "go-nocgo=1.26.3"
HERE = os.path.join(ROOT, "tests/compatibility/chains")
COUNT, SEED = int(os.environ.get("CHAINS") or 2000), int(os.environ.get("SEED") or 0)
SECONDS = 1500
Verdicts = collections.namedtuple("Verdicts", "go etcd_mode holdfastd etcd_mode_before holdfastd_before")


def build_go_judge(folder):
    go = os.path.join(install.from_conda("go", GO), "go")
    environment = os.environ | {"GOCACHE": os.path.join(install.PROGRAMS, "go-cache"), "GOTOOLCHAIN": "local", "GOPROXY": "off",
                                "GOROOT": "", "GO111MODULE": "on", "CGO_ENABLED": "0", "XDG_CONFIG_HOME": str(folder)}
    subprocess.run([go, "telemetry", "off"], env=environment, check=True, timeout=SECONDS)
    subprocess.run([go, "build", "-o", folder / "judge", f"{HERE}/judge.go"], env=environment, check=True, timeout=SECONDS)
    return [folder / "judge"]


def build_our_judge(program, checkout, build):
    own = program.with_suffix(".pem")
    own.write_text(chain_file([Certificate(name(CN="judge"))]))
    command = ["cc", "-I", checkout, "-o", program, f"{HERE}/judge.c", f"{build}/libcommon.a", "-pthread", "-lssl", "-lcrypto"]
    subprocess.run(command, check=True, timeout=SECONDS)
    return [program, own]


def write_input(folder, chains):
    """`chains` has a case and its chains for each seed."""
    lines = []
    for number, (case, shown) in chains.items():
        (folder / f"{number}.ca").write_text("".join(c.pem() for c in case.trusted))
        for i, chain in enumerate(shown):
            (folder / f"{number}.{i}").write_text(chain_file(chain))
        lines.append(" ".join([case.role, f"{number}.ca", *(f"{number}.{i}" for i in range(len(shown)))]) + "\n")
    return lines


def ask(judge, folder, lines):
    def run(part):
        return subprocess.run(judge, input="".join(part), cwd=folder, stdout=subprocess.PIPE, text=True, check=True, timeout=SECONDS).stdout

    with concurrent.futures.ThreadPoolExecutor() as pool:
        return "".join(pool.map(run, (lines[: len(lines) // 2], lines[len(lines) // 2:]))).splitlines()


def judge_all(judges, folder, chains):
    lines = write_input(folder, chains)
    go, ours, *released = (ask(judge, folder, lines) for judge in judges)
    assert len(go) == len(ours) == sum(len(shown) for _, shown in chains.values())
    for i, line in enumerate(ours):
        etcd_mode, holdfastd, alone = map(int, line.split())
        yield Verdicts(go[i], etcd_mode, holdfastd, *(map(int, released[0][i].split()[:2]) if released else (alone, alone)))


def test_etcd_mode_agrees_with_go_and_holdfastd_with_openssl(tmp_path):
    judges = [build_go_judge(tmp_path), build_our_judge(tmp_path / "ours", ROOT, BUILD)]
    if released := os.environ.get("RELEASED"):
        judges.append(build_our_judge(tmp_path / "released", released, f"{released}/build"))
    cases = {seed: generator.draw(seed) for seed in range(SEED, SEED + COUNT)}
    verdicts = dict(zip(cases, judge_all(judges, tmp_path, {seed: (case, [case.shown]) for seed, case in cases.items()})))
    counts, faults = collections.Counter(), []
    for seed, v in verdicts.items():
        rows = differences.ONLY_WE_ACCEPT if v.etcd_mode == 0 else differences.ONLY_GO_ACCEPTS
        listed = [row for row, traits in rows.items() if traits & cases[seed].traits]
        if v.holdfastd != v.holdfastd_before or (v.etcd_mode == 0) != (v.etcd_mode_before == 0 or v.etcd_mode == 0 and v.go == "ok"):
            faults.append(f"seed {seed} has a verdict that must not have changed: {v}")
        elif (v.etcd_mode == 0) == (v.go == "ok"):
            counts["both refuse" if v.etcd_mode else "both accept, and OpenSSL " + ("refuses" if v.etcd_mode_before else "too")] += 1
        elif listed:
            counts[("only Go accepts: " if v.etcd_mode else "only we accept, as OpenSSL does: ") + listed[0]] += 1
        else:
            faults.append(f"seed {seed} has a difference that is not listed: {v} {cases[seed].traits}")

    accepted = {seed: (case, case.twins()) for seed, case in cases.items() if verdicts[seed].etcd_mode == 0 or verdicts[seed].go == "ok"}
    (tmp_path / "twins").mkdir()
    for seed, v in zip((seed for seed in accepted for _ in range(2)), judge_all(judges, tmp_path / "twins", accepted)):
        counts["twins"] += 1
        if v.go == "ok" or 0 in v[1:] or v.holdfastd != v.holdfastd_before:
            faults.append(f"seed {seed} has a twin that is accepted, or whose verdict has changed: {v}")
    install.tell(f"{COUNT} chains, {GO}, {len(faults)} faults" + "".join(f"\n# {n:6} {what}" for what, n in sorted(counts.items())))
    assert not faults, "\n".join(faults[:40])
    assert counts["both accept, and OpenSSL refuses"] > COUNT / 10 < counts["both refuse"]


def test_the_manual_lists_the_same_differences():
    section = pathlib.Path(ROOT, "docs/move/ETCD.md").read_text(encoding="utf-8").partition("\n## Certificates\n")[2].split("\n## ")[0]
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in section.splitlines() if line.startswith("|")]
    assert [row[0] for row in rows if row[1:] == ["accepts", "rejects"]] == list(differences.ONLY_GO_ACCEPTS)
    assert [row[0] for row in rows if row[1:] == ["rejects", "accepts"]] == list(differences.ONLY_WE_ACCEPT)
