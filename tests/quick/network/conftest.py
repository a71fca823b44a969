import pytest

from support.network.members import Members, until


@pytest.fixture
async def members():
    members = Members()
    yield members
    await members.close()


@pytest.fixture
async def pair(members):
    """Two connected members. A test may attack the first one without affecting their connection."""
    one, other = await members.start("one"), await members.start("other")
    await members.connect(one, other)
    yield one, other
    assert ("disconnected", "other") not in one.events
    before = len(one.frames("other"))
    other.channel.send("one", b"frame")
    await until(lambda: len(one.frames("other")) > before, "the connection still works")
