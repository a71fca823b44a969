"""Run the tests that come with ccxt. They read their options from the command line."""

import asyncio
import json
import shutil
import sys
import tempfile
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

from harness import API_KEY, API_SECRET, HERE, ccxt_config

# The tests refuse to run from site-packages.
root = Path(tempfile.mkdtemp(dir=Path.cwd()))
(root / "ccxt").symlink_to(Path(find_spec("ccxt").origin).parent)
sys.path[:0] = [str(root), str(root / "ccxt" / "test")]

only_spot = dict.fromkeys(("margin", "swap", "future", "option"), False)
config = ccxt_config() | {"apiKey": API_KEY, "secret": API_SECRET, "has": only_spot}
(root / "keys.json").write_text(json.dumps({"binance": config}))
shutil.copy(HERE / "skip-tests.json", root)
import_module("tests_helpers").ROOT_DIR = f"{root}/"

suite = import_module("tests_async").testMainClass()
suite.check_constructor = lambda exchange: None  # it asserts the URL of the real venue
asyncio.run(suite.init(sys.argv[1], sys.argv[2], None))
