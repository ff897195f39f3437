"""Requests whose every part, and every part of whose answers, is checked against a node's /openapi.json.

    api = Described(node)
    api("putKey", 201, b"red", key="app/color", ttl="5m")       # the operation, the status that it must get, the body, parameters

The published schemas admit further members, which later versions may add. Here a member without a description is a mistake.
"""

import json
import re
import urllib.parse

import jsonschema
import requests

from nodes import PATIENCE, bearer

# The headers of answers that a document must describe. Others are those of any HTTP server.
MEANINGFUL = re.compile(r"holdfast-.*|etag|retry-after|location|www-authenticate|content-disposition", re.IGNORECASE)


def objects_in(value):
    """All JSON objects at any depth."""
    if isinstance(value, dict):
        yield value
    if isinstance(value, (dict, list)):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from objects_in(inner)


def resolve(document, value):
    if "$ref" not in value:
        return value
    found = document
    for name in value["$ref"].removeprefix("#/").split("/"):
        found = found[name]
    return found


def strict(document):
    """A copy whose schemas are closed, and in JSON Schema's own words."""
    document = json.loads(json.dumps(document))
    for schema in list(objects_in(document)):
        if schema.get("type") == "object":
            schema.setdefault("additionalProperties", False)
        if "x-extensible-enum" in schema:
            schema["enum"] = schema["x-extensible-enum"]
        if schema.get("format") == "byte":
            schema["pattern"] = "^[A-Za-z0-9+/]*={0,2}$"
        if schema.get("nullable") is True:
            schema["type"] = [schema["type"], "null"]
    return document


def operations_of(document):
    """{operationId: (method, template, operation)}"""
    paths = document["paths"].items()
    return {op["operationId"]: (method.upper(), template, op) for template, item in paths for method, op in item.items()}


def events_of(answer, media_type):
    """The events of a watch, up to an error, or until it reports progress to where the node was at its start."""
    present = 0
    for line in answer.iter_lines(chunk_size=None):
        if media_type == "application/x-ndjson" or line.startswith(b"data: "):
            event = json.loads(line.removeprefix(b"data: "))
            yield event
            present = event.get("present", present)
            if "error" in event or (event.keys() - {"type", "id"} == {"revision"} and event["revision"] >= present):
                return


class Described:
    def __init__(self, node):
        self.node, self.token = node, ""
        self.published = requests.get(node.url + "/openapi.json", timeout=PATIENCE).json()
        self.document = strict(self.published)
        self.operations = operations_of(self.document)
        self.resolver = jsonschema.RefResolver.from_schema(self.document)
        self.succeeded = set()  # the ids of operations

    def validate(self, value, schema):
        jsonschema.Draft4Validator(schema, resolver=self.resolver).validate(value)

    def place_parameters(self, name, values):
        """{"path": ..., "query": ..., "header": ...}. The name of a value has _ for each -, and may end in one."""
        described = [resolve(self.document, p) for p in self.operations[name][2]["parameters"]]
        by_name = {p["name"].lower().replace("-", "_"): p for p in described}
        places = {"path": {}, "query": {}, "header": {}}
        for word, value in values.items():
            parameter = by_name[word.removesuffix("_")]
            self.validate(value, parameter["schema"])
            places[parameter["in"]][parameter["name"]] = value
        assert all(p["name"] in places[p["in"]] for p in described if p.get("required"))
        return places

    def encode_body(self, operation, body):
        """Returns the bytes and their headers."""
        if body is None:
            assert not operation.get("requestBody", {}).get("required")
            return None, {}
        ((media_type, described),) = operation["requestBody"]["content"].items()
        if media_type == "application/json":
            self.validate(body, described["schema"])
            body = json.dumps(body).encode()
        else:
            assert described["schema"]["format"] == "binary"
        return body, {"Content-Type": media_type}

    def check_headers(self, answer, response):
        described = {name.lower(): resolve(self.document, header) for name, header in response.get("headers", {}).items()}
        for name, value in answer.headers.items():
            if MEANINGFUL.fullmatch(name):
                assert name.lower() in described, f"the header {name} is not described"
                schema = described[name.lower()]["schema"]
                self.validate(value if schema["type"] == "string" else json.loads(value), schema)

    def check_body(self, answer, response, media_type):
        """Returns the JSON, the events or the bytes."""
        content = response.get("content", {})
        if not media_type:
            assert answer.content == b"" and (not content or "no body" in response["description"])
            return b""
        assert media_type in content or "*/*" in content, f"the content type {media_type} is not described"
        schema = content.get(media_type, content.get("*/*"))["schema"]
        if media_type in ("application/x-ndjson", "text/event-stream"):
            events = list(events_of(answer, media_type))
            self.validate(events, {"type": "array", "items": {"$ref": "#/components/schemas/WatchEvent"}})
            return events
        if schema.get("type") == "string":
            return answer.content
        self.validate(answer.json(), schema)
        return answer.json()

    def __call__(self, name, status, body=None, /, headers=None, at=None, **values):
        """The status must be one that the operation names; `default` does not count."""
        method, template, operation = self.operations[name]
        places = self.place_parameters(name, values)
        path = template.format(**{word: urllib.parse.quote(value, safe="") for word, value in places["path"].items()})
        data, typed = self.encode_body(operation, body)
        headers = bearer(self.token) | typed | places["header"] | (headers or {})
        how = {"params": places["query"], "data": data, "headers": headers, "allow_redirects": False}
        with requests.request(method, (at or self.node).url + path, stream=True, timeout=PATIENCE, **how) as answer:
            assert answer.status_code == status, answer.text
            response = operation["responses"].get(str(status)) or operation["responses"].get(f"{status // 100}XX")
            assert response, f"the status {status} of {name} is not described"
            media_type = answer.headers.get("Content-Type", "").partition(";")[0]
            if status < 400:
                self.succeeded.add(name)
            self.check_headers(answer, resolve(self.document, response))
            return self.check_body(answer, resolve(self.document, response), media_type)
