"""python3 watch.py URL: prints the events of a watch, and resumes it when the connection breaks."""

import json
import sys
import time

import requests

since = None
while True:
    try:
        with requests.get(sys.argv[1], {"since": since}, headers={"Accept": "application/x-ndjson"}, stream=True, timeout=30) as answer:
            if 400 <= answer.status_code < 500:
                sys.exit(answer.text)
            answer.raise_for_status()
            for event in map(json.loads, answer.iter_lines()):
                since = event["id"]
                print(event["type"], since, event.get("key", ""), event.get("value", ""), flush=True)
    except requests.RequestException:
        print("no connection", flush=True)
    time.sleep(1)
