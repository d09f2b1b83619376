// Seata's Java client sends a begin and a saga's outcome only once. If that report is lost, the saga engine still
// returns a success, and the timeout later compensates the saga. This class repeats both requests.
// Copy this file into your service. It needs Java 8. Before Seata 2.1, the imports begin with io.seata. Then write this
// class's full name into META-INF/services/org.apache.seata.core.model.TransactionManager.
package fastifyseata;

import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.logging.Logger;
import java.util.regex.Pattern;
import org.apache.seata.common.loader.LoadLevel;
import org.apache.seata.core.exception.TransactionException;
import org.apache.seata.core.exception.TransactionExceptionCode;
import org.apache.seata.core.model.GlobalStatus;
import org.apache.seata.core.protocol.ResultCode;
import org.apache.seata.core.protocol.transaction.GlobalReportRequest;
import org.apache.seata.core.protocol.transaction.GlobalReportResponse;
import org.apache.seata.core.rpc.netty.TmNettyRemotingClient;
import org.apache.seata.tm.DefaultTransactionManager;

@LoadLevel(name = "RepeatingTransactionManager", order = 1)
public class RepeatingTransactionManager extends DefaultTransactionManager {
    // For how long new attempts are made, from the first failure on.
    private static final int BEGIN_MS = Integer.getInteger("repeatingTransactionManager.beginMs", 20_000);
    private static final int REPORT_MS = Integer.getInteger("repeatingTransactionManager.reportMs", 60_000);
    // Each waiting begin holds a thread, of which Tomcat has 200. Reports have no bound, because they must not be lost.
    private static final Semaphore WAITING_BEGINS =
            new Semaphore(Integer.getInteger("repeatingTransactionManager.maxBegins", 50));
    private static final int PAUSE_MS = 250;
    // What a server answers when it stops or is cut off. Seata gives every failed begin the same code, BeginFailed.
    private static final Pattern FAILOVER = Pattern.compile("is shutting down|no leader serves|the store does not answer");

    private interface Attempt<T> {
        T make(long elapsedMs) throws TransactionException;
    }

    /** The place of one begin among those that wait. It is taken at the first failure. */
    private static final class Place implements AutoCloseable {
        private boolean isTaken;

        boolean take() {
            return isTaken || (isTaken = WAITING_BEGINS.tryAcquire());
        }

        @Override
        public void close() {
            if (isTaken) WAITING_BEGINS.release();
        }
    }

    public RepeatingTransactionManager() {
        Logger.getLogger(getClass().getName()).info("Lost begins and saga reports are repeated");
    }

    /** A begin whose answer is lost leaves an empty transaction, which ends at its timeout. */
    @Override
    public String begin(String application, String group, String name, int timeout) throws TransactionException {
        // The client counts the timeout from the first attempt, and the server must arrive at the same deadline.
        Attempt<String> attempt = elapsed -> super.begin(application, group, name, timeout - (int) elapsed);
        try (Place place = new Place()) {
            return repeat(BEGIN_MS, timeout, place::take, attempt);
        }
    }

    @Override
    public GlobalStatus globalReport(String xid, GlobalStatus status) {
        try {
            return repeat(REPORT_MS, Long.MAX_VALUE, () -> true, elapsed -> report(xid, status));
        } catch (TransactionException | RuntimeException e) {
            // The engine would only log a TransactionException, and return a success.
            // After startAsync, nobody gets this exception, and the callback is never called.
            throw new IllegalStateException("The outcome of saga " + xid + " is not confirmed: " + e.getMessage(), e);
        }
    }

    /** Seata's own method takes a failed result for a confirmation. */
    private static GlobalStatus report(String xid, GlobalStatus status) throws TransactionException {
        GlobalReportRequest request = new GlobalReportRequest();
        request.setXid(xid);
        request.setGlobalStatus(status);
        try {
            GlobalReportResponse answer = (GlobalReportResponse) TmNettyRemotingClient.getInstance().sendSyncRequest(request);
            if (answer.getResultCode() == ResultCode.Success) return answer.getGlobalStatus();
            throw new TransactionException(answer.getTransactionExceptionCode(), answer.getMsg());
        } catch (TimeoutException e) {
            throw new TransactionException(TransactionExceptionCode.IO, "RPC timeout", e);
        }
    }

    private static <T> T repeat(long patienceMs, long endMs, BooleanSupplier mayWait, Attempt<T> attempt)
            throws TransactionException {
        for (long start = System.nanoTime(), elapsed = 0; ; ) {
            try {
                return attempt.make(elapsed);
            } catch (TransactionException | RuntimeException e) {
                if (!isLost(e) || !mayWait.getAsBoolean() || !pause()) throw e;
                elapsed = (System.nanoTime() - start) / 1_000_000;
                endMs = Math.min(endMs, elapsed + patienceMs);
                if (elapsed >= endMs) throw e;
            }
        }
    }

    /** False for deliberate refusals. */
    private static boolean isLost(Exception e) {
        String text = String.valueOf(e.getMessage());
        if (e instanceof TransactionException) {
            TransactionExceptionCode code = ((TransactionException) e).getCode();
            if (code == TransactionExceptionCode.BeginFailed) return FAILOVER.matcher(text).find();
            return code == TransactionExceptionCode.IO || code == TransactionExceptionCode.FailedStore;
        }
        // Only the text tells a refused client from a failed connection.
        boolean isRefused = text.contains("the registration is refused") && !text.contains("takes no clients now");
        return !isRefused && !(e.getCause() instanceof InterruptedException);
    }

    private static boolean pause() {
        try {
            Thread.sleep(PAUSE_MS);
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }
}
