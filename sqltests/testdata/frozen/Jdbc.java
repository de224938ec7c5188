// See TestFrozenNode_Slow: java Jdbc.java DRIVER URL
import java.sql.*;

public class Jdbc {
    public static void main(String[] args) throws Exception {
        String url = args[1].replaceFirst("postgres://\\w+@", "jdbc:postgresql://");
        try (Connection connection = DriverManager.getConnection(url, "app", "")) {
            System.out.println(ask(connection));
            System.in.read();
            ask(connection);
        } catch (SQLException e) {
            System.out.println("gave up");
        }
        System.out.println(ask(DriverManager.getConnection(url, "app", "")));
    }

    static String ask(Connection connection) throws SQLException {
        connection.setNetworkTimeout(Runnable::run, 5000);
        // The sleep outlasts the URL's socketTimeout, as a standby's CLAIM does.
        ResultSet row = connection.createStatement().executeQuery("SELECT current_setting('walle.node') FROM pg_sleep(2.5)");
        row.next();
        return row.getString(1);
    }
}
