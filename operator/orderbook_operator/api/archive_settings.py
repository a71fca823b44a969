"""The parts of the spec about object storage: the archive that a group writes, and the one from which it starts."""

from __future__ import annotations

from typing import Annotated, ClassVar

from pydantic import Field

from orderbook_operator.api.model import ATOMIC_LIST, Model, Rule
from orderbook_operator.api.pod_settings import ObjectName
from orderbook_operator.api.scalars import Duration, DurationBetween, TextLike

# One spelling for each archive, so that URLs can be compared. Kubernetes would expand a "$" in a variable of a pod.
ArchiveUrl = Annotated[
    str,
    TextLike(
        "^(s3|gs|az):/(/[A-Za-z0-9_][-A-Za-z0-9._=]*)+$",
        512,
        "must be an s3://, gs:// or az:// URL without a final '/', such as s3://backups/eth",
    ),
]
_TIME = "[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,3})?(Z|[-+][0-9]{2}:[0-9]{2})"
IndexOrTime = Annotated[
    str,
    TextLike(
        f"^([1-9][0-9]{{0,17}}|{_TIME})$",
        32,
        "must be a log index or a time with its zone, in quotes, such as '18250' or '2026-03-17T09:30:00Z'",
    ),
]
Incarnation = Annotated[str, TextLike("^[0-9a-f]{32}$", 32, "must be an incarnation: 32 hexadecimal digits")]
PublicKey = Annotated[
    str, TextLike("^[0-9a-f]{64}$", 64, "must be a public key as in status.archivePublicKey: 64 hexadecimal digits")
]
DemotionToken = Annotated[
    str, TextLike("^[1-9][0-9]{0,18}-[0-9a-f]{16}$", 36, "must be a token as in status.demotionToken: <index>-<hash>")
]


class ArchiveLocation(Model):
    """An archive in object storage."""

    url: ArchiveUrl
    """Bucket and prefix of the archive, such as s3://backups/eth. An archive belongs to one group."""

    secret: ObjectName
    """Name of a Secret with the variables of the store, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION
    and AWS_ENDPOINT_URL, and optionally ca.crt. It must have the label orderbook.dev/mountable=true."""


class ArchiveRetention(Model):
    """An object is deleted when neither limit needs it. If both are 0, everything is kept."""

    days: Annotated[int, Field(ge=0, le=36_500)] = 0
    """Number of past days to which the group can be restored."""

    snapshots: Annotated[int, Field(ge=0, le=100_000)] = 0
    """Number of snapshots that are kept, with all entries after them."""


class Archive(ArchiveLocation):
    """The archive that a group writes."""

    interval: Annotated[Duration, DurationBetween("1s", "1h")] = Duration("5s")
    """Time after which new entries are archived. Entries that are not archived yet are lost with the last volume."""

    snapshot_interval: Annotated[Duration, DurationBetween("10s", "24h")] = Duration("1h")
    """Time between two snapshots in the archive. A restore replays the entries after the nearest one."""

    retention: ArchiveRetention = ArchiveRetention()
    """How much is kept. An object is deleted when neither limit needs it. By default everything is kept."""


class Source(ArchiveLocation):
    """The archive of another group, and how to take over from this group."""

    public_keys: Annotated[tuple[PublicKey, ...], Field(max_length=16, json_schema_extra=ATOMIC_LIST)] = ()
    """The status.archivePublicKey of the other group, and those of its successors to supersede."""

    unverified: bool = False
    """Whether to read without publicKeys, if these are lost. Any writer of the bucket can then have forged balances."""

    force: bool = False
    """Whether to take over even if the other group cannot be fenced, or its archive cannot be read to the end. Money
    can then be paid twice."""

    supersede: bool = False
    """Whether to fence a group that has already taken over from this archive, and to continue from its archive."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.unverified != (has(self.publicKeys) && size(self.publicKeys) > 0)",
            "set either publicKeys, to status.archivePublicKey of the archived group, or unverified: true",
            lambda source: source.unverified != bool(source.public_keys),
            ".publicKeys",
        ),
    )


class Restore(Source):
    """The state with which a restored group starts. It fences the archived group, unless inspect is set."""

    until: IndexOrTime | None = None
    """Last entry to restore: its index, or a time such as 2026-03-17T09:30:00Z. By default the end of the archive."""

    incarnation: Incarnation | None = None
    """History to restore if the archived group was recovered from a lost majority. By default the newest one."""

    inspect: bool = False
    """Whether to create a copy for inspection. It leaves the archived group running, and never pays anything out."""

    rules = (
        *Source.rules,
        Rule(
            "!self.inspect || !(self.force || self.supersede)",
            "force and supersede are for a takeover; a copy for inspection fences nothing",
            lambda restore: not restore.inspect or not (restore.force or restore.supersede),
            ".inspect",
        ),
    )


class Standby(Source):
    """The archive that a standby follows."""

    promote: bool = False
    """Whether to fence the other group and to take over. It can be withdrawn only while it is refused."""

    token: DemotionToken | None = None
    """The status.demotionToken of the other group. The promotion is then refused unless it loses nothing."""

    source_index: Annotated[int, Field(ge=1, le=2**53 - 1)] | None = None
    """Last index of the other group, if it is known. The promotion then reports the number of lost entries."""


class Bootstrap(Model):
    """The archive from which a new group starts."""

    restore: Restore | None = None
    """Start with a state from the archive of another group."""

    standby: Standby | None = None
    """Follow the archive of another group and answer reads, but accept no orders until the promotion."""

    rules = (
        Rule(
            "has(self.restore) != has(self.standby)",
            "bootstrap must have either restore or standby",
            lambda bootstrap: (bootstrap.restore is None) != (bootstrap.standby is None),
        ),
        Rule(
            "has(self.standby) == has(oldSelf.standby)",
            "restore and standby cannot be exchanged; to promote a standby, set standby.promote",
        ),
    )

    @property
    def mode(self) -> str:
        """The node's ``bootstrap.mode``."""
        return "standby" if self.restore is None else "inspect" if self.restore.inspect else "restore"

    @property
    def source(self) -> Source:
        source = self.restore or self.standby
        assert source is not None
        return source
