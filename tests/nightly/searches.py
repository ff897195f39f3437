"""The searches of `make nightly`."""

import dataclasses
import typing

# xfs-64k is left out, because it needs Linux 6.12.
FILESYSTEMS = ("ext4", "ext4-default", "ext4-writeback", "ext4-journal", "ext4-fscrypt", "overlay", "xfs",
               "btrfs", "btrfs-nocow", "btrfs-zstd")
# The simulator gives small seeds fixed roles (tests/sim/plan.h). A million universes lie between the first seeds of two runs.
UNIVERSES_APART, FRESH_UNIVERSES, FRESH_DISASTERS = 1 << 20, 1 << 53, 1 << 60


@dataclasses.dataclass
class Search:
    name: str
    weight: int  # its share of the time
    command: typing.Callable  # (seed, minutes) -> words. If it ends before its time, it is run again with another seed


def soak(first):
    return lambda seed, minutes: ["tests/soak", minutes, first + seed * UNIVERSES_APART]


def nemesis(*flags):
    return lambda seed, minutes: ["tests/nemesis/run", "--seed", seed, "--minutes", minutes, *flags]


SEARCHES = (
    Search("simulation", 22, soak(FRESH_UNIVERSES)),
    Search("disasters", 4, soak(FRESH_DISASTERS)),
    Search("fuzzers", 20, lambda seed, minutes: ["tests/fuzz/run", "build/fuzz/tests/fuzz", minutes, seed]),
    Search("nemeses", 22, nemesis()),
    Search("names", 6, nemesis("--names", "mixed")),
    # With fewer than 100 cuts, it would leave scenarios out.
    Search("power", 8, lambda seed, _: ["tests/power/run", "--seed", seed, "--cuts", 100, "--kills", 8 + seed % 24]),
    Search("filesystems", 8, lambda seed, _: ["tests/power/real/run", FILESYSTEMS[seed % len(FILESYSTEMS)], 25, "--seed", seed]),
    Search("mistakes", 10, lambda seed, _: ["tests/mistakes/run", "--seed", seed, "--draw", 12]),
)
