"""Replicated state machines and typed streams for asyncio. docs/start/library.md is the guide.

This program replicates a counter in a group of one member, and prints a larger total each time it runs::

    import asyncio

    from raftgroup import ApplyContext, Network, StateMachine


    class Counter(StateMachine):
        signature = "counter"
        state: int = 0

        def apply(self, command: int, context: ApplyContext) -> int:
            self.state += command
            return self.state


    async def main() -> None:
        async with Network("example", "data/alpha") as network:
            group = await network.join(Counter(), key="secret", initial_size=1)
            await group.when().online()
            print(await group.execute(5))


    asyncio.run(main())

``raftgroup.api`` lists the exported names. They are imported on first use, so that a program that needs only
the client's half doesn't load Raft and storage, which need a POSIX system. ``raftgroup.lowlevel``
is the interface for a program that builds its own server around a group.
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftgroup.api import *  # noqa: F403
else:

    def __getattr__(name: str) -> object:
        if name == "__all__" or name[:1].isupper():  # other names may be modules that aren't imported yet
            api = import_module("raftgroup.api")
            if hasattr(api, name):
                return getattr(api, name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return sorted(__getattr__("__all__"))
