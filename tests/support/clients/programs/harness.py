"""What the trading programs need from the test: keys, URLs, the signal to stop, and a way to report."""

import json
import os
import re
import select
import sys
from pathlib import Path

HERE = Path(__file__).parent
API_KEY, API_SECRET, ED25519_KEY = (os.environ[name] for name in ("API_KEY", "API_SECRET", "ED25519_KEY"))
PRIVATE_KEY = Path("ed25519.pem").read_text()
TIMEOUT_MS = 60_000  # a busy machine can stall


def redirected(value):
    """Point all URLs in a value at the gateway, also those of markets that it does not have."""
    if isinstance(value, dict):
        return {name: redirected(part) for name, part in value.items()}
    return re.sub(r"^(http|ws)s://[^/]+", r"\1://127.0.0.1:8480", value) if isinstance(value, str) else value


def ccxt_config():
    import ccxt.pro

    exchange = ccxt.pro.binance()
    patient = {"urls": redirected(exchange.urls), "timeout": TIMEOUT_MS, "options": {"recvWindow": TIMEOUT_MS}}
    return exchange.deep_extend(patient, json.loads((HERE / "ccxt.json").read_text()))


def must_stop():
    return bool(select.select([sys.stdin], [], [], 0)[0])


def lots(quantity):
    return round(float(quantity) * 1000)


def report(result):
    sys.stdout.write(f"RESULT {json.dumps(result)}\n")
