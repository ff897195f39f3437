"""The client libraries are released with the product, under its version."""

import json
import tomllib

from documents import read


def test_the_libraries_have_the_version_and_the_licence_of_the_product():
    for package in tomllib.loads(read("clients/python/pyproject.toml"))["project"], json.loads(read("clients/js/package.json")):
        assert f"AC_INIT([holdfast], [{package['version']}])" in read("configure.ac")
    assert read("clients/python/LICENSE") == read("LICENSE")
