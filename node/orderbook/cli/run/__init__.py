"""The commands that start processes: a node, an add-on, or a whole group on this machine. Read ``node`` first."""
