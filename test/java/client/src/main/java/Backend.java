// An HTTP service that joins its caller's transaction, as Seata's filter does. Its path is /AMOUNT/ENDING.
import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Scanner;
import org.apache.seata.core.context.RootContext;

public final class Backend {
    public static void main(String[] args) throws Exception {
        Payment payment = Payment.connect(args[0], (direction, amount) -> System.out.println(direction + " " + amount));
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            try (exchange) {
                String[] path = exchange.getRequestURI().getPath().split("/");
                int amount = Integer.parseInt(path[1]);
                RootContext.bind(exchange.getRequestHeaders().getFirst(RootContext.KEY_XID));
                if (amount > 0) payment.prepare(null, amount);
                RootContext.unbind();
                // Closing an exchange without an answer closes its connection.
                if (path[2].equals("lost")) return;
                byte[] body = ("{\"code\":\"" + path[2] + "\"}").getBytes();
                exchange.sendResponseHeaders(path[2].equals("broken") ? 500 : 200, body.length);
                exchange.getResponseBody().write(body);
            }
        });
        server.start();
        for (var input = new Scanner(System.in); input.hasNext(); input.next())
            System.out.println("done " + server.getAddress().getPort());
        System.exit(0);
    }
}
