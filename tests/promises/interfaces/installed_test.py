"""The names that installers, units and alerts rely on. They are read from the sources, because packages take long to build."""

import os
import re

# What is named, its pattern, and the files that have it.
NAMES = (
    ("alerts and findings of doctor", r'alert: (\w+)|^FINDING\(\w+, "(\w+)"', "etc/monitoring/alerts.yml", "*/*/finding.def"),
    ("packages", r"^Package: (\S+)", "debian/control"),
    ("files and images of the release", r"^\| ((?:holdfast|etcd)-\S+\.\w+|SHA256SUMS)|(localhost/holdfast/\w+)", "docs/*/*.md"),
    ("paths and settings in these",
     r'--config\.(?!label)(\w+ [^\s$]+)|\b((?:s?bin|libexec)/[\w/-]*(?:holdfast|etcd)[\w-]*)|"\$name/(\w+)"',
     "release/pack", "release/compile"),
    ("fields that a StatefulSet cannot change", r"^  ((?:serviceName|selector|podManagementPolicy): .*)|(--data=.*)|(- metadata: .*)",
     "etc/kubernetes/stateful-set.yaml"),
)
UNIT_SETTINGS = ("User", "StateDirectory", "RuntimeDirectory", "ConfigurationDirectory", "ExecStart", "EnvironmentFile", "Alias")


def names_in(text, pattern):
    return {re.sub(r"\d+\.\d+\.\d+|\bVERSION", "V", found[found.lastindex]) for found in re.finditer(pattern, text, re.M)}


def test_names(old, new, verdict):
    for what, pattern, *files in NAMES:
        then, now = (names_in(build.text(*files), pattern) for build in (old, new))
        assert then, f"the pattern for the {what} finds nothing in the newest release"
        verdict.probe(f"{what}: all {len(then)} are there", sorted(then - now))


def test_units(old, new, verdict):
    def settings(build, unit):
        return {line.strip() for line in build.text("systemd/" + unit).splitlines() if line.split("=")[0] in UNIT_SETTINGS}

    then, now = (set(map(os.path.basename, build.paths("systemd/*"))) for build in (old, new))
    verdict.probe("systemd: all units are there", sorted(then - now))
    gone = [f"{unit}: {line} is gone" for unit in sorted(then & now) for line in settings(old, unit) - settings(new, unit)]
    verdict.probe("systemd: users, directories and programs are the same", gone)
