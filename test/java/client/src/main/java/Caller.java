// A launcher that follows the lines of its input, like Partner. Its calls pass on only the XID, as Seata's integrations do.
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Scanner;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.tm.TMClient;
import org.apache.seata.tm.api.GlobalTransaction;
import org.apache.seata.tm.api.GlobalTransactionContext;

public final class Caller {
    public static void main(String[] args) throws Exception {
        System.setProperty("service.default.grouplist", args[0]);
        TMClient.init("java", "default_tx_group");
        var client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
        GlobalTransaction transaction = null;
        for (var input = new Scanner(System.in, "UTF-8"); input.hasNext(); ) {
            String result = "";
            switch (input.next()) {
                case "begin" -> {
                    transaction = GlobalTransactionContext.createNew();
                    transaction.begin(600_000, "java");
                }
                case "post" -> {
                    var request = HttpRequest.newBuilder(URI.create(input.next()))
                            .header(RootContext.KEY_XID, RootContext.getXID())
                            .POST(HttpRequest.BodyPublishers.noBody());
                    var answer = client.send(request.build(), HttpResponse.BodyHandlers.ofString());
                    result = answer.statusCode() + " " + answer.body();
                }
                case "commit" -> transaction.commit();
                case "rollback" -> transaction.rollback();
                default -> throw new IllegalArgumentException("unknown command");
            }
            System.out.println("done " + result);
        }
        System.exit(0);
    }
}
