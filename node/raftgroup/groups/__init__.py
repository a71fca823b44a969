"""A member of a group. It connects Raft, storage and the network with a replicated state machine.

Read ``member`` first: its class ``GroupMember`` executes commands and answers queries, and ``administration`` adds the
changes of the group. They use five folders, and each of them imports only those before it: ``state``, ``leader``,
``admission``, ``replica`` and ``lifecycle``. A request enters at ``replica``, waits in ``admission``, is appended to
the log by ``leader``, and is applied in ``state``.
"""
