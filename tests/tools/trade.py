"""Match two orders in a group without accounts, with the Python client and with the command line.

Usage: python tests/tools/trade.py NODES

It imports only the installed package, so it can check a wheel, or a system on which the other tests don't run.
"""

import subprocess
import sys

from orderbook import Client, Exchange

nodes = sys.argv[1]
with Client(nodes, trader="alice", timeout=120) as client, client.fills("ETH/USDC") as fills:
    client.place("ask", "ETH/USDC", 2, 3000)
    place = ["place", "bid", "ETH/USDC", "1", "3010", "--trader", "bob", "--node", nodes]
    subprocess.run([sys.executable, "-m", "orderbook", *place], check=True)
    fill = fills.next(120)
    assert (fill.quantity, fill.price) == (1, 3000), fill

exchange = Exchange()
exchange.place("ask", "ETH/USDC", 2, 3000, trader="alice")
assert exchange.place("bid", "ETH/USDC", 1, 3010, trader="bob").fills[0].price == 3000
subprocess.run([sys.executable, "-m", "orderbook", "--help"], check=True, stdout=subprocess.DEVNULL)
