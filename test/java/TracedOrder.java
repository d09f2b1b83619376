// Commits a transaction within a span for each line of input, as a traced service does for a request.
import io.opentelemetry.api.GlobalOpenTelemetry;
import java.util.Scanner;
import org.apache.seata.tm.api.GlobalTransactionContext;

public class TracedOrder {
    public static void main(String[] args) throws Exception {
        var payment = Payment.connect(args[0], (direction, amount) -> {});
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            var span = GlobalOpenTelemetry.getTracer("shop").spanBuilder(input.nextLine()).startSpan();
            try (var scope = span.makeCurrent()) {
                var transaction = GlobalTransactionContext.createNew();
                transaction.begin(600_000, "order");
                payment.prepare(null, 1);
                transaction.commit();
            }
            span.end();
            System.out.println("done " + span.getSpanContext().getTraceId());
        }
        System.exit(0);
    }
}
