"""Mistakes in a stack's settings file, and the keys that a new stack does not need."""

from pathlib import Path

import pytest

from consul_cluster.cli.preview import settings_file

SETTINGS = """\
encryptionsalt: v1:salt
config:
  consul-cluster:environment: production\t# a tab before a comment
  kubernetes:namespace: other
  namespace: "1e3" # Zürich
  consul-cluster:nodeSelector:
    namespace: no
"""
CONTENTS = {
    "UTF-8": SETTINGS.encode(),
    "UTF-8 with a byte order mark": SETTINGS.encode("utf-8-sig"),
    "UTF-16": SETTINGS.encode("utf-16"),
    "CRLF": SETTINGS.replace("\n", "\r\n").encode(),
}


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "Pulumi.dev.yaml"


@pytest.mark.parametrize("content", CONTENTS.values(), ids=CONTENTS)
def test_what_pulumi_reads_is_no_mistake(file: Path, content: bytes) -> None:
    file.write_bytes(content)
    settings_file.check(file)
    assert file.read_bytes() == content


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("config:\n  a: b\n  # Zürich\n".encode("latin-1"), "line 3: not UTF-8; save the file as UTF-8"),
        ("config:\n".encode("utf-16-le"), "line 1: control character U+0000; remove it, or save the file as UTF-8"),
        (b"config:\n  a: b\x07\n", "line 2: control character U+0007; remove it, or save the file as UTF-8"),
        (
            b"config:\n  consul-cluster:serverReplicas: 3\n\n  consul-cluster:serverReplicas: 5\n",
            "line 4: serverReplicas is there twice, also in line 2; remove one of them",
        ),
        (
            b"config: {consul-cluster:serverReplicas: 3,\n  'serverReplicas': 5}\n",
            "line 2: serverReplicas is there twice, also in line 1; remove one of them",
        ),
        (
            b"config:\n  consul-cluster:datacenter: 010\n",
            "line 2: in datacenter, YAML does not read 010 as it is written; put it in quotes",
        ),
        (
            b"config:\n  nodeSelector:\n    commit: 12345e7\n",
            "line 3: in nodeSelector, YAML does not read 12345e7 as it is written; put it in quotes",
        ),
        (b"consul-cluster:domain: consul\n", "line 1: domain belongs below config:, with spaces before it"),
    ],
    ids=[
        *("Latin-1", "UTF-16 without a byte order mark", "control character", "same key", "with and without namespace"),
        *("a leading zero", "an exponent", "outside config"),
    ],
)
def test_a_mistake_is_located(file: Path, content: bytes, message: str) -> None:
    file.write_bytes(content)
    with pytest.raises(settings_file.SettingsFileError) as error:
        settings_file.check(file)
    assert str(error.value) == f"Pulumi.dev.yaml, {message}"


@pytest.mark.parametrize(
    "content", [b"", b"- a\n", b"config:\n", b"config: a\n", b"config:\n\ta: b\n", b"? [a]\n: b\n"]
)
def test_other_mistakes_are_left_to_pulumi(file: Path, content: bytes) -> None:
    file.write_bytes(content)
    settings_file.check(file)


@pytest.mark.parametrize("content", CONTENTS.values(), ids=CONTENTS)
def test_a_new_stack_needs_no_encryption(file: Path, content: bytes) -> None:
    file.write_bytes(content)
    assert settings_file.without_encryption(file)
    encoding = "utf-16" if content == CONTENTS["UTF-16"] else "utf-8"
    assert file.read_bytes().decode(encoding) == content.decode(encoding).replace("encryption", "#encryption")


def test_encrypted_settings_need_their_keys(file: Path) -> None:
    content = f"{SETTINGS}  consul-cluster:caPrivateKeys:\n    secure: v1:text\n"
    file.write_text(content)
    assert not settings_file.without_encryption(file)
    assert file.read_text() == content
