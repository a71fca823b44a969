"""Programs that derive files from the code. They are not part of the distribution.

``python -m tools.generators``        writes the CRD and the pages of docs/reference, which are committed
``python -m tools.generators.site``   builds the documentation site into build/site
"""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
