"""One short scenario each of Kubernetes and Patroni. They must hold on a busy machine.

Kubernetes loses no object and no event when the leader is killed. Patroni switches over and fails over.
"""

import install
from clusters import Holdfast
from control_plane import ControlPlane
from kubernetes_faults_test import check_under, kill_the_leader
from scenario import run_scenario


def test_kubernetes_loses_no_object_and_no_event_with_the_leader(nodes):
    install.kubernetes(optional=True)
    cluster = Holdfast(nodes)
    plane = ControlPlane(nodes, cluster.endpoints(), "--etcd-compaction-interval=10s")
    # With the default lease, a stall of ten seconds would end the controllers.
    plane.start_controllers("--leader-elect-lease-duration=300s", "--leader-elect-renew-deadline=290s")
    check_under(kill_the_leader, cluster, plane)


def test_patroni_switches_over_and_fails_over(nodes):
    programs = install.postgresql(nodes)
    addresses = ",".join(member.http for member in Holdfast(nodes).members)
    assert run_scenario(nodes, "patroni.sh", f"etcd://{addresses}", BIN="/usr/bin", PGBIN=programs) == 4
