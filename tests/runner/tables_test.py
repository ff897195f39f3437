"""Names that the compiler cannot check: those by which doctor reads JSON, and the manual's table of the data directory."""

import json
import pathlib
import re

ROOT = pathlib.Path(__file__).parents[2]
READ = re.compile(r'\b(?:doc_(?:text|number|is|has|at|bytes)|json_object_get)\(\s*(?=((?:[^,"()]|\([^()]*\))*),\s*"(\w*)")')
# A function that reads a name which it gets from its callers.
PASSES_ON = re.compile(r"(\w+)\([^;{}()]*\bconst char \*(\w+)[,)][^;{}]*\{(?:(?!\n\}).)*?"
                       r"\bdoc_(?:text|number|is|has|at|bytes)\([^;()]*,\s*\2[,)]", re.S)
# What a variable holds, by its name. The system tests compare these schemas with the answers of real nodes.
SCHEMAS = {"NodeStatus": r"\b(status|view)$", "Member": r"\b(member|row|m)\b|_row\(", "Finding": r"^(finding|worst)$"}


def sources(*folders):
    return {path: path.read_text() for folder in folders for path in (ROOT / folder).glob("*.c")}


def properties_of_api():
    """By schema. The empty name has all of them."""
    found = {"": set()}

    def note(value):
        found[""].update(value.get("properties", ()))
        found.update({name: set(value[name]["properties"]) for name in SCHEMAS if name in value})
        return value

    for path in (ROOT / "worker/api/openapi").glob("*.json"):
        json.loads(path.read_text(), object_hook=note)
    return found


def passed_on(text):
    return [("", name) for function, _ in PASSES_ON.findall(text)
            for arguments in re.findall(rf"\b{function}\(([^;{{}}()]*)\)", text) for name in re.findall(r'"(\w+)"', arguments)]


def misspelt(texts):
    known = properties_of_api()
    # Doctor also reads documents that it has made itself.
    for text in texts.values():
        for call in re.findall(r"\b(?:json_pack|json_object_set\w*|doc_set_bytes)\([^;]*;", text):
            read = [name for _, name in READ.findall(call)]
            known[""].update(name for name in re.findall(r'"(\w+)"', call) if call.count(f'"{name}"') > read.count(name))
    return [(path.name, name) for path, text in texts.items() for variable, name in READ.findall(text) + passed_on(text)
            if variable != "unit"  # the properties of systemd
            for schema in [s for s, pattern in SCHEMAS.items() if re.search(pattern, variable)] or [""] if name not in known[schema]]


def test_doctor_reads_only_names_that_exist():
    texts = sources("common/diagnosis", "ctl/doctor", "worker/consensus/checkup")
    assert sum(len(READ.findall(text)) for text in texts.values()) > 150
    assert not misspelt(texts)


def test_a_wrong_name_is_found():
    text = 'doc_is(p->status, "ful"); doc_is(x->view,\n"connected"); doc_text(json_object_get(list, "qotas"), "prefx"); doc_is(m, "id");'
    assert [name for _, name in misspelt({ROOT: text})] == ["ful", "connected", "prefx", "qotas"]
    helper = 'static bool has(const json_t *q, const char *name)\n{\n\treturn doc_has(q, name);\n}\nhas(q, "max_kyes"); has(q, "keys");'
    assert [name for _, name in misspelt({ROOT: helper})] == ["max_kyes"]


def test_the_manual_has_the_table_of_the_data_directory():
    source = (ROOT / "common/format/data_file.def").read_text()
    rows = re.findall(r'^DATA_FILE\(\w+, "(.*)", \w+, (\w+), (\w+), \w+, "(.*)"\)$', source, re.M)
    words = {"BLOCKS": "refuses", "IGNORED": "ignores", "REPLACED": "replaces", "KEPT": "keeps"}
    table = "".join(f"| `{name}` | {contents} | {words[restore]} | {words.get(repair, 'sets aside')} |\n"
                    for name, restore, repair, contents in rows)
    assert rows and table in (ROOT / "docs/operate/STORAGE.md").read_text(), table
