"""The system tests that `make quick` runs for a changed file that no unit test links.

The row of the file's folder counts, or else that of the nearest folder above. A row takes under 20 seconds. It names files of
tests/system without `_test.py`, or single tests as FILE::FUNCTION. They lie in the mirror of the folder wherever that has quick ones.
"""

ROWS = {
    "clients/js": ["js_client"],
    "clients/python": ["python_client"],
    "common": ["datadir", "root"],
    "common/diagnosis": ["checkup", "ctl_doctor::test_healthy_then_one_down_then_the_majority"],
    "common/format": ["restore_foreign", "etcd_leftover"],
    "common/ipc": ["nng", "promotion::test_it_applies_the_first_deltas_before_it_has_listed_all"],
    "ctl": ["ctl_people", "ctl_streams"],
    "ctl/admin": [
        "ctl::test_members_status_and_a_node_that_hangs",
        "ctl::test_access",
        "ctl::test_config_and_support",
        "ctl::test_bench_counts_its_writes_and_leaves_no_key",
    ],
    "ctl/data": ["revert", "ctl::test_an_export_is_imported_unchanged", "ctl::test_only_a_whole_backup_gets_its_name"],
    "ctl/doctor": ["ctl_doctor::test_healthy_then_one_down_then_the_majority", "ctl_doctor::test_wrong_cluster"],
    "ctl/etcd": ["ctl_etcd"],
    "ctl/import": ["ctl_import", "ctl_consul"],
    "ctl/job": ["ctl_jobs"],
    "ctl/keys": ["ctl_du", "ctl_prefix", "ctl_people"],
    "ctl/locks": ["ctl_key_locks", "ctl_jobs"],
    "ctl/target": ["restore_target::test_revert_brings_a_pattern_back_behind_a_compaction"],
    "daemon": [
        "datadir",
        "reload_command",
        "typed",
        "supervisor::test_a_node_starts_serves_and_stops",
        "supervisor::test_a_killed_worker_is_started_anew",
    ],
    "debian": ["distribution"],
    "docker": ["compose_file"],
    "docs": ["documents"],
    "etc": ["shipped_conf"],
    "etc/examples": ["recipes", "examples::test_it_is_a_good_configuration", "examples::test_the_three_of_them_are_a_cluster"],
    "etc/kubernetes": ["stateful_set"],
    "etc/monitoring": ["monitoring"],
    "launcher": ["launcher", "etcd_spellings"],
    "release": ["one_program"],
    "systemd": [
        "systemd::test_the_units_are_understood",
        "systemd::test_the_units_leave_little_exposed",
        "systemd::test_what_a_unit_gives_is_where_a_node_works",
    ],
    "tools": ["distribution"],
    "tools/site": ["site::test_every_link_and_anchor_leads_somewhere"],
    "worker": ["cluster"],
    "worker/api/etcd": ["etcd_cluster", "python_etcd3"],
    "worker/api/openapi": ["openapi"],
    "worker/api/ui": ["ui::test_keys_are_found_by_folder_and_by_name", "ui::test_a_lock_is_released_and_its_lease_revoked"],
    "worker/backup": ["shipping::test_a_follower_ships_and_another_node_goes_on_where_its_files_end"],
    "worker/backup/scheduled": ["backup_schedule::test_one_follower_makes_it_under_access_control_and_it_restores"],
    "worker/backup/target": ["s3_ahead", "s3_dialects"],
    "worker/check": ["etcd_check::test_a_sound_member_passes_and_nothing_is_touched", "etcd_check::test_all_findings_come_at_once"],
    "worker/consensus/checkup": ["checkup"],
    "worker/consensus/joining": ["join::test_from_one_to_three_by_join_and_on_without", "etcd_leftover"],
    "worker/consensus/repair": ["repair::test_a_log_that_is_damaged_at_work_ends_the_worker_and_not_the_node"],
    "worker/etcdfile": ["etcd_files", "etcd_replay::test_ordinary_transactions_and_plain_denials_are_no_doubt"],
    "worker/offline": [
        "etcd_restored",
        "restore::test_s7_backup_under_load_is_restored_elsewhere",
        "recover::test_m9_m12_the_last_of_three_goes_on_alone",
    ],
    "worker/standby": ["standby::test_it_follows_refuses_clients_and_becomes_a_cluster_once_the_primary_is_quiet"],
}


def tests_for(path):
    """The list is empty for the files at the top of the tree, and for those of the tests."""
    while path and path not in ROWS:
        path = path.rpartition("/")[0]
    return ROWS.get(path, [])
