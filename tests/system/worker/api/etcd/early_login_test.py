"""Go's client logs in before it resumes a watch, and gives the watch up if that login fails."""

import http.client
import json

from etcd_users import enable_auth
from launched import launch_cluster
from nodes import PATIENCE


def test_a_login_at_a_member_that_has_just_started_waits_for_the_leader(nodes):
    members = launch_cluster(nodes, 3, "--bcrypt-cost=4", "--holdfast-limits-request=60s")
    enable_auth(members[0])
    for node in members:
        node.stop()
    members[0].launch().wait_log("(?s)" + ".*".join(["connected to the consensus worker"] * int(members[0].options["http-workers"])))
    connection = http.client.HTTPConnection(members[0].http, timeout=3 * PATIENCE)
    connection.request("POST", "/v3/auth/authenticate", json.dumps({"name": "root", "password": "root-pw"}))
    for node in members[1:]:
        node.launch()
    assert "token" in json.load(connection.getresponse())
    connection.close()
