"""Bug reports contain no secrets."""

from __future__ import annotations

import base64
import io
import json
import os
import stat
import tarfile
import time
from pathlib import Path

import pytest

from orderbook.protocol import tokens
from orderbook_operator.api import names
from orderbook_operator.plugin.diagnose import Archive
from orderbook_operator.plugin.redaction import LAST_APPLIED, REDACTED, Redactor, secret_summary
from orderbook_operator.policy.credentials import token
from support.operator.secret_store import SecretStore

GROUP_KEY = bytes(range(200, 232))


@pytest.fixture(scope="module")
def secrets() -> dict[str, dict[str, bytes]]:
    """Return the Secrets of a group, and one with the user's certificate."""
    store = SecretStore()
    store.reconcile()
    identity = {"key": GROUP_KEY, "initial-size": b"3", "incarnation": b"0123456789abcdef" * 2}
    own = {"tls.crt": b"-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n", "tls.key": pem().encode()}
    return {
        "eth-identity": identity,
        "eth-authority": dict(store.authority.data),
        "eth-credentials": dict(store.credentials.data),
        "own": own,
    }


def pem() -> str:
    return tokens.new_private_key()


def private(secrets: dict[str, dict[str, bytes]]) -> list[bytes]:
    return [value for data in secrets.values() for name, value in data.items() if name == "key" or ".key" in name]


def forms(value: bytes) -> list[str]:
    """Return the encodings of a secret."""
    encodings = [base64.b64encode(value).decode(), value.hex(), base64.urlsafe_b64encode(value).decode()]
    try:
        text = value.decode()
    except UnicodeDecodeError:
        return encodings
    return [*encodings, text, text.strip(), *(line for line in text.splitlines() if not line.startswith("---"))]


def test_known_keys_are_removed_in_every_encoding(secrets: dict[str, dict[str, bytes]]) -> None:
    redactor = Redactor(secrets.values())
    assert len(private(secrets)) == 6
    for value in private(secrets):
        for form in forms(value):
            output = redactor.text(f"before {form} after")
            assert form not in output and output.startswith("before ") and REDACTED in output


def test_other_text_is_kept(secrets: dict[str, dict[str, bytes]]) -> None:
    text = "incarnation 0123456789abcdef0123456789abcdef of 3 members, 33 entries\n" + "".join(
        secrets["eth-credentials"][name].decode() for name in (names.TRUST, names.PEER_CERTIFICATE, names.TOKEN_KEYS)
    )
    assert Redactor(secrets.values()).text(text) == text


def test_unknown_tokens_are_removed() -> None:
    store = SecretStore()
    store.reconcile()
    minted = token(store.authority, "alice", "trader", "eth.trading", 60, time.time())
    for text in (f"GET /v1 Authorization: Bearer {minted}", f'protocol "bearer.{minted}"', f"?token={minted}&x=1"):
        output = Redactor().text(text)
        assert minted not in output and minted.split(".")[2] not in output and REDACTED in output


def test_unknown_private_keys_are_removed() -> None:
    for key in (pem(), pem().replace("PRIVATE KEY", "EC PRIVATE KEY"), pem().partition("-----END")[0]):
        output = Redactor().text(f"a\n{key}\nb")
        assert key.splitlines()[1] not in output
    assert Redactor().text(f"a\n{pem()}\nb") == f"a\n{REDACTED}\n\nb"


def test_the_key_of_a_private_jwk_is_removed() -> None:
    row = {"kty": "OKP", "x": "public-part-public-part-public", "d": "private-part-private-part-pri"}
    output = Redactor().text(json.dumps(row))
    assert "private-part" not in output and "public-part" in output


@pytest.mark.parametrize("name", ["DB_PASSWORD", "API_TOKEN", "AWS_SECRET_ACCESS_KEY", "apikey", "X_CREDENTIALS_FILE"])
def test_values_of_variables_with_secret_names_are_removed(name: str) -> None:
    pod = {"env": [{"name": name, "value": "hunter2"}, {"name": "ORDERBOOK_LOG", "value": "json"}]}
    output = Redactor().document(pod)
    assert output["env"] == [{"name": name, "value": REDACTED}, {"name": "ORDERBOOK_LOG", "value": "json"}]


def test_paths_are_kept() -> None:
    variable = {"name": "ORDERBOOK_KEY_FILE", "value": "/etc/orderbook/identity/key"}
    assert Redactor().document([variable]) == [variable]


def test_the_annotation_of_kubectl_apply_is_removed() -> None:
    metadata = {"annotations": {LAST_APPLIED: '{"env": [{"name": "PASSWORD", "value": "hunter2"}]}', "note": "x"}}
    assert Redactor().document(metadata) == {"annotations": {"note": "x"}}


def test_a_secret_is_reduced_to_names_sizes_and_digests(secrets: dict[str, dict[str, bytes]]) -> None:
    for name, data in secrets.items():
        encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
        annotations = {LAST_APPLIED: json.dumps({"data": encoded})}
        secret = {"metadata": {"name": name, "annotations": annotations}, "data": encoded, "type": "Opaque"}
        summary = secret_summary(secret)
        assert set(summary["keys"]) == set(data)
        output = json.dumps(summary)
        assert not [value for key, value in data.items() for form in forms(value) if "key" in key and form in output]


def test_an_archive_contains_no_secrets_and_is_private(secrets: dict[str, dict[str, bytes]], tmp_path: Path) -> None:
    archive = Archive("report", Redactor(secrets.values()))
    everything = "\n".join(form for value in private(secrets) for form in forms(value))
    archive.add_text("logs/eth-0.log", everything)
    archive.add_json("pods.json", {"a": [{"b": everything}]})
    archive.missing("nodes", f"no answer, and {everything}")
    file = tmp_path / "report.tar.gz"
    archive.write(file, 1.8e9)
    assert stat.S_IMODE(os.stat(file).st_mode) == 0o600
    with tarfile.open(fileobj=io.BytesIO(file.read_bytes())) as opened:
        members = {member.name: opened.extractfile(member) for member in opened.getmembers()}
        texts = {name: member.read().decode() for name, member in members.items() if member}
    assert set(texts) == {"report/logs/eth-0.log", "report/pods.json", "report/problems.json"}
    for form in (form for value in private(secrets) for form in forms(value)):
        assert not [name for name, text in texts.items() if form in text]
    with pytest.raises(FileExistsError):
        archive.write(file, 1.8e9)
