"""How the scenarios start the drivers of the Python library. CLIENT_PYTHON names another interpreter, with its own aiohttp."""

import os

from nodes import ROOT

LIBRARY = os.path.join(ROOT, "clients/python")
PYTHON = os.environ.get("CLIENT_PYTHON", "/usr/bin/python3")


def commands(library=LIBRARY):
    python = ["env", f"PYTHONPATH={library}", PYTHON, "-B", "-Wdefault::ResourceWarning", "-Wignore:Sending a large body"]
    return {kind: [*python, os.path.join(os.path.dirname(__file__), "python_driver.py"), kind] for kind in ("blocking", "asyncio")}
