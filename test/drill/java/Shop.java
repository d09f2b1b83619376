// Common uses of Seata's annotations, behind its real Spring interceptor, with AT on the database in the argument. Each
// line of input names a method, and is answered with all that its caller can observe.
import com.mysql.cj.jdbc.MysqlDataSource;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadLocalRandom;
import javax.sql.DataSource;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.core.model.GlobalStatus;
import org.apache.seata.rm.datasource.DataSourceProxy;
import org.apache.seata.spring.annotation.GlobalLock;
import org.apache.seata.spring.annotation.GlobalTransactionScanner;
import org.apache.seata.spring.annotation.GlobalTransactional;
import org.apache.seata.tm.api.FailureHandler;
import org.apache.seata.tm.api.GlobalTransactionContext;
import org.apache.seata.tm.api.transaction.Propagation;
import org.apache.seata.tm.api.transaction.TransactionHook;
import org.apache.seata.tm.api.transaction.TransactionHookManager;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;

public class Shop {
    static final int PATIENT = 600_000;
    static final Scanner input = new Scanner(System.in);
    static final ThreadLocal<List<String>> hooks = ThreadLocal.withInitial(ArrayList::new);
    static DataSource database;
    static Orders orders;

    public static class Orders {
        @GlobalTransactional(timeoutMills = PATIENT)
        public Object commit() throws Exception {
            return take(1);
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object withoutBranches() {
            return "nothing";
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object exception() throws Exception {
            throw soldOut(take(1));
        }

        @GlobalTransactional(timeoutMills = PATIENT, noRollbackFor = IllegalStateException.class)
        public Object noRollbackFor() throws Exception {
            throw soldOut(take(1));
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object swallowedFailure() throws Exception {
            take(2);
            try {
                return orders.exception();
            } catch (IllegalStateException e) {
                return "swallowed";
            }
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object manualRollback() throws Exception {
            take(1);
            GlobalTransactionContext.reload(RootContext.getXID()).rollback();
            return "sold out";
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object manualRollbackAndException() throws Exception {
            throw soldOut(manualRollback());
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object manualCommit() throws Exception {
            take(1);
            GlobalTransactionContext.reload(RootContext.getXID()).commit();
            return "committed";
        }

        /** Waits for the next line, while the test rolls back. */
        @GlobalTransactional(timeoutMills = PATIENT)
        public Object foreignRollback() throws Exception {
            take(1);
            System.out.println("done " + RootContext.getXID());
            return input.nextLine();
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object requiresNew() throws Exception {
            take(1);
            throw soldOut(orders.inNew(2));
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object lockConflict() throws Exception {
            take(1);
            return orders.inNew(1);
        }

        @GlobalTransactional(timeoutMills = PATIENT, propagation = Propagation.REQUIRES_NEW)
        public Object inNew(int item) throws Exception {
            return take(item);
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object notSupported() throws Exception {
            take(1);
            throw soldOut(orders.outside());
        }

        @GlobalTransactional(propagation = Propagation.NOT_SUPPORTED)
        public Object outside() throws Exception {
            return take(2);
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object mandatory() throws Exception {
            take(1);
            return orders.inside();
        }

        @GlobalTransactional(propagation = Propagation.MANDATORY)
        public Object inside() throws Exception {
            return take(2);
        }

        @GlobalTransactional(timeoutMills = 100)
        public Object timeout() throws Exception {
            var transaction = GlobalTransactionContext.reload(RootContext.getXID());
            do Thread.sleep(200);
            while (transaction.getStatus() != GlobalStatus.Finished);
            return "late";
        }

        @GlobalTransactional(timeoutMills = 100)
        public Object branchAfterTimeout() throws Exception {
            timeout();
            return take(1);
        }

        @GlobalLock
        public Object globalLock() throws Exception {
            return take(1);
        }

        @GlobalTransactional(timeoutMills = PATIENT)
        public Object globalLockConflict() throws Exception {
            take(1);
            return inThread(orders::globalLock).get();
        }

        @GlobalTransactional(timeoutMills = 10_000)
        public Object order() throws Exception {
            var random = ThreadLocalRandom.current();
            take(1 + random.nextInt(20));
            update("INSERT INTO sales (id) VALUES (" + random.nextLong(Long.MAX_VALUE) + ")");
            if (random.nextInt(4) == 0) throw soldOut(null);
            return "sold";
        }

        public Object abandonedOrder() throws Exception {
            return inThread(() -> {
                GlobalTransactionContext.createNew().begin(PATIENT);
                take(21);
                return RootContext.getXID();
            }).get();
        }
    }

    static FutureTask<Object> inThread(Callable<Object> work) {
        var task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    static Exception soldOut(Object after) {
        return new IllegalStateException("sold out");
    }

    static String take(int item) throws Exception {
        update("UPDATE stock SET taken = taken + 1 WHERE id = " + item);
        return "taken";
    }

    static void update(String sql) throws Exception {
        try (var connection = database.getConnection(); var statement = connection.createStatement()) {
            statement.executeUpdate(sql);
        }
    }

    /** The methods of hooks and handlers differ between versions. */
    static <T> T recording(Class<T> type) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (self, method, args) -> {
            hooks.get().add(method.getName());
            return null;
        }));
    }

    @Bean
    public static GlobalTransactionScanner scanner() {
        return new GlobalTransactionScanner("shop", "default_tx_group", recording(FailureHandler.class));
    }

    static String call(String method) throws Exception {
        hooks.get().clear();
        TransactionHookManager.clear();
        TransactionHookManager.registerHook(recording(TransactionHook.class));
        try {
            return "returns " + Orders.class.getMethod(method).invoke(orders) + " " + hooks.get();
        } catch (InvocationTargetException e) {
            var causes = new ArrayList<String>();
            for (var cause = e.getCause(); cause != null; cause = cause.getCause())
                causes.add(cause.getClass().getSimpleName());
            return "throws " + String.join(" < ", causes) + " " + hooks.get();
        } finally {
            RootContext.unbind();
        }
    }

    public static void main(String[] args) throws Exception {
        orders = new AnnotationConfigApplicationContext(Shop.class, Orders.class).getBean(Orders.class);
        var source = new MysqlDataSource();
        source.setUrl(args[0]);
        database = new DataSourceProxy(source);
        while (input.hasNextLine()) {
            // Several names on a line run side by side.
            var calls = new ArrayList<FutureTask<Object>>();
            for (var method : input.nextLine().split(" ")) calls.add(inThread(() -> call(method)));
            var results = new ArrayList<String>();
            for (var call : calls) results.add(String.valueOf(call.get()));
            System.out.println("done " + String.join("; ", results));
        }
        Runtime.getRuntime().halt(0);
    }
}
