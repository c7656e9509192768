// What applications do through the JDBC driver; all that it is told is printed.
import java.io.StringReader;
import java.io.StringWriter;
import java.sql.*;
import org.postgresql.PGConnection;

public class Jdbc {
  static Connection connect(String name) throws SQLException {
    return DriverManager.getConnection(String.format(
        "jdbc:postgresql://%s:%s/%s?user=%s&ApplicationName=%s", System.getenv("PGHOST"),
        System.getenv("PGPORT"), System.getenv("PGDATABASE"), System.getenv("PGUSER"), name));
  }

  static void print(ResultSet rows) throws SQLException {
    while (rows.next()) System.out.println(rows.getString(1));
  }

  static void run(Connection connection, String sql) {
    try (Statement statement = connection.createStatement()) {
      statement.setFetchSize(3);
      if (statement.execute(sql)) print(statement.getResultSet());
    } catch (SQLException error) {
      System.out.println(error.getSQLState());
    }
  }

  // From the fifth time on the driver names the statement, and both clients choose the same name.
  static void inTurns(Connection one, Connection two) throws SQLException {
    PreparedStatement first = one.prepareStatement("SELECT v FROM plain WHERE id = ?");
    PreparedStatement second = two.prepareStatement("SELECT ? || current_setting('application_name')");
    for (int i = 1; i <= 12; ++i) {
      first.setInt(1, i);
      print(first.executeQuery());
      second.setString(1, "turn " + i + " of ");
      print(second.executeQuery());
    }
  }

  static void transactions(Connection connection) throws Exception {
    connection.setAutoCommit(false);
    run(connection, "SELECT v FROM plain WHERE id <= 10 ORDER BY id");
    run(connection, "CREATE TEMP TABLE mine (n int PRIMARY KEY) ON COMMIT DROP");
    PreparedStatement insert = connection.prepareStatement("INSERT INTO mine VALUES (?)");
    for (int i = 0; i < 3000; ++i) {
      insert.setInt(1, i);
      insert.addBatch();
    }
    System.out.println(insert.executeBatch().length);
    Savepoint before = connection.setSavepoint();
    run(connection, "INSERT INTO mine VALUES (1)");
    run(connection, "SELECT 1");
    connection.rollback(before);
    var copy = connection.unwrap(PGConnection.class).getCopyAPI();
    copy.copyIn("COPY mine FROM STDIN", new StringReader("-1\n-2\n"));
    StringWriter out = new StringWriter();
    copy.copyOut("COPY (SELECT count(*), min(n) FROM mine) TO STDOUT", out);
    System.out.print(out);
    connection.commit();
    connection.setReadOnly(true);
    connection.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
    run(connection, "SHOW transaction_isolation");
    run(connection, "INSERT INTO written(v) VALUES ('refused')");
    connection.rollback();
  }

  public static void main(String[] arguments) throws Exception {
    try (Connection one = connect("one"); Connection two = connect("two")) {
      inTurns(one, two);
      transactions(one);
      run(two, "SHOW transaction_isolation");
      try (Statement slow = two.createStatement()) {
        slow.setQueryTimeout(1);
        slow.execute("SELECT pg_sleep(60)");
      } catch (SQLException error) {
        System.out.println(error.getSQLState());
      }
      inTurns(two, one);
    }
  }
}
