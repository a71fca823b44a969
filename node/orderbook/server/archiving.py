"""Creates the parts of a node that use an archive. A node without them doesn't import obstore."""

from __future__ import annotations

from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook.protocol.tokens import read_private_key
from orderbook.server.api.http.history_link import HistoryLink
from orderbook.server.configuration import ArchiveSection, NodeConfiguration
from orderbook.server.credentials import CredentialError
from raftgroup.lowlevel.archive import (
    Archive,
    ArchiveOptions,
    Archiver,
    ArchiveSource,
    Bucket,
    Destination,
    Retention,
    Start,
    parse_target,
    public_key_of,
)
from raftgroup.lowlevel.member import GroupMember, ReplicaOptions
from raftgroup.runtime import Runtime
from raftgroup.state_machine import ByteStateMachine

MAX_DEFAULT_KEEP_BYTES = 1 << 30
ENTRY_BYTES = 512  # limits the number of small entries, whose objects in memory are larger than their payloads


def with_unarchived_log(options: ReplicaOptions, archive: ArchiveSection) -> ReplicaOptions:
    """Return options with which a member keeps the entries that are not archived yet."""
    if archive.url is None:
        return options
    size = archive.keep_bytes or min(options.memory // 8, MAX_DEFAULT_KEEP_BYTES)
    return options._replace(unarchived_bytes=size, unarchived_entries=size // ENTRY_BYTES)


def signing_key_of(archive: ArchiveSection) -> Ed25519PrivateKey | None:
    """Read the key of the archive, if there is an archive. Raises CredentialError."""
    if archive.url is None or archive.signing_key is None:
        return None
    try:
        return read_private_key(archive.signing_key.read_text(errors="replace"))
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else error
        raise CredentialError(f"archive.signing_key = {str(archive.signing_key)!r}: {why}") from error


def start_archiver(
    group: GroupMember, archive: ArchiveSection, key: Ed25519PrivateKey | None, history: HistoryLink | None
) -> Archiver | None:
    if archive.url is None or key is None:
        return None
    retention = Retention(archive.retention_days, archive.retention_snapshots)
    options = ArchiveOptions(archive.interval, snapshot_interval=archive.snapshot_interval, retention=retention)
    read_index = None if history is None else lambda: history.read_index(group.identity.incarnation)
    return Archiver(group, _bucket(archive.url, archive.credentials), key, options, read_index)


def source_of(
    runtime: Runtime, machine: ByteStateMachine, configuration: NodeConfiguration, key: Ed25519PrivateKey | None
) -> ArchiveSource | None:
    bootstrap, own = configuration.bootstrap, configuration.archive
    if bootstrap.url is None:
        return None
    destination = Destination(_bucket(own.url, own.credentials), public_key_of(key)) if own.url and key else None
    target = None if bootstrap.mode == "standby" else parse_target(bootstrap.until)
    keys = None if bootstrap.unverified else bootstrap.public_keys
    start = Start(destination, target, bootstrap.incarnation, bootstrap.force, bootstrap.supersede)
    return ArchiveSource(runtime, Archive(_bucket(bootstrap.url, bootstrap.credentials), keys), machine, start)


def _bucket(url: str, credentials: Path | None) -> Bucket:
    from raftgroup.archive.object_store import ObjectStoreBucket

    return ObjectStoreBucket(url, credentials)
