// Prints whether each targetServerType reaches a standby. The arguments are pgweir's two ports.
import java.sql.*;

public class TargetServerType {
  static String reached(String type, String first, String second) throws SQLException {
    String url = "jdbc:postgresql://127.0.0.1:" + first + ",127.0.0.1:" + second
        + "/app?user=app&targetServerType=" + type;
    try (Connection connection = DriverManager.getConnection(url)) {
      ResultSet rows = connection.createStatement().executeQuery(
          "/*pgweir: primary*/ SELECT pg_is_in_recovery()");
      rows.next();
      return rows.getString(1);
    }
  }

  public static void main(String[] ports) throws SQLException {
    for (String type : new String[] {"primary", "secondary", "preferSecondary"})
      System.out.println(
          type + " " + reached(type, ports[0], ports[1]) + reached(type, ports[1], ports[0]));
  }
}
