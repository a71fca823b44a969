import info.bitrich.xchangestream.binance.BinanceStreamingExchange;
import info.bitrich.xchangestream.core.ProductSubscription;
import java.io.IOException;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.knowm.xchange.binance.dto.BinanceException;
import org.knowm.xchange.binance.dto.trade.BinanceCancelOrderParams;
import org.knowm.xchange.binance.service.BinanceTradeService;
import org.knowm.xchange.currency.Currency;
import org.knowm.xchange.currency.CurrencyPair;
import org.knowm.xchange.dto.Order.OrderType;
import org.knowm.xchange.dto.trade.LimitOrder;
import org.knowm.xchange.dto.trade.MarketOrder;
import org.knowm.xchange.exceptions.ExchangeException;

/** Use the streams and services of XChange, and then trade with retries until the input ends. */
public class XChangeBot {
  static final CurrencyPair PAIR = new CurrencyPair("ETH/USDC");
  static final BigDecimal QUANTITY = new BigDecimal("0.01");
  static final List<List<Long>> ORDERS = new ArrayList<>(); // the id and the filled lots

  static BinanceStreamingExchange connect() {
    var exchange = new BinanceStreamingExchange() {
      @Override protected String getStreamingBaseUri() { return "ws://127.0.0.1:8480/"; }
    };
    var specification = exchange.getDefaultExchangeSpecification();
    specification.setSslUri("http://127.0.0.1:8480");
    specification.setApiKey(System.getenv("API_KEY"));
    specification.setSecretKey(System.getenv("API_SECRET"));
    exchange.applySpecification(specification);
    return exchange;
  }

  static void useStreams(BinanceStreamingExchange exchange, BinanceTradeService trading) throws Exception {
    var streams = ProductSubscription.create().addTrades(PAIR).addTicker(PAIR).addOrderbook(PAIR).addOrders(PAIR);
    exchange.connect(streams.build()).blockingAwait();
    var market = exchange.getStreamingMarketDataService();
    assert market.getTrades(PAIR).blockingFirst().getPrice().signum() > 0;
    assert market.getTicker(PAIR).blockingFirst().getLast().signum() > 0;
    assert !market.getOrderBook(PAIR).blockingFirst().getAsks().isEmpty();
    var change = exchange.getStreamingTradeService().getOrderChanges(PAIR).firstOrError().toFuture();
    var order = new LimitOrder.Builder(OrderType.BID, PAIR).originalAmount(QUANTITY).limitPrice(new BigDecimal(1000));
    String id = trading.placeLimitOrder(order.userReference("resting").build());
    assert change.get().getId().equals(id);
    assert trading.getOpenOrders(PAIR).getOpenOrders().get(0).getId().equals(id);
    trading.cancelOrder(new BinanceCancelOrderParams(PAIR, id, "resting"));
    record(trading, "resting");
    exchange.disconnect().blockingAwait();
  }

  static void place(BinanceTradeService trading, OrderType side, String id) {
    while (true) {
      try {
        trading.placeMarketOrder(new MarketOrder.Builder(side, PAIR).originalAmount(QUANTITY).userReference(id).build());
        return;
      } catch (IOException lost) {
        System.out.println("repeating " + id + " after " + lost);
      } catch (ExchangeException error) {
        if (error.getMessage().startsWith("Duplicate order sent.")) return;
        if (!(error.getCause() instanceof BinanceException cause && List.of(-1001, -1007).contains(cause.getCode()))) {
          throw error;
        }
      }
    }
  }

  static void record(BinanceTradeService trading, String id) throws IOException {
    var order = trading.orderStatusAllProducts(PAIR, null, id);
    ORDERS.add(List.of(order.orderId, order.executedQty.movePointRight(3).longValueExact()));
  }

  public static void main(String[] arguments) throws Exception {
    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1); // the threads of XChange would keep the process running
    });
    var input = new FutureTask<>(System.in::readAllBytes);
    new Thread(input).start();
    var exchange = connect();
    var trading = (BinanceTradeService) exchange.getTradeService();
    assert exchange.getExchangeMetaData().getInstruments().get(PAIR).getPriceScale() == 2;
    assert exchange.getAccountService().getAccountInfo().getWallet().getBalance(Currency.ETH).getTotal().signum() > 0;
    useStreams(exchange, trading);
    int placed = 0;
    for (; !input.isDone(); placed++) {
      place(trading, placed % 2 == 0 ? OrderType.BID : OrderType.ASK, "order-" + placed);
      Thread.sleep(50);
    }
    for (int number = 0; number < placed; number++) record(trading, "order-" + number);
    System.out.println("RESULT " + ORDERS);
    System.exit(0);
  }
}
