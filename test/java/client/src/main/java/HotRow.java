// The load of test/bench/clients/hot-row.ts: all callers change one row. Each line of input has the ms to run, and whether statements commit by themselves.
import java.sql.SQLException;
import java.util.Collections;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import javax.sql.DataSource;
import org.apache.seata.tm.api.GlobalTransactionContext;

public final class HotRow {
    /** What a transaction does after the change, such as calling another service. */
    private static final long WORK_MS = 2;
    private static final double ROLLBACKS = 0.1;

    public static void main(String[] args) throws Exception {
        int callers = Integer.parseInt(args[2]);
        // Rollbacks need connections too.
        DataSource database = AtPartner.connect(args[0], args[1], callers + 8);
        var threads = Executors.newFixedThreadPool(callers);
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            long end = System.nanoTime() + input.nextLong() * 1_000_000;
            boolean autoCommit = input.nextBoolean();
            var committed = new LongAdder();
            var rolledBack = new LongAdder();
            var gaveUp = new LongAdder();
            Callable<Void> caller = () -> {
                while (System.nanoTime() < end) {
                    var transaction = GlobalTransactionContext.createNew();
                    transaction.begin(60_000, "hot");
                    boolean hasRow = deduct(database, autoCommit);
                    if (hasRow) {
                        Thread.sleep(WORK_MS);
                    }
                    if (hasRow && ThreadLocalRandom.current().nextDouble() >= ROLLBACKS) {
                        transaction.commit();
                        committed.increment();
                    } else {
                        transaction.rollback();
                        (hasRow ? rolledBack : gaveUp).increment();
                    }
                }
                return null;
            };
            for (var result : threads.invokeAll(Collections.nCopies(callers, caller))) {
                result.get();
            }
            System.out.println("done " + committed + " " + rolledBack + " " + gaveUp);
        }
        System.exit(0);
    }

    private static boolean deduct(DataSource database, boolean autoCommit) {
        try (var connection = database.getConnection()) {
            connection.setAutoCommit(autoCommit);
            try (var statement = connection.createStatement()) {
                statement.executeUpdate("UPDATE stock SET amount = amount - 1 WHERE id = 1");
            }
            if (!autoCommit) {
                connection.commit();
            }
            return true;
        } catch (SQLException e) {
            return false;
        }
    }
}
