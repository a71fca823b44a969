"""The ranges of statuses and sizes by which the HTTP client judges an answer."""

from unittest.mock import Mock

import pytest

from orderbook.client.transport.http import AnswerTooLarge, ApiRejected, _document_of, _MaybeExecuted, read_text


async def test_an_answer_is_read_up_to_its_limit():
    async def chunks(size):
        yield b"abc"
        yield b"de"

    response = Mock(**{"content.iter_chunked": chunks})
    assert await read_text(response, 5) == "abcde"
    with pytest.raises(AnswerTooLarge):
        await read_text(response, 4)


@pytest.mark.parametrize(
    ("status", "text", "error"),
    [(299, "?", _MaybeExecuted), (300, "{}", ApiRejected), (499, "{}", ApiRejected), (500, "{}", _MaybeExecuted)],
)
def test_only_the_statuses_300_to_499_of_a_proxy_prove_that_a_write_was_not_executed(status, text, error):
    with pytest.raises(error):
        _document_of(status, text, writes=True, node_version="")
