"""The structure of the generated dashboards."""

from __future__ import annotations

import re
from itertools import combinations
from pathlib import Path
from typing import Any

import pytest

from support.dashboards.committed import BY_NAME, NAMES, panels
from support.paths import ROOT
from tools.dashboards.generate import documents, main
from tools.dashboards.layout import TITLES

DATASOURCE = {"type": "prometheus", "uid": "${datasource}"}
LINK = re.compile(r"/d/([a-z-]+)")

of_each = pytest.mark.parametrize("name", NAMES)


def test_the_committed_files_are_up_to_date(tmp_path: Path) -> None:
    main(tmp_path)
    for file, text in documents().items():
        assert (tmp_path / file).read_text() == text
        assert (ROOT / file).read_text() == text, f"{file} is outdated: run `make dashboards`"
    assert {file.stem for file in documents()} == set(NAMES)


def test_uids_are_stable_and_unique() -> None:
    assert {name: shown["title"] for name, shown in BY_NAME.items()} == TITLES
    assert [shown["uid"] for shown in BY_NAME.values()] == NAMES


@of_each
def test_defaults_of_a_dashboard(name: str) -> None:
    shown = BY_NAME[name]
    assert shown["editable"]
    assert shown["refresh"] == "10s"
    assert shown["time"] == {"from": "now-1h", "to": "now"}
    assert shown["tags"] == ["orderbook"]
    assert shown["description"]
    assert "id" not in shown, "Grafana assigns the id"


@of_each
def test_every_panel_has_a_title_description_and_unit(name: str) -> None:
    for panel in panels(name):
        defaults = panel["fieldConfig"]["defaults"]
        assert panel["title"], panel
        assert len(panel["description"]) > 5, panel["title"]
        assert panel["description"].endswith("."), panel["title"]
        assert defaults["unit"], panel["title"]
        assert defaults["thresholds"]["steps"][0]["value"] is None, panel["title"]


@of_each
def test_titles_are_unique_within_a_row(name: str) -> None:
    seen: set[str] = set()
    for panel in BY_NAME[name]["panels"]:
        if panel["type"] == "row":
            seen = set()
            continue
        assert panel["title"] not in seen, panel["title"]
        seen.add(panel["title"])


@of_each
def test_thresholds_are_ascending(name: str) -> None:
    for panel in panels(name):
        values = [step["value"] for step in panel["fieldConfig"]["defaults"]["thresholds"]["steps"][1:]]
        assert values == sorted(values), panel["title"]


@of_each
def test_every_panel_uses_the_selected_data_source(name: str) -> None:
    for panel in panels(name):
        assert panel["datasource"] == DATASOURCE
        assert panel["targets"], panel["title"]
        assert [target["datasource"] for target in panel["targets"]] == [DATASOURCE] * len(panel["targets"])
        names = [target["refId"] for target in panel["targets"]]
        assert len(set(names)) == len(names)
    for item in (*BY_NAME[name]["templating"]["list"][1:], *BY_NAME[name]["annotations"]["list"]):
        assert item["datasource"] == DATASOURCE


@of_each
def test_the_data_source_is_the_first_variable(name: str) -> None:
    first, *others = BY_NAME[name]["templating"]["list"]
    assert (first["type"], first["name"], first["query"]) == ("datasource", "datasource", "prometheus")
    for variable in others:
        assert variable["query"].startswith("label_values(")
        assert variable["multi"]
        assert variable["includeAll"]
        assert variable["current"]["value"] == "$__all"


@of_each
def test_panels_do_not_overlap_and_fill_the_width(name: str) -> None:
    def area(panel: dict[str, Any]) -> set[tuple[int, int]]:
        at = panel["gridPos"]
        return {(x, y) for x in range(at["x"], at["x"] + at["w"]) for y in range(at["y"], at["y"] + at["h"])}

    areas = {panel["id"]: area(panel) for panel in BY_NAME[name]["panels"]}
    assert len(areas) == len(BY_NAME[name]["panels"]), "duplicate panel id"
    for one, other in combinations(areas.values(), 2):
        assert not one & other
    covered = set().union(*areas.values())
    height = 1 + max(y for _, y in covered)
    assert covered == {(x, y) for x in range(24) for y in range(height)}, "a gap, or more than 24 columns"


@of_each
def test_heatmaps_use_histogram_buckets(name: str) -> None:
    for panel in panels(name):
        for target in panel["targets"]:
            is_heatmap = panel["type"] == "heatmap"
            assert (target.get("format") == "heatmap") == is_heatmap
            if is_heatmap:
                assert target["expr"].startswith("sum by (le) (rate(")
                assert target["legendFormat"] == "{{le}}"


def links(value: Any) -> list[str]:
    """Return the uids of all linked dashboards in ``value``."""
    if isinstance(value, dict):
        return [found for part in value.values() for found in links(part)]
    if isinstance(value, list):
        return [found for part in value for found in links(part)]
    return LINK.findall(value) if isinstance(value, str) else []


@of_each
def test_each_dashboard_links_to_the_others(name: str) -> None:
    shown = BY_NAME[name]
    assert links(shown["links"]) == [uid for uid in TITLES if uid != name]
    assert set(links(shown["panels"])) <= set(TITLES)
    for link in shown["links"]:
        assert link["keepTime"]
        assert link["includeVars"]


def test_the_overview_links_to_the_dashboards_of_a_group() -> None:
    assert {"orderbook-trading", "orderbook-replication", "orderbook-streams"} <= set(
        links(BY_NAME["orderbook-overview"]["panels"])
    )
    [table] = [panel for panel in panels("orderbook-overview") if panel["type"] == "table"]
    shown = set(table["transformations"][1]["options"]["renameByName"].values())
    assert {override["matcher"]["options"] for override in table["fieldConfig"]["overrides"]} == shown
