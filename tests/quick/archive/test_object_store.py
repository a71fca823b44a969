"""Mistakes in the credentials. obstore rejects them before it sends a request."""

from pathlib import Path
from random import Random

import pytest

from raftgroup.archive.bucket import ArchiveError
from raftgroup.archive.object_store import READ_BYTES, ObjectStoreBucket

USUAL = {"AWS_ENDPOINT_URL": "http://127.0.0.1:1", "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}


async def failure(url: str, directory: Path, variables: dict[str, str]) -> str:
    for name, value in variables.items():
        (directory / name).write_text(value)
    with pytest.raises(ArchiveError) as caught:
        await ObjectStoreBucket(url, directory).create("name", b"")
    return str(caught.value)


@pytest.mark.parametrize(
    ("mistake", "advice"),
    [
        ({"AWS_ENDPOINT_URL": "minio:9000"}, "starts with https://"),
        ({"AWS_SESSION_TOKEN": "two\nlines"}, "line break"),
        ({"AWS_CONDITIONAL_PUT": "disabled"}, "conditional put is disabled"),
    ],
)
async def test_a_mistake_raises_no_error_that_would_end_the_node(mistake, advice, tmp_path):
    assert advice in await failure("s3://backups/eth", tmp_path, USUAL | mistake)


@pytest.mark.parametrize("name", ["GOOGLE_SERVICE_ACCOUNT", "GOOGLE_APPLICATION_CREDENTIALS"])
@pytest.mark.parametrize("is_file", [True, False])
async def test_a_key_that_was_given_instead_of_its_path_is_not_shown(name, is_file, tmp_path, monkeypatch):
    key = '{\n  "private_key": "the secret"\n}\n'
    if not is_file:
        monkeypatch.setenv(name, key)
    message = await failure("gs://backups/eth", tmp_path, {name: key} if is_file else {})
    assert "service account file" in message and "the secret" not in message


@pytest.mark.parametrize("size", [0, 1, 3 * READ_BYTES + 1])
async def test_an_object_is_read_whole(tmp_path, size):
    bucket, data = ObjectStoreBucket(tmp_path.as_uri()), Random(1).randbytes(size)
    await bucket.create("name", data)
    assert await bucket.read("name") == data


async def test_files_in_subfolders_are_not_listed(tmp_path):
    bucket = ObjectStoreBucket(tmp_path.as_uri())
    for name in ("a/log/1", "a/log/x/2", "a/log/a/log/3"):
        await bucket.create(name, b"")
    assert (await bucket.names("a/log"), await bucket.folders()) == (["a/log/1"], ["a"])


def test_an_invalid_url_of_a_fence_does_not_end_the_node():
    with pytest.raises(ArchiveError, match="invalid URL"):
        ObjectStoreBucket("s3://backups/eth").at("s3://a\u2100b")


@pytest.mark.parametrize(
    ("url", "variables", "name"),
    [
        ("s3://a/b", {}, ""),
        ("s3://a/b", {"AWS_ENDPOINT_URL": "https://s3.eu-west-1.amazonaws.com"}, ""),
        ("s3://a/b", {"AWS_ENDPOINT_URL": "https://user:secret@Store.East:9000/"}, "store.east:9000"),
        ("s3://a/b", {"AWS_ENDPOINT_URL": "http://10.0.0.1", "SAME_STORE_AS": "store.east:9000"}, "store.east:9000"),
        ("s3://a/b", {"AWS_ENDPOINT_URL": "http://10.0.0.1", "SAME_STORE_AS": "s3.amazonaws.com"}, ""),
        ("az://a/b", {"AZURE_STORAGE_ACCOUNT_NAME": "east", "AWS_ENDPOINT_URL": "http://10.0.0.1"}, "east"),
    ],
)
async def test_the_name_of_a_store_tells_a_replica_from_the_original(url, variables, name, tmp_path):
    for variable, value in variables.items():
        (tmp_path / variable).write_text(value)
    assert await ObjectStoreBucket(url, tmp_path).store() == name
