"""What only the Python library has: its reader of settings, cancellation, threads and forks. It runs in the process of the test."""
# tier: full

import asyncio
import inspect
import os
import pickle
import subprocess
import sys
import threading
import time

import pytest

from api_client import Api
from ctl import Relay, ready
from nodes import PATIENCE, wait_until
from python_launch import LIBRARY

sys.path.insert(0, LIBRARY)
import holdfast  # noqa: E402 (it is found by the line above)


@pytest.fixture(autouse=True)
def no_settings(monkeypatch):
    for name in [name for name in os.environ if name.startswith("HOLDFAST_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOLDFAST_CONFIG", os.devnull)


@pytest.fixture
def node(nodes):
    return ready(nodes)[1]


def settings_of(*arguments, **options):
    return holdfast.AsyncClient(*arguments, **options)._cluster.settings


def test_an_argument_beats_a_variable_which_beats_the_file(tmp_path, monkeypatch):
    text = '# ours\r\nendpoints = a:1, ; first\r\n  http://[::1]:2/\r\nToken-File = "$CONF_DIR/a ""#"" b" # quoted\r\ntimeout: 1m 30s\r\n'
    (tmp_path / "client.conf").write_text(text + "output = json\r\n", encoding="utf-8-sig")
    (tmp_path / 'a "#" b').write_text("secret\n")
    found = settings_of(config=tmp_path)
    assert (found.endpoints, found.token_file, found.timeout) == (["http://a:1", "http://[::1]:2"], tmp_path / 'a "#" b', 90)
    for name, value in {"CONFIG": str(tmp_path / "client.conf"), "TIMEOUT": "500ms", "TOKEN": "other", "ENDPOINTS": ""}.items():
        monkeypatch.setenv(f"HOLDFAST_{name}", value)
    assert (settings_of().endpoints, settings_of().timeout, settings_of().token) == (found.endpoints, 0.5, "other")
    monkeypatch.setenv("HOLDFAST_ENDPOINTS", "elsewhere:1")
    assert settings_of(config=tmp_path) == found, "the variables may be about another cluster"
    given = settings_of("b:3", timeout=2, token_file=found.token_file)
    assert (given.endpoints, given.timeout, given.token) == (["http://b:3"], 2, None)


@pytest.mark.parametrize("text, complaint", [
    ("token_fiel = a", 'client.conf:1: there is no setting "token_fiel"'),
    ("\n[client]", "client.conf:2: this line is not NAME = VALUE"),
    ("timeout = 10", 'the timeout "10" is not a duration'),
    ("timeout = 0s", "must be a positive number"),
    ("endpoints = a:1/v1", 'the endpoint "a:1/v1" is not'),
    ("endpoints = ,", "the list of endpoints is empty"),
    ("token_file = $CONF_DIR/missing", "cannot load .*/missing: No such file"),
    ("token_file = $CONF_DIR/client.conf", "the token in .*/client.conf must be one word"),
    ("tls_ca = $CONF_DIR/client.conf", "cannot load .*/client.conf: .*no certificate"),
])
def test_a_bad_setting_is_named(tmp_path, text, complaint):
    (tmp_path / "client.conf").write_text(text)
    with pytest.raises(ValueError, match=complaint):
        holdfast.Client(config=tmp_path)


def test_a_forgotten_with_is_named():
    with holdfast.Client("127.0.0.1:1") as db:
        for name, unentered in ("fence", db.lock("job")), ("lease", db.lease()):
            with pytest.raises(ValueError, match=f"{name} is not held yet; get it from a with statement"):
                db.put("k", "v", **{name: unentered})


def test_both_clients_take_the_same_arguments():
    def arguments(kind):
        names = ["__init__", *(name for name in dir(kind) if not name.startswith("_"))]
        return {name: inspect.signature(getattr(kind, name)).parameters for name in names}

    assert arguments(holdfast.Client) == arguments(holdfast.AsyncClient)


def test_an_error_keeps_its_fields_between_processes():
    error = pickle.loads(pickle.dumps(holdfast.UnavailableError("late", "unavailable", "unknown")))
    assert (error.code, error.applied, str(error)) == ("unavailable", "unknown", "late (the write may have been applied)")


def test_a_proxys_error_is_retried_with_the_same_key(node, tmp_path):
    def alter(number, answer):
        return b"HTTP/1.1 502 Bad Gateway\r\nConnection: close\r\nContent-Length: 4\r\n\r\noops" if number < 3 else answer

    with Relay(node, alter, str(tmp_path / "s")) as relay, holdfast.Client(relay.http) as db:
        revision = db.put("a", "1", if_revision=0)
        assert [(change.revision, change.entry.version) for change in db.history("a")] == [(revision, 1)] and relay.count == 4


def test_a_binary_key_comes_back_as_text_that_names_it(node):
    with holdfast.Client(node.http) as db:
        db.put(b"\xff", "1")
        (entry,) = db.list()
        with db.mirror() as mirror:
            assert db.get(entry.key) == mirror[entry.key] == mirror[b"\xff"] == entry and entry.time.tzinfo
        with pytest.raises(holdfast.ClosedError):
            len(mirror)
        with pytest.raises(TypeError, match="not int"):
            db.put("a", 5)


def test_the_function_of_an_update_may_use_the_client(node):
    def change(old):
        seen.append((old, threading.current_thread()))
        if old is None:
            db.put("a", "rival")
        return (old or b"") + b"!"

    with holdfast.Client(node.http) as db:
        seen = []
        assert db.update("a", change) == db.get("a").value == b"rival!"
        assert seen == [(None, threading.current_thread()), (b"rival", threading.current_thread())]
        with pytest.raises(holdfast.ConflictError):
            db.update("a", lambda old: str(db.put("a", "again")), timeout=3)


def test_only_a_lock_complains_of_a_loss_at_the_end_of_its_block(node):
    def lose(lock):
        Api(node)(f"DELETE /v1/locks/job?token={lock.token}")
        assert lock.lost.wait(PATIENCE)

    with holdfast.Client(node.http) as db:
        with db.election("job", "me") as lock:
            lose(lock)
        with pytest.raises(holdfast.LostError), db.lock("job") as lock:
            lose(lock)


def test_a_cancelled_task_gives_up_its_lock_and_its_place(node):
    async def hold(db):
        async with db.lock("job", ttl=3600):
            await asyncio.Event().wait()

    async def main():
        async with holdfast.AsyncClient(node.http) as db:
            tasks = [asyncio.create_task(hold(db)) for _ in range(2)]
            await asyncio.to_thread(wait_until, lambda: Api(node)("GET /v1/locks/job")["waiters"], "the waiter")
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks, timeout=PATIENCE)
            assert all(task.cancelled() for task in tasks) and await db.leader("job") is None
            assert Api(node)("GET /v1/leases")["leases"] == []

    asyncio.run(main())


def test_a_forked_process_can_use_only_a_client_that_was_idle(node):
    with holdfast.Client(node.http) as used, holdfast.Client(node.http) as idle:
        used.get("a")
        if (child := os.fork()) == 0:
            try:
                used.get("a")
            except holdfast.ClosedError as error:
                idle.put("a", str(error))
            finally:
                os._exit(0)
        assert "fork" in wait_until(lambda: used.get("a"), "the child's write").text
        os.waitpid(child, 0)


def test_a_mirror_refuses_reads_in_a_forked_process(node):
    """No thread would keep it up to date there."""
    with holdfast.Client(node.http) as db, db.mirror() as mirror:
        if (child := os.fork()) == 0:
            try:
                mirror.get("a")
            except holdfast.ClosedError as error:
                os._exit(0 if "fork" in str(error) and not mirror.connected else 2)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0 and len(mirror) == 0


def test_a_signal_handler_may_close_the_client_in_the_middle_of_a_call(node):
    program = f"""if True:
        import asyncio, signal, holdfast

        def submit(*arguments):
            asyncio.run_coroutine_threadsafe = plain
            signal.raise_signal(signal.SIGTERM)
            return plain(*arguments)

        db = holdfast.Client("{node.http}")
        signal.signal(signal.SIGTERM, lambda *_: db.close())
        plain, asyncio.run_coroutine_threadsafe = asyncio.run_coroutine_threadsafe, submit
        try:
            db.get("a")
        except holdfast.ClosedError:
            print("closed")"""
    done = subprocess.run([sys.executable, "-Bc", program], cwd=LIBRARY, capture_output=True, text=True, timeout=PATIENCE)
    assert (done.stdout, done.stderr) == ("closed\n", "")


def test_the_time_of_a_suspended_machine_counts(node, tmp_path, monkeypatch):
    """Such a machine's CLOCK_MONOTONIC stands still. Meanwhile its lock expires, and the cluster forgets the key of its write."""
    def suspend(number, answer):
        read = time.clock_gettime
        monkeypatch.setattr(time, "clock_gettime", lambda clock: read(clock) + (7200 if clock == time.CLOCK_BOOTTIME else 0))
        return b"HTTP/1.1 502 Bad Gateway\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"

    with Relay(node, suspend, str(tmp_path / "s")) as relay, holdfast.Client(relay.http) as writer, holdfast.Client(node.http) as holder:
        with holder.election("job", "me", ttl=3600) as lock:
            with pytest.raises(holdfast.UnavailableError) as failure:
                writer.put("a", "1")
            assert (failure.value.applied, relay.count, lock.held) == ("unknown", 1, False)
