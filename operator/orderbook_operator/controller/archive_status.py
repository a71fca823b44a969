"""The conditions of groups that write an archive or start from one. Pure. Other groups do not have them.

===========  =======================  ================================================================================
Archiving    ``spec.archive``         the archive keeps up with the log, at the URL of the spec
ArchiveGap   ``spec.archive``         the archive lacks some entries, until retention has removed all before them
Restored     ``bootstrap.restore``    the group has started from the archive; the message has the index and the hash
Promoted     ``bootstrap.standby``    the same for a standby; the message also states what was lost
===========  =======================  ================================================================================

The values come from the leader. Without one, the conditions keep their last values.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime

from orderbook_operator.api import names
from orderbook_operator.api.resource import Condition, ConditionType
from orderbook_operator.policy import bootstrap, identity, rolling_update
from orderbook_operator.policy.decision import Reason, Wait
from orderbook_operator.policy.observation import Observation, ObservedArchive, Origin

# The archive is behind if a change has waited for so many intervals plus so many seconds, as in the alert.
BEHIND_INTERVALS = 2
BEHIND_SECONDS = 30.0


def conditions(observed: Observation) -> Iterator[Condition]:
    spec = observed.resource.spec
    if _has_archive(observed):
        yield from _of_archive(observed)
    if spec.bootstrap is not None:
        yield _of_origin(observed, "Restored" if spec.bootstrap.restore is not None else "Promoted")


def problems(observed: Observation) -> list[Wait]:
    """Return what the condition Degraded reports. A past gap is not included, because it cannot be repaired."""
    group = observed.group
    if group is None or group.archive is None or _is_fenced(observed):
        return []
    archive, wanted = group.archive, observed.resource.spec.archive
    if any(pod.name == group.leader.name for pod in rolling_update.outdated(observed)):
        archive = replace(archive, problem=None)  # it concerns the previous spec
    if archive.problem is not None and wanted is None:
        command = plugin_command(observed, "admin abandon-archive", archive.url)
        message = f"nothing is archived or payable: set spec.archive again, or give up the archive with {command}"
        return [Wait(Reason.ARCHIVE_MISCONFIGURED, message)]
    if archive.problem is not None and (_moves_to(observed, archive) or archive.problem.reason == "wrong_key"):
        message = f"cannot use spec.archive {archive.problem} (runbook OrderBookArchiveBehind)"
        return [Wait(Reason.ARCHIVE_MISCONFIGURED, message)]
    found = why_behind(archive)
    return [Wait(Reason.ARCHIVE_BEHIND, found)] if found else []


def public_key(observed: Observation) -> str | None:
    """Return the key of the archive's URL. Until the group has one, return the key that it will use."""
    group, known = observed.group, observed.resource.status.archive_public_key
    if not _has_archive(observed):
        return None
    if group is not None and group.archive is not None and group.archive.public_key:
        return group.archive.public_key
    if (group is None and known) or observed.identity is None or observed.resource.is_being_deleted:
        return known
    return identity.archive_public_key(observed.identity)


def plugin_command(observed: Observation, command: str, *arguments: str) -> str:
    return " ".join(("kubectl orderbook", command, observed.name, *arguments, "-n", observed.resource.namespace))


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


def describe_hole(archive: ObservedArchive) -> str:
    """Return the last hole that the group has found, or ""."""
    if not archive.last_hole:
        return ""
    return f"the group began a new chain after a hole: {archive.last_hole} (runbook OrderBookArchiveHole)"


def describe_skipped(skipped: tuple[str, ...]) -> str:
    more = f" and {len(skipped) - 1} more" if len(skipped) > 1 else ""
    return f"skipped a part of the archive: {skipped[-1]}{more} (runbook OrderBookArchiveSkipped)"


def describe_origin(origin: Origin) -> str:
    parts = [
        f"started from index {origin.index} of incarnation {origin.incarnation}, log time {log_time(origin.time_ms)},"
        f" state hash {origin.state_hash}"
    ]
    if origin.mode == "inspect":
        parts.append("it is a copy for inspection, and nothing is payable")
    elif origin.is_planned:
        parts.append("the token matched, so nothing was lost")
    elif origin.mode == "standby":
        lost = "unknown" if origin.lost_entries is None else f"at least {origin.lost_entries}"
        parts.append(f"later entries of the other group are lost (number: {lost})")
    if origin.skipped:
        parts.append(describe_skipped(origin.skipped))
    return "; ".join(parts)


def log_time(milliseconds: int) -> str:
    """Return a log time in the format of ``bootstrap.restore.until``."""
    return f"{datetime.fromtimestamp(milliseconds // 1000, UTC):%Y-%m-%dT%H:%M:%S}.{milliseconds % 1000:03}Z"


def _has_archive(observed: Observation) -> bool:
    """Return whether the spec has an archive, or the group has one that it has not abandoned."""
    if observed.resource.spec.archive is not None:
        return True
    if observed.group is None:
        return observed.resource.status.condition("Archiving") is not None
    return observed.group.archive is not None


def _is_fenced(observed: Observation) -> bool:
    return observed.group is not None and observed.group.demotion is not None and bool(observed.group.demotion.fence)


def _moves_to(observed: Observation, archive: ObservedArchive) -> str:
    wanted = observed.resource.spec.archive
    return archive.moving_to or (wanted.url if wanted is not None and wanted.url != archive.url else "")


def _of_archive(observed: Observation) -> Iterator[Condition]:
    starting = Condition.undated("Archiving", "False", "Starting", "nothing is archived yet")
    no_gap = Condition.undated("ArchiveGap", "False", "NoGap", "")
    archive = observed.group.archive if observed.group is not None else None
    if archive is None:
        yield from (observed.resource.status.condition(first.type) or first for first in (starting, no_gap))
        return
    if _is_fenced(observed):
        yield Condition.undated("Archiving", "False", "Ended", f"a fence has ended the archive {archive.url}")
    elif found := problems(observed):
        yield Condition.undated("Archiving", "False", found[0].reason.value, found[0].message)
    elif target := _moves_to(observed, archive):
        yield Condition.undated("Archiving", "False", "Moving", f"the archive moves from {archive.url} to {target}")
    elif archive.index and archive.is_comparing:
        message = f"nothing is payable until the leader has compared its log with {archive.url}"
        cause = f"; it cannot read the archive {archive.problem}" if archive.problem else ""
        yield Condition.undated("Archiving", "False", "Comparing", message + cause)
    elif archive.index:
        yield Condition.undated("Archiving", "True", "UpToDate", f"{archive.url} keeps up with the log")
    else:
        yield starting
    gaps, hole = describe_gaps(archive), describe_hole(archive)
    if gaps:
        yield Condition.undated("ArchiveGap", "True", "EntriesMissing", f"{gaps}; {hole}" if hole else gaps)
    else:
        yield Condition.undated("ArchiveGap", "False", Reason.HOLE_FOUND.value, hole) if hole else no_gap


def _of_origin(observed: Observation, type: ConditionType) -> Condition:
    group, before = observed.group, observed.resource.status.condition(type)
    if group is not None and group.origin is not None:
        return Condition.undated(type, "True", "Completed", describe_origin(group.origin))
    if (refused := bootstrap.refusal(observed)) is not None:
        return Condition.undated(type, "False", refused.reason.value, refused.message)
    if bootstrap.is_replaying(observed):
        if skipped := max((one.skipped for one in bootstrap.replays(observed).values()), key=len):
            return Condition.undated(type, "False", Reason.OBJECTS_SKIPPED.value, describe_skipped(skipped))
        return Condition.undated(type, "False", "Pending", "")
    has_started = any(node.incarnation for node in observed.nodes.values())
    if group is None and before is not None and not (has_started and before.reason == Reason.PROMOTION_REFUSED.value):
        return before
    if group is None and (observed.identity is None or not observed.identity.incarnation):
        return Condition.undated(type, "False", "Pending", "")
    message = (
        f"spec.bootstrap has no effect, because the Secret {names.identity_secret(observed.name)} belongs to an earlier"
        " group with this name; create the group under another name"
    )
    return Condition.undated(type, "False", Reason.BOOTSTRAP_IGNORED.value, message)
