"""etcd 3.5's own end-to-end tests, on the program `etcd` without a wrapper. Only those count that pass on etcd itself.

They come from Debian 13's source package. Each failure must be in the table of docs/develop/ETCD-CONFORMANCE.md. The test needs root,
and an idle machine for three tests of delays.
"""
# needs: documents

import json
import os
import re
import subprocess

import pytest

import etcd_e2e
import install
from etcd_e2e import FAILED, PASSED
from nodes import BUILD, ROOT, read_text

LOGS = os.path.join(BUILD, "tests/compatibility/etcd_e2e")
# The tests that must fail, by the words of their row in ETCD-CONFORMANCE.md.
DIFFERENCES = {
    "The v2 API is served.": "Test(CtlV2.*|UtlCtlV2Backup|V2Curl.*|V2Deprecation|V2DeprecationWriteOnlyNoV2Api|ConnectionMultiplexing)",
    "The test can open etcd's file member/snap/db.": "Test(EtcdCorruptHash|.*CheckDetects?Corruption|CtlV3DefragOffline.*)",
    "The log has a certain line of etcd's.": "Test(CompactHashCheckDetectCorruptionInterrupt|BootstrapDefragFlag|EtcdPeerNameAuth)",
    "The program has the commands `grpc-proxy` and `gateway`.": "Test(Grpc[Pp]roxy.*|Gateway)",
    "`--max-concurrent-streams` holds further calls back.": "TestV3Curl_MaxStreams_ReachLimit_.*",
    "Members call each other by Unix sockets.": "Test(ClusterVersion|EtcdUnixPeers|MixVersionsSnapshotByAddingMember)",
    "Overwriting one key fills the quota.": "Test(CtlV3Alarm|HTTPHealthHandler|HTTPLivezReadyzHandler)",
    "The metrics name the version 3.5.16": "Test(V3Metrics.*|V3CurlCipherSuitesValid)",
    "A cluster is founded at the peer URLs of another that still runs.": "TestInPlaceRecovery",
}
# It stops the proxy at once, and so passes whenever the signal comes before the refusal.
BY_CHANCE = "TestGrpcproxyAndListenCipherSuite"


def passing_on_etcd():
    """etcd's outcomes are kept beside the tests. Remove that file to try them again."""
    kept = etcd_e2e.suite("outcomes.json")
    if not os.path.exists(kept):
        outcomes = etcd_e2e.run(etcd_e2e.names(), install.etcd(), os.path.join(LOGS, "etcd"))
        with open(kept, "w", encoding="utf-8") as f:
            json.dump(outcomes, f, indent=0)
    return [name for name, outcome in json.loads(read_text(kept)).items() if outcome == PASSED and name != BY_CHANCE]


def test_each_failure_is_a_listed_difference():
    if subprocess.run([*etcd_e2e.ISOLATED, "true"], timeout=etcd_e2e.SECONDS, check=False).returncode != 0:
        pytest.skip("cannot make namespaces")
    outcomes = etcd_e2e.run(passing_on_etcd(), os.path.join(BUILD, "etcd"), os.path.join(LOGS, "holdfast"))
    install.tell(f"{list(outcomes.values()).count(PASSED)} of {len(outcomes)} pass; {LOGS} has what each has printed")
    expected = dict.fromkeys(outcomes, PASSED)
    for words, pattern in DIFFERENCES.items():
        failing = [name for name in outcomes if re.fullmatch(pattern, name)]
        expected |= dict.fromkeys(failing, FAILED)
        install.tell(f"{len(failing)}: {words}")
    assert outcomes == expected


def test_the_page_has_each_difference():
    page = read_text(os.path.join(ROOT, "docs/develop/ETCD-CONFORMANCE.md"))
    assert [words for words in DIFFERENCES if words not in page] == []
