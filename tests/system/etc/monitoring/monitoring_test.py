"""etc/monitoring in a real Prometheus: the machine's, or the one that `make build/prometheus` has unpacked.

Every query of the dashboard runs on the metrics of three nodes, and promtool gets a case for each alert.
"""
# needs: documents make

import json
import os
import re
import shutil
import subprocess

import requests
import yaml

from credentials import Authority, with_https
from documents import read, section
from nodes import PATIENCE, ROOT, free_port, wait_until
from under_load import leader_of

ALERTS = os.path.join(ROOT, "etc/monitoring/alerts.yml")
RULES = yaml.safe_load(read(ALERTS))["groups"][0]["rules"]
DASHBOARD = json.loads(read("etc/monitoring/dashboard.json"))
PATH = {"PATH": f"{ROOT}/build/prometheus/usr/bin:{os.environ['PATH']}"}

# The series of a healthy node, as start+step for each minute.
HEALTHY = {
    "up": "1+0",
    'role{role="leader"}': "0+0",
    "applied_index": "0+100",
    "commit_index": "50+100",
    "elections_won_total": "9+0.1",
    "worker_restarts_total": "1+0",
    "full": "0+0",
    "quota_alarm": "0+0",
    'quota_used_ratio{quota="7",prefix="app/"}': "0.89+0",
    "free_bytes": "9e9-1e6",
    'log_sync_seconds_bucket{le="0.25"}': "0+100",
    'log_sync_seconds_bucket{le="1"}': "0+100",
    'log_sync_seconds_bucket{le="+Inf"}': "0+100",
    "http_slow_requests_total": "0+1",
    'http_requests_total{route="/v1/kv",code="200"}': "0+1000",
    'http_requests_total{route="/v1/kv",code="503"}': "0+10",
    'http_requests_total{route="/leader",code="503"}': "0+1000",
    "expiry_lag_seconds": "0.1+0",
    "quarantined": "0+0",
    "scrub_failures_total": "1+0",
    "disputed_index": "0+0",
    "peer_refused_messages_total": "1+0",
    "certificate_expiry_time_seconds": "2e6+0",
    "issuers_failing": "0+0",
    "audit_lines_lost_total": "1+0",
    "backup_last_time_seconds": "0+0",
    "backup_interval_seconds": "0+0",
    "backup_failures_total": "0+0",
    "backups_total": "0+0",
    "backup_point_age_seconds": "61+0",
    "backup_gaps_total": "1+0",
    "backup_shipping_failures_total": "1+0",
    "backup_credentials_failing": "0+0",
    "backup_rival": "0+0",
    "backup_missing": "0+0",
    "backup_target_differs": "0+0",
    "backup_unencrypted": "0+0",
    "standby_heartbeat_overdue": "0+0",
    "standby": "0+0",
    "standby_lag_seconds": "0+0",
}
# (the alerts that fire after 40 minutes, what differs on the leader, what differs on one of the two followers)
CASES = [
    ("", {}, {}),
    ("NoLeader", {'role{role="leader"}': "0+0"}, {}),
    ("NodeDown", {}, {"up": "0+0"}),
    ("NodeDown MajorityDown", {"up": "0+0"}, {"up": "0+0"}),
    ("NodeBehind", {}, {"applied_index": "0+50"}),
    ("FrequentElections", {"elections_won_total": "0+1"}, {}),
    ("WorkerDied", {}, {"worker_restarts_total": "0+1"}),
    ("DiskFull", {}, {"full": "1+0"}),
    ("DiskFilling", {}, {"free_bytes": "9e9-1e8", "free_mark_bytes": "192e6+0"}),
    ("DiskFilling", {}, {"free_bytes": "15e6+0", "free_mark_bytes": "12e6+0"}),
    ("", {}, {"free_bytes": "100e6+0", "free_mark_bytes": "12e6+0"}),
    ("QuotaAlarm", {"quota_alarm": "1+0"}, {}),
    ("QuotaNearlyUsed", {'quota_used_ratio{quota="7",prefix="app/"}': "0.9+0"}, {}),
    ("SlowDisk", {}, {'log_sync_seconds_bucket{le="0.25"}': "0+95"}),
    ("SlowRequests", {}, {"http_slow_requests_total": "0+50"}),
    ("RequestsFail", {}, {'http_requests_total{route="/v1/kv",code="503"}': "0+70"}),
    ("ExpiryLate", {"expiry_lag_seconds": "2+0"}, {}),
    ("StateDamaged", {}, {"scrub_failures_total": "0+1"}),
    ("Quarantined", {}, {"quarantined": "1+0"}),
    ("StatesDisputed", {"disputed_index": "7+0"}, {}),
    ("MessagesRefused", {}, {"peer_refused_messages_total": "0+1"}),
    ("CertificateExpires", {}, {"certificate_expiry_time_seconds": "1e6+0"}),
    ("IssuerKeysFail", {}, {"issuers_failing": "1+0"}),
    ("AuditLinesLost", {}, {"audit_lines_lost_total": "0+1"}),
    ("ContinuousBackupNeedsCare", {}, {"backup_credentials_failing": "1+0"}),
    ("ContinuousBackupNeedsCare", {}, {"backup_rival": "1+0"}),
    ("BackupOld", {"backup_interval_seconds": "300+0"}, {}),
    ("BackupOld", {"backup_interval_seconds": "300+0"}, {"backup_last_time_seconds": "600+0"}),
    ("", {"backup_interval_seconds": "300+0"}, {"backup_last_time_seconds": "0+60"}),
    ("BackupEnded", {}, {"backup_missing": "1+0"}),
    ("BackupFails", {}, {"backup_failures_total": "0+1"}),
    ("", {}, {"backup_failures_total": "0+1", "backups_total": "0+1"}),
    ("ContinuousBackupOld", {}, {"backup_point_age_seconds": "0+60"}),
    ("ContinuousBackupFails", {}, {"backup_shipping_failures_total": "0+1"}),
    ("ContinuousBackupGap", {}, {"backup_gaps_total": "0+1"}),
    ("", {}, {"standby": "1+0", "applied_index": "0+0", "standby_lag_seconds": "61+0"}),
    ("ContinuousBackupSplit", {}, {"backup_target_differs": "1+0"}),
    ("ContinuousBackupUnencrypted", {}, {"backup_unencrypted": "1+0"}),
    ("StandbyHeartbeatOverdue", {}, {"standby": "1+0", "standby_heartbeat_overdue": "1+0"}),
    ("StandbyLags", {}, {"standby": "1+0", "standby_lag_seconds": "0+60"}),
]


def promtool(*arguments, text=""):
    print("$ promtool", *arguments, flush=True)
    subprocess.run(["promtool", *arguments], input=text, text=True, env=PATH, timeout=4 * PATIENCE, check=True)


def series_of(instance, changes):
    for series, values in (HEALTHY | changes).items():
        name, _, labels = series.rstrip("}").partition("{")
        prefix = "" if name == "up" else "holdfast_"
        yield {"series": f'{prefix}{name}{{job="holdfast",instance="{instance}",{labels}}}', "values": values + "x40"}


def rule_test(alerts, leader, follower):
    firing = [{"labels": f'{{alertname="Holdfast{name}"}}', "value": 1} for name in alerts.split()]
    return {
        "interval": "1m",
        "input_series": [*series_of("a", {'role{role="leader"}': "1+0"} | leader), *series_of("b", follower), *series_of("c", {})],
        "promql_expr_test": [{"expr": 'max by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "40m", "exp_samples": firing}],
    }


def test_each_alert_fires_for_its_cause_and_no_other(tmp_path):
    assert {"Holdfast" + name for case in CASES for name in case[0].split()} == {rule["alert"] for rule in RULES}
    promtool("check", "rules", "--lint-fatal", ALERTS)
    cases = {"rule_files": [ALERTS], "evaluation_interval": "5m", "tests": [rule_test(*case) for case in CASES]}
    (tmp_path / "cases.yml").write_text(json.dumps(cases))
    promtool("test", "rules", tmp_path / "cases.yml")


def test_each_alert_has_a_runbook():
    anchors = {"RUNBOOKS.md#" + title.lower().replace(" ", "-") for title in re.findall(r"\n## (.*)", read("docs/operate/RUNBOOKS.md"))}
    assert {os.path.basename(rule["annotations"]["runbook_url"]) for rule in RULES} <= anchors


def test_each_alert_tells_a_pager_what_to_do_and_where_to_read_on():
    for notes in (rule["annotations"] for rule in RULES):
        title = re.fullmatch(r'.+\. See "(.+)" in man holdfast-cluster\.', notes["description"])[1]
        assert notes["runbook_url"].endswith("#" + title.lower().replace(" ", "-"))


def test_the_installed_alerts_lead_to_the_installed_runbooks(tmp_path):
    """With the folder that the tarball has."""
    docs = "/usr/local/share/doc/holdfast"
    subprocess.run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"DESTDIR={tmp_path}", f"docdir={docs}"], env=PATH, check=True)
    (path,) = set(re.findall(r"runbook_url: file://(.*)#", read(f"{tmp_path}{docs}/examples/monitoring/alerts.yml")))
    assert read(f"{tmp_path}{path}") == read("docs/operate/RUNBOOKS.md")


def test_the_command_at_the_head_of_the_alerts_points_them_at_a_site(tmp_path):
    copy = shutil.copy(ALERTS, tmp_path)
    subprocess.run(re.search(r"sed .*", read(ALERTS))[0], shell=True, cwd=tmp_path, check=True)
    assert re.findall(r"runbook_url: (.*)#", read(copy)) == ["SITE/docs/operate/RUNBOOKS.html"] * len(RULES)


class Prometheus:
    """Configured as the document says, but faster."""

    def __init__(self, cluster, place, alerts=ALERTS):
        conf = yaml.safe_load(re.search(r"(?s)```yaml\n(.*?)```", section(read("docs/operate/MONITORING.md"), "Dashboard and alerts"))[1])
        conf["scrape_configs"][0] |= {"scrape_interval": "1s", "static_configs": [{"targets": [n.http for n in cluster]}]}
        (place / "prometheus.yml").write_text(yaml.dump(conf | {"global": {"evaluation_interval": "1s"}}))
        shutil.copy(alerts, place / "alerts.yml")
        self.address = f"127.0.0.1:{free_port()}"
        flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address={self.address}", "--log.level=warn"]
        self.process = subprocess.Popen(["prometheus", *flags], cwd=place, env=PATH | cluster[0].nodes.environment())
        wait_until(self.is_ready, "Prometheus")

    def is_ready(self):
        try:
            return requests.get(f"http://{self.address}/-/ready", timeout=PATIENCE).ok
        except requests.ConnectionError:
            return False

    def query(self, expr):
        """The labels of the series that have a number."""
        expr = expr.replace("$job", "holdfast").replace("$instance", ".*").replace("$__rate_interval", "1m")
        answer = requests.get(f"http://{self.address}/api/v1/query", {"query": expr}, timeout=PATIENCE)
        assert answer.ok, answer.text
        return [series["metric"] for series in answer.json()["data"]["result"] if series["value"][1] != "NaN"]


def test_every_query_finds_data_of_live_nodes(nodes, tmp_path):
    authority = Authority(nodes)
    cluster = nodes.cluster(3, lambda n: with_https(n, authority), backup_directory=tmp_path, state_quota="1GiB")
    prometheus = Prometheus(cluster, tmp_path)
    leader = leader_of(cluster)

    def find(expr, labels=()):
        def write_and_ask():
            requests.put(leader.url + "/v1/kv/a", data=b"1", timeout=PATIENCE)
            return prometheus.query(expr)

        found = wait_until(write_and_ask, expr)
        assert set(labels) <= set(found[0]), expr
        print(f"{len(found):3} series: {expr}")

    assert requests.get(leader.url + "/v1/kv/a?min_revision=99&timeout=10ms", timeout=PATIENCE).status_code >= 500
    find("sum(up) == 3")
    for variable in DASHBOARD["templating"]["list"][1:]:
        expr, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
        find(expr, [label])
    for panel in DASHBOARD["panels"]:
        for target in panel["targets"] if panel["type"] != "row" else []:
            find(target["expr"], re.findall(r"{{(\w+)}}", target["legendFormat"]))
    # A rule with a misspelt name or label would be silent for ever.
    for rule in RULES:
        prometheus.query(rule["expr"])
        for selector in re.findall(r"\b(?:up|holdfast_\w+)\b(?:{.*?})?", rule["expr"]):
            find(selector)
    promtool("check", "metrics", text=requests.get(leader.url + "/metrics", timeout=PATIENCE).text)

    for node in cluster[1:]:
        node.kill_all()
    for name in ("NodeDown", "MajorityDown", "NoLeader"):
        wait_until(lambda: prometheus.query(f'ALERTS{{alertname="Holdfast{name}"}}'), name)
    prometheus.process.kill()
    prometheus.process.wait()
