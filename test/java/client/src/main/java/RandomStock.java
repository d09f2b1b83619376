// The callers of test/bench/stock.ts. For each command "IS_GLOBAL MS", they deduct random stock for that time.
import java.util.Collections;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import javax.sql.DataSource;
import org.apache.seata.tm.api.GlobalTransactionContext;

public final class RandomStock {
    private static DataSource database;
    private static int rows;

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        int callers = Integer.parseInt(args[2]);
        rows = Integer.parseInt(args[3]);
        // Phase two needs connections too.
        database = AtPartner.connect(args[0], args[1], callers + 8);
        var threads = Executors.newFixedThreadPool(callers);
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            boolean isGlobal = input.nextBoolean();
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
