// A TCC action without a fence, and the start of the client.
import java.util.function.BiConsumer;
import org.apache.seata.integration.tx.api.util.ProxyUtil;
import org.apache.seata.rm.RMClient;
import org.apache.seata.rm.tcc.api.BusinessActionContext;
import org.apache.seata.rm.tcc.api.BusinessActionContextParameter;
import org.apache.seata.rm.tcc.api.LocalTCC;
import org.apache.seata.rm.tcc.api.TwoPhaseBusinessAction;
import org.apache.seata.tm.TMClient;

@LocalTCC
public interface Payment {
    @TwoPhaseBusinessAction(name = "payment", commitMethod = "commit", rollbackMethod = "rollback")
    boolean prepare(BusinessActionContext context, @BusinessActionContextParameter(paramName = "amount") int amount);

    boolean commit(BusinessActionContext context);

    boolean rollback(BusinessActionContext context);

    /** @param phaseTwo gets the direction and the amount */
    static Payment connect(String address, BiConsumer<String, Object> phaseTwo) {
        System.setProperty("service.default.grouplist", address);
        TMClient.init("java", "default_tx_group");
        RMClient.init("java", "default_tx_group");
        Action.phaseTwo = phaseTwo;
        return ProxyUtil.createProxy(new Action());
    }

    class Action implements Payment {
        static BiConsumer<String, Object> phaseTwo;

        @Override
        public boolean prepare(
                BusinessActionContext context, @BusinessActionContextParameter(paramName = "amount") int amount) {
            return true;
        }

        @Override
        public boolean commit(BusinessActionContext context) {
            phaseTwo.accept("commit", context.getActionContext("amount"));
            return true;
        }

        @Override
        public boolean rollback(BusinessActionContext context) {
            phaseTwo.accept("rollback", context.getActionContext("amount"));
            return true;
        }
    }
}
