// Launches transactions and takes part in them, as the lines of its input say. It answers each with a line that begins with "done".
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.util.Scanner;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.tm.api.GlobalTransaction;
import org.apache.seata.tm.api.GlobalTransactionContext;

public final class Partner {
    public static void main(String[] args) throws Exception {
        Payment payment = Payment.connect(args[0], (direction, amount) -> System.out.println(direction + " " + amount));
        GlobalTransaction transaction = null;
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            String result = "";
            switch (input.next()) {
                case "begin" -> {
                    transaction = GlobalTransactionContext.createNew();
                    transaction.begin(600_000, "java");
                    result = transaction.getXid();
                }
                case "pay" -> payment.prepare(null, input.nextInt());
                case "join" -> {
                    RootContext.bind(input.next());
                    payment.prepare(null, input.nextInt());
                    RootContext.unbind();
                }
                case "call" -> {
                    // The same header as from the interceptors of Feign and RestTemplate.
                    var call = (HttpURLConnection) URI.create(input.next()).toURL().openConnection(Proxy.NO_PROXY);
                    call.setRequestProperty(RootContext.KEY_XID, RootContext.getXID());
                    result = String.valueOf(call.getResponseCode());
                }
                case "commit" -> transaction.commit();
                case "rollback" -> transaction.rollback();
                default -> throw new IllegalArgumentException("unknown command");
            }
            System.out.println("done " + result);
        }
        System.exit(0);
    }
}
