"""What clients, nodes and the operator share: frames, the models of the HTTP API, and tokens."""
