"""discovery.py PREFIX: prints the addresses that are registered under a prefix, whenever they change."""

import asyncio
import sys

import holdfast


async def main(prefix: str) -> None:
    async with holdfast.AsyncClient() as db, db.mirror(prefix) as services:
        async for entries in services.changes():
            print(sorted(entry.text for entry in entries.values()), flush=True)


asyncio.run(main(sys.argv[1]))
