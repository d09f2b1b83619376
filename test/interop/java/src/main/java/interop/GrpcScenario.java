// Over gRPC, the client reads only messages that lie within one HTTP/2 frame of 16 KiB.
package interop;

import java.util.ArrayList;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.apache.seata.core.exception.TransactionException;
import org.apache.seata.core.model.BranchType;
import org.apache.seata.core.model.GlobalStatus;
import org.apache.seata.rm.DefaultResourceManager;

final class GrpcScenario implements Checks.Scenario {
    private static final String RESOURCE = "interop-debit";
    private static final int LIMIT = 16_128;
    private static final int TRANSACTIONS = 80;

    private final Transfers transfers;

    GrpcScenario(Transfers transfers) {
        this.transfers = transfers;
    }

    @Override
    public void run(Checks checks) throws Exception {
        transfers.start();
        var commits = new ArrayList<Callable<GlobalStatus>>();
        for (int i = 0; i < TRANSACTIONS; i++) {
            int bytes = LIMIT - 190 * i;
            commits.add(() -> {
                Transaction transaction = Transaction.begin("large");
                register(transaction, bytes);
                return transaction.commit();
            });
        }
        var statuses = new ArrayList<GlobalStatus>();
        for (var commit : Executors.newFixedThreadPool(16).invokeAll(commits)) {
            statuses.add(commit.get());
        }
        checks.equal("parallel commits with much data", Collections.frequency(statuses, GlobalStatus.Committed), TRANSACTIONS);
        checks.eventually("their calls", () -> transfers.calls().size(), TRANSACTIONS);

        Transaction tooLarge = Transaction.begin("too large");
        String error = "";
        try {
            register(tooLarge, LIMIT + 1);
        } catch (TransactionException e) {
            error = e.getMessage();
        }
        checks.equal("one byte more is refused", error.contains("that Java can read over gRPC"), true);
        checks.equal("its rollback", tooLarge.rollback(), GlobalStatus.Rollbacked);
    }

    /** Registers a branch whose XID, resource id and data have this size together. */
    private static void register(Transaction transaction, int bytes) throws TransactionException {
        String empty = "{\"actionContext\":{\"amount\":1,\"note\":\"\"}}";
        String note = "x".repeat(bytes - empty.length() - transaction.xid().length() - RESOURCE.length());
        String data = empty.replace("\"\"", "\"" + note + "\"");
        DefaultResourceManager.get().branchRegister(BranchType.TCC, RESOURCE, null, transaction.xid(), data, null);
    }
}
