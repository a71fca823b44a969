"""The conditions of groups that write an archive or start from one. Pure. Other groups do not have them.

===========  =======================  ================================================================================
Archiving    ``spec.archive``         the archive keeps up with the log
ArchiveGap   ``spec.archive``         the archive lacks some entries, until retention has removed all before them
Restored     ``bootstrap.restore``    the group has started from the archive; the message has the index and the hash
Promoted     ``bootstrap.standby``    the same for a standby; the message also states what was lost
===========  =======================  ================================================================================

The values come from the leader. Without one, the conditions keep their last values.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime

from orderbook_operator.api import names
from orderbook_operator.api.resource import Condition, ConditionType
from orderbook_operator.policy.decision import Reason, Wait
from orderbook_operator.policy.observation import Observation, ObservedArchive, Origin

# The archive is behind if a change has waited for so many intervals plus so many seconds, as in the alert.
BEHIND_INTERVALS = 2
BEHIND_SECONDS = 30.0


def conditions(observed: Observation) -> Iterator[Condition]:
    spec = observed.resource.spec
    if spec.archive is not None:
        yield from _of_archive(observed)
    if spec.bootstrap is not None:
        yield _of_origin(observed, "Restored" if spec.bootstrap.restore is not None else "Promoted")


def problems(observed: Observation) -> list[Wait]:
    """Return what the condition Degraded reports. A past gap is not included, because it cannot be repaired."""
    archive = observed.group.archive if observed.group is not None else None
    found = why_behind(archive) if archive is not None else ""
    return [Wait(Reason.ARCHIVE_BEHIND, found)] if found else []


def why_behind(archive: ObservedArchive) -> str:
    """Return why the archive does not keep up, or "" if it does. A short failure of the store is not reported."""
    is_late = archive.lag_seconds > BEHIND_INTERVALS * archive.interval + BEHIND_SECONDS
    has_never_worked = archive.index == 0 and archive.problem is not None
    if not (is_late or has_never_worked or archive.overflowed):
        return ""
    cause = f"cannot write the archive {archive.problem}" if archive.problem else f"{archive.url} is behind the log"
    gap = "; entries were dropped, so the archive will have a gap" if archive.overflowed else ""
    return f"{cause}{gap} (runbook OrderBookArchiveBehind)"


def describe_gaps(archive: ObservedArchive) -> str:
    """Return what cannot be restored, or "" if the archive has no gap."""
    if not archive.gaps or archive.last_gap is None:
        return ""
    first, last = archive.last_gap
    others = f"; the archive has {archive.gaps} gaps" if archive.gaps > 1 else ""
    return f"entries {first} to {last} were not archived and cannot be the target of a restore{others}"


def describe_origin(origin: Origin) -> str:
    start = (
        f"started from index {origin.index} of incarnation {origin.incarnation}, log time {log_time(origin.time_ms)},"
        f" state hash {origin.state_hash}"
    )
    if origin.mode != "standby":
        return start
    lost = "unknown" if origin.lost_entries is None else f"at least {origin.lost_entries}"
    return f"{start}; later entries of the other group are lost (number: {lost})"


def log_time(milliseconds: int) -> str:
    """Return a log time in the format of ``bootstrap.restore.until``."""
    return f"{datetime.fromtimestamp(milliseconds // 1000, UTC):%Y-%m-%dT%H:%M:%S}.{milliseconds % 1000:03}Z"


def _of_archive(observed: Observation) -> Iterator[Condition]:
    starting = Condition.undated("Archiving", "False", "Starting", "nothing is archived yet")
    no_gap = Condition.undated("ArchiveGap", "False", "NoGap", "")
    archive = observed.group.archive if observed.group is not None else None
    if archive is None:
        yield from (observed.resource.status.condition(first.type) or first for first in (starting, no_gap))
        return
    if why := why_behind(archive):
        yield Condition.undated("Archiving", "False", Reason.ARCHIVE_BEHIND.value, why)
    elif archive.index:
        yield Condition.undated("Archiving", "True", "UpToDate", f"{archive.url} keeps up with the log")
    else:
        yield starting
    gaps = describe_gaps(archive)
    yield Condition.undated("ArchiveGap", "True", "EntriesMissing", gaps) if gaps else no_gap


def _of_origin(observed: Observation, type: ConditionType) -> Condition:
    group, before = observed.group, observed.resource.status.condition(type)
    if group is not None and group.origin is not None:
        return Condition.undated(type, "True", "Completed", describe_origin(group.origin))
    if group is None and before is not None:
        return before
    if group is None and (observed.identity is None or not observed.identity.incarnation):
        return Condition.undated(type, "False", "Pending", "")
    message = (
        f"spec.bootstrap has no effect, because the Secret {names.identity_secret(observed.name)} belongs to an earlier"
        " group with this name; create the group under another name"
    )
    return Condition.undated(type, "False", Reason.BOOTSTRAP_IGNORED.value, message)
