"""Models of the responses about archives, takeovers and demotions. See ``responses``."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import Field

from orderbook.protocol import fields as f

Mode = f.Extensible[Literal["restore", "standby", "inspect"]]
Forced = Annotated[str | None, Field(description="what the last takeover was forced to do without; reconcile after it")]
Skipped = Annotated[list[str], Field(description="unsigned branches, damaged objects and missing entries; up to 16")]


class ArchiveProblem(f.Document):
    """The last failure of this node with an archive."""

    reason: f.Extensible[Literal[
        "unavailable", "denied", "foreign", "fenced", "wrong_key", "not_demoted", "empty", "gap", "damaged",
        "unknown_version", "out_of_range",
    ]]  # fmt: skip
    message: str


class ArchiveGap(f.Document):
    """Entries that the archive lacks, and the log time at which it continues."""

    first: f.Index
    last: f.Index
    time_ms: int


class GroupArchive(f.Document):
    """The archive of this group. It is complete up to `index` and `time_ms`, except for its gaps."""

    url: str
    public_key: Annotated[str | None, Field(description="verifies the objects; null until the URL is claimed")]
    moving_to: Annotated[str | None, Field(description="the new URL, until the group has left `url`")]
    interval: Annotated[float, Field(description="seconds; 0 if this member has no `archive.url`")]
    index: f.Index
    time_ms: int
    snapshot_index: f.Index
    lag_entries: int
    lag_seconds: Annotated[float, Field(description="age of the oldest change that is not archived")]
    writer: str | None
    overflowed: Annotated[bool, Field(description="this member lacks entries that are not archived")]
    gaps: int
    last_gap: ArchiveGap | None
    holes: Annotated[int, Field(description="times that objects were found lost or damaged; a new chain follows each")]
    last_hole: str | None
    problem: ArchiveProblem | None


class GroupBootstrap(f.Document):
    """This node replays the archive of another group, which ends at `archive_index`. It has applied `index`."""

    mode: Mode
    url: str
    index: f.Index
    time_ms: int
    archive_index: f.Index
    skipped: Skipped
    promoting: bool
    refusal: Annotated[str | None, Field(description="why the last promotion was refused")]
    problem: ArchiveProblem | None


class GroupOrigin(f.Document):
    """The state of another group from which this one started. It has none of that group's later entries."""

    mode: Mode
    url: Annotated[str | None, Field(description="of the archive that had this state; null in a copy for inspection")]
    incarnation: str
    index: f.Index
    time_ms: int
    state_hash: str
    predecessors: Annotated[int, Field(description="number of incarnations that the takeover has ended")]
    end_index: Annotated[int | None, Field(description="of the archive; above `index` if entries were undone")]
    skipped: Skipped
    is_planned: Annotated[bool, Field(description="promoted with the token of a demotion, so nothing is lost")]
    promoted_by: str | None
    promoted_ms: int | None
    lost_entries: Annotated[int | None, Field(description="a lower bound, or null if none is known")]


class Demotion(f.Document):
    """The group executes no commands since `index`. A promotion with `token` proves that it loses nothing."""

    index: f.Index
    state_hash: str
    token: str
    fence: Annotated[str | None, Field(description="describes the fence of a successor, if the group has found one")]


class GroupDemotion(Demotion):
    """The group executes no commands since `index`. The token is usable when `is_archived` is true."""

    is_archived: bool


class PromotionResponse(f.Document):
    """The standby has become a group with this incarnation."""

    incarnation: str
    origin: GroupOrigin
    forced: Forced


class ArchiveCheckResponse(f.Document):
    """`hole` describes a lost or damaged object of the newest chain. The group then begins a new chain."""

    hole: str | None


class ChangeResponse(f.Document):
    """The change is committed."""

    index: f.Index
