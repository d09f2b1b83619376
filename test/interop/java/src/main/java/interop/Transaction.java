// A global transaction, controlled with the client's TransactionManager.
package interop;

import java.time.Duration;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.core.exception.TransactionException;
import org.apache.seata.core.model.GlobalStatus;
import org.apache.seata.core.protocol.Version;
import org.apache.seata.tm.TransactionManagerHolder;

record Transaction(String xid) {
    private static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(60);

    interface Work {
        void run() throws Exception;
    }

    static Transaction begin(String name) throws TransactionException {
        return begin(name, DEFAULT_TIMEOUT);
    }

    static Transaction begin(String name, Duration timeout) throws TransactionException {
        var begun = new Transaction(TransactionManagerHolder.get().begin(null, null, name, (int) timeout.toMillis()));
        System.out.println("begun " + begun.xid);
        return begun;
    }

    GlobalStatus status() throws TransactionException {
        return TransactionManagerHolder.get().getStatus(xid);
    }

    GlobalStatus commit() throws TransactionException {
        return TransactionManagerHolder.get().commit(xid);
    }

    /** Whether the commit fails in a way that this version notices. Up to 1.5, it reads no status. */
    boolean commitFails() throws TransactionException {
        boolean readsStatus = !Version.getCurrent().matches("1\\.[0-5]\\..*");
        try {
            GlobalStatus status = commit();
            return readsStatus && (status == GlobalStatus.TimeoutRollbacked || status == GlobalStatus.Finished);
        } catch (ClassCastException e) {
            return !readsStatus;
        }
    }

    GlobalStatus rollback() throws TransactionException {
        return TransactionManagerHolder.get().rollback(xid);
    }

    /** Runs work in this thread as part of the transaction. */
    void run(Work work) throws Exception {
        RootContext.bind(xid);
        try {
            work.run();
        } finally {
            RootContext.unbind();
        }
    }

    /** The same for separate threads, without checked exceptions. */
    void runUnchecked(Work work) {
        try {
            run(work);
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    /** Checks that the coordinator reports this outcome, or Finished if it no longer knows the transaction. */
    void checkEnd(Checks checks, GlobalStatus outcome) throws Exception {
        checks.eventually("status after the end", this::status, outcome, GlobalStatus.Finished);
    }
}
