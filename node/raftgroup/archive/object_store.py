"""A ``Bucket`` in S3, Google Cloud Storage, Azure or a directory. Only this module imports obstore.

obstore reads the usual variables of each store from the environment. A directory of credentials overrides them: it has
a file for each variable, like a mounted Secret, and may have ``ca.crt``. It is read again after each failure.

``SAME_STORE_AS`` is a variable of this module. It replaces the name of the store, for a store with several endpoints.
"""

from __future__ import annotations

import asyncio
import atexit
import os
import re
import sys
import threading
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from datetime import timedelta
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from obstore import exceptions
from obstore.store import LocalStore, ObjectStore, from_url

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.storage.disk import sync_descriptor

CA_FILE = "ca.crt"
REQUEST_SECONDS = 20.0
SLOWEST_BYTES_PER_SECOND = 1 << 20  # a large object gets more time
EXIT_POLLS, EXIT_POLL_SECONDS = 100, 0.05
READ_BYTES = 1 << 20  # that the event loop copies at a time
PAGE = 1000  # names in one request
_PREFIXES = {"s3": "AWS_", "gs": "GOOGLE_", "az": "AZURE_"}
_STORE_NAMES = {  # the variables that tell apart stores in which a URL can exist; the first one that is set counts
    "s3": ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"),
    "gs": (),
    "az": ("AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT", "AZURE_STORAGE_ACCOUNT_NAME"),
}
_INVALID_REQUEST = (
    "can't build a request; check that the endpoint starts with https:// or http://, and that no variable of the store"
    " contains a line break"
)
_DENIED = re.compile(r"401 Unauthorized|403 Forbidden")  # obstore reports them as generic errors for listings
_SECRETS = re.compile(
    r"\?\S+"  # a query can contain a token
    r"|<(CanonicalRequest|StringToSign|Token-).*"  # S3 repeats the request
    r"|(?<=service account file) from .*"  # a key that was given instead of its path
)


class ObjectStoreBucket:
    def __init__(self, url: str, credentials: Path | None = None) -> None:
        self.url = url.rstrip("/")
        self._credentials = credentials
        parts = urlsplit(url)
        self._scheme = parts.scheme
        self._directory = Path(unquote(parts.path)) if parts.scheme == "file" else None
        self._store: ObjectStore | None = None

    def at(self, url: str) -> ObjectStoreBucket:
        try:
            return self if url == self.url else ObjectStoreBucket(url, self._credentials)
        except ValueError as error:  # anyone who can create objects can put a URL into a fence
            raise ArchiveError(Reason.DAMAGED, f"invalid URL {url!r}: {error}") from error

    async def store(self) -> str:
        if self._directory is not None:
            return ""
        values = await asyncio.to_thread(self._read_credentials)
        names = ("SAME_STORE_AS", *_STORE_NAMES[self._scheme])
        found = next((source[name] for source in (values, os.environ) for name in names if source.get(name)), "")
        host = found.lower().rpartition("://")[2].rpartition("@")[2].strip("/")
        return "" if host.endswith(".amazonaws.com") else host  # the name of a bucket is unique in all regions

    async def create(self, name: str, data: bytes) -> bool:
        async with self._request(len(data)) as store:
            try:
                await store.put_async(self._path(name), data, mode="create", use_multipart=False)
                created = True
            except exceptions.AlreadyExistsError:
                created = False
            if self._directory is not None:
                await asyncio.to_thread(_sync, self._directory, name)
            return created

    async def read(self, name: str) -> bytes:
        async with self._request() as store:
            response = await store.get_async(self._path(name))
        async with self._request(response.meta["size"]):
            parts = [bytes(part) async for part in response.stream(READ_BYTES)]
        return parts[0] if len(parts) == 1 else await asyncio.to_thread(b"".join, parts)

    async def exists(self, name: str) -> bool:
        async with self._request() as store:
            try:
                try:
                    await store.head_async(self._path(name))
                except (exceptions.GenericError, exceptions.PermissionDeniedError):  # only GET returns the reason
                    await store.get_async(self._path(name))
            except FileNotFoundError:
                return False
            return True

    async def names(self, folder: str, after: str = "") -> list[str]:
        async with self._request() as store:
            pages = store.list(self._path(folder), offset=self._path(after) if after else None, chunk_size=PAGE)
        names: list[str] = []
        depth = self._path(folder).strip("/").count("/") + 1  # the listing also has the objects of subfolders
        while True:
            async with self._request():
                page = await anext(pages, None)
            if page is None:
                return names
            paths = [each["path"] for each in page if each["path"].count("/") == depth]
            names += [f"{folder}/{path.rpartition('/')[2]}" for path in paths]

    async def folders(self) -> list[str]:
        async with self._request() as store:
            listed = await store.list_with_delimiter_async(self._path("") or None)
        return [prefix.rpartition("/")[2] for prefix in listed["common_prefixes"]]

    async def delete(self, names: Sequence[str]) -> None:
        for start in range(0, len(names), PAGE):
            async with self._request() as store:
                await store.delete_async([self._path(name) for name in names[start : start + PAGE]])

    def _path(self, name: str) -> str:
        """Files have absolute paths, because obstore rejects a directory that doesn't exist yet."""
        return name if self._directory is None else str(self._directory / name)

    @asynccontextmanager
    async def _request(self, size: int = 0) -> AsyncIterator[ObjectStore]:
        seconds = REQUEST_SECONDS + size / SLOWEST_BYTES_PER_SECOND
        try:
            async with asyncio.timeout(seconds):
                if self._store is None:
                    self._store = await asyncio.to_thread(self._open)
                yield self._store
        except ArchiveError:
            raise
        except Exception as error:  # the errors of obstore have no common base, and an uncaught one ends the node
            self._store = None
            text = " ".join(str(error).partition("Debug source:")[0].split()) or f"no answer within {seconds:.0f} s"
            if type(error).__name__ == "RustPanic":  # it can't be imported, and its message has no cause
                text = _INVALID_REQUEST
            denied = isinstance(error, exceptions.PermissionDeniedError | exceptions.UnauthenticatedError)
            reason = Reason.DENIED if denied or _DENIED.search(text) else Reason.UNAVAILABLE
            raise ArchiveError(reason, f"{self.url}: {_SECRETS.sub('', text)[:600]}") from error

    def _read_credentials(self) -> dict[str, str]:
        try:
            files = [file for file in self._credentials.iterdir() if file.is_file()] if self._credentials else []
            return {file.name: file.read_text().strip() for file in files}
        except (OSError, UnicodeDecodeError) as error:
            raise ArchiveError(Reason.DENIED, f"can't read the credentials in {self._credentials}: {error}") from error

    def _open(self) -> ObjectStore:
        if self._directory is not None:
            return LocalStore()
        values, prefix = self._read_credentials(), _PREFIXES[self._scheme]
        config: Any = {name.lower(): value for name, value in values.items() if name.startswith(prefix)}
        client: Any = {"allow_http": True, "timeout": timedelta(hours=2)}  # only an endpoint with http:// has no TLS
        if CA_FILE in values:
            client["root_certificate"] = values[CA_FILE]
        return from_url(self.url, config=config, client_options=client, retry_config={"max_retries": 3})


def _sync(directory: Path, name: str) -> None:
    """Make a file and its directories durable, which obstore doesn't do."""
    for path in (Path(name), *Path(name).parents, Path("..")):
        with suppress(PermissionError):  # the parent of the archive may be unreadable
            descriptor = os.open(directory / path, os.O_RDONLY)
            try:
                sync_descriptor(descriptor)
            finally:
                os.close(descriptor)


@atexit.register
def _wait_for_callbacks() -> None:
    """Let obstore's threads deliver their results. One that runs Python code during the exit aborts the process."""
    for _ in range(EXIT_POLLS):
        time.sleep(EXIT_POLL_SECONDS)
        if sys._current_frames().keys() <= {thread.ident for thread in threading.enumerate()}:
            return
