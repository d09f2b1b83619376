// A load balancer for Seata's Java client. It avoids servers of fastify-seata that are dead, stopping or not ready.
// Copy this file into your service. It needs Java 8. Before Seata 2.1, the imports begin with io.seata. Then:
//   1. Write this class's full name into META-INF/services/org.apache.seata.discovery.loadbalance.LoadBalance.
//   2. Set client.loadBalance.type to ReadyLoadBalance.
package fastifyseata;

import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.URL;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.logging.Logger;
import org.apache.seata.common.DefaultValues;
import org.apache.seata.common.loader.EnhancedServiceLoader;
import org.apache.seata.common.loader.LoadLevel;
import org.apache.seata.discovery.loadbalance.LoadBalance;

@LoadLevel(name = "ReadyLoadBalance")
public class ReadyLoadBalance implements LoadBalance {
    private static final Logger LOG = Logger.getLogger(ReadyLoadBalance.class.getName());
    private static final int PAUSE_MS = Integer.getInteger("readyLoadBalance.pauseMs", 200);
    private static final int TIMEOUT_MS = Integer.getInteger("readyLoadBalance.timeoutMs", 500);
    /** Seata does not tell when an address is removed. It only stops offering it. */
    private static final int FORGET_MS = Integer.getInteger("readyLoadBalance.forgetMs", 30_000);
    /** Seata's own server may log an error for each probe. */
    private static final int MAX_PAUSE_MS = 300_000;

    private enum State {
        READY,
        DOWN,
        /** It may be Seata's own server. That is never avoided, because no other one may know its transactions. */
        UNKNOWN
    }

    private final Map<InetSocketAddress, Watch> watches = new ConcurrentHashMap<>();

    @Override
    public <T> T select(List<T> servers, String xid) throws Exception {
        // All first probes start before any of them is waited for.
        servers.forEach(this::watchOf);
        List<T> usable = new ArrayList<>();
        boolean isAnyReady = false;
        for (T server : servers) {
            State state = watchOf(server).state();
            if (state != State.DOWN) usable.add(server);
            isAnyReady |= state == State.READY;
        }
        LoadBalance standard = EnhancedServiceLoader.load(LoadBalance.class, DefaultValues.DEFAULT_LOAD_BALANCE);
        return standard.select(isAnyReady ? usable : servers, xid);
    }

    private Watch watchOf(Object server) {
        Watch watch = watches.get(server);
        if (watch == null) watch = watches.computeIfAbsent((InetSocketAddress) server, this::startWatch);
        watch.offeredAt = now();
        return watch;
    }

    /** Each server has a thread of its own, so that a silent one delays no other probe. */
    private Watch startWatch(InetSocketAddress server) {
        Watch watch = new Watch(server);
        Thread thread = new Thread(watch, "ReadyLoadBalance " + server);
        thread.setDaemon(true);
        thread.start();
        return watch;
    }

    private static long now() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    private final class Watch implements Runnable {
        private final InetSocketAddress server;
        private final long firstResultDue = now() + TIMEOUT_MS + PAUSE_MS;
        private final CountDownLatch firstResult = new CountDownLatch(1);
        private volatile long offeredAt = now();
        private volatile State state = State.UNKNOWN;
        /** Until then, the server counts as ours without saying so. Later, another one may have its address. */
        private long oursUntil = now();

        Watch(InetSocketAddress server) {
            this.server = server;
        }

        /** Waits briefly for the first probe, or a service that seldom calls would never know a dead server. */
        State state() {
            try {
                firstResult.await(firstResultDue - now(), TimeUnit.MILLISECONDS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            return state;
        }

        @Override
        public void run() {
            try {
                long pause = PAUSE_MS;
                for (long due = now(); now() - offeredAt < FORGET_MS; Thread.sleep(PAUSE_MS)) {
                    if (now() < due) continue;
                    State before = state;
                    state = probe();
                    firstResult.countDown();
                    if (state != before) LOG.info("The coordinator " + server + " is " + state);
                    pause = state == State.UNKNOWN ? Math.min(4 * pause, MAX_PAUSE_MS) : PAUSE_MS;
                    due = now() + pause - PAUSE_MS;
                }
            } catch (InterruptedException e) {
                // The application is stopping.
            } finally {
                watches.remove(server, this);
            }
        }

        private State probe() {
            HttpURLConnection http;
            try {
                http = connect();
            } catch (IOException e) {
                boolean isForeign = state == State.UNKNOWN && firstResult.getCount() == 0;
                return isForeign ? State.UNKNOWN : State.DOWN;
            }
            try {
                int status = http.getResponseCode();
                boolean isOurs = "fastify-seata".equals(http.getHeaderField("x-coordinator"));
                boolean isLeaving = isOurs && http.getHeaderField("x-leaving") != null;
                // Closing the body keeps the connection for the next probe.
                InputStream body = status < 400 ? http.getInputStream() : http.getErrorStream();
                if (body != null) body.close();
                if (isOurs) oursUntil = now() + 2L * FORGET_MS;
                if (status == 200 && !isLeaving) return isOurs ? State.READY : State.UNKNOWN;
            } catch (IOException e) {
                http.disconnect();
            }
            return now() < oursUntil ? State.DOWN : State.UNKNOWN;
        }

        private HttpURLConnection connect() throws IOException {
            // Seata's client also connects to the address that it has resolved, and not to the name.
            String host = server.isUnresolved() ? server.getHostString() : server.getAddress().getHostAddress();
            URL url = new URL("http", host, server.getPort(), "/health?probe=ready");
            HttpURLConnection http = (HttpURLConnection) url.openConnection(Proxy.NO_PROXY);
            http.setConnectTimeout(TIMEOUT_MS);
            http.setReadTimeout(TIMEOUT_MS);
            http.setInstanceFollowRedirects(false);
            http.connect();
            return http;
        }
    }
}
