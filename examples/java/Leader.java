// A payments ledger in memory, with a leader and standbys, on plain JDBC. docs/guide/leader.md explains it.
import com.sun.net.httpserver.*;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.sql.*;
import java.util.*;
import java.util.concurrent.*;

/** The main thread owns the connection and the state. The HTTP threads only put requests into its queue. */
public class Leader {
    record Payment(String client, long number, String payer, String payee, long cents) {}
    record Answer(int status, String json) {}
    record Decision(Payment payment, Answer answer) {}
    record Request(Payment payment, CompletableFuture<Answer> answer) {} // without a payment, it asks for the balances

    static final String DEMO = "jdbc:postgresql://127.0.0.1:7432,127.0.0.1:7442,127.0.0.1:7452/walle"
        + "?targetServerType=primary&connectTimeout=2&socketTimeout=2";
    static final String FORM = "client=A&number=N&from=A&to=A&cents=N"
        .replace("A", "[a-zA-Z0-9]{1,64}").replace("N", "[1-9][0-9]{0,14}");
    static final Answer REPEAT = new Answer(503, "\"repeat the request on the leader\"");
    static final long LEASE_MS = 5000, WAIT_MS = 2000;

    static final Map<String, Long> balances = new TreeMap<>();
    static final Map<String, Decision> latest = new HashMap<>(); // each client's last payment
    static final BlockingDeque<Request> requests = new LinkedBlockingDeque<>();
    static final String token = UUID.randomUUID().toString(); // lets a claim on another node replace this program's own
    static volatile boolean running = true, standby = true;
    static Connection connection;
    static PreparedStatement statement; // the latest one, whose rows are valid until the next
    static String position; // in the stream, after the entry that was applied last
    static long applied, attempt, renewAt, leaseEnd; // the last two are values of System.nanoTime, a monotonic clock

    public static void main(String[] args) throws IOException {
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[0])), 0);
        server.setExecutor(Executors.newFixedThreadPool(64));
        server.createContext("/", Leader::handle);
        server.start();
        System.out.println("listening on port " + server.getAddress().getPort());
        var ended = new Semaphore(0);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> { running = false; ended.acquireUninterruptibly(); }));
        try {
            while (running) session();
            ended.release();
        } catch (Throwable fatal) {
            fatal.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    /** Returns after an error that can pass. For the next session, the driver skips the nodes that do not answer. */
    static void session() throws SQLException, InterruptedException {
        try (Connection opened = DriverManager.getConnection(System.getenv().getOrDefault("CLUSTER_URL", DEMO))) {
            connection = opened;
            sql(LEASE_MS, "SET walle_client.service = 'payments'; SET lock_timeout = " + WAIT_MS);
            if (position == null && !sql(LEASE_MS, "SELECT FROM walle.streams WHERE name = 'payments'").next())
                sql(LEASE_MS, "CREATE STREAM IF NOT EXISTS payments"
                    + " (client text, number bigint, payer text, payee text, cents bigint) WITH (service = 'payments')");
            while (running) campaign();
        } catch (SQLException e) {
            if (!String.valueOf(e.getSQLState()).matches("(08|40|53|55|57)...|WA001")) throw e;
            System.out.println("connecting again after " + e.getSQLState() + ": " + e.getMessage());
            Thread.sleep(200);
        }
    }

    /** Reads a page, and waits for WAIT_MS. The session keeps its place in line, because the next call comes soon. */
    static void campaign() throws SQLException, InterruptedException {
        read(LEASE_MS); // also notices a node that is cut off, where CLAIM would only keep timing out
        String text = "CLAIM STREAM payments WITH (renew = 'client', lease = ?, token = ?, attempt = ?)";
        try (ResultSet claim = sql(WAIT_MS + LEASE_MS, text, LEASE_MS + "ms", token, ++attempt)) {
            claim.next();
            long term = claim.getLong("term"), tail = claim.getLong("tail_entry_id");
            renew(LEASE_MS);
            standby = false;
            System.out.println("leading in term " + term);
            while (running) {
                if (System.nanoTime() - renewAt >= 0) renew(leaseLeft()); // also during a long replay
                else if (applied < tail) read(leaseLeft());
                else if (serve(requests.poll(100, TimeUnit.MILLISECONDS))) tail++;
            }
            sql(LEASE_MS, "RELEASE STREAM payments"); // so that the next leader need not wait for the lease
        } catch (SQLException e) {
            if (!"55P03".equals(e.getSQLState())) throw e;
            standby = true;
            for (Request request; (request = requests.poll()) != null; ) request.answer.complete(REPEAT);
        }
    }

    static void renew(long timeoutMs) throws SQLException {
        long sent = System.nanoTime();
        ResultSet lease = sql(timeoutMs, "RENEW STREAM payments");
        lease.next();
        leaseEnd = sent + lease.getLong("valid_ms") * 1_000_000;
        renewAt = System.nanoTime() + LEASE_MS / 10 * 1_000_000;
    }

    static long leaseLeft() throws SQLException {
        long ms = (leaseEnd - System.nanoTime()) / 1_000_000;
        if (ms <= 0) throw new SQLException("the lease has expired", "WA001");
        return ms;
    }

    /**
     * Answers a request, or appends its payment, puts it back into the queue and returns true. If the outcome of the
     * INSERT is unknown, the next CLAIM decides it: after the replay, the payment is either in the state or still new.
     */
    static boolean serve(Request request) throws SQLException {
        if (request == null || request.answer.isDone()) return false;
        requests.addFirst(request);
        Payment p = request.payment;
        Decision last = p == null ? null : latest.get(p.client);
        if (p != null && (last == null || p.number > last.payment.number)) {
            sql(leaseLeft(), "INSERT INTO payments (entry_id, client, number, payer, payee, cents)"
                + " VALUES (?, ?, ?, ?, ?, ?)", applied + 1, p.client, p.number, p.payer, p.payee, p.cents);
            return true;
        }
        leaseLeft(); // without the lease, another leader may have appended payments that this state lacks
        var json = new StringJoiner(", ", "{", "}");
        if (p == null) balances.forEach((name, cents) -> json.add("\"" + name + "\": " + cents));
        request.answer.complete(p == null ? new Answer(200, json.toString())
            : p.equals(last.payment) ? last.answer : new Answer(409, "\"number used\""));
        return false;
    }

    /** Applies a page of entries. Nothing else changes the state, so it never has a payment that is not committed. */
    static void read(long timeoutMs) throws SQLException {
        ResultSet row = sql(timeoutMs, "SELECT * FROM walle.read('payments', after => ?::text)", position);
        for (; row.next(); position = row.getString("next_position")) {
            if (row.getObject("entry_id") == null) continue;
            if (row.getLong("entry_id") != ++applied) throw new IllegalStateException("the stream was trimmed");
            var p = new Payment(row.getString("client"), row.getLong("number"), row.getString("payer"),
                row.getString("payee"), row.getLong("cents"));
            var paid = balances.getOrDefault(p.payer, 0L) >= p.cents - (p.payer.equals("bank") ? Long.MAX_VALUE : 0);
            if (paid) balances.merge(p.payer, -p.cents, Long::sum);
            if (paid) balances.merge(p.payee, p.cents, Long::sum);
            latest.put(p.client, new Decision(p, paid ? new Answer(200, "\"paid\"") : new Answer(402, "\"refused\"")));
        }
    }

    /** Gives each statement its own deadline, in place of the URL's socketTimeout. Missing it ends the connection. */
    static ResultSet sql(long timeoutMs, String text, Object... values) throws SQLException {
        connection.setNetworkTimeout(Runnable::run, (int) timeoutMs);
        if (statement != null) statement.close();
        statement = connection.prepareStatement(text);
        for (int i = 0; i < values.length; i++) statement.setObject(i + 1, values[i]);
        return statement.execute() ? statement.getResultSet() : null;
    }

    static void handle(HttpExchange http) throws IOException {
        try (http) {
            String body = new String(http.getRequestBody().readNBytes(1000), "US-ASCII");
            String[] f = body.split("[=&]");
            Answer answer = http.getRequestMethod().equals("GET") ? ask(null)
                : body.matches(FORM) ? ask(new Payment(f[1], Long.parseLong(f[3]), f[5], f[7], Long.parseLong(f[9])))
                : new Answer(400, "\"a payment is client=NAME&number=N&from=NAME&to=NAME&cents=N\"");
            http.sendResponseHeaders(answer.status, 0);
            http.getResponseBody().write((answer.json + "\n").getBytes("US-ASCII"));
        }
    }

    static Answer ask(Payment payment) {
        if (standby) return REPEAT;
        var request = new Request(payment, new CompletableFuture<>());
        requests.add(request);
        Answer answer = request.answer.completeOnTimeout(REPEAT, 20, TimeUnit.SECONDS).join();
        requests.remove(request);
        return answer;
    }
}
