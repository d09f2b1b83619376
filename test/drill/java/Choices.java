// Shows what the load balancer chooses. Each line of input has an XID and ports, and is answered with the chosen ports.
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Scanner;
import java.util.TreeSet;
import org.apache.seata.discovery.loadbalance.LoadBalanceFactory;

public class Choices {
    public static void main(String[] args) throws Exception {
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            var line = new Scanner(input.nextLine());
            String xid = line.next();
            var servers = new ArrayList<InetSocketAddress>();
            while (line.hasNextInt()) servers.add(new InetSocketAddress("127.0.0.1", line.nextInt()));
            var chosen = new TreeSet<Integer>();
            for (int i = 0; i < 100; i++) chosen.add(LoadBalanceFactory.getInstance().select(servers, xid).getPort());
            var threads = Thread.getAllStackTraces().keySet().stream();
            long watched = threads.filter(thread -> thread.getName().startsWith("ReadyLoadBalance")).count();
            System.out.println("{\"chosen\":" + chosen + ",\"watched\":" + watched + "}");
        }
        System.exit(0);
    }
}
