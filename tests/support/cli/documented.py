"""Compare the output of a command with an example in the documentation."""

from __future__ import annotations

import re


def is_as_documented(output: str, documented: str) -> bool:
    """Ignore the layout. In ``documented``, three dots stand for any text."""
    pattern = ".*".join(map(re.escape, " ".join(documented.split()).split("...")))
    return re.fullmatch(pattern, " ".join(output.split())) is not None
