"""How each row of finding.def comes about on real nodes, for ui_findings_test.py.

A provocation takes fixtures. Most are doctor's own tests, and end as soon as doctor has the finding. The others return a Ctl for doctor.
"""

import functools
import os
import pathlib
import shutil

import agreement_test
import backup_check_test
import ctl_doctor_test as doctor
import etcd_client_ports_test
import etcd_jwts_test
import etcd_operator_test
import etcd_proof_test
import etcd_rights_test
import etcd_words_test
import everyday_rights_test
import forger
import launcher_test
import lost_writes_test
import priority_test
import quota_test
import requests
import restored_twice_test
import scrub_test
import shipper_test
import shipping_credentials_test
import shipping_test
import standby_copies_test
import standby_test
import strict_rights_test
from checkup_test import protect, raise_alarm
from credentials import Authority, with_certificate, with_https, write_private
from ctl import Ctl, ready
from nodes import BUILD, PATIENCE, ROOT, free_port, port_of, wait_until
from offline import wrong_clock
from people import Team
from shipping import Target
from small_disks import SEGMENT, fill
from under_load import leader_of, metric_of, status


def freeze_one(nodes):
    ctl, _, _, c = ready(nodes, 3)
    c.freeze()
    ctl.env["HOLDFAST_TIMEOUT"] = "6s"
    return ctl


def trust_an_absent_issuer(nodes):
    team = Team(nodes)
    team.root("PUT /v1/issuers/corp", {"issuer": f"http://127.0.0.1:{free_port()}", "audience": "a", "rules": []}, 201)
    return team.ctl()


def freeze_two(nodes):
    ctl = freeze_one(nodes)
    nodes.all[1].freeze()
    return ctl


def cut_one_link(nodes):
    first, second = Authority(nodes), Authority(nodes)
    ctl, c = doctor.without_n3(nodes, prepare=lambda n: with_certificate(n, first, *[second] * (n.id == "n1")))
    with_certificate(c, second, first).start()

    def is_connected(node, other):
        return any(m["id"] == other and m["connected"] for m in (status(node) or {}).get("members", []))

    # Until the sound link is up at both ends, doctor may blame n1 too.
    wait_until(lambda: is_connected(nodes.all[0], "n3") and is_connected(c, "n1"), "the link between n1 and n3")
    return ctl


def take_over_a_name(nodes):
    a, b, c = (nodes.node(name) for name in ("n1", "n2", "n3"))
    for node in a, b, c:
        node.options["members"] = f"n1={a.peer}, n2={b.peer}, n3=localhost:{port_of(c.peer)}"
    c.options["peer-advertise"] = f"localhost:{port_of(c.peer)}"
    ctl = Ctl(nodes, a.start(), b.start(), c.start())
    ctl("wait-ready --cluster")
    c.stop()
    shutil.rmtree(c.data)
    del c.options["members"], c.options["peer-advertise"]
    c.options["join"], c.peer = a.http, f"127.0.0.1:{free_port()}"
    c.start()
    return ctl


def meet_another_cluster(nodes):
    ctl, c = doctor.without_n3(nodes)
    shutil.rmtree(c.data)
    del c.options["members"]
    c.options["cluster-new-cluster"] = "yes"
    peer, c.peer = c.peer, f"127.0.0.1:{free_port()}"
    ctl(f"put a 1 -e {c.start().http}")
    c.stop()
    c.peer = peer
    c.start()
    return ctl


def exceed_state_quota(nodes):
    ctl, a, _, _ = ready(nodes, 3, state_quota="1KiB")
    raise_alarm(a)
    return ctl


def raise_alarm_as_admin(nodes):
    ctl, node = ready(nodes)
    assert requests.post(node.url + "/v3/maintenance/alarm", json={"action": "ACTIVATE", "alarm": "NOSPACE"}, timeout=PATIENCE).ok
    return ctl


def use_up_a_prefix(nodes):
    ctl, _ = ready(nodes)
    ctl("put '<b>app/1' x"), ctl("quota set '<b>app/' --max-keys 1")
    return ctl


def withhold_a_quota(nodes):
    ctl = use_up_a_prefix(nodes)
    _, ctl.env["HOLDFAST_TOKEN"] = protect(ctl)
    return ctl


def dispute(nodes):
    return Ctl(nodes, *(node.start() for node in agreement_test.differ_unnoticed(nodes, 2)))


def quarantine(nodes):
    """The new state comes too slowly to end it."""
    ctl, a, _, c = ready(nodes, 3, raft_image_rate="64KiB")
    scrub_test.fill(a, "a")
    for key in range(8):
        ctl(f"put large{key}", stdin=os.urandom(1_000_000))
    scrub_test.wait_equal(nodes.all)
    scrub_test.stop_and_lose_a_write(c)
    c.launch().wait_log("its records do not add up")
    return ctl


def sicken(nodes, illness, writes):
    ctl, c = doctor.without_n3(nodes, raft_election="1s")
    c.start(LD_PRELOAD=ROOT + "/build/tests/system/preload/sick_disk.so", SICK_DISK=nodes.directory + "/illness")
    ctl("wait-ready --cluster")
    write_private(nodes.directory + "/illness", illness)
    leader = leader_of(nodes.all)
    wait_until(lambda: ctl(f"bench --duration 4s --writes 100 -e {leader.http}") and status(leader)["last"] > writes, "the writes")
    return ctl


def fill_most_of_the_disk(nodes, small):
    ctl, node = ready(nodes, prepare=small, log_segment=SEGMENT)
    fill(node, 3 * status(node)["free_mark"])
    return ctl


def split_the_target(nodes):
    options = Target(nodes).options | {"backup-heartbeat": "1s"}

    def own_target(node):
        os.mkdir(node.data + ".target")
        node.options |= options | {"backup-target": node.data + ".target"}
        return node

    ctl, *_ = ready(nodes, 3, prepare=own_target)
    ctl("put a 1")
    return ctl


def advertise_another_host(nodes):
    node = with_https(nodes.node(http_advertise=f"https://127.0.0.2:{free_port()}"), Authority(nodes))
    return Ctl(nodes, node.start())


def skip_a_month(nodes):
    clock = write_private(nodes.directory + "/clock", "+0d")
    node = nodes.node().start(**wrong_clock(file=clock))
    ctl = Ctl(nodes, node)
    ctl("put a 1")
    wait_until(lambda: metric_of(node, "scrubs_total"), "the first scrub")
    os.rename(write_private(clock + ".new", "+30d"), clock)
    return ctl


def run_another_version(nodes):
    ctl, c = doctor.without_n3(nodes)
    version = status(nodes.all[0])["version"].encode() + b"\0"
    for name in "holdfast-worker", "holdfastd":
        program = pathlib.Path(shutil.copy(f"{BUILD}/{name}", nodes.directory))
        program.write_bytes(program.read_bytes().replace(version, b"9" + version[1:]))
    c.program = str(program)
    c.start()
    return ctl


def call_as_an_old_member(nodes):
    node = nodes.node("n1")
    node.options["members"] = f"n1={node.peer}, n2={nodes.node('n2').peer}"
    node.start()

    def is_refused():
        with forger.dial(node.peer) as s:
            s.sendall(forger.hello("n2", cluster=77, level=14))
            forger.read_to_end(s)
        return "this version works only beside" in node.log()

    wait_until(is_refused, "the refusal")
    return Ctl(nodes, node)


def refuse_a_reload(nodes):
    file = write_private(nodes.directory + "/holdfast.conf", "")
    ctl, _, _, c = ready(nodes, 3, config=file)
    write_private(file, "[raft]\nelection = soon\n")
    c.hang_up()
    return ctl


def remove_one(nodes):
    ctl, *_, c = ready(nodes, 3)
    ctl("remove n3 --yes")
    c.wait_log("this node was removed")
    return ctl


def end_the_backup(nodes):
    ctl, node = ready(nodes, 1, **Target(nodes).options)
    wait_until(lambda: status(node)["backup"] in ("scheduled", "continuous"), "the backup's record")
    node.stop()
    del node.options["backup-target"]
    node.start()
    return ctl


def protect_without_a_backup(nodes):
    ctl, _ = ready(nodes, 1)
    token = ctl.json("access set boss --admin")["token"]
    ctl("access enable", HOLDFAST_TOKEN=token)
    ctl.env["HOLDFAST_TOKEN"] = token
    return ctl


AUDIT = doctor.test_audit_log_and_backups_that_cannot_be_written
PROVOCATIONS = {
    "CERTIFICATE_EXPIRED": doctor.test_expired_certificate,
    "LOST_WRITES": lambda nodes: lost_writes_test.lose_writes(nodes),
    "SPLIT_BRAIN": restored_twice_test.restore_on_all,
    "WRONG_CLUSTER": meet_another_cluster,
    "STOPPED": doctor.test_wrong_cluster,
    "ETCD_CONTRADICTED": etcd_proof_test.test_a_member_that_contradicts_serves_with_a_problem,
    "WRONG_ADDRESS": doctor.test_wrong_address,
    "NO_QUORUM": doctor.test_healthy_then_one_down_then_the_majority,
    "WIPED_QUORUM": doctor.test_wiped_voters_without_a_leader_are_sent_to_their_mounts_and_to_lost_quorum,
    "UNSTARTED": launcher_test.test_doctor_names_a_member_that_has_never_started,
    "NAMELESS": etcd_words_test.test_advice_fits_a_restore,
    "DOWN": doctor.test_healthy_then_one_down_then_the_majority,
    "HUNG": freeze_one,
    "STANDBY_STUCK": standby_copies_test.test_a_standby_that_is_ahead_of_a_new_target_is_not_promoted,
    "WIPED": doctor.test_a_wiped_node_is_told_the_command_that_brings_it_back,
    "WIPED_LEADERLESS": doctor.test_wiped_voters_without_a_leader_are_sent_to_their_mounts_and_to_lost_quorum,
    "NAME_UNSET": take_over_a_name,
    "UNTRUSTED": functools.partial(etcd_operator_test.test_a_join_that_fails_for_a_certificate_says_so, who="n2", option="cluster-tls-ca"),
    "REMOVED": remove_one,
    "NO_PLACE": doctor.test_a_cluster_that_is_not_formed,
    "PEER_UNREACHABLE": doctor.test_one_peer_unreachable,
    "PEER_REFUSED": cut_one_link,
    "DISK_FULL": doctor.test_full_disk,
    "QUOTA_ALARM": exceed_state_quota,
    "ADMIN_ALARM": raise_alarm_as_admin,
    "UNAUDITED": functools.partial(AUDIT, required="yes", code="unaudited", exit_status=9),
    "DISPUTED": dispute,
    "QUARANTINED": quarantine,
    "DISK_SLOW": functools.partial(sicken, illness="slow 1500", writes=1),
    "DESCRIPTORS": doctor.test_descriptors_and_cpu,
    "NO_LEADER": freeze_two,
    "BACKUP_ENDED": end_the_backup,
    "STANDBY": standby_test.test_it_follows_refuses_clients_and_becomes_a_cluster_once_the_primary_is_quiet,
    "BACKUP_DIFFERS": shipping_test.test_a_node_without_recipients_ships_nothing_into_an_encrypted_history,
    "BACKUP_SPLIT": split_the_target,
    "BACKUP_NESTED": backup_check_test.test_a_cluster_whose_target_ends_with_a_history_is_found_and_warned_of,
    "BACKUP_UNENCRYPTED": standby_copies_test.test_a_promotion_tells_the_age_of_the_heartbeat_and_plain_files_after_it_are_reported,
    "BACKUP_GAP": backup_check_test.test_a_delta_that_a_copy_of_the_disk_has_left_fails_the_check_and_brings_a_base,
    "BACKUP_CREDENTIALS": shipping_credentials_test.test_a_node_serves_without_its_file_and_ships_once_that_comes,
    "BACKUP_OLD": shipping_test.test_after_a_short_outage_there_is_no_gap_and_after_a_long_one_it_is_named,
    "SHIPPING_FAILS": shipping_test.test_after_a_short_outage_there_is_no_gap_and_after_a_long_one_it_is_named,
    "BACKUP_RIVAL": shipper_test.test_a_running_copy_gets_one_history_of_its_own_and_doctor_reports_it,
    "OPEN_ACCESS": etcd_operator_test.test_doctor_warns_of_open_access,
    "SELF_SIGNED": etcd_client_ports_test.test_auto_tls_weakens_nothing_that_was_given_and_doctor_names_it,
    "UNCOVERED": advertise_another_host,
    "SPARE_TOKEN": etcd_rights_test.test_a_token_beside_a_password_is_shown_and_can_be_revoked,
    "LOOSE_RIGHTS": strict_rights_test.test_holdfastd_keeps_its_rights_until_an_admin_switches,
    "UNUSED_PASSWORDS": etcd_jwts_test.test_a_founding_or_an_admin_lets_the_tokens_count_but_no_restart,
    "ETCD_JWT_KEY": etcd_jwts_test.test_a_founding_or_an_admin_lets_the_tokens_count_but_no_restart,
    "ISSUER_KEYS": trust_an_absent_issuer,
    "TOKEN_EXPIRES": everyday_rights_test.test_lists_and_doctor_show_an_expiry_that_no_change_of_rights_removes,
    "NO_ROOT": etcd_rights_test.test_a_snapshot_without_root_gets_a_warning,
    "OPEN_PREFIXES": etcd_rights_test.test_an_option_takes_the_prefixes_out_of_the_metrics,
    "SCRUB_FAILED": scrub_test.test_the_scrub_after_a_start_finds_a_lost_write_and_the_node_is_repaired,
    "AUDIT_STUCK": functools.partial(AUDIT, required="no", code="audit_stuck", exit_status=0),
    "BACKUP_FAILS": functools.partial(AUDIT, required="no", code="audit_stuck", exit_status=0),
    "NO_BACKUP": protect_without_a_backup,
    "ETCD_LEFTOVER": etcd_proof_test.test_removal_is_advised_when_all_members_are_proven_or_behind,
    "ETCD_UNPROVEN": etcd_proof_test.test_files_that_cannot_be_read_prove_nothing,
    "NO_TOKEN": doctor.test_a_node_without_a_token_could_not_repair_itself,
    "DISK_SLUGGISH": functools.partial(sicken, illness="slow 250", writes=1),
    "CPU": doctor.test_descriptors_and_cpu,
    "LAG": functools.partial(sicken, illness="hang", writes=11000),
    "RESTARTS": doctor.test_versions_and_restarts,
    "DISK_LOW": fill_most_of_the_disk,
    "QUOTA_USED": use_up_a_prefix,
    "STATE_QUOTA_USED": exceed_state_quota,
    "QUOTA_DIFFERS": quota_test.test_the_leaders_option_counts_and_doctor_names_the_others,
    "SCRUB_LATE": skip_a_month,
    "SCRUB_OFF": scrub_test.test_a_single_node_stops_and_can_be_read_without_scrubs,
    "CERTIFICATE_ENDING": doctor.test_expired_certificate,
    "CLOCK": doctor.test_clock_off,
    "VERSION": run_another_version,
    "TOO_OLD": call_as_an_old_member,
    "NODE_WARNING": meet_another_cluster,
    "RELOAD_REFUSED": refuse_a_reload,
    "TIE_BREAKER_LEADS": priority_test.test_a_tie_breaker_that_leads_for_long_is_found,
    "ZONE_QUORUM": priority_test.test_a_zone_with_the_quorum_is_found_also_while_one_of_its_nodes_is_down,
    "ZONE_MISSING": priority_test.test_a_voter_without_a_zone_is_found_and_a_learner_counts_for_nothing,
    "ZONE_UNKNOWN": priority_test.test_the_zone_of_a_voter_that_nobody_has_heard_is_unknown,
    "EVEN_VOTERS": doctor.test_versions_and_restarts,
    "WITHHELD_WARNING": withhold_a_quota,
}
