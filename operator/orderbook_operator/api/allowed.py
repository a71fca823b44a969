"""Settings of pods and Services that the administrator of the operator allows.

Users with permission to create an ``OrderBookGroup`` often lack the permission to create pods, but the operator creates
pods for them. Some fields of the spec could therefore give a user more rights: another image or a variable such as
``LD_PRELOAD`` runs other code, and labels and annotations can make an admission webhook mount a Secret. These fields
are checked against the lists here, the value ``allow`` of the chart.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase
from typing import Annotated, NamedTuple

from pydantic import Field, ValidationError

from orderbook_operator.api.model import Model
from orderbook_operator.api.network_settings import Service
from orderbook_operator.api.spec import Spec

Patterns = tuple[Annotated[str, Field(min_length=1)], ...]


class NotAllowed(NamedTuple):
    """A value that is not allowed, and the list to which it could be added."""

    field: str
    value: str
    list_name: str


class Allowed(Model):
    """Patterns in which ``*`` matches any text. By default only the operator's own image is allowed."""

    images: Patterns = ()
    env: Patterns = ()
    pod_labels: Patterns = ()
    pod_annotations: Patterns = ()
    tolerations: Patterns = ()
    priority_classes: Patterns = ()
    service_annotations: Patterns = ()

    @classmethod
    def from_json(cls, text: str) -> Allowed:
        """Parse the lists. Raises ValueError with the name of the invalid field."""
        try:
            return cls.model_validate_json(text or "{}")
        except ValidationError as error:
            problems = (f"{'.'.join(map(str, one['loc'])) or 'value'}: {one['msg']}" for one in error.errors())
            raise ValueError("; ".join(problems)) from None

    def refused_for_pods(self, spec: Spec, own_image: str) -> tuple[NotAllowed, ...]:
        """Return the settings of the pods that are not allowed. The repository of ``own_image`` is always allowed."""
        pod, scheduling = spec.pod, spec.scheduling
        image = [spec.image] if spec.image is not None and repository(spec.image) != repository(own_image) else []
        priority = [scheduling.priority_class_name] if scheduling.priority_class_name is not None else []
        return (
            *(
                NotAllowed("image", name, "images")
                for name in image
                if not any(_matches(text, self.images) for text in (name, repository(name)))
            ),
            *_not_allowed("pod.env", (variable.name for variable in pod.env), "env", self.env),
            *_not_allowed("pod.labels", pod.labels, "podLabels", self.pod_labels),
            *_not_allowed("pod.annotations", pod.annotations, "podAnnotations", self.pod_annotations),
            *_not_allowed(
                "scheduling.tolerations",
                (toleration.key for toleration in scheduling.tolerations),
                "tolerations",
                self.tolerations,
            ),
            *_not_allowed("scheduling.priorityClassName", priority, "priorityClasses", self.priority_classes),
        )

    def refused_for_service(self, field: str, service: Service) -> tuple[NotAllowed, ...]:
        list_name = "serviceAnnotations"
        return tuple(_not_allowed(f"{field}.annotations", service.annotations, list_name, self.service_annotations))


def repository(image: str) -> str:
    """Return the reference of an image without its tag and digest."""
    plain = image.partition("@")[0]
    front, slash, last = plain.rpartition("/")
    return front + slash + last.partition(":")[0]


def _not_allowed(field: str, values: Iterable[str], list_name: str, patterns: Patterns) -> Iterator[NotAllowed]:
    return (NotAllowed(field, value, list_name) for value in values if not _matches(value, patterns))


def _matches(value: str, patterns: Patterns) -> bool:
    return any(fnmatchcase(value, pattern) for pattern in patterns)
