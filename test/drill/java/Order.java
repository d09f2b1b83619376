// Business calls through the template that @GlobalTransactional uses. Each line of input has a timeout and the time
// that the work takes, and is answered with what the caller saw. With a time of -1, the work answers with its XID,
// and lasts until the next number.
import java.util.Scanner;
import java.util.concurrent.Callable;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.core.rpc.netty.RmNettyRemotingClient;
import org.apache.seata.rm.RMClient;
import org.apache.seata.tm.TMClient;
import org.apache.seata.tm.api.TransactionalExecutor;
import org.apache.seata.tm.api.TransactionalTemplate;
import org.apache.seata.tm.api.transaction.TransactionInfo;

public class Order {
    static void connect(String application) {
        TMClient.init(application, "default_tx_group");
        RMClient.init(application, "default_tx_group");
    }

    static void run(int timeout, Callable<Object> work) throws Throwable {
        new TransactionalTemplate().execute(new TransactionalExecutor() {
            public Object execute() throws Exception {
                return work.call();
            }

            public TransactionInfo getTransactionInfo() {
                var info = new TransactionInfo();
                info.setName("order");
                info.setTimeOut(timeout);
                return info;
            }
        });
    }

    public static void main(String[] args) {
        connect("orders");
        // Old versions look for servers only when they get their first resource.
        RmNettyRemotingClient.getInstance().registerResource("DEFAULT", "orders");
        for (var input = new Scanner(System.in); input.hasNextInt(); ) {
            int timeout = input.nextInt(), workMs = input.nextInt();
            try {
                run(timeout, () -> {
                    if (workMs < 0) System.out.println("done " + RootContext.getXID());
                    Thread.sleep(workMs < 0 ? input.nextInt() : workMs);
                    return null;
                });
                System.out.println("done success");
            } catch (Throwable e) {
                System.out.println("done error");
            }
        }
        System.exit(0);
    }
}
