// The Java side of test/bench/clients: for each line of input, runs transactions for that many ms, and prints how many succeeded and failed.
import java.util.Collections;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import javax.sql.DataSource;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.tm.api.GlobalTransactionContext;

public final class Load {
    public static void main(String[] args) throws Exception {
        int callers = Integer.parseInt(args[1]);
        int branches = Integer.parseInt(args[2]);
        var phaseTwo = new LongAdder();
        Callable<Boolean> branch;
        if (args.length > 3) {
            DataSource database = AtPartner.connect(args[0], args[3], callers);
            branch = () -> deduct(database, Integer.parseInt(args[4]));
        } else {
            Payment payment = Payment.connect(args[0], (direction, amount) -> phaseTwo.increment());
            branch = () -> payment.prepare(null, 7);
        }
        var threads = Executors.newFixedThreadPool(callers);
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            long end = System.nanoTime() + input.nextLong() * 1_000_000;
            var committed = new LongAdder();
            var failed = new LongAdder();
            Callable<Void> caller = () -> {
                while (System.nanoTime() < end) {
                    try {
                        var transaction = GlobalTransactionContext.createNew();
                        transaction.begin(60_000, "bench");
                        for (int i = 0; i < branches; i++) {
                            branch.call();
                        }
                        transaction.commit();
                        committed.increment();
                    } catch (Exception e) {
                        RootContext.unbind();
                        if (failed.sum() == 0) {
                            e.printStackTrace();
                        }
                        failed.increment();
                    }
                }
                return null;
            };
            threads.invokeAll(Collections.nCopies(callers, caller));
            System.out.println("done " + committed + " " + failed + " " + phaseTwo.sumThenReset());
        }
        System.exit(0);
    }

    private static boolean deduct(DataSource database, int rows) throws Exception {
        try (var connection = database.getConnection();
                var statement = connection.prepareStatement("UPDATE stock SET amount = amount - 1 WHERE id = ?")) {
            statement.setInt(1, 1 + ThreadLocalRandom.current().nextInt(rows));
            return statement.executeUpdate() == 1;
        }
    }
}
