// Launches transactions and takes part in them, as the lines of its input say. It answers each with a line that begins with "done".
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.util.LinkedHashSet;
import java.util.Scanner;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.tm.api.GlobalTransaction;
import org.apache.seata.tm.api.GlobalTransactionContext;
import org.apache.seata.tm.api.TransactionalExecutor;
import org.apache.seata.tm.api.TransactionalTemplate;
import org.apache.seata.tm.api.transaction.TransactionInfo;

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
                case "call" -> result = String.valueOf(call(input.next()));
                case "order" -> result = order(input.next(), input.nextInt());
                case "commit" -> transaction.commit();
                case "rollback" -> transaction.rollback();
                default -> throw new IllegalArgumentException("unknown command");
            }
            System.out.println("done " + result);
        }
        System.exit(0);
    }

    /** Sends the same header as the interceptors of Feign and RestTemplate, and returns the status. */
    private static int call(String url) throws Exception {
        var call = (HttpURLConnection) URI.create(url).toURL().openConnection(Proxy.NO_PROXY);
        call.setRequestProperty(RootContext.KEY_XID, RootContext.getXID());
        return call.getResponseCode();
    }

    /** Calls the URL as a method with @GlobalTransactional does. Returns the status, and what the method's caller is told. */
    private static String order(String url, int firstFatalStatus) {
        int[] status = {0};
        try {
            new TransactionalTemplate().execute(new TransactionalExecutor() {
                public Object execute() throws Exception {
                    status[0] = call(url);
                    if (status[0] >= firstFatalStatus) throw new IllegalStateException("the call has failed");
                    return null;
                }

                public TransactionInfo getTransactionInfo() {
                    var info = new TransactionInfo();
                    info.setName("order");
                    info.setTimeOut(600_000);
                    info.setRollbackRules(new LinkedHashSet<>());
                    return info;
                }
            });
            return status[0] + " committed";
        } catch (Throwable error) {
            return status[0] + " failed";
        }
    }
}
