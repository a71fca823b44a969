"""What all commands share: options, the connection to a group, output and exit codes.

Read ``connection`` first. Its function ``run`` executes the job of a command with a client.
"""
