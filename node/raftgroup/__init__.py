"""Replicated state machines and typed streams for asyncio."""
