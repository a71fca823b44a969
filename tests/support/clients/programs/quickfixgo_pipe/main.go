// A pipe to one session of quickfixgo. support/clients/fix_venue.py describes its input and output.
package main

import (
	"bufio"
	"bytes"
	"fmt"
	"os"

	"github.com/quickfixgo/quickfix"
	"github.com/quickfixgo/quickfix/datadictionary"
	filelog "github.com/quickfixgo/quickfix/log/file"
	filestore "github.com/quickfixgo/quickfix/store/file"
)

type pipe struct{ session quickfix.SessionID }

func (p *pipe) OnCreate(session quickfix.SessionID) { p.session = session }
func (*pipe) OnLogon(quickfix.SessionID)            {}
func (*pipe) OnLogout(quickfix.SessionID)           {}

func (p *pipe) FromAdmin(message *quickfix.Message, session quickfix.SessionID) quickfix.MessageRejectError {
	return p.FromApp(message, session)
}

func (*pipe) FromApp(message *quickfix.Message, _ quickfix.SessionID) quickfix.MessageRejectError {
	fmt.Println("in", message)
	return nil
}

func (*pipe) ToApp(message *quickfix.Message, _ quickfix.SessionID) error {
	fmt.Println("out", message)
	return nil
}

func (*pipe) ToAdmin(message *quickfix.Message, _ quickfix.SessionID) {
	fmt.Println("out", message)
	if message.IsMsgTypeOf("A") {
		message.Body.SetString(554, os.Getenv("FIX_PASSWORD"))
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	settings := must(quickfix.ParseSettings(must(os.Open("quickfix.cfg"))))
	dictionary := must(datadictionary.Parse("FIX44.xml"))
	application := &pipe{}
	store, log := filestore.NewStoreFactory(settings), must(filelog.NewLogFactory(settings))
	initiator := must(quickfix.NewInitiator(application, store, settings, log))
	check(initiator.Start())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		message := quickfix.NewMessage()
		check(quickfix.ParseMessageWithDataDictionary(message, bytes.NewBufferString(lines.Text()), dictionary, dictionary))
		check(quickfix.SendToTarget(message, application.session))
	}
	initiator.Stop()
}
