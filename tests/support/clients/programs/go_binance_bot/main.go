// Use the streams and an order list of go-binance, and then trade with retries until the input ends.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/adshao/go-binance/v2"
	"github.com/adshao/go-binance/v2/common"
)

const symbol = "ETHUSDC"

var (
	ctx    = context.Background()
	orders [][2]int64 // the id and the filled lots
)

func connect() *binance.Client {
	binance.BaseAPIMainURL = "http://127.0.0.1:8480"
	binance.BaseWsMainURL = "ws://127.0.0.1:8480/ws"
	binance.BaseCombinedMainURL = "ws://127.0.0.1:8480/stream?streams="
	binance.BaseWsApiMainURL = "ws://127.0.0.1:8480/ws-api/v3"
	return binance.NewClient(os.Getenv("API_KEY"), os.Getenv("API_SECRET"))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func expect(holds bool, found any) {
	if !holds {
		log.Panicf("unexpected: %+v", found)
	}
}

func record(id int64, filled string) {
	orders = append(orders, [2]int64{id, int64(math.Round(must(strconv.ParseFloat(filled, 64)) * 1000))})
}

func isDuplicate(err error) bool {
	var rejection *common.APIError
	return errors.As(err, &rejection) && rejection.Message == "Duplicate order sent."
}

// listen opens a stream, and returns its events and the function that closes it. Any error before that is fatal.
func listen[E any, H ~func(E)](
	serve func(string, H, binance.ErrHandler) (chan struct{}, chan struct{}, error), name string,
) (chan E, func()) {
	events := make(chan E, 1000)
	done, stop, err := serve(name, func(event E) { events <- event }, func(err error) { log.Panic(err) })
	return must(events, err), func() { close(stop); <-done }
}

func useMarketData(client *binance.Client) {
	trades, closeTrades := listen(binance.WsTradeServe, symbol)
	defer closeTrades()
	depth, closeDepth := listen(binance.WsDepthServe100Ms, symbol)
	defer closeDepth()
	tickers, closeTickers := listen(binance.WsMarketStatServe, symbol)
	defer closeTickers()
	for _, found := range []string{(<-trades).Symbol, (<-depth).Symbol, (<-tickers).Symbol} {
		expect(found == symbol, found)
	}
	filter := must(client.NewExchangeInfoService().Symbol(symbol).Do(ctx)).Symbols[0].LotSizeFilter()
	expect(filter.StepSize == "0.001", filter)
	klines := must(client.NewKlinesService().Symbol(symbol).Interval("1m").Do(ctx))
	expect(len(klines) > 0, klines)
}

func useOrderList(client *binance.Client) {
	events, closeEvents := listen(binance.WsUserDataServe, must(client.NewStartUserStreamService().Do(ctx)))
	defer closeEvents()
	request := client.NewCreateOCOService().Symbol(symbol).Side(binance.SideTypeSell).Quantity("1").
		Price("90000").StopPrice("10").ListClientOrderID("list").LimitClientOrderID("limit")
	list := must(request.Do(ctx))
	_, err := request.Do(ctx)
	expect(isDuplicate(err), err)
	// go-binance does not decode this event, because its constant is spelled "ListStatus".
	for event := <-events; event.Event != "listStatus"; event = <-events {
		expect(event.OrderUpdate.Id == 0 || event.OrderUpdate.OrderListId == list.OrderListID, event)
	}
	for _, order := range must(client.NewCancelOCOService().Symbol(symbol).ListClientOrderID("list").Do(ctx)).OrderReports {
		record(order.OrderID, order.ExecutedQuantity)
	}
}

func place(client *binance.Client, side binance.SideType, id string) {
	for {
		order, err := client.NewCreateOrderService().Symbol(symbol).Side(side).Type(binance.OrderTypeMarket).
			Quantity("0.01").NewClientOrderID(id).Do(ctx)
		var rejection *common.APIError
		switch {
		case err == nil:
			record(order.OrderID, order.ExecutedQuantity)
			return
		case isDuplicate(err):
			found := must(client.NewGetOrderService().Symbol(symbol).OrigClientOrderID(id).Do(ctx))
			record(found.OrderID, found.ExecutedQuantity)
			return
		case errors.As(err, &rejection):
			expect(rejection.Code == -1001 || rejection.Code == -1007, err)
		}
	}
}

func main() {
	var mustStop atomic.Bool
	go func() { must(io.ReadAll(os.Stdin)); mustStop.Store(true) }()
	client := connect()
	useMarketData(client)
	useOrderList(client)
	sides := []binance.SideType{binance.SideTypeBuy, binance.SideTypeSell}
	for number := 0; !mustStop.Load(); number++ {
		place(client, sides[number%2], fmt.Sprint("order-", number))
		time.Sleep(50 * time.Millisecond)
	}
	fmt.Printf("RESULT %s\n", must(json.Marshal(orders)))
}
