// The application of rollout.py: workers repeat a transaction through a HikariCP pool until the
// process is stopped. It prints "ready" when the pool is full, and then one line for each request:
// "ok", "failed" if no statement had succeeded, or "cut" if the first one had.
// Arguments: JDBC URL, workers, pause between requests in ms, maxLifetime in ms.
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Properties;
import javax.sql.DataSource;

public class RolloutClient {
  static final int POOL_SIZE = 10;

  static DataSource openPool(String url, String lifetime) throws Exception {
    Properties settings = new Properties();
    settings.setProperty("jdbcUrl", url);
    settings.setProperty("maximumPoolSize", String.valueOf(POOL_SIZE));
    settings.setProperty("maxLifetime", lifetime);
    settings.setProperty("autoCommit", "false");
    settings.setProperty("connectionTimeout", "5000");
    // Reflection lets the linter compile this file where HikariCP is not installed.
    Class<?> config = Class.forName("com.zaxxer.hikari.HikariConfig");
    return (DataSource) Class.forName("com.zaxxer.hikari.HikariDataSource").getConstructor(config)
        .newInstance(config.getConstructor(Properties.class).newInstance(settings));
  }

  static String request(DataSource pool) {
    String outcome = "failed";
    try (Connection connection = pool.getConnection();
         Statement statement = connection.createStatement()) {
      statement.execute("INSERT INTO pgbench_history (delta) VALUES (1)");
      outcome = "cut";
      statement.execute("SELECT pg_sleep(0.2)");
      connection.commit();
      return "ok";
    } catch (SQLException error) {
      return outcome + " " + error.getSQLState() + " " + error.toString().replace('\n', ' ');
    }
  }

  public static void main(String[] arguments) throws Exception {
    DataSource pool = openPool(arguments[0], arguments[3]);
    Connection[] all = new Connection[POOL_SIZE];
    for (int i = 0; i < POOL_SIZE; i++) all[i] = pool.getConnection();
    for (Connection connection : all) connection.close();
    System.out.println("ready");
    long pause = Long.parseLong(arguments[2]);
    for (int i = 0; i < Integer.parseInt(arguments[1]); i++) {
      new Thread(() -> {
        try {
          while (true) {
            System.out.println(request(pool));
            Thread.sleep(pause);
          }
        } catch (InterruptedException error) {
          Thread.currentThread().interrupt();
        }
      }).start();
    }
  }
}
