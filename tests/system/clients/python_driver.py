"""python_driver.py blocking|asyncio: serves the requests of PROTOCOL.md with one of the two Python clients.

Each operation is written once, as a coroutine. For the blocking client it never suspends, and runs in a thread of its own.
"""

import asyncio
import contextlib
import inspect
import json
import os
import sys
import threading
import time

import holdfast

BLOCKING = sys.argv[1] == "blocking"
client = (holdfast.Client if BLOCKING else holdfast.AsyncClient)(outage=float(os.environ.get("DRIVER_OUTAGE", 300)))
opened, blocks, stopped, workers = {}, {}, set(), set()
output = threading.Lock()


def say(**message):
    with output:
        print(json.dumps(message), flush=True)


def start(work):
    if BLOCKING:
        workers.add(worker := threading.Thread(target=lambda: next(work.__await__(), None)))
        worker.start()
    else:
        workers.add(asyncio.create_task(work))


async def done(result):
    return await result if inspect.isawaitable(result) else result


async def sleep(seconds):
    await done((time.sleep if BLOCKING else asyncio.sleep)(seconds))


class Each:
    """An iterator of either kind, for `async for`."""

    def __init__(self, items):
        self.items = items

    def __aiter__(self):
        return self if BLOCKING else self.items

    async def __anext__(self):
        for item in self.items:
            return item
        raise StopAsyncIteration


def show(thing):
    if isinstance(thing, holdfast.Entry):
        fields = {name: getattr(thing, name) for name in ("revision", "create_revision", "version", "content_type")}
        numbers = {"lease": thing.lease and str(thing.lease), "flags": str(thing.flags)}
        return {"key": show(thing.key), "value": thing.value.hex()} | fields | numbers
    if isinstance(thing, holdfast.Change):
        return {"key": show(thing.key), "revision": thing.revision, "entry": show(thing.entry)}
    if isinstance(thing, holdfast.Batch):
        return {"revision": thing.revision, "reset": thing.reset, "changes": show(thing.changes)}
    if isinstance(thing, holdfast.Leader):
        return {"token": thing.token, "value": thing.value.hex()}
    if isinstance(thing, list):
        return [*map(show, thing)]
    return thing.encode("utf-8", "surrogateescape").hex() if isinstance(thing, str) else thing


def parse(name, value):
    if name in ("key", "prefix", "name", "value"):
        return bytes.fromhex(value)
    if name in ("fence", "lease") and isinstance(value, int):
        return opened[value]
    if name == "compares":
        operands = {"value": bytes.fromhex}
        return [holdfast.Compare(bytes.fromhex(key), field, test, operands.get(field, int)(x)) for key, field, test, x in value]
    if name in ("then", "otherwise"):
        steps = {"put": holdfast.Put, "delete": holdfast.Delete, "get": holdfast.Get}
        return [steps[next(iter(step))](*map(bytes.fromhex, step.values())) for step in value]
    return int(value) if name in ("lease", "flags") else value


async def enter(number, manager):
    blocks[number] = block = contextlib.AsyncExitStack()
    opened[number] = block.enter_context(manager) if BLOCKING else await block.enter_async_context(manager)
    return opened[number]


async def hold(number, manager):
    async def report_loss():
        await done(held.lost.wait())
        say(id=number, event="lost")

    held = await enter(number, manager)
    start(report_loss())
    return held


async def follow(number, items, describe):
    async for item in Each(items):
        if number in stopped:
            break
        say(id=number, event=describe(item))


def leftovers():
    threads = {*threading.enumerate()} - {threading.main_thread()}
    return [*map(repr, (threads if BLOCKING else threads | asyncio.all_tasks() - {main_task}) - workers)]


async def perform(number, op, of=None, pause=None, **arguments):
    match op:
        case "get" | "put" | "delete" | "delete_prefix" | "leader":
            return show(await done(getattr(client, op)(**arguments)))
        case "list" | "history":
            items = []
            async for item in Each(getattr(client, op)(**arguments)):
                items.append(item)
                if pause and len(items) == 1:
                    say(id=number, event="paused")
                    await sleep(pause)
            return show(items)
        case "txn":
            result = await done(client.txn(**{"compares": [], "then": []} | arguments))
            return {"succeeded": result.succeeded, "revision": result.revision, "entries": show(result.entries)}
        case "increment":
            return int(await done(client.update(change=lambda old: str(int(old or 0) + 1), **arguments)))
        case "watch":
            await follow(number, client.watch(**arguments), show)
        case "observe":
            await follow(number, client.observe(**arguments), lambda leader: {"leader": show(leader)})
        case "stop":
            stopped.add(of)
        case "mirror":
            await enter(number, client.mirror(**arguments))
        case "mirror_read":
            mirror = opened[of]
            if "revision" in arguments:
                await done(mirror.wait(**arguments))
            return {"revision": mirror.revision, "connected": mirror.connected, "entries": show([*mirror.values()])}
        case "lease":
            return {"lease": str((await hold(number, client.lease(**arguments))).id)}
        case "lock" | "election":
            lock = await hold(number, getattr(client, op)(**{"value": b""} | arguments))
            return {"token": lock.token, "lease": str(lock.lease), "fence": lock.fence}
        case "held":
            return opened[of].held
        case "release":
            await blocks[of].aclose()
        case "close":
            await done(client.close())
            return {"left": leftovers()}


async def serve(line):
    request = json.loads(line)
    number = request.pop("id")
    try:
        say(id=number, ok=await perform(number, **{name: parse(name, value) for name, value in request.items()}))
    except (holdfast.HoldfastError, ValueError) as error:
        fields = {name: getattr(error, name, None) for name in ("code", "applied")}
        say(id=number, error={"class": type(error).__name__, "message": str(error)} | fields)


async def serve_with_asyncio():
    global main_task
    main_task, lines = asyncio.current_task(), asyncio.StreamReader(limit=1 << 25)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async with client:
        async for line in lines:
            start(serve(line))
    await asyncio.gather(*workers)
    for block in blocks.values():
        with contextlib.suppress(holdfast.LostError):
            await block.aclose()


if BLOCKING:
    with client:
        for request_line in sys.stdin:
            start(serve(request_line))
else:
    asyncio.run(serve_with_asyncio())
