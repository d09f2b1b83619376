// Calls at a steady rate with Seata's default settings, and never repeats a call. See ../caller.ts for its output.
import java.util.concurrent.Executors;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.core.model.BranchType;
import org.apache.seata.rm.DefaultResourceManager;
import org.apache.seata.rm.tcc.TCCResource;
import org.apache.seata.rm.tcc.api.BusinessActionContext;
import org.apache.seata.tm.api.TransactionalExecutor.Code;
import org.apache.seata.tm.api.TransactionalExecutor.ExecutionException;

public class Caller {
    static final Exception DECLINED = new Exception("declined");

    public boolean commit(BusinessActionContext context) {
        say(context.getActionContext("n"), "carriedOut commit");
        return true;
    }

    public boolean rollback(BusinessActionContext context) {
        say(context.getActionContext("n"), "carriedOut rollback");
        return true;
    }

    static void say(Object n, String fact) {
        System.out.println("call " + n + " " + fact.replace('\n', ' '));
    }

    public static void main(String[] args) throws Exception {
        String name = args[0];
        int pauseMs = Integer.parseInt(args[1]), workMs = Integer.parseInt(args[2]), timeout = Integer.parseInt(args[3]);
        Order.connect(name);
        var action = new TCCResource();
        Class<?>[] parameters = {BusinessActionContext.class};
        action.setActionName(name);
        action.setTargetBean(new Caller());
        action.setCommitMethod(Caller.class.getMethod("commit", parameters));
        action.setRollbackMethod(Caller.class.getMethod("rollback", parameters));
        action.setCommitArgsClasses(parameters);
        action.setRollbackArgsClasses(parameters);
        action.setPhaseTwoCommitKeys(new String[1]);
        action.setPhaseTwoRollbackKeys(new String[1]);
        DefaultResourceManager.get().registerResource(action);
        var threads = Executors.newCachedThreadPool();
        for (int next = 0; ; Thread.sleep(pauseMs)) {
            int n = next++;
            say(n, "started " + System.currentTimeMillis());
            threads.execute(() -> call(name, n, workMs, timeout));
        }
    }

    static void call(String name, int n, int workMs, int timeout) {
        try {
            Order.run(timeout, () -> {
                String xid = RootContext.getXID(), data = "{\"actionContext\":{\"n\":" + n + "}}";
                say(n, "xid " + xid);
                Thread.sleep(workMs / 2);
                DefaultResourceManager.get().branchRegister(BranchType.TCC, name, null, xid, data, null);
                Thread.sleep(workMs / 2);
                say(n, n % 3 == 0 ? "asked rollback" : "asked commit");
                if (n % 3 == 0) throw DECLINED;
                return null;
            });
            say(n, "result ok");
        } catch (ExecutionException e) {
            boolean isDeclined = e.getOriginalException() == DECLINED && e.getCause() == null && e.getCode() != Code.RollbackFailure;
            say(n, isDeclined ? "result ok" : "result " + e.getCode() + " " + e.getCause() + " " + e.getOriginalException());
        } catch (Throwable e) {
            say(n, "result " + e);
        } finally {
            RootContext.unbind();
        }
    }
}
