// Four JDBC clients read binary values while the column's type changes. Each request begins by
// setting the tenant. The arguments are pgweir's port and the port that gets the DDL.
import java.sql.*;
import java.util.concurrent.*;

public class RollingDeployment {
  static final Semaphore reads = new Semaphore(0);
  static volatile boolean done = false;

  static Connection connect(String port) throws SQLException {
    return DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + port + "/app?user=app");
  }

  static void read(String port) throws SQLException {
    PreparedStatement statement = connect(port).prepareStatement(
        "SELECT set_config('app.tenant', '1', true); SELECT id FROM qc.t WHERE id = ?");
    while (!done) {
      try {
        statement.setInt(1, 1);
        statement.execute();
        statement.getMoreResults();
        ResultSet rows = statement.getResultSet();
        rows.next();
        if (rows.getDouble(1) != 1) throw new SQLException("read " + rows.getDouble(1));
        reads.release();
      } catch (SQLException error) {
        if (!"0A000".equals(error.getSQLState())) throw error;
      }
    }
  }

  public static void main(String[] ports) throws Exception {
    for (int i = 0; i < 4; ++i) {
      new Thread(() -> {
        try {
          read(ports[0]);
        } catch (SQLException error) {
          error.printStackTrace();
          System.exit(1);
        }
      }).start();
    }
    Statement migration = connect(ports[1]).createStatement();
    for (String type : new String[] {"int", "real", "int", "real"}) {
      migration.execute("ALTER TABLE qc.t ALTER id TYPE " + type);
      reads.drainPermits();
      reads.acquire(100);
    }
    done = true;
  }
}
