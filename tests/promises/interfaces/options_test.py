"""Options, flags, variables and configuration files are still there, and set what they did."""

import os
import pathlib
import re

from either import make_certificate, run

PRINT = "--holdfast-print"
URL, TLS = "http://127.0.0.1:24999", "https://127.0.0.1:24999"  # nothing listens or dials here
ETCD_VALUES = {
    "name": "a", "data-dir": "/x/y", "initial-cluster": "default=http://localhost:2380,b=" + URL, "initial-cluster-state": "existing",
    "initial-cluster-token": "t", "initial-advertise-peer-urls": "http://127.0.0.1:2380", "listen-peer-urls": "http://127.0.0.1:2380",
    "heartbeat-interval": "50", "election-timeout": "5000", "quota-backend-bytes": "-1", "max-learners": "3",
    "auto-compaction-retention": "2", "auto-compaction-mode": "revision", "tls-min-version": "TLS1.3", "cors": "https://a.example",
    "cipher-suites": "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "metrics": "extensive", "log-level": "warn", "log-format": "console",
    "auth-token-ttl": "60", "bcrypt-cost": "5", "max-request-bytes": "8388608", "max-txn-ops": "1000", "auth-token": "jwt,ttl=1m",
    "tls-max-version": "TLS1.2", "host-whitelist": "a.example,localhost", "enable-grpc-gateway": "false", "self-signed-cert-validity": "3",
}
CLIENT_TLS = {"listen-client-urls": TLS, "advertise-client-urls": TLS, "cert-file": "crt", "key-file": "key", "trusted-ca-file": "crt",
              "client-cert-auth": "true", "client-cert-file": "crt", "client-key-file": "key"}
PEER_TLS = {"listen-peer-urls": TLS, "initial-advertise-peer-urls": TLS, "peer-cert-file": "crt", "peer-key-file": "key",
            "peer-trusted-ca-file": "crt", "peer-client-cert-auth": "true"}
ETCD_SETS = [
    CLIENT_TLS,
    PEER_TLS,
    {"holdfast-http-workers": "3"},
    {"experimental-watch-progress-notify-interval": "3s"},
    CLIENT_TLS | {"client-crl-file": "crl", "client-cert-allowed-cn": "a,b", "client-cert-allowed-hostname": "a.example"},
    PEER_TLS | {"peer-crl-file": "crl", "peer-cert-allowed-cn": "a", "peer-client-cert-file": "crt", "peer-client-key-file": "key"},
    PEER_TLS | {"peer-cert-allowed-hostname": "a.example", "peer-skip-client-san-verification": "true",
                "listen-peer-urls": TLS + ",http://127.0.0.1:24998"},
    {"listen-client-urls": f"{URL},{TLS},unixs://socket:1", "auto-tls": "true", "self-signed-cert-validity": "3"},
    {"listen-peer-urls": TLS, "initial-advertise-peer-urls": TLS, "peer-auto-tls": "true"},
    {"initial-advertise-peer-urls": "http://192.0.2.1:2380", "feature-gates": "SetMemberLocalAddr=true"},
    {"auth-token": "jwt,priv-key=key,sign-method=ES256", "name": "a b/" + "c" * 500, "election-timeout": "0x1388",
     "quota-backend-bytes": "1_000_000_000"},
]


def printed(build, *args, env=None):
    """The options that the arguments give, by section and name; or a text if they are refused. With PRINT, they are etcd's."""
    program = [build.etcd] if PRINT in args else [build.holdfastd, "-T"] if "-c" in args else [*build.daemon, "-T"]
    status, out, err = run([*program, *args], env=env)
    options, section = {}, ""
    for line in out.splitlines():
        if line.startswith("["):
            section = line.strip("[]")
        elif setting := re.match(r"#?(\w+) *= *(.*)", line):
            options[section, setting[1]] = setting[2]
    return options if status == 0 else f"status {status}: {err.strip()}"


def other_settings(old, new, *args, env=None):
    """Each option that the arguments change in the old build must have the same value today. What was refused may be taken."""
    then = printed(old, *args, env=env)
    if isinstance(then, str):
        return []
    defaults, now, given = printed(old, *{PRINT} & set(args)), printed(new, *args, env=env), f"{' '.join(args)} {env or ''}"
    if isinstance(now, str):
        return [f"{given} -> {now}"]
    return [f"{given}: {name} {value} -> {now.get(name)}" for name, value in then.items() if defaults[name] != value != now.get(name)]


def test_options(old, new, verdict):
    then, now = printed(old), printed(new)
    verdict.probe(f"options: all {len(then)} are there", [name for name in then if name not in now])
    changed = [f"[{name[0]}] {name[1]} {value} -> {now[name]}" for name, value in then.items() if now.get(name, value) != value]
    verdict.lines.append(f"     defaults that changed: {', '.join(changed) or 'none'}")
    row = r'^OPT\((\w+), (\w+), (?:number|span|bytes|size|silence), ".*?", "(.*?)", "(.*?)"'
    rows = re.findall(row, old.text("common/**/option.def"), re.M)
    bounds = [(f"--{section}-{name}".replace("_", "-"), value) for section, name, *both in rows for value in both]
    faults = [fault for bound in bounds for fault in other_settings(old, new, *bound) if "status" in fault]
    verdict.probe(f"options: the {len(bounds)} least and greatest values are taken", faults)


def test_types_of_options(old, new, verdict):
    """A type decides how a value is read, such as what separates the items of a list."""
    then, now = (dict(re.findall(r"^OPT\((\w+, \w+), (\w+)", build.text("common/**/option.def"), re.M)) for build in (old, new))
    changes = {f"{name}: {kind} -> {now.get(name)}" for name, kind in then.items() if now.get(name) != kind}
    verdict.probe(f"options: all {len(then)} have their type", sorted(changes))


def test_flags_and_variables(old, new, verdict):
    word = r"(?<![\w-])(--?[a-zA-Z][\w-]*|[A-Z][A-Z_]{3,}(?= {2}))"
    then, now = (set(re.findall(word, run([*build.daemon, "--help"])[1])) for build in (old, new))
    verdict.probe(f"flags and variables: all {len(then)} of --help are there", sorted(then - now - {"PATH", "FILE"}))
    samples = {"id": "a-b.c", "data": "/x/y", "listen": "127.0.0.1:24999", "join": "127.0.0.1:24998,127.0.0.1:24997"}
    samples["members"] = "a=127.0.0.1:24996"
    faults, rows = [], re.findall(r'^(FLAG|VARIABLE)\("(\S+)", \w+, (\w+), "(.*?)"', old.text("common/**/flag.def"), re.M)
    for kind, name, option, before_port in rows:
        value = "24999" if before_port else samples.get(option, "yes")
        own = ["--id", "a", "--peer", "127.0.0.1:24996"] * (option == "members")
        if kind == "VARIABLE":
            faults += other_settings(old, new, env={name: value})
        else:
            faults += other_settings(old, new, *own, f"--{name}={value}")
            faults += other_settings(old, new, *own, "-" + name, *[value] * (value != "yes"))
    verdict.probe(f"flags and variables: {len(rows)} short names set what they did", faults)


def test_configuration_files(old, new, verdict):
    files, own = old.paths("etc/holdfast.conf", "etc/examples/*/*.conf"), os.path.abspath("own.conf")
    pathlib.Path(own).write_text(run([*old.daemon, "-T", "--id", "a"])[1])
    faults = [fault for path in [*files, own] for fault in other_settings(old, new, "-c", path)]
    verdict.probe(f"stored: {len(files)} configuration files, and that of -T, mean the same", faults)
    faults = []
    for line in "listen = 127.0.0.1:24999 ; 127.0.0.1:24998", "dialects = m2 ; hraft", "origins = https://a.example ; https://b.example":
        pathlib.Path(own).write_text(f"[http]\n{line}\n")
        faults += [f"{line} -> {fault.split(' -> ')[-1]}" for fault in other_settings(old, new, "-c", own)]
    verdict.probe("stored: a configuration file with an item of a list behind ' ; ' means the same", faults)


def test_lines_of_the_shipped_file(old, new, verdict):
    """Scripts uncomment them."""
    def lines_of(build):
        sections = re.findall(r"(?ms)^(\[\w+\])$(.*?)(?=^\[|\Z)", build.text("etc/holdfast.conf"))
        return {f"{section} {line}" for section, text in sections for line in re.findall(r"(?m)^#?\w+ =", text)}

    assert lines_of(old)
    verdict.probe(f"holdfast.conf: all {len(lines_of(old))} lines of options are there", sorted(lines_of(old) - lines_of(new)))


def sets_of_flags(rows):
    """Each flag that is honoured, alone; all that are ignored; all that are refused, with their defaults; and ETCD_SETS."""
    def sample(name, kind):
        return ETCD_VALUES.get(name, URL if name.endswith("-urls") else {"BOOL": "true", "DURATION": "3s"}.get(kind, "1"))

    need_others = ("-file", "-outputs", "-cert-auth")
    alone = [{name: sample(name, kind)} for name, kind, fate, _ in rows if fate == "HONOURED" and not name.endswith(need_others)]
    ignored = {name: sample(name, kind) for name, kind, fate, _ in rows if fate == "IGNORED"}
    return [*alone, ignored, {name: default for name, _, fate, default in rows if fate == "REFUSED"}, *ETCD_SETS]


def test_flags_of_the_program_etcd(old, new, verdict):
    """They are also given as variables and in YAML."""
    rows = re.findall(r'^FLAG\(\w+, "(\S+)", (\w+), (\w+), "(.*?)"', old.text("launcher/flag.def"), re.M)
    known = set(re.findall(r"--([a-z][\w-]*)", "".join(run([new.etcd, "--help"])[1:])))
    verdict.probe(f"etcd: all {len(rows)} flags are in --help", [name for name, *_ in rows if name not in known])
    make_certificate()
    faults, taken = [], 0
    for flags in sets_of_flags(rows):
        line = [PRINT, *(f"--{name}={value}" for name, value in flags.items())]
        if isinstance(printed(old, *line), str):
            continue
        taken += 1
        faults += other_settings(old, new, *line)
        if len(flags) > 1 or "name" in flags:
            variables = {"ETCD_" + name.upper().replace("-", "_"): value for name, value in flags.items()}
            pathlib.Path("etcd.yml").write_text("".join(f"{name}: {value}\n" for name, value in flags.items()))
            faults += other_settings(old, new, PRINT, env=variables) + other_settings(old, new, PRINT, "--config-file", "etcd.yml")
    verdict.probe(f"etcd: {taken} sets of flags set what they did", faults)
    then, now = printed(old, PRINT), printed(new, PRINT)
    kept = [name for name in then if name[0] == "etcd" or name[1] in ("id", "data", "listen", "advertise", "quota")]
    faults = [f"{name} {then[name]} -> {now.get(name)}" for name in kept if now.get(name) != then[name]]
    verdict.probe("etcd: without flags it has the same name, directory, addresses and limits", faults)
