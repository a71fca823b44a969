"""Build the site from a copy of docs/ whose links to other files of the repository work on the site.

If the variable SOURCE_URL is set, such a link leads to that URL with the path of the file appended. Otherwise the site
gets a copy of the file as text, and a link to a folder becomes plain text.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from functools import partial
from pathlib import Path

from tools.generators import ROOT

_LINK = re.compile(r"\[((?:[^\[\]]|\[[^\]]*\])*)\]\((\.\./[^)#\s]*)(#[^)\s]*)?\)")
# Browsers don't load a worker from a file, so the search would need a web server. They do load it from a Blob.
_WORKER_FROM_BLOB = """if (location.protocol === "file:") window.Worker = class extends Worker {
  constructor() { super(URL.createObjectURL(new Blob([%s], {type: "text/javascript"}))); }
};
"""


def copy_documents(root: Path, copy: Path, source_url: str) -> None:
    """Copy docs/ and rewrite the links that leave it. Raises FileNotFoundError if the target of one is missing."""
    documents = root / "docs"

    def rewritten(page: Path, link: re.Match[str]) -> str:
        text, target = link[1], (page.parent / link[2]).resolve()
        if target.is_relative_to(documents):
            return link[0]
        if not target.exists():
            raise FileNotFoundError(f"{page.relative_to(root)} has a link to {link[2]}, which does not exist")
        path = target.relative_to(root).as_posix()
        if source_url:
            return f"[{text}]({source_url.rstrip('/')}/{path}{link[3] or ''})"
        if target.is_dir():
            return text
        suffix = "" if target.suffix == ".ipynb" else ".txt"  # a browser saves a notebook, and shows all else
        as_text = f"source/{path}{suffix}".replace("/.", "/")  # the site has no hidden files
        (copy / as_text).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(target, copy / as_text)
        return f"[{text}]({os.path.relpath(documents / as_text, page.parent)})"

    shutil.copytree(documents, copy)
    for page in documents.rglob("*.md"):
        (copy / page.relative_to(documents)).write_text(_LINK.sub(partial(rewritten, page), page.read_text()))


def main() -> None:
    copy, site = ROOT / "build" / "docs", ROOT / "build" / "site"  # as in mkdocs.yml
    if copy.exists():
        shutil.rmtree(copy)
    copy_documents(ROOT, copy, os.environ.get("SOURCE_URL", ""))
    if subprocess.call([sys.executable, "-m", "zensical", "build", "--strict", "--clean"], cwd=ROOT):
        sys.exit("the site has errors; correct them in docs/, of which build/docs is a copy")
    [worker] = site.glob("assets/javascripts/workers/search.*.js")
    (site / "assets" / "no-iframe-worker.js").write_text(_WORKER_FROM_BLOB % json.dumps(worker.read_text()))
    print(f"open {site / 'index.html'}")


if __name__ == "__main__":
    main()
