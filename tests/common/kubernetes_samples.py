"""Values that kube-apiserver 1.34 has stored. tests/compatibility/record_objects.py records them."""

import base64
import json
import pathlib

SAMPLES = pathlib.Path(__file__).with_suffix(".json")
PASSWORDS = ["first-hunter2", "other-hunter3"]  # of the two versions of each Secret


def versions():
    """{key: its values, the oldest first}"""
    return {key: [base64.b64decode(value) for value in sample["versions"]] for key, sample in json.loads(SAMPLES.read_text()).items()}


def objects():
    """{key: its last version, as Kubernetes' API gives it}"""
    return {key: sample["object"] for key, sample in json.loads(SAMPLES.read_text()).items()}


def field(number, content):
    """A field of protobuf that has a length, for values that no API server would write."""
    size, head = len(content), [number << 3 | 2]
    while size >= 0x80:
        size, head = size >> 7, [*head, size & 0x7F | 0x80]
    return bytes([*head, size]) + content


def envelope(kind, content, version=b"v1"):
    return b"k8s\0" + field(1, field(1, version) + field(2, kind)) + field(2, content)
