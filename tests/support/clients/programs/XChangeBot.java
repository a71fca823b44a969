import info.bitrich.xchangestream.binance.BinanceStreamingExchange;
import info.bitrich.xchangestream.core.ProductSubscription;
import java.io.IOException;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.knowm.xchange.binance.dto.BinanceException;
import org.knowm.xchange.binance.dto.trade.BinanceCancelOrderParams;
import org.knowm.xchange.binance.dto.trade.BinanceQueryOrderParams;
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

  static String useStreams(BinanceStreamingExchange exchange, BinanceTradeService trading) throws Exception {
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
    exchange.disconnect().blockingAwait();
    return id;
  }

  static String place(BinanceTradeService trading, OrderType side, String id) throws IOException {
    var order = new MarketOrder.Builder(side, PAIR).originalAmount(QUANTITY).userReference(id).build();
    while (true) {
      try {
        return trading.placeMarketOrder(order);
      } catch (IOException lost) {
        System.out.println("repeating " + id + " after " + lost);
      } catch (ExchangeException error) {
        if (error.getMessage().startsWith("Duplicate order sent.")) { // XChange has no query by client order id
          var all = trading.allOrders(PAIR, null, null).stream();
          return "" + all.filter(one -> one.clientOrderId.equals(id)).findFirst().orElseThrow().orderId;
        }
        if (!(error.getCause() instanceof BinanceException cause && List.of(-1001, -1007).contains(cause.getCode()))) {
          throw error;
        }
      }
    }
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
    var ids = new ArrayList<>(List.of(useStreams(exchange, trading)));
    while (!input.isDone()) {
      ids.add(place(trading, ids.size() % 2 == 0 ? OrderType.BID : OrderType.ASK, "order-" + ids.size()));
      Thread.sleep(50);
    }
    var orders = new ArrayList<List<Object>>();
    for (String id : ids) {
      var order = trading.getOrder(new BinanceQueryOrderParams(PAIR, id)).iterator().next();
      orders.add(List.of(id, order.getCumulativeAmount().movePointRight(3).longValueExact()));
    }
    System.out.println("RESULT " + orders);
    System.exit(0);
  }
}
