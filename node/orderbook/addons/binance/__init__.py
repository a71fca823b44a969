"""A gateway that offers a group under Binance's spot API, so that existing trading programs can use it.

The gateway is a client of the group and of the history. It stores nothing, so any gateway can answer any request.
It computes in ticks, lots and units, and ``symbols`` reads and writes them as decimals with the client's ``Step``.

    rest, websocket_api ─► endpoints ─┬─► trading ─► new_orders, reports ─┬─► venue ─► GatewayStream, AsyncClient
                                      └─► market_data ────────────────────┘
    stream_sockets ◄── streams ◄──────┬── market, summaries ◄── public events, history
                                      └── user_data ◄────────── the events of one trader

Begin with the table in ``endpoints``. ``service`` connects the parts. docs/trading/clients.md lists the differences to
Binance.
"""
