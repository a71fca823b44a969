"""Make a node append index, log time and state hash of each entry to the file in the variable RECORDED_HASHES.

Python imports this file if it is in PYTHONPATH.
"""

import os
from pathlib import Path

from orderbook.server import archiving

start_archiver = archiving.start_archiver


def start_archiver_and_record(group, *arguments):
    def record(applied):
        with Path(os.environ["RECORDED_HASHES"]).open("a") as file:
            file.write(f"{applied.log_index} {applied.now_ms} {group.state.state_hash:016x}\n")

    group.on_applied.append(record)
    return start_archiver(group, *arguments)


archiving.start_archiver = start_archiver_and_record
