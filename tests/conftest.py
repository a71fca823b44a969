"""Settings for all tests.

The user's Kubernetes configuration is hidden. Only ``--context`` gives the tests in ``cluster`` access to a cluster.

Hypothesis generates the same examples in every run, so results are reproducible. The profile "new examples" generates
random ones (``make new-examples``).
"""

import gc
import os
import signal

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

pytest.register_assert_rewrite("support")

# A shell starts background jobs with SIGINT ignored. The programs that tests interrupt would inherit that.
signal.signal(signal.SIGINT, signal.default_int_handler)

USERS_KUBECONFIG = os.environ.get("KUBECONFIG", "")
os.environ["KUBECONFIG"] = os.devnull
for name in list(os.environ):  # these select a cluster without a kubeconfig, or override it
    if name.startswith(("KUBERNETES_", "HELM_KUBE")):
        del os.environ[name]

settings.register_profile(
    "fixed examples",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    print_blob=True,
    derandomize=True,
)
settings.register_profile("new examples", settings.get_profile("fixed examples"), derandomize=False)
settings.load_profile("fixed examples")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--context", default="", help="kubectl context of a cluster that tests/cluster may damage")


@pytest.fixture(scope="session")
def users_kubeconfig() -> str:
    """Return the value that KUBECONFIG had at the start, or ""."""
    return USERS_KUBECONFIG


@pytest.hookimpl(trylast=True)  # after Hypothesis has read its profile option
def pytest_configure() -> None:
    """Keep constants of our modules out of fixed examples, because they depend on what earlier tests imported."""
    if settings.default.derandomize:
        providers._get_local_constants = lambda: providers._local_constants


def pytest_collection_finish() -> None:
    """Exempt the imported modules and the collected tests from garbage collections, which would stall the tests."""
    gc.freeze()
