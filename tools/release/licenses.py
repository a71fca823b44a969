"""Print the packages of an image with their licences, and then the licence texts that the image contains.

Usage: python tools/release/licenses.py IMAGE.tar IMAGE.spdx.json
"""

from __future__ import annotations

import json
import re
import sys
import tarfile
from pathlib import Path
from typing import IO

LICENSE_FILE = re.compile(
    r"usr/share/doc/[^/]+/copyright|usr/share/common-licenses/.+|.+\.dist-info/licenses/.+"
    r"|.+/python3[^/]*/(.+/)?((LICEN[CS]E|COPYING|NOTICE)[^/.]*(\.txt|\.md|\.rst)?|[^/]+-license\.txt)"
)


def content(archive: tarfile.TarFile, member: str | tarfile.TarInfo) -> IO[bytes]:
    file = archive.extractfile(member)
    assert file is not None, f"{member} is not a file"
    return file


def texts(image: Path) -> dict[str, list[str]]:
    """Return each licence text in the layers of an image archive, with the paths that have it."""
    found: dict[str, list[str]] = {}
    with tarfile.open(image) as archive:
        [manifest] = json.load(content(archive, "manifest.json"))
        for name in manifest["Layers"]:
            with tarfile.open(fileobj=content(archive, name)) as layer:
                for member in layer:
                    if member.isfile() and LICENSE_FILE.fullmatch(member.name):
                        text = content(layer, member).read().decode(errors="replace")
                        found.setdefault(text, []).append(f"/{member.name}")
    return found


def main(image: Path, sbom: Path) -> None:
    packages = json.loads(sbom.read_bytes())["packages"]
    print("The packages of the image with their licences; NOASSERTION means that the scanner has recognized none.")
    print("After them come the licence texts in the image. For a package that ships none, see its project.\n")
    for row in sorted({(each["name"], each.get("versionInfo", ""), each["licenseDeclared"]) for each in packages}):
        print("{:40} {:28} {}".format(*row))
    for text, paths in texts(image).items():
        print("", "=" * 120, *paths, "=" * 120, text, sep="\n")


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
