"""Pure functions that build the manifests of a group's objects.

Manifests contain only fields that the operator needs, so that defaults of the API server are not reverted. ``compare``
finds out whether an object has changed since it was applied. Secrets are not applied; see ``credentials``.
"""

from orderbook_operator.manifests.compare import Drift, differences, drift
from orderbook_operator.manifests.network_policies import network_policies
from orderbook_operator.manifests.objects import (
    client_service,
    disruption_budget,
    peer_service,
    service_account,
    service_monitor,
)
from orderbook_operator.manifests.pod_template import pod_template, requested_hash, template_hash
from orderbook_operator.manifests.stateful_set import stateful_set, with_claim_templates_of, with_template

__all__ = [
    "Drift",
    "requested_hash",
    "client_service",
    "differences",
    "disruption_budget",
    "drift",
    "network_policies",
    "peer_service",
    "pod_template",
    "service_account",
    "service_monitor",
    "stateful_set",
    "template_hash",
    "with_claim_templates_of",
    "with_template",
]
