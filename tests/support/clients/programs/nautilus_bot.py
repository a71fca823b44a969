"""A live NautilusTrader node that buys, sells, quotes and cancels in turn until the test ends."""

from datetime import timedelta

from harness import API_KEY, API_SECRET, lots, must_stop, report
from nautilus_trader.adapters.binance.config import BinanceDataClientConfig, BinanceExecClientConfig
from nautilus_trader.adapters.binance.factories import BinanceLiveDataClientFactory, BinanceLiveExecClientFactory
from nautilus_trader.config import InstrumentProviderConfig, LiveExecEngineConfig, LoggingConfig, TradingNodeConfig
from nautilus_trader.live.node import TradingNode
from nautilus_trader.model import BarType, InstrumentId
from nautilus_trader.model.enums import OrderSide
from nautilus_trader.trading import Strategy

INSTRUMENT = InstrumentId.from_str("ETHUSDC.BINANCE")
BARS = BarType.from_str(f"{INSTRUMENT}-1-SECOND-LAST-EXTERNAL")


class InTurn(Strategy):
    def on_start(self):
        self.subscribe_quote_ticks(INSTRUMENT)
        self.subscribe_trade_ticks(INSTRUMENT)
        self.subscribe_order_book_deltas(INSTRUMENT)
        self.subscribe_bars(BARS)
        self.clock.set_timer("turn", timedelta(seconds=0.5), callback=self.on_turn)

    def has_market_data(self):
        cache = self.cache
        has_ticks = cache.has_quote_ticks(INSTRUMENT) and cache.has_trade_ticks(INSTRUMENT)
        return has_ticks and cache.has_bars(BARS) and cache.book_update_count(INSTRUMENT)

    def on_turn(self, event):
        orders = self.cache.orders()
        unfinished = [order for order in orders if not order.is_closed]
        for order in unfinished:
            if order.has_price and order.is_open and not order.is_pending_cancel:
                self.cancel_order(order)
        if unfinished or not self.has_market_data():
            return
        if must_stop():
            self.clock.cancel_timer("turn")
            assert all(order.avg_px > 0 for order in orders if order.filled_qty > 0)
            report([[int(order.venue_order_id.value), lots(order.filled_qty)] for order in orders])
            self.shutdown_system("the test has ended")
        else:
            self.submit_order(self.next_order(len(orders) % 3))

    def next_order(self, turn):
        instrument = self.cache.instrument(INSTRUMENT)
        quantity = instrument.make_qty(0.01)
        if turn == 2:
            return self.order_factory.limit(INSTRUMENT, OrderSide.BUY, quantity, instrument.make_price(100))
        return self.order_factory.market(INSTRUMENT, (OrderSide.BUY, OrderSide.SELL)[turn], quantity)


venue = {
    "api_key": API_KEY,
    "api_secret": API_SECRET,
    "base_url_http": "http://127.0.0.1:8480",
    "base_url_ws": "ws://127.0.0.1:8480",
    "instrument_provider": InstrumentProviderConfig(load_all=True),
}
config = TradingNodeConfig(
    data_clients={"BINANCE": BinanceDataClientConfig(**venue)},
    exec_clients={"BINANCE": BinanceExecClientConfig(**venue)},
    exec_engine=LiveExecEngineConfig(open_check_interval_secs=5, open_check_open_only=False),
    logging=LoggingConfig(log_colors=False),
    timeout_post_stop=1,
)
node = TradingNode(config)
node.trader.add_strategy(InTurn())
node.add_data_client_factory("BINANCE", BinanceLiveDataClientFactory)
node.add_exec_client_factory("BINANCE", BinanceLiveExecClientFactory)
node.build()
node.run()
node.dispose()
