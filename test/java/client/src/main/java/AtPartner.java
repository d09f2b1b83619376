// A service with automatic rollback that follows the lines of its input, like Partner. It prints its answer to each rollback of a branch.
import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;
import java.util.Scanner;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.core.exception.TransactionException;
import org.apache.seata.core.model.BranchStatus;
import org.apache.seata.core.model.BranchType;
import org.apache.seata.rm.DefaultResourceManager;
import org.apache.seata.rm.RMClient;
import org.apache.seata.rm.datasource.DataSourceManager;
import org.apache.seata.rm.datasource.DataSourceProxy;
import org.apache.seata.tm.TMClient;
import org.apache.seata.tm.api.GlobalTransaction;
import org.apache.seata.tm.api.GlobalTransactionContext;

public final class AtPartner {
    public static void main(String[] args) throws Exception {
        // The first call installs the default managers.
        DefaultResourceManager.get();
        DefaultResourceManager.mockResourceManager(BranchType.AT, new DataSourceManager() {
            @Override
            public BranchStatus branchRollback(BranchType type, String xid, long id, String resource, String data)
                    throws TransactionException {
                BranchStatus status = super.branchRollback(type, xid, id, resource, data);
                System.out.println(xid + " " + status);
                return status;
            }
        });
        DataSourceProxy database = connect(args[0], args[1], 2);
        GlobalTransaction transaction = null;
        for (var input = new Scanner(System.in, "UTF-8"); input.hasNext(); ) {
            String result = "";
            switch (input.next()) {
                case "resource" -> result = database.getResourceId();
                case "begin" -> {
                    transaction = GlobalTransactionContext.createNew();
                    transaction.begin(600_000, "java");
                    result = RootContext.unbind();
                }
                case "join" -> result = join(database, input.next(), input.nextLine());
                case "commit" -> transaction.commit();
                case "rollback" -> transaction.rollback();
                default -> throw new IllegalArgumentException("unknown command");
            }
            System.out.println("done " + result);
        }
        System.exit(0);
    }

    static DataSourceProxy connect(String address, String url, int connections) {
        System.setProperty("service.default.grouplist", address);
        TMClient.init("java", "default_tx_group");
        RMClient.init("java", "default_tx_group");
        var pool = new HikariDataSource();
        pool.setJdbcUrl(url);
        pool.setMaximumPoolSize(connections);
        return new DataSourceProxy(pool);
    }

    private static String join(DataSourceProxy database, String xid, String sql) {
        RootContext.bind(xid);
        try (var connection = database.getConnection(); var statement = connection.createStatement()) {
            return "changed " + statement.executeUpdate(sql);
        } catch (SQLException e) {
            var causes = new StringBuilder();
            for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                causes.append(cause).append("; ");
            }
            return causes.toString().replace('\n', ' ');
        } finally {
            RootContext.unbind();
        }
    }
}
