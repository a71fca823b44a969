"""Measure one path of a group alone: ``.venv/bin/python tests/tools/benchmarks.py --help``.

``orderbook bench`` measures the load of a whole venue instead. docs/design/performance.md has the results of both.
"""

import sys
from pathlib import Path

if __name__ == "__main__":
    sys.path.insert(0, str(Path(__file__).parents[1]))
    from support.benchmarks.program import application

    application()()
