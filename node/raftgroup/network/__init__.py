"""Connections between the members of a network. Groups and streams exchange frames through a ``Channel``.

peers          all connections of a process, and its channels     types            options and statistics
channel        the frames of one group or stream
discovery      finds peers and dials them                         addresses        the known peers
                                                                  service_records  DNS
link           the protocol of one connection                     messages         its messages and proofs
connection     the WebSocket: queue, pings, end                   sockets          additions to aiohttp's
admission      rules for two processes with one name, and for two connections to one peer

The HTTP servers of all ports, also those for clients, use ``http_server``, ``listener``, ``connection_slots`` and
``tls``. ``certificates`` issues certificates.
"""
