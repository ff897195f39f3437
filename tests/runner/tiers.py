"""What there is to run: the jobs of every kind of test, each in one of three tiers.

`make check` runs the tier CHECK: every kind of test in the shipped build. `make long` and `make extra` run the tiers LONG and EXTRA.
.ci/run runs the first two, and the third if it has time left. When a tier outgrows its time, a job moves to the next.
No job is made smaller to save time.
"""

import dataclasses
import fnmatch
import functools
import glob
import os
import runpy
import shutil
import subprocess

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
CORES = len(os.sched_getaffinity(0))
TIERS = CHECK, LONG, EXTRA = "check", "long", "extra"
BUILDS = {"build": "", "build/asan": " (sanitized)"}  # and what the names of their jobs end with
QUICK_UNIVERSES, CHECK_UNIVERSES, SANITIZED_UNIVERSES = 10, 50, 10
LONG_UNIVERSES = 1000  # from this number on, the simulator checks that each of its faults and cases has occurred
SWAP_SEED, CHECK_SWAPS, LONG_SWAPS = 20000, 20, 200  # from this seed on, a universe ends with a takeover from etcd
SHIPPING_SEED = 9000  # this one and the next have a continuous backup
DISASTER_SEED, CHECK_DISASTERS, LONG_DISASTERS = 30000, 50, 500  # from this seed on, all faults are aimed at that backup
FIRST_ADMINS_SEED, LONG_FIRST_ADMINS = 70000, 100  # from this seed on, most clusters are founded with access control
FOUNDERS_SEED, CHECK_FOUNDERS, LONG_FOUNDERS = 80000, 30, 300  # from this seed on, a founder loses its disk
MUTATIONS = 1000
# Universes that showed something once. When plans are drawn in another way they are universes like any other.
KEPT_SEEDS = (
    ("a clock that is set far back, and then less far, with a base each time", "--seed 1154935414732096010"),
    ("a standby that changes its history during a promotion", "--seed 1154920342885498928"),
    ("a gap on each side of the last base of a continuous backup", "--seed 495"),
    ("founded at a level that an older program then does not know", "--seed 4004 --seconds 10 --without PURGE"),
    ("a first start with too little space for the log", "--seed 1795279656854 --seconds 1 --only FULL"),
    ("to be founded with too little space for the log", "--seed 1795279656934 --seconds 1 --only FULL"),
    ("stale reads of a node that passes them to members of different age", "--seed 1797636127462 --seconds 51"),
    ("a window of one entry, slow wires, many clients", "--seed 1795279656432 --seconds 15 --only LOSE,LAG,SPLIT"),
    ("killed between the confirmation of a copy and the saving of its window", "--seed 1404"),
    ("a leader whose log had lost entries with a later log time", "--seed 1036"),
    ("read rounds on wires that lag by more than four heartbeats", "--seed 3141 --without PURGE"),
    ("a list that a lagging node began as anonymous", "--seed 533 --seconds 30"),
    ("a renewal whose round takes longer than an election timeout", "--seed 1645"),
    ("a node drawn as a clone while its addition waits for a disk that hangs", "--seed 5737"),
    ("a member without a log drawn to be set back", "--seed 1798227569422 --seconds 7 --only LAG,ISOLATE_ANY,SET_BACK"),
    ("a follower behind a window of one entry, while the clients go on", "--seed 1798178636518"),
    ("killed while a start drops the revisions beyond the state from its window", "--seed 400129 --without PURGE"),
    ("a rebuild that leaves garbage on an idle node", "--seed 600083"),
    ("half an image, which the next leader does not need to send", "--seed 500134"),
    ("a backup of a blank node that a cluster is adding", "--seed 191 --without PURGE"),
    ("value files that cannot be linked into a defragmented state", "--seed 309"),
    ("the only segment of an archive, made and lost in one step", "--seed 294"),
    ("a node that ends between the rename of a blanked value file and its sync", "--seed 152"),
    ("an image that is confirmed while the window has no descriptor", "--seed 123"),
    ("a fetch of the past that begins in the turn of its image", "--seed 1798560268049"),
    ("a blank node that is being added is asked for the past", "--seed 21"),
    ("an empty window beside the value file of a backfill that a crash has cut off", "--seed 1099511628022"),
    ("a lease that ends in the little room of a full disk", "--seed 1798358181426"),
    ("a watch from below all floors, whose time does not suffice to ask all members", "--seed 1798358180586"),
    ("a node that is elected while it switches to an image, and another needs one", "--seed 31"),
    ("a disk set back to a copy from the middle of a backfill", "--seed 341"),
    ("a Range of several pages at a program that cannot tell the sizes of values", "--seed 378"),
    ("a removal while a late founder has joined, but has no vote yet", "--seed 540"),
    ("the same, long after the founding", "--seed 760"),
    ("a small revision in pieces, while others have overdrawn the memory", "--seed 1798503774917 --seconds 53"),
    ("members at their limit of requests that ask each other for the past", "--seed 902370 --seconds 8"),
    ("a watch on slow wires, whose past only the third member that is asked has", "--seed 3003956 --seconds 4"),
    ("a probe that is repeated while its credential becomes the admin's", "--seed 3012418 --seconds 4"),
    ("reads that are passed on to a leader at its limit of requests", "--seed 3013333 --seconds 4"),
    ("a write that begins before a takeover loses the admin", "--seed 9991594003398710 --seconds 5 --only LOSE,RESTORE,QUICK_RESTART"),
)
# Power cuts on real filesystems.
REAL_CUTS = (
    ("ext4", "ext4 16 --kinds=load,recovery,purge,kill,stop"),
    ("a small ext4 volume", "ext4-default 12 --size=256 --atomic=4096 --kinds=recovery,purge"),
    ("XFS", "xfs 8 --kinds=load,recovery,purge"),
    ("btrfs", "btrfs 8 --kinds=load,recovery,purge"),
    ("no copies", "ext4 400 --kinds=load,recovery,purge --option=state-doublewrite=no --expect-loss=BDB0684"),
)
# System tests in the order in which they begin; the others follow. A long one that begins last would run on alone.
LONGEST = ("slow_disks", "crash", "repair", "valgrind", "image", "kills", "readme", "ipc_kills", "http_api", "join", "log_budget",
           "ui", "agreement", "slow_client", "members", "restore", "tls_http", "window")
# System tests of the tiers EXTRA and LONG.
EXTRA_SYSTEM = ("crash", "valgrind", "ui_findings", "failing_calls")
LONG_SYSTEM = ("repair", "image", "kills", "ipc_kills", "log_budget", "flow", "stalled_log", "consul_large",
               "etcd_takeover", "etcd_extremes", "memory_budget", "standby", "room", "reserve", "agreement", "join", "rebuild", "rolling",
               "shipping", "tls_http", "window", "etcd_differential", "etcd_operator", "systemd", "configure", "from_etcd_page",
               "tls_rotation", "etcd_takeover_doubts", "etcd_replay", "etcd_repair", "shipping_credentials",
               "slow_disks", "request_memory", "etcd_log_level", "etcd_names", "etcd_peer_urls", "etcd_client_ports",
               "etcd_peer_tls", "etcd_peer_changes", "etcd_check", "small_volume", "etcd_takeover_places",
               "limit_lines", "slow_client", "shipping_s3", "hot", "half_close", "addresses", "value_damage", "backup_schedule", "recover",
               "other_states", "unreadable",
               "promotion", "copied_directory", "forgotten_members", "shipper", "backup_worker", "scrub", "passing_on", "restore_target",
               "ui_locks", "etcd_readers", "etcd_rights", "restore_clock", "advertised",
               "login_keys", "restore_missing", "etcd_installers", "etcd_spellings", "s3_ahead", "s3_dialects", "etcd_restored",
               "backup_check", "restore_histories", "standby_copies",
               "etcd_proof", "etcd_fixes", "peer_names", "etcd_peer_hosts", "first_node", "sandbox", "init_cluster")
LONG_SYSTEM += ("checkup", "large_answers", "etcd_rarities", "install", "standby_disk", "stuck_follower")
# System tests that fail when a leader changes or a start takes seconds, which a busy machine may bring about.
ALONE = ("flow", "stalled_log", "locks")
# Long system tests that are not about the device. Their nodes lie in memory if there is room, which takes a seventh less processor time.
IN_MEMORY = ("repair", "image", "kills", "ipc_kills", "http_api", "join", "agreement", "members", "restore", "tls_http", "tls_peer")
# So do those that one late sync would fail: doctor calls it a problem, the log warns of it, and a leader gives way.
IN_MEMORY += ("backup_check", "standby_copies", "ctl_doctor", "log_lines", "shipper", "shipping", "shipping_credentials", "slow_disks")
IN_MEMORY += ("checkup", "ui_findings", "failing_calls", "refusals")
MEMORY_DIR, MEMORY_BYTES_LEAST = "/dev/shm", 8 << 30


@dataclasses.dataclass
class Job:
    kind: str
    name: str
    command: list
    seconds: int = 600  # after which it is killed
    junit: str = None  # where pytest leaves its report; else TAP on stdout is read
    waits: bool = False  # it waits for real nodes most of the time, and runs beside jobs that keep a core busy
    alone: bool = False  # nothing else runs meanwhile: it uses all cores, or a busy machine may make it fail
    crowd: bool = False  # it is dozens of processes with deadlines, and gets three shares of the processors
    tell: bool = False  # what it says beside its results is shown when all is well, too
    tier: str = CHECK  # None: it runs only when its kind is named
    folder: str = ""  # of the product, which its file mirrors; it ends with a slash

    @property
    def title(self):
        return f"{self.kind}:{self.name}"


def expected(pattern, suffix=""):
    return sorted(os.path.basename(f)[: -len(suffix)] for f in glob.glob(os.path.join(ROOT, pattern)))


@functools.cache
def files_below(folder, suffix):
    """The paths by name, without the suffix. tests/tidy checks that no name occurs twice."""
    paths = glob.glob(f"{folder}/**/*{suffix}", root_dir=ROOT, recursive=True)
    return dict(sorted((os.path.basename(path).removesuffix(suffix), path) for path in paths))


def unit_files():
    return {f"{name}_test": path for name, path in files_below("tests/unit", "_test.c").items()}


def system_files():
    return files_below("tests/system", "_test.py")


def mirrored_by(path):
    """worker/log/ for tests/unit/worker/log/wal_test.c."""
    return "".join(f"{name}/" for name in path.split("/")[2:-1])


def is_named(pattern, name, folder):
    """A pattern with a slash is a folder, which stands for all below it. Any other is a name, and may have the shell's wildcards."""
    return folder.startswith(pattern.rstrip("/") + "/") if "/" in pattern else fnmatch.fnmatchcase(name, pattern)


def in_builds(kind, name, program, *arguments, **more):
    """The shipped build's job belongs to CHECK, and the sanitizers' to LONG."""
    return [
        Job(kind, name + note, [f"{build}/{program}", *arguments], tier=LONG if note else CHECK, **more) for build, note in BUILDS.items()
    ]


def pytest_job(kind, build, name, *arguments, seconds=1200, variables=(), **more):
    report = f"{build}/tests/{kind}/{name}.xml"
    has_room = os.path.isdir(MEMORY_DIR) and shutil.disk_usage(MEMORY_DIR).free >= MEMORY_BYTES_LEAST
    in_memory = has_room and (name in IN_MEMORY or kind == "promises")
    command = ["/usr/bin/env", f"BUILD={build}", *variables, *([f"NODES_DIR={MEMORY_DIR}"] if in_memory else [])]
    command += ["/usr/bin/python3", "-m", "pytest", "-v", "--tb=short", "-p", "no:cacheprovider"]
    command += ["-o", "junit_family=xunit2", f"--junitxml={report}", *arguments]
    return Job(kind, name + BUILDS.get(build, ""), command, seconds=seconds, junit=report, waits=True, **more)


def runner_jobs():
    tests = (("choose", "tests/quick/choose_test.py"), ("tiers", "tests/runner/tiers_test.py"))
    tests += (("nightly", "tests/nightly/nightly_test.py"), ("coverage", "tests/coverage/shares_test.py"))
    return [Job("runner", "run_test", ["tests/run_test"]), *(pytest_job("runner", "build", name, path) for name, path in tests)]


def unit_jobs():
    """T is as for the Makefile: a name without _test, or a folder."""
    wanted = os.environ.get("T") or "*"
    jobs = []
    for name, path in unit_files().items():
        if is_named(wanted, name.removesuffix("_test"), mirrored_by(path)):
            jobs += in_builds("unit", name, f"tests/unit/{name}", folder=mirrored_by(path))
    return jobs


def raft_jobs():
    return in_builds("raft", "scripts", "tests/raft-script", *sorted(glob.glob("tests/raft/*.txt", root_dir=ROOT)))


def sim_job(build, first, universes, *arguments, seconds=900, **more):
    command = [f"{build}/tests/sim", "--seed", str(first), "--universes", str(universes), *arguments]
    return Job("sim", f"seeds {first} to {first + universes - 1}{BUILDS[build]}", command, seconds=seconds, **more)


def sim_jobs():
    half = CHECK_UNIVERSES // 2
    return [
        Job("sim", "what is broken on purpose", ["build/tests/sim", "--self-test"], tell=True, tier=EXTRA),
        sim_job("build", 1, half),
        sim_job("build", half + 1, half),
        sim_job("build", SHIPPING_SEED, QUICK_UNIVERSES),
        sim_job("build", DISASTER_SEED, CHECK_DISASTERS),
        sim_job("build", DISASTER_SEED + CHECK_DISASTERS, LONG_DISASTERS, tier=EXTRA),
        sim_job("build/asan", DISASTER_SEED, SANITIZED_UNIVERSES, tier=LONG),
        sim_job("build", FOUNDERS_SEED, CHECK_FOUNDERS),
        sim_job("build", FOUNDERS_SEED + CHECK_FOUNDERS, LONG_FOUNDERS, tier=LONG),
        sim_job("build/asan", FOUNDERS_SEED, SANITIZED_UNIVERSES, tier=LONG),
        sim_job("build", FIRST_ADMINS_SEED, QUICK_UNIVERSES, "--seconds", "3"),
        sim_job("build", FIRST_ADMINS_SEED, LONG_FIRST_ADMINS, "--seconds", "10", tier=LONG),
        sim_job("build", SWAP_SEED, CHECK_SWAPS, "--seconds", "3"),
        sim_job("build", SWAP_SEED + CHECK_SWAPS, LONG_SWAPS, "--seconds", "3", tier=EXTRA),
        sim_job("build/asan", SWAP_SEED, SANITIZED_UNIVERSES, "--seconds", "3", tier=EXTRA),
        Job("sim", "long leases in an idle cluster", ["build/tests/sim", "--long-times"], tell=True, tier=EXTRA),
        *(Job("sim", name, ["build/tests/sim", *arguments.split()]) for name, arguments in KEPT_SEEDS),
        sim_job("build/asan", SHIPPING_SEED, SANITIZED_UNIVERSES // 2, tier=EXTRA),
        sim_job("build/asan", 1, SANITIZED_UNIVERSES, tier=LONG),
        sim_job("build", 1, LONG_UNIVERSES, "--jobs", str(CORES), seconds=3000, alone=True, tell=True, tier=EXTRA),
    ]


def fuzz_jobs():
    return [
        job
        for name in expected("tests/fuzz/*.c", ".c")
        for job in in_builds("fuzz", name, f"tests/fuzz/{name}", "--mutations", str(MUTATIONS), f"tests/fuzz/corpus/{name}")
    ]


def system_jobs():
    """A process for each file. SYSTEM_BUILD names another folder with the programs."""
    files, build = system_files(), os.environ.get("SYSTEM_BUILD", "build")
    names = [name for name in files if name != "sanitizer"]
    names.sort(key=lambda name: LONGEST.index(name) if name in LONGEST else len(LONGEST))
    tier_of = dict.fromkeys(LONG_SYSTEM, LONG) | dict.fromkeys(EXTRA_SYSTEM, EXTRA)
    return [
        pytest_job("system", build, n, files[n], alone=n in ALONE, tier=tier_of.get(n, CHECK), folder=mirrored_by(files[n]),
                   seconds=3600 if n == "failing_calls" else 1200)
        for n in names
    ]


def sanitized_jobs():
    """Those system tests that go through most of the code in little time."""
    names = ("sanitizer", "http_api", "http_attack", "metrics", "tls_http", "tls_peer", "restore_target", "join", "members")
    return [pytest_job("sanitized", "build/asan", name, system_files()[name], tier=EXTRA) for name in names]


def tsan_jobs():
    """The ThreadSanitizer of gcc 12 cannot start where the kernel randomizes addresses widely. A container may forbid
    to turn that off."""
    fixed = ["setarch", "--addr-no-randomize"]
    may_fix = subprocess.run([*fixed, "true"], capture_output=True, check=False, timeout=60).returncode == 0
    jobs = [Job("tsan", name, [f"build/tsan/tests/unit/{name}"], tier=EXTRA) for name in ("lane_test", "deputy_test", "doublewrite_test")]
    jobs.append(pytest_job("tsan", "build/tsan", "nodes", "tests/system/worker/races.py", tier=EXTRA))
    return [dataclasses.replace(job, command=fixed + job.command) for job in jobs] if may_fix else jobs


def lint_jobs():
    """FILES names the files to read. Without it, the linters' own test runs too."""
    files = os.environ.get("FILES", "").split()
    jobs = [Job("lint", "linters", ["tests/lint/run", *files], seconds=2400, alone=True, tell=True, tier=LONG)]
    return jobs if files else [*jobs, pytest_job("lint", "build", "planted_mistakes", "tests/lint/lint_test.py", tier=LONG)]


def nemesis_jobs():
    """One job in each tier, because two clusters with all their clients would starve each other."""
    how = {"tell": True, "waits": True, "crowd": True}
    extra_series = ("faults", "disks", "neighbours", "names", "names-tls", "names-etcd")
    return [
        Job("nemesis", "a few rounds", ["tests/nemesis/run", "--fixed", "short"], seconds=1200, **how),
        Job("nemesis", "more rounds", ["tests/nemesis/run", "--fixed", "access", "names-etcd-tls"], seconds=1200, tier=LONG, **how),
        Job("nemesis", "the other rounds", ["tests/nemesis/run", "--fixed", *extra_series], seconds=2400, tier=EXTRA, **how),
    ]


def power_jobs():
    how = {"seconds": 1200, "tell": True, "waits": True}
    real = [Job("power", name, ["tests/power/real/run", *words.split(), "--seed=1"], tier=LONG, **how) for name, words in REAL_CUTS]
    return [Job("power", "a few cuts", ["tests/power/run", "--cuts", "12", "--kills", "8"], **how), *real]


def nspawn_jobs():
    """One process in each tier, as all of them share a root."""
    init = "tests/nspawn/three_machines_test.py"
    others = pytest_job("nspawn", "build", "all", "tests/nspawn", f"--ignore={init}")
    return [others, pytest_job("nspawn", "build", "init", init, tier=LONG)]


def mutant_jobs():
    return [Job("mutants", "of changed files", ["tests/mutants/run", "--changed"], seconds=1800, alone=True, tell=True, tier=EXTRA)]


def promise_jobs():
    """FROM names other commits than the releases. Only the newest release is in a tier."""
    known = runpy.run_path(os.path.join(ROOT, "tests/promises/releases.py"))
    jobs = [pytest_job("promises", "build", "rules", "tests/promises/rules_test.py")]
    for commit in os.environ.get("FROM", "").split() or reversed(known["RELEASES"]):
        how = {"variables": [f"RELEASE={commit}"], "seconds": 3000, "tell": True, "tier": LONG if commit == known["NEWEST"] else None}
        for part in "interfaces", "storage":
            jobs.append(pytest_job("promises", "build", f"{part}-of-{commit.replace('/', '-')}", "-s", f"tests/promises/{part}", **how))
    return jobs


def compatibility_jobs():
    """One after the other, because a control plane of Kubernetes keeps two cores busy. Only the short scenarios are in a tier."""
    names = expected(f"tests/compatibility/{os.environ.get('T') or '*'}_test.py", "_test.py")
    how = {"seconds": 3600, "alone": True, "tell": True}
    jobs = [pytest_job("compatibility", "build", n, "-s", f"tests/compatibility/{n}_test.py", tier=None, **how) for n in names]
    return [dataclasses.replace(job, tier=LONG, seconds=1800) if job.name == "short" else job for job in jobs]


# In the order in which they begin: those whose single job takes minutes come first.
KINDS = {
    "runner": runner_jobs,
    "tidy": lambda: [Job("tidy", "tidy", ["tests/tidy"], tell=True)],
    "lint": lint_jobs,
    "sim": sim_jobs,
    "unit": unit_jobs,
    "raft": raft_jobs,
    "fuzz": fuzz_jobs,
    "promises": promise_jobs,
    "nspawn": nspawn_jobs,
    "nemesis": nemesis_jobs,
    "power": power_jobs,
    "mistakes": lambda: [Job("mistakes", "a sample", ["tests/mistakes/run", "--sample", "--jobs=2"], seconds=1200, waits=True, tier=LONG)],
    "counts": lambda: [Job("counts", "steady", ["tests/bench/steady_counts"], seconds=1800, tier=LONG)],
    "sanitized": sanitized_jobs,
    "system": system_jobs,
    "tsan": tsan_jobs,
    "mutants": mutant_jobs,
    "compatibility": compatibility_jobs,
}


def quick_jobs(chosen):
    """For `make quick`, from the lines of tests/quick/choose. The chosen tests of one system file share a process."""
    jobs = [sim_job("build", 1, QUICK_UNIVERSES), *(job for job in raft_jobs() if job.tier == CHECK)]
    by_file = {}
    for kind, test in (line.split(":", 1) for line in chosen):
        name = test.partition("::")[0]
        if kind == "unit":
            jobs.append(Job("unit", name, [f"build/tests/unit/{name}"]))
        else:
            by_file.setdefault(name, []).append(system_files()[name] + test.removeprefix(name))
    for name, tests in by_file.items():
        whole = system_files()[name]
        jobs.append(pytest_job("system", "build", name, *([whole] if whole in tests else tests)))
    return jobs


def select(tier, selectors):
    """The jobs of the tier, or of any if it is None, that the selectors name: KIND, KIND:NAME, KIND:FOLDER/ or FOLDER/.
    Without selectors, all of them. Raises LookupError for a selector that names no job, and for a kind without jobs."""
    chosen = []
    for selector in selectors or KINDS:
        kind, _, name = selector.partition(":")
        if "/" in kind:
            every, name = unit_jobs() + system_jobs(), selector
        elif kind in KINDS:
            every = KINDS[kind]()
        else:
            raise LookupError(f"no such kind of test: {kind} (there are: {' '.join(KINDS)}; a folder needs a slash)")
        jobs = [job for job in every if tier in (None, job.tier) and is_named(name or "*", job.name, job.folder)]
        if not every or (selectors and not jobs):
            raise LookupError(f"{selector} names no job{f' of the tier {tier}' if tier else ''}; `tests/run --list` names them all")
        chosen += [job for job in jobs if job not in chosen]
    return chosen if selectors else [job for job in chosen if job.tier]
