import asyncio

import pytest
import uvloop

from support.runtime.contract import CONTRACT, files_written_by_a_fork_persist
from support.runtime.driving import LoopDriver


@pytest.fixture(params=[asyncio.new_event_loop, uvloop.new_event_loop], ids=["asyncio", "uvloop"])
def driver(request):
    driver = LoopDriver(request.param)
    yield driver
    driver.close()


@pytest.mark.parametrize("promise", CONTRACT, ids=lambda promise: promise.__name__)
def test_the_real_runtime_meets_the_contract(promise, driver):
    promise(driver)


def test_files_written_by_a_fork_persist(driver, tmp_path):
    files_written_by_a_fork_persist(driver, tmp_path)
