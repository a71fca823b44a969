"""Run freqtrade live with a strategy that buys in every minute, sets a stop at the exchange, and sells again."""

import json
import sqlite3
from contextlib import suppress
from datetime import timedelta
from pathlib import Path

from freqtrade.main import main
from freqtrade.persistence import Trade
from freqtrade.strategy import IStrategy
from harness import API_KEY, API_SECRET, ccxt_config, lots, must_stop, report


class EveryMinute(IStrategy):
    timeframe = "1m"
    stoploss = -0.2

    def bot_loop_start(self, current_time, **others):
        if must_stop() and not Trade.get_open_trade_count():
            raise KeyboardInterrupt

    def populate_indicators(self, dataframe, metadata):
        return dataframe

    def populate_entry_trend(self, dataframe, metadata):
        return dataframe.assign(enter_long=(dataframe["volume"] > 0).astype(int))

    def populate_exit_trend(self, dataframe, metadata):
        return dataframe

    def custom_exit(self, pair, trade, current_time, **others):
        return current_time - trade.open_date_utc > timedelta(seconds=15)


def configuration():
    pricing = {"price_side": "other", "use_order_book": True, "order_book_top": 1}
    keys = {"key": API_KEY, "secret": API_SECRET}
    return {
        "dry_run": False,
        "initial_state": "running",
        "stake_currency": "USDC",
        "stake_amount": 100,
        "max_open_trades": 1,
        "entry_pricing": pricing,
        "exit_pricing": pricing,
        "order_types": {"entry": "limit", "exit": "market", "stoploss": "limit", "stoploss_on_exchange": True},
        "unfilledtimeout": {"entry": 10, "exit": 10, "unit": "seconds"},
        "pairlists": [{"method": "StaticPairList"}],
        "exchange": {"name": "binance", **keys, "pair_whitelist": ["ETH/USDC"], "ccxt_config": ccxt_config()},
        "internals": {"process_throttle_secs": 2},
    }


if __name__ == "__main__":
    strategies = Path("user_data/strategies")
    strategies.mkdir(parents=True)
    (strategies / "every_minute.py").write_text(Path(__file__).read_text())
    Path("config.json").write_text(json.dumps(configuration()))
    with suppress(SystemExit):
        main(["trade", "--strategy=EveryMinute", "--db-url=sqlite:///trades.sqlite"])
    assert must_stop(), "freqtrade has exited before the end of the test"
    rows = sqlite3.connect("trades.sqlite").execute("SELECT order_id, filled FROM orders")
    report([[int(id), lots(filled)] for id, filled in rows])
