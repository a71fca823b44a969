"""Settings for all tests: assertion rewriting in support modules, and Hypothesis without deadlines.

Hypothesis generates the same examples in every run, so results are reproducible. The profile "new examples" generates
random ones (``make new-examples``).
"""

import gc

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

pytest.register_assert_rewrite("clients", "faults", "linearizability", "process", "property", "simulation", "unit")

settings.register_profile(
    "fixed examples",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    print_blob=True,
    derandomize=True,
)
settings.register_profile("new examples", settings.get_profile("fixed examples"), derandomize=False)
settings.load_profile("fixed examples")


@pytest.hookimpl(trylast=True)  # after Hypothesis has read its profile option
def pytest_configure() -> None:
    """Keep constants of our modules out of fixed examples, because they depend on what earlier tests imported."""
    if settings.default.derandomize:
        providers._get_local_constants = lambda: providers._local_constants


def pytest_collection_finish() -> None:
    """Exempt the imported modules and the collected tests from garbage collections, which would stall the tests."""
    gc.freeze()
