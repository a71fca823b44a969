"""A simulated Kubernetes cluster with the nodes of one group. It is deterministic and changes only in ``tick``.

It models these parts of Kubernetes:

- objects with uids and resourceVersions, and the preconditions of requests
- the StatefulSet controller with OnDelete and Parallel: revisions, ordinals, and claims that it never deletes
- claims that stay while a pod uses them, and images that don't start
- machines that are down or deleted, and volumes that are bound to them
- evictions that the disruption budget refuses

A node has one data directory on its claim. It sets it aside when its group or its membership has ended.
"""

from __future__ import annotations

import copy
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.policy.observation import Demotion, Member
from support.simulation_operator.raft_model import Disk, Refused, SimulatedGroup

NAME, NAMESPACE = "eth", "trading"
STATEFUL_SET = ObjectKey("apps/v1", "StatefulSet", NAME)
BUDGET = ObjectKey("policy/v1", "PodDisruptionBudget", NAME)
SECONDS_A_TICK = 5.0
ARCHIVE_SECRET = "object-store"  # the only Secret of the user that pods may mount


@dataclass
class Pod:
    name: str
    uid: str
    ordinal: int
    revision: str
    template: str
    image: str
    created: float
    version: int
    node: str = ""
    running: bool = False
    ready: bool = False  # as last reported by the kubelet, and the time of the last change
    ready_changed: float = 0.0
    restarts: int = 0
    terminating: bool = False
    configured_incarnation: str = ""  # the incarnation in the identity Secret when the process started
    mode: str = ""  # restore or standby, the URL of the archive, and the ticks for which the node has replayed it
    source: str = ""
    replayed: int = 0
    has_replayed: bool = False
    promoted: bool = False  # the node has fenced the archive and read it to its end
    refusal: str = ""


@dataclass
class Claim:
    name: str
    uid: str
    ordinal: int
    requested: str
    node: str = ""
    retired: str = ""
    terminating: bool = False
    disk: Disk | None = None
    version: int = 0


@dataclass
class Secret:
    uid: str
    version: str
    data: dict[str, bytes]


@dataclass
class Revision:
    name: str
    number: int
    template: Mapping[str, Any]


@dataclass
class World:
    spec: dict[str, Any] = field(default_factory=dict)
    annotations: dict[str, str] = field(default_factory=dict)
    now: float = 1_000_000.0
    generation: int = 1
    finalizers: list[str] = field(default_factory=list)
    status: dict[str, Any] = field(default_factory=dict)
    deleted: bool = False
    gone: bool = False
    objects: dict[ObjectKey, dict[str, Any]] = field(default_factory=dict)
    secrets: dict[str, Secret] = field(default_factory=dict)
    pods: dict[str, Pod] = field(default_factory=dict)
    claims: dict[int, Claim] = field(default_factory=dict)
    revisions: list[Revision] = field(default_factory=list)
    groups: dict[str, SimulatedGroup] = field(default_factory=dict)
    pairs: dict[tuple[str, str], Any] = field(default_factory=dict)
    bad_images: set[str] = field(default_factory=set)  # they don't start
    unresponsive_images: set[str] = field(default_factory=set)  # they run, but don't respond
    crashing_images: set[str] = field(default_factory=set)  # they become ready, and crash soon after
    machines: dict[str, str] = field(default_factory=lambda: {f"worker-{i}": "up" for i in range(3)})
    archives: dict[str, int] = field(default_factory=dict)  # ticks that a replay takes, by URL
    cut_off: set[str] = field(default_factory=set)  # pods that can't reach the store
    demotion: Demotion | None = None
    origin: str = ""  # the URL from which the group started
    pinned: bool = False
    mirror: str = ""  # a webhook adds this prefix to the images of a StatefulSet
    seen_generation: int = 0
    seen_revision: str = ""
    resource_uid: str = "group-1"
    next_number: int = 0

    # --- changes and faults -------------------------------------------------------------------------------------------

    def change_spec(self, **fields: Any) -> None:
        self.spec = {**self.spec, **fields}
        self.generation += 1

    def kill(self, name: str) -> None:
        """Delete a pod. Its StatefulSet recreates it."""
        del self.pods[name]

    def lose_volume(self, ordinal: int) -> None:
        """Delete a claim and its pod."""
        self.pods.pop(names.pod(NAME, ordinal), None)
        del self.claims[ordinal]

    def number(self) -> int:
        self.next_number += 1
        return self.next_number

    def uid(self) -> str:
        return f"uid-{self.number()}"

    def copy(self) -> World:
        return copy.deepcopy(self)

    # --- state --------------------------------------------------------------------------------------------------------

    def machine_is_up(self, node: str) -> bool:
        return not node or self.machines.get(node) == "up"

    def disk(self, pod: Pod) -> Disk | None:
        claim = self.claims.get(pod.ordinal)
        return claim.disk if claim is not None else None

    def ordinals(self) -> range:
        """Return the ordinals that the StatefulSet should have."""
        live = self.objects.get(STATEFUL_SET)
        if live is None:
            return range(0)
        first = live["spec"].get("ordinals", {}).get("start", 0)
        return range(first, first + live["spec"]["replicas"])

    def processes(self) -> dict[Member, Disk]:
        """Return the running nodes that respond and are not terminating."""
        found = {}
        for pod in self.pods.values():
            disk = self.disk(pod)
            stays = not pod.terminating and pod.ordinal in self.ordinals()
            responds = pod.running and pod.image not in self.unresponsive_images
            if responds and stays and self.machine_is_up(pod.node) and disk is not None:
                found[Member(pod.name, disk.id)] = disk
        return found

    def alive(self, group: SimulatedGroup) -> dict[Member, Disk]:
        """Return the running members of ``group``. A member with the incarnation of a later group is inactive."""
        found = {}
        for member, disk in self.processes().items():
            configured_incarnation = self.pods[member.name].configured_incarnation
            is_inactive = configured_incarnation not in ("", group.incarnation, group.parent)
            if disk.incarnation == group.incarnation and not is_inactive:
                found[member] = disk
        return found

    def unassigned_nodes(self) -> list[Member]:
        return sorted(member for member, disk in self.processes().items() if not disk.incarnation)

    def group(self) -> SimulatedGroup | None:
        """Return the group that has a leader. There must never be two."""
        leading = [group for group in self.groups.values() if group.leader is not None]
        assert len(leading) < 2, f"{len(leading)} groups accept orders"
        return leading[0] if leading else None

    def serves(self) -> bool:
        group = self.group()
        return group is not None and group.serves(self.alive(group))

    def is_replaying(self, pod: Pod) -> bool:
        is_new = bool(pod.mode) and not pod.configured_incarnation
        return is_new and any(node.name == pod.name for node in self.unassigned_nodes())

    def is_standby(self, pod: Pod) -> bool:
        return pod.mode == "standby" and pod.has_replayed and self.is_replaying(pod)

    def promote(self, pod: Pod, force: bool) -> None:
        """Let one node take over, or set its refusal."""
        pod.promoted |= force or (pod.source in self.archives and pod.name not in self.cut_off)
        pod.refusal = "" if pod.promoted else "can't write the fence"

    def is_ready(self, pod: Pod) -> bool:
        if self.is_standby(pod):
            return True
        group, disk = self.group(), self.disk(pod)
        if group is None or disk is None or not pod.running or pod.terminating or not self.machine_is_up(pod.node):
            return False
        if pod.image in self.unresponsive_images:
            return False
        member = Member(pod.name, disk.id)
        return disk.incarnation == group.incarnation and member in group.members and group.behind.get(member, 1) == 0

    # --- time ---------------------------------------------------------------------------------------------------------

    def tick(self) -> None:
        self.now += SECONDS_A_TICK
        self._run_controller()
        self._run_kubelets()
        self._run_nodes()
        for pod in self.pods.values():
            if pod.ready is not self.is_ready(pod):
                pod.ready, pod.ready_changed = not pod.ready, self.now

    def _run_controller(self) -> None:
        live = self.objects.get(STATEFUL_SET)
        if live is None:
            for pod in self.pods.values():
                pod.terminating = True
            return
        spec = live["spec"]
        template = spec["template"]
        known = next((revision for revision in self.revisions if revision.template == template), None)
        number = max((revision.number for revision in self.revisions), default=0) + 1
        if known is None:
            known = Revision(f"{NAME}-{number}", number, copy.deepcopy(template))
            self.revisions.append(known)
        elif known.number < number - 1:
            known.number = number
        self.seen_revision, self.seen_generation = known.name, live["metadata"]["generation"]
        wanted = self.ordinals()
        for pod in self.pods.values():
            if pod.ordinal not in wanted:
                pod.terminating = True
        for ordinal in wanted:
            self._make(ordinal, known, spec)

    def _make(self, ordinal: int, revision: Revision, spec: Mapping[str, Any]) -> None:
        name = names.pod(NAME, ordinal)
        claim = self.claims.get(ordinal)
        if name in self.pods or (claim is not None and claim.terminating):
            return
        if claim is None:
            size = spec["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"]
            self.claims[ordinal] = Claim(names.claim(NAME, ordinal), self.uid(), ordinal, size)
        template = revision.template
        image = template["spec"]["containers"][0]["image"]
        annotation = template["metadata"]["annotations"][names.TEMPLATE]
        pod = Pod(name, self.uid(), ordinal, revision.name, annotation, image, self.now, self.number())
        variables = {one["name"]: one.get("value") for one in template["spec"]["containers"][0]["env"]}
        pod.mode, pod.source = (variables.get(f"ORDERBOOK_BOOTSTRAP__{key}", "") for key in ("MODE", "URL"))
        self.pods[name] = pod

    def _run_kubelets(self) -> None:
        for pod in list(self.pods.values()):
            if self.machines.get(pod.node) == "gone" or (pod.node and pod.node not in self.machines):
                del self.pods[pod.name]  # the API server deletes the pods of a deleted machine
            elif pod.terminating and self.machine_is_up(pod.node):
                del self.pods[pod.name]
            elif not pod.running and not pod.terminating:
                self._start(pod)
            elif pod.image in self.crashing_images and pod.ready:
                pod.running, pod.restarts = False, pod.restarts + 1
        for claim in list(self.claims.values()):
            if claim.terminating and names.pod(NAME, claim.ordinal) not in self.pods:
                del self.claims[claim.ordinal]

    def _start(self, pod: Pod) -> None:
        claim, identity = self.claims.get(pod.ordinal), self.secrets.get(names.identity_secret(NAME))
        needed = (names.identity_secret(NAME), names.credentials_secret(NAME))
        if claim is None or claim.terminating or any(secret not in self.secrets for secret in needed):
            return
        up = [node for node, state in sorted(self.machines.items()) if state == "up"]
        node = claim.node or (up[pod.ordinal % len(up)] if up else "")
        if self.machines.get(node) != "up":
            return
        if self.pinned:
            claim.node = node
        pod.node, pod.version = node, self.number()
        if pod.image not in self.bad_images:
            assert identity is not None
            pod.running, pod.configured_incarnation = True, identity.data[names.IDENTITY_INCARNATION].decode()

    def _run_nodes(self) -> None:
        for pod in self.pods.values():
            claim = self.claims.get(pod.ordinal)
            if pod.running and claim is not None and claim.disk is None:
                claim.disk = Disk(self.number())
            if pod.source in self.archives and self.is_replaying(pod):
                pod.replayed += 1
                pod.has_replayed = pod.replayed >= self.archives[pod.source]
        self._bootstrap()
        for group in self.groups.values():
            group.tick(self.alive(group))
        self._assign_members()

    def _bootstrap(self) -> None:
        """Create the group if exactly the initial number of nodes run, all are empty, and no group exists."""
        processes = self.processes()
        identity = self.secrets.get(names.identity_secret(NAME))
        if identity is None or any(disk.incarnation for disk in processes.values()):
            return
        pods = [self.pods[member.name] for member in processes]
        if any(pod.mode and not (pod.has_replayed and (pod.mode == "restore" or pod.promoted)) for pod in pods):
            return
        size = int(identity.data[names.IDENTITY_INITIAL_SIZE])
        if len(processes) == size and not any(self.pods[member.name].configured_incarnation for member in processes):
            [self.origin] = {pod.source for pod in pods}
            incarnation = f"{self.number():032x}"
            self.groups[incarnation] = SimulatedGroup(incarnation, "", tuple(sorted(processes)))
            for disk in processes.values():
                disk.incarnation = incarnation

    def _assign_members(self) -> None:
        """Assign new nodes to the group. Removed and outdated members set their data aside and become new nodes."""
        group = self.group()
        if group is None:
            return
        self._replace_lost(group)
        for member, disk in self.processes().items():
            configured_incarnation = self.pods[member.name].configured_incarnation
            if not disk.incarnation and member in group.members:
                disk.incarnation = group.incarnation
            is_removed = disk.incarnation == group.incarnation and member not in group.members
            is_over = disk.incarnation not in ("", group.incarnation) and configured_incarnation == group.incarnation
            if is_removed or is_over:
                claim = self.claims[self.pods[member.name].ordinal]
                claim.disk = Disk(self.number(), aside=disk.aside + 1)

    def _replace_lost(self, group: SimulatedGroup) -> None:
        """Replace a member that lost its disk with the new node of the same name."""
        alive = self.alive(group)
        for new in self.unassigned_nodes():
            lost = next((known for known in group.members if known.name == new.name and known not in alive), None)
            if lost is not None:
                voters, learners = (
                    tuple(new if known == lost else known for known in members)
                    for members in (group.voters, group.learners)
                )
                with suppress(Refused):
                    group.change(voters, learners, group.index, alive, [new])
