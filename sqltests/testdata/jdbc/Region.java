import java.sql.*;
import java.util.*;

/** JDBC in a region that is cut off: java Region.java URL OTHER_URL. Ends with a trace on surprise. */
class Region {
    static void equal(Object got, Object want) {
        if (!Objects.equals(got, want)) throw new AssertionError("got " + got + ", want " + want);
    }

    static void write(Connection c) throws SQLException {
        c.createStatement().execute("CLAIM STREAM by_jdbc");
        PreparedStatement insert = c.prepareStatement("INSERT INTO by_jdbc (item, sizes) VALUES (?, ?)");
        for (int i = 1; i <= 7; i++) { // it is prepared on the server after the fifth
            insert.setString(1, "shoe");
            insert.setArray(2, c.createArrayOf("integer", new Integer[] {i}));
            equal(insert.executeUpdate(), 1);
        }
    }

    static void read(Connection c) throws SQLException {
        equal(c.isValid(10), true);
        c.setAutoCommit(false);
        ResultSet rows = c.createStatement().executeQuery("SELECT item, sizes FROM by_jdbc ORDER BY entry_id");
        equal(rows.getMetaData().getColumnTypeName(2), "_int4"); // this and the keys come from pg_catalog
        List<Object> sizes = new ArrayList<>();
        while (rows.next()) sizes.addAll(List.of((Object[]) rows.getArray("sizes").getArray()));
        equal(sizes, List.of(1, 2, 3, 4, 5, 6, 7));
        c.setAutoCommit(true);
        ResultSet keys = c.getMetaData().getPrimaryKeys(null, "public", "by_jdbc");
        equal(keys.next() ? keys.getString("COLUMN_NAME") : null, "entry_id");
        try {
            c.createStatement().executeQuery("SELECT n FROM far");
            throw new AssertionError("a stream without a majority has answered");
        } catch (SQLException e) {
            equal(e.getSQLState(), "57P03");
        }
    }

    public static void main(String[] args) throws SQLException {
        try (var writer = DriverManager.getConnection(args[0] + "&targetServerType=primary");
             var reader = DriverManager.getConnection(args[1])) {
            write(writer);
            read(reader);
        }
    }
}
