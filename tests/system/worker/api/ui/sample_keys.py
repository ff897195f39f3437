"""Some 400 keys like those of a small company, for the tests of the page and its screenshots."""

import json

SERVICES = """accounts analytics billing cart catalog checkout email gateway inventory invoices notifications orders payments pricing
    recommendations reviews search shipping""".split()
PAYMENTS = "services/payments/production/config.json"


def configuration(service, stage, **changes):
    return json.dumps({
        "service": service,
        "merchant_id": 2**63 - 1,
        "replicas": 6 if stage == "production" else 1,
        "database": {"host": f"{service}-db.{stage}.example", "port": 5432, "pool": 20, "ssl": True},
        "timeouts_ms": {"connect": 250, "read": 2000},
        "regions": ["eu-west", "us-east"],
        **changes,
    }, indent=2)


def sample_keys():
    keys = {"maintenance": "off", "motd": "Deployments are frozen until 4 January."}
    for service in SERVICES:
        for stage in ("development", "production", "staging"):
            folder = f"services/{service}/{stage}"
            keys |= {f"{folder}/config.json": configuration(service, stage), f"{folder}/log_level": "info"}
            keys |= {f"{folder}/image": f"{service}:2.4.1"}
            keys |= {f"{folder}/limits/requests_per_second": "500", f"{folder}/limits/body_bytes": "1048576"}
        keys |= {f"traefik/http/routers/{service}/rule": f"Host(`{service}.example`)", f"traefik/http/routers/{service}/service": service}
        keys |= {f"teams/{service}/on-call": "ada", f"deployments/{service}/current": "2.4.1"}
    keys |= {f"features/{name}": "true" for name in ("dark-mode", "Instant-Payments", "new-checkout", "one-click-returns")}
    return keys | {f"hosts/web-{n:02}.example": f"10.0.1.{n}" for n in range(52)}
