"""Build small worlds with chosen faults."""

from raftgroup.groups.options import ReplicaOptions
from support.faults.network import Conditions
from support.simulation import __main__ as runner
from support.simulation.archive_world import world_of
from support.simulation.machine import REGISTERS
from support.simulation.world import World, draw_shape


def small_world(seed, faults, *, machines=3, seconds=8.0, options=None, **shape):
    """Return a world of three machines with default options and only the given faults."""
    usual = draw_shape(seed)._replace(
        machines=machines,
        initial_size=3,
        sizes=[3],
        clients=3,
        workload=REGISTERS,
        seconds=seconds,
        options=options or ReplicaOptions(),
        disk_seconds=(0.0001, 0.002),
        conditions=Conditions(),
        tight=False,
    )
    return World(seed, faults, usual._replace(**shape))


def a_follower(world):
    return next(node for node in world.nodes.values() if node is not world.leader())


def when(world, condition, action):
    """Call ``action`` within a millisecond after ``condition`` becomes true."""
    if condition():
        action()
    else:
        world.later(0.001, when, world, condition, action)


def run(seed):
    try:
        return world_of(seed).run()
    except Exception as error:
        error.add_note(f"seed {seed}; again: {runner.repeat_command(seed)}")
        raise
