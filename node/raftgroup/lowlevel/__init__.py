"""The lower-level interface, for a program that builds its own server around a group.

Most programs need only the names of ``raftgroup``: a ``Network`` joins a ``Group``, which executes typed commands. A
server with its own protocol needs more. For example, it passes the bytes of a remote client to the log unchanged, keeps
that client's session, and reports the state of the member in its metrics. These modules export the parts for that:

client    sessions, errors, sockets and TLS         member    a member, its state and its administration
network   peers, HTTP servers and certificates      archive   writing, reading and restoring an archive

Such a program may also import these modules of ``raftgroup``, which are interfaces already:

state_machine, roles, packing, shares        what a state machine of bytes needs
runtime, asyncio_runtime, backoff, tracing   time, randomness, tasks and spans
raft, storage                                the types of the log, and the errors of the disk
archive.object_store                         the real object stores; import it on first use, because it loads obstore

All other modules are private, and may change without notice. To use a further name, export it here first.
"""
