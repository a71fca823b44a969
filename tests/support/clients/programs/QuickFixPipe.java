import java.util.Scanner;
import quickfix.ApplicationAdapter;
import quickfix.DataDictionary;
import quickfix.DefaultMessageFactory;
import quickfix.FileLogFactory;
import quickfix.FileStoreFactory;
import quickfix.Message;
import quickfix.Session;
import quickfix.SessionID;
import quickfix.SessionSettings;
import quickfix.SocketInitiator;

/** A pipe to one session of QuickFIX/J. support/clients/fix_venue.py describes its input and output. */
public class QuickFixPipe extends ApplicationAdapter {

  @Override
  public void fromAdmin(Message message, SessionID session) {
    System.out.println("in " + message);
  }

  @Override
  public void fromApp(Message message, SessionID session) {
    System.out.println("in " + message);
  }

  @Override
  public void toApp(Message message, SessionID session) {
    System.out.println("out " + message);
  }

  @Override
  public void toAdmin(Message message, SessionID session) {
    System.out.println("out " + message);
    if (message.getHeader().getOptionalString(35).orElseThrow().equals("A")) {
      message.setString(554, System.getenv("FIX_PASSWORD"));
    }
  }

  public static void main(String[] arguments) throws Exception {
    var settings = new SessionSettings("quickfix.cfg");
    var dictionary = new DataDictionary("FIX44.xml"); // the one in the jar
    var store = new FileStoreFactory(settings);
    var log = new FileLogFactory(settings);
    var initiator = new SocketInitiator(new QuickFixPipe(), store, settings, log, new DefaultMessageFactory());
    initiator.start();
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      Session.sendToTarget(new Message(lines.nextLine(), dictionary, false), initiator.getSessions().get(0));
    }
    initiator.stop();
  }
}
