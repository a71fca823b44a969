// A pipe to one session of QuickFIX for C++. support/clients/fix_venue.py describes its input and output.

#include <quickfix/FileLog.h>
#include <quickfix/FileStore.h>
#include <quickfix/Session.h>
#include <quickfix/ThreadedSSLSocketInitiator.h>

#include <cstdlib>
#include <iostream>

using FIX::Message;
using FIX::SessionID;

static void print(const std::string& line) { std::cout << line + "\n" << std::flush; }

class Pipe : public FIX::Application {
  void onCreate(const SessionID&) override {}
  void onLogon(const SessionID&) override {}
  void onLogout(const SessionID&) override {}
  void fromAdmin(const Message& message, const SessionID&) noexcept override { print("in " + message.toString()); }
  void fromApp(const Message& message, const SessionID&) noexcept override { print("in " + message.toString()); }
  void toApp(Message& message, const SessionID&) noexcept override { print("out " + message.toString()); }
  void toAdmin(Message& message, const SessionID&) override {
    print("out " + message.toString());
    if (message.getHeader().getField(35) == "A") message.setField(554, std::getenv("FIX_PASSWORD"));
  }
};

int main() {
  FIX::SessionSettings settings("quickfix.cfg");
  FIX::DataDictionary dictionary("FIX44.xml");
  FIX::FileStoreFactory store(settings);
  FIX::FileLogFactory log(settings);
  Pipe pipe;
  FIX::ThreadedSSLSocketInitiator initiator(pipe, store, settings, log);
  initiator.start();
  for (std::string line; std::getline(std::cin, line);) {
    Message message(line, dictionary, false);
    FIX::Session::sendToTarget(message, *settings.getSessions().begin());
  }
  initiator.stop();
}
