// XA with a real database and Seata's DataSourceProxyXA: a commit, a rollback, a statement that fails, and a prepare that fails.
// Each statement is a branch, so the coordinator finishes two branches of one resource at once.
package interop;

import java.sql.SQLException;
import java.util.Map;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.core.exception.TransactionException;
import org.apache.seata.core.model.BranchStatus;
import org.apache.seata.core.model.BranchType;
import org.apache.seata.core.model.GlobalStatus;
import org.apache.seata.core.protocol.Version;
import org.apache.seata.rm.DefaultResourceManager;
import org.apache.seata.rm.datasource.xa.DataSourceProxyXA;
import org.apache.seata.tm.api.TransactionalExecutor;
import org.apache.seata.tm.api.TransactionalTemplate;
import org.apache.seata.tm.api.transaction.TransactionInfo;

final class XaScenario implements Checks.Scenario {
    private static final String TABLE = "xa_account";

    private final Database database;
    private DataSourceProxyXA accounts;

    XaScenario(Database database) {
        this.database = database;
    }

    @Override
    public void run(Checks checks) throws Exception {
        accounts = new DataSourceProxyXA(database.dataSource());
        Transaction committed = Transaction.begin("xa commit");
        committed.run(() -> {
            add(1, -10);
            add(2, 10);
        });
        checks.equal("before the commit nothing is seen", database.balances(TABLE), Map.of(1, 100, 2, 100));
        checks.equal("commit", committed.commit(), GlobalStatus.Committed);
        checks.eventually("accounts after the commit", this::balances, Map.of(1, 90, 2, 110));
        committed.checkEnd(checks, GlobalStatus.Committed);

        Transaction rolledBack = Transaction.begin("xa rollback");
        rolledBack.run(() -> {
            add(1, -20);
            add(2, 20);
        });
        checks.equal("rollback", rolledBack.rollback(), GlobalStatus.Rollbacked);
        checks.eventually("accounts after the rollback", this::balances, Map.of(1, 90, 2, 110));
        rolledBack.checkEnd(checks, GlobalStatus.Rollbacked);

        Transaction failing = Transaction.begin("xa with a failing statement");
        failing.run(() -> {
            add(1, -30);
            checks.equal("a statement fails", fails("INSERT INTO xa_account VALUES (2, 0)"), true);
        });
        checks.equal("rollback after the failure", failing.rollback(), GlobalStatus.Rollbacked);
        checks.eventually("accounts after the failure", this::balances, Map.of(1, 90, 2, 110));
        add(1, 1);
        checks.equal("the row is free", balances(), Map.of(1, 91, 2, 110));
        if (Version.getCurrent().compareTo("2.7") >= 0) {
            failPrepare(checks);
        }
    }

    /** The application ignores that a branch could not be prepared, and must learn it from the commit. */
    private void failPrepare(Checks checks) throws Exception {
        String cause = "none";
        try {
            new TransactionalTemplate().execute(new TransactionalExecutor() {
                @Override
                public Object execute() throws Exception {
                    add(1, -40);
                    String xid = RootContext.getXID();
                    var rm = DefaultResourceManager.get();
                    long branch = rm.branchRegister(BranchType.XA, accounts.getResourceId(), null, xid, null, null);
                    rm.branchReport(BranchType.XA, xid, branch, BranchStatus.valueOf("PhaseOne_PrepareFailed"), null);
                    return null;
                }

                @Override
                public TransactionInfo getTransactionInfo() {
                    var info = new TransactionInfo();
                    info.setName("xa with a failed prepare");
                    info.setTimeOut(60_000);
                    return info;
                }
            });
        } catch (Throwable e) {
            cause = e.getCause() instanceof TransactionException told ? told.getCode().name() : e.toString();
        }
        checks.equal("the caller learns of a failed prepare", cause, "BranchPrepareFailed");
        add(1, 1);
        checks.equal("the other branch is rolled back", balances(), Map.of(1, 92, 2, 110));
    }

    private Map<Integer, Integer> balances() throws SQLException {
        return database.balances(TABLE);
    }

    private void add(int id, int amount) throws SQLException {
        execute("UPDATE xa_account SET balance = balance + (" + amount + ") WHERE id = " + id);
    }

    private boolean fails(String sql) {
        try {
            execute(sql);
            return false;
        } catch (SQLException e) {
            return true;
        }
    }

    private void execute(String sql) throws SQLException {
        try (var connection = accounts.getConnection(); var statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }
}
