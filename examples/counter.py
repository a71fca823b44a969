"""The smallest replicated state machine: a counter on three members in one process."""

import asyncio
from tempfile import TemporaryDirectory

from raftgroup import ApplyContext, Network, StateMachine


class Counter(StateMachine):
    signature = "counter"
    state: int = 0

    def apply(self, command: int, context: ApplyContext) -> int:
        self.state += command
        return self.state


async def main(data: str) -> None:
    async with (
        Network("example", f"{data}/alpha") as alpha,
        Network("example", f"{data}/beta") as beta,
        Network("example", f"{data}/gamma") as gamma,
    ):
        await beta.discovery.sync_with(alpha.local.address)
        await gamma.discovery.sync_with(alpha.local.address)
        groups = [await member.join(Counter(), key="secret") for member in (alpha, beta, gamma)]
        for group in groups:
            await group.when().online()
        print("alpha adds 5:", await groups[0].execute(5))
        print("beta adds 10:", await groups[1].execute(10))
        print("gamma reads:", (await groups[2].query()).value)


if __name__ == "__main__":
    with TemporaryDirectory() as directory:
        asyncio.run(main(directory))
