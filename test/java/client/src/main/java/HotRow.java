// The callers of test/bench/hot-row. It answers the commands start, count and stop with how transactions have ended since the last one.
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import javax.sql.DataSource;
import org.apache.seata.core.exception.TransactionException;
import org.apache.seata.tm.api.GlobalTransaction;
import org.apache.seata.tm.api.GlobalTransactionContext;

public final class HotRow {
    /** What a transaction does after the change, such as calling another service. */
    private static final long AFTER_MS = 2;
    private static final double ROLLBACKS = 0.1;

    private static final AtomicLong committed = new AtomicLong(), rolledBack = new AtomicLong(), gaveUp = new AtomicLong();
    private static volatile boolean isOver;
    private static DataSource database;

    private record Sale(String name, int row, int hotPercent, int workMs, boolean autoCommit) {}

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        int callers = Integer.parseInt(args[2]);
        // Rollbacks need connections too.
        database = AtPartner.connect(args[0], args[1], callers + 8);
        var threads = Executors.newFixedThreadPool(callers);
        List<Future<?>> running = new ArrayList<>();
        GlobalTransaction stuck = null;
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            String command = input.next();
            isOver = command.equals("stop");
            if (command.equals("start")) {
                var sale = new Sale(input.next(), input.nextInt(), input.nextInt(), input.nextInt(), input.nextBoolean());
                stuck = input.nextBoolean() ? hold(sale.row) : null;
                for (int i = 0; i < callers; i++) {
                    int ownRow = i;
                    running.add(threads.submit(() -> {
                        while (!isOver) {
                            buy(sale, ownRow).incrementAndGet();
                        }
                        return null;
                    }));
                }
            } else if (isOver) {
                if (stuck != null) {
                    stuck.rollback();
                }
                for (var caller : running) {
                    caller.get();
                }
            }
            System.out.println("done " + committed.getAndSet(0) + " " + rolledBack.getAndSet(0) + " " + gaveUp.getAndSet(0));
        }
        System.exit(0);
    }

    private static GlobalTransaction hold(int row) throws TransactionException {
        var transaction = GlobalTransactionContext.createNew();
        transaction.begin(600_000, "stuck");
        deduct(row, true);
        return transaction;
    }

    /** Returns the counter of its outcome. */
    private static AtomicLong buy(Sale sale, int ownRow) throws Exception {
        var random = ThreadLocalRandom.current();
        var transaction = GlobalTransactionContext.createNew();
        try {
            transaction.begin(60_000, sale.name);
        } catch (TransactionException e) {
            return gaveUp;
        }
        if (sale.workMs > 0) {
            Thread.sleep(sale.workMs);
        }
        if (!deduct(random.nextInt(100) < sale.hotPercent ? sale.row : ownRow, sale.autoCommit)) {
            transaction.rollback();
            return gaveUp;
        }
        Thread.sleep(AFTER_MS);
        if (random.nextDouble() < ROLLBACKS) {
            transaction.rollback();
            return rolledBack;
        }
        transaction.commit();
        return committed;
    }

    private static boolean deduct(int row, boolean autoCommit) {
        try (var connection = database.getConnection()) {
            connection.setAutoCommit(autoCommit);
            try (var statement = connection.createStatement()) {
                statement.executeUpdate("UPDATE stock SET amount = amount - 1 WHERE id = " + row);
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
