"""The committed references equal the code, so a change of anything public shows in them."""

from __future__ import annotations

import difflib
import re
from pathlib import Path

import pytest

from support.paths import ROOT
from tools.generators.files import FILES
from tools.generators.markdown import MISSING, nested_fields
from tools.generators.site import copy_documents

ADVICE = (
    "Run `make generate`. If the change removes or alters something public, check that "
    "docs/reference/compatibility.md allows it, and add it to CHANGELOG.md."
)


@pytest.mark.parametrize("name", FILES)
def test_a_generated_file_is_up_to_date(name: str) -> None:
    committed, text = (ROOT / name).read_text(), FILES[name]()
    if text != committed:
        changes = difflib.unified_diff(committed.splitlines(), text.splitlines(), name, "code", lineterm="", n=1)
        pytest.fail("\n".join((*list(changes)[:60], ADVICE)), pytrace=False)


@pytest.mark.parametrize("name", FILES)
def test_everything_has_a_description(name: str) -> None:
    heading, missing = "", []
    for line in (ROOT / name).read_text().splitlines():
        heading = line if line.startswith("#") else heading
        missing += [f"{heading}: {line}"] * (MISSING in line)
    assert not missing, "describe these in the source that the top of the file names, and run `make generate`"


def test_a_missing_description_is_marked() -> None:
    [row] = nested_fields({"properties": {"depth": {"type": "integer"}}})
    assert MISSING in row[-1]


def test_each_page_is_in_the_navigation() -> None:
    listed = re.findall(r"[\w/-]+\.md$", (ROOT / "mkdocs.yml").read_text(), re.MULTILINE)
    assert sorted(listed) == sorted(page.relative_to(ROOT / "docs").as_posix() for page in ROOT.glob("docs/**/*.md"))


@pytest.mark.parametrize(
    ("source_url", "expected"),
    [
        ("", "[`a.py`](../source/code/a.py.txt), code, [home](../index.md#top)"),
        ("/at/", "[`a.py`](/at/code/a.py#L2), [code](/at/code), [home](../index.md#top)"),
    ],
)
def test_links_to_source_files_work_on_the_site(tmp_path: Path, source_url: str, expected: str) -> None:
    for name, text in {
        "code/a.py": "pass",
        "docs/guide/page.md": "[`a.py`](../../code/a.py#L2), [code](../../code), [home](../index.md#top)",
    }.items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(text)
    copy_documents(tmp_path, tmp_path / "copy", source_url)
    assert (tmp_path / "copy/guide/page.md").read_text() == expected
    assert (tmp_path / "copy/source/code/a.py.txt").exists() == (not source_url)

    (tmp_path / "code/a.py").unlink()
    with pytest.raises(FileNotFoundError, match=r"page\.md has a link to \.\./\.\./code/a\.py"):
        copy_documents(tmp_path, tmp_path / "second", source_url)
