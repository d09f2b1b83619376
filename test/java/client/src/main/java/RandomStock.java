// The callers of test/bench/stock.ts. For each command "ADDRESS CALLERS MS", they deduct random stock for that time, with the
// coordinator at that address, or with "none".
import java.util.Collections;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import javax.sql.DataSource;
import org.apache.seata.common.util.NetUtil;
import org.apache.seata.config.ConfigurationCache;
import org.apache.seata.discovery.registry.RegistryFactory;
import org.apache.seata.tm.api.GlobalTransactionContext;

public final class RandomStock {
    private static final String SERVERS = "service.default.grouplist";
    private static DataSource database;
    private static int rows;

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        int mostCallers = Integer.parseInt(args[2]);
        rows = Integer.parseInt(args[3]);
        // Phase two needs connections too.
        database = AtPartner.connect(args[0], args[1], mostCallers + 8);
        var threads = Executors.newFixedThreadPool(mostCallers);
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            String address = input.next();
            boolean isGlobal = !address.equals("none");
            if (isGlobal && !address.equals(System.getProperty(SERVERS))) {
                turnTo(address);
            }
            int callers = input.nextInt();
            long start = System.nanoTime(), end = start + 1_000_000L * input.nextInt();
            AtomicLong commits = new AtomicLong(), errors = new AtomicLong();
            Callable<Void> caller = () -> {
                while (System.nanoTime() < end) {
                    ((isGlobal ? deductGlobally() : deduct()) ? commits : errors).incrementAndGet();
                }
                return null;
            };
            for (var done : threads.invokeAll(Collections.nCopies(callers, caller))) {
                done.get();
            }
            System.out.println("done " + commits + " " + errors + " " + (System.nanoTime() - start) / 1_000_000);
        }
        System.exit(0);
    }

    /** Does at once what the client does within ten seconds after its list of servers has changed. */
    private static void turnTo(String address) {
        System.setProperty(SERVERS, address);
        ConfigurationCache.clear();
        RegistryFactory.getInstance().refreshAliveLookup("default_tx_group", List.of(NetUtil.toInetSocketAddress(address)));
    }

    private static boolean deductGlobally() {
        var transaction = GlobalTransactionContext.createNew();
        try {
            transaction.begin(60_000, "deduct");
            if (!deduct()) {
                transaction.rollback();
                return false;
            }
            transaction.commit();
            return true;
        } catch (Exception error) {
            return false;
        }
    }

    private static boolean deduct() {
        try (var connection = database.getConnection();
                var statement = connection.prepareStatement("UPDATE stock SET amount = amount - 1 WHERE id = ?")) {
            statement.setInt(1, ThreadLocalRandom.current().nextInt(rows));
            return statement.executeUpdate() == 1;
        } catch (java.sql.SQLException e) {
            return false;
        }
    }
}
