"""The session layer passes the acceptance scripts of QuickFIX for FIX 4.4, with the real book behind it."""

import pytest

from support.fix.acceptance import SCRIPTS, SOURCE, run_script

pytestmark = pytest.mark.skipif(
    not (SOURCE / "installed").exists(), reason="quickfix-source is not installed; on Debian, make test-slow does that"
)
FOUND = sorted(SCRIPTS.glob("*.def"))


def test_all_scripts_are_installed() -> None:
    assert len(FOUND) == 59


@pytest.mark.parametrize("script", FOUND, ids=lambda script: script.stem)
def test_script(script) -> None:
    run_script(script)


def test_a_wrong_answer_fails_a_script(tmp_path) -> None:
    text = (SCRIPTS / "4b_ReceivedTestRequest.def").read_text("latin-1")
    (tmp_path / "changed.def").write_text(text.replace("112=HELLO", "112=OTHER", 1), "latin-1")
    with pytest.raises(AssertionError):
        run_script(tmp_path / "changed.def")
