// Orders in Seata's saga engine: each is paid and shipped, but every third is sold out, and refunded. They run at a steady
// rate, or without a pause, one for each number in the input. See ../caller.ts for the output.
import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import org.apache.seata.saga.engine.config.DbStateMachineConfig;
import org.apache.seata.saga.engine.impl.ProcessCtrlStateMachineEngine;
import org.apache.seata.saga.rm.StateMachineEngineHolder;
import org.apache.seata.saga.statelang.domain.ExecutionStatus;
import org.h2.jdbcx.JdbcConnectionPool;
import org.springframework.context.support.GenericApplicationContext;

public class Saga {
    static final JdbcConnectionPool POOL = JdbcConnectionPool.create("jdbc:h2:mem:shop;DB_CLOSE_DELAY=-1", "", "");
    static final ProcessCtrlStateMachineEngine ENGINE = new ProcessCtrlStateMachineEngine();
    static int workMs;

    public boolean step(int n, String column, boolean value) throws Exception {
        if (column.equals("shipped") && value) {
            Thread.sleep(workMs);
            if (n % 3 == 0) throw new IllegalStateException("sold out");
        }
        try (var connection = POOL.getConnection(); var sql = connection.createStatement()) {
            sql.execute("MERGE INTO orders (id, " + column + ") VALUES (" + n + ", " + value + ")");
            var row = sql.executeQuery("SELECT paid = shipped, paid FROM orders WHERE id = " + n);
            row.next();
            say(n, "row " + (!row.getBoolean(1) ? "half" : row.getBoolean(2) ? "commit" : "rollback"));
        }
        return true;
    }

    static void say(int n, String fact) {
        System.out.println("call " + n + " " + fact.replace('\n', ' '));
    }

    static String order(int n) {
        try {
            var saga = ENGINE.start("order", null, new HashMap<>(Map.of("n", n)));
            var compensation = saga.getCompensationStatus();
            say(n, "xid " + saga.getId());
            say(n, compensation == null ? "asked commit" : "asked rollback");
            var status = compensation == null ? saga.getStatus() : compensation;
            return status == ExecutionStatus.SU ? "ok" : status + " " + saga.getException();
        } catch (RuntimeException e) {
            return e + " " + e.getCause();
        }
    }

    static void start(String name, int timeout) throws Exception {
        try (var connection = POOL.getConnection()) {
            connection.createStatement().execute("RUNSCRIPT FROM 'classpath:saga.sql'");
        }
        var spring = new GenericApplicationContext();
        spring.getBeanFactory().registerSingleton("shop", new Saga());
        spring.refresh();
        var config = new DbStateMachineConfig();
        config.setDataSource(POOL);
        config.setApplicationId(name);
        config.setTxServiceGroup("default_tx_group");
        config.setApplicationContext(spring);
        config.setResources(new String[] {"classpath:saga.json"});
        config.setSagaJsonParser("jackson");
        config.setTransOperationTimeout(timeout);
        config.afterPropertiesSet();
        ENGINE.setStateMachineConfig(config);
        new StateMachineEngineHolder().setStateMachineEngine(ENGINE);
    }

    public static void main(String[] args) throws Exception {
        int pauseMs = Integer.parseInt(args[1]);
        workMs = Integer.parseInt(args[2]);
        start(args[0], Integer.parseInt(args[3]));
        for (int next = 0; pauseMs > 0; Thread.sleep(pauseMs)) {
            int n = next++;
            say(n, "started " + System.currentTimeMillis());
            new Thread(() -> say(n, "result " + order(n))).start();
        }
        for (var input = new Scanner(System.in); input.hasNextInt(); ) System.out.println("done " + order(input.nextInt()));
        System.exit(0);
    }
}
