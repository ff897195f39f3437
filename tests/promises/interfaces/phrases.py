"""What an OpenAPI document or a JSON schema says to a program, as a set of phrases. Prose and limits are left out."""

import re

NO_PROMISE = "description|summary|example|title|externalDocs|pattern|m(in|ax)"


def phrases_of(document):
    def walk(part, path, within):
        if isinstance(part, list):
            return {phrase for item in part for phrase in walk(item, path, within)}
        if not isinstance(part, dict):
            return {f"{path} {part}"}
        if "$ref" in part:
            _, _, kind, name = part["$ref"].split("/")
            return {path} if part["$ref"] in within else walk(document["components"][kind][name], path, within | {part["$ref"]})
        if re.fullmatch(r"\S+( \w+)? parameters", path):
            path += f" {part['in']} {part['name']}"
        found = {path}
        for name, value in part.items():
            if path.endswith("properties") or not re.match(NO_PROMISE, name):
                found |= walk(value, path if name.endswith("Of") else f"{path} {name}".strip(), within)
        return found

    return walk(document["paths"], "", set()) | {"schema " + name for name in document.get("components", {}).get("schemas", {})}


def demander(phrase):
    """The operation or body for which the phrase says whether something is required; or None."""
    found = re.fullmatch(r"(?:(\S+ \S+) parameters \S+ \S+|(\S+ \S+ requestBody.*)) required \S+", phrase)
    return found and (found[1] or found[2])


def broken_phrases(then, now):
    """Nothing may be gone, and no old request must say more."""
    gone = sorted((f"{phrase} is gone" for phrase in then - now if not demander(phrase)), key=len)
    return gone + sorted(f"{phrase} is new" for phrase in now - then if demander(phrase) in then and not phrase.endswith(" False"))
