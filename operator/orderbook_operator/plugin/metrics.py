"""Read the metrics of a node. Their size is limited, because a pod may run an image of the user."""

from __future__ import annotations

import aiohttp


async def read_text(response: aiohttp.ClientResponse, limit: int) -> str:
    """Return the body of a response. Raises aiohttp.ClientError if it has more than ``limit`` bytes."""
    body = bytearray()
    async for chunk in response.content.iter_any():
        body += chunk
        if len(body) > limit:
            raise aiohttp.ClientPayloadError(f"the answer is larger than {limit} bytes")
    return body.decode("utf-8", "replace")
