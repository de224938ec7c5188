import java.sql.*;
import java.util.*;

/** The loop of docs/sql/resume.md: java Follow.java DIRECT_URL URL…. It reads through each URL, and appends through the first. */
public class Follow {
    static final List<String> seen = new ArrayList<>();
    static String position;

    static void readPage(Connection connection) throws SQLException {
        String sql = "SELECT * FROM walle.read('parcels', after => ?, wait => '2s')";
        try (PreparedStatement read = connection.prepareStatement(sql)) {
            read.setString(1, position);
            for (ResultSet row = read.executeQuery(); row.next(); ) {
                if (row.getObject("entry_id") != null) handle(row);
                position = row.getString("next_position");
            }
        }
    }

    static void handle(ResultSet row) throws SQLException { seen.add(row.getString("n")); }

    static void refused(Connection connection, String state) throws SQLException {
        try {
            for (int i = 0; i < 10; i++) readPage(connection);
        } catch (SQLException e) {
            if (e.getSQLState().equals(state)) return;
            throw e;
        }
        throw new AssertionError("no error " + state);
    }

    static void follow(Statement writer, String url) throws SQLException {
        String create = "CREATE STREAM parcels (n int) WITH (writers = 'any')";
        writer.execute(create);
        seen.clear();
        position = null;
        Connection[] readers = {DriverManager.getConnection(url), DriverManager.getConnection(url)};
        List<String> want = new ArrayList<>();
        for (int n = 1; n <= 20; n++) { // the driver prepares a statement that is frequent
            if (n == 16) writer.execute("ALTER STREAM parcels ADD COLUMN note text");
            writer.execute("INSERT INTO parcels VALUES (" + n + ")");
            want.add("" + n);
            while (seen.size() < n) {
                try {
                    readPage(readers[n / 2 % 2]);
                } catch (SQLException e) {
                    if (!e.getSQLState().equals("40001")) throw e;
                }
            }
        }
        position = position.replaceFirst("20", "1");
        writer.execute("TRIM STREAM parcels TO 5");
        refused(readers[0], "22023");
        writer.execute("DROP STREAM parcels");
        refused(readers[0], "42P01");
        writer.execute(create);
        refused(readers[0], "WA004");
        writer.execute("DROP STREAM parcels");
        if (!seen.equals(want)) throw new AssertionError("got " + seen);
    }

    public static void main(String[] urls) throws SQLException {
        Statement writer = DriverManager.getConnection(urls[0]).createStatement();
        for (String url : urls) follow(writer, url);
    }
}
