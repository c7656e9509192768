// The JDBC driver: fetch size, autosave and CURRENT_TIMESTAMP in read-only transactions, and
// generated keys. frameworks_test.cc describes the protocol.
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

public class JdbcShop {
  // The export and the reports each make more than a tenth of the reads, so none of them can go
  // to the primary unnoticed.
  enum Read { ORDER_HISTORY, EXPORT, DATED_REPORT, AUTOSAVE_REPORT, PRODUCT_PAGE }

  static final class Client implements Callable<String> {
    private final int customer;
    private final Connection plain = connect("");
    private final Connection autosave = connect("?autosave=conservative");

    Client(int customer) throws SQLException {
      this.customer = customer;
    }

    // Stops at its first error, so that a full pool costs one timeout.
    @Override
    public String call() {
      StringBuilder lines = new StringBuilder();
      int reads = customer;
      try {
        for (int n = 0; n < Integer.parseInt(System.getenv("SHOP_REQUESTS")); n++) {
          Read kind = Read.values()[reads % Read.values().length];
          boolean writes = (n + customer) % 10 == 0;
          String result = writes ? "PLACE_ORDER " + placeOrder(n) : kind + " " + read(kind, n);
          if (!writes) reads++;
          lines.append(customer + "." + n + " " + result + "\n");
        }
      } catch (SQLException error) {
        lines.append(customer + " unexpected error: " + error.getSQLState() + " " + error + "\n");
      }
      return lines.toString();
    }

    String read(Read kind, int n) throws SQLException {
      String product = "SELECT name, price FROM shop_products WHERE id = ?";
      String total = "SELECT sum(price) FROM shop_products WHERE category = ?";
      return switch (kind) {
        case ORDER_HISTORY -> rows(plain, 0,
            "SELECT product_id FROM shop_orders WHERE customer = ? ORDER BY id", customer);
        case PRODUCT_PAGE -> rows(plain, 0, product, customer + n);
        case EXPORT -> readOnly(plain, 20,
            "SELECT id FROM shop_products WHERE category = ? ORDER BY id");
        case DATED_REPORT -> readOnly(plain, 0,
            "SELECT count(*) FROM shop_products WHERE category = ? AND added < CURRENT_TIMESTAMP", total);
        case AUTOSAVE_REPORT -> readOnly(autosave, 0, product, total);
      };
    }

    // What Spring does for @Transactional(readOnly = true).
    private String readOnly(Connection db, int fetchSize, String... queries) throws SQLException {
      db.setReadOnly(true);
      db.setAutoCommit(false);
      StringBuilder results = new StringBuilder();
      for (String sql : queries) results.append(rows(db, fetchSize, sql, customer));
      db.commit();
      db.setAutoCommit(true);
      db.setReadOnly(false);
      return results.toString();
    }

    // The key depends on the other clients, so the result is the row that it names.
    private String placeOrder(int n) throws SQLException {
      Connection db = customer % 2 == 0 ? plain : autosave;
      String sql = "INSERT INTO shop_orders (customer, product_id) VALUES (?, ?)";
      db.setAutoCommit(false);
      int id;
      try (PreparedStatement insert = db.prepareStatement(sql, Statement.RETURN_GENERATED_KEYS)) {
        insert.setInt(1, customer);
        insert.setInt(2, customer + n);
        insert.executeUpdate();
        ResultSet keys = insert.getGeneratedKeys();
        keys.next();
        id = keys.getInt("id");
      }
      db.commit();
      db.setAutoCommit(true);
      return rows(plain, 0, "SELECT customer, product_id FROM shop_orders WHERE id = ?", id);
    }
  }

  static Connection connect(String options) throws SQLException {
    String url = "jdbc:postgresql://" + System.getenv("PGHOST") + ":" + System.getenv("PGPORT")
        + "/" + System.getenv("PGDATABASE") + options;
    return DriverManager.getConnection(url, System.getenv("PGUSER"), "");
  }

  static String rows(Connection db, int fetchSize, String sql, int value) throws SQLException {
    try (PreparedStatement query = db.prepareStatement(sql)) {
      query.setFetchSize(fetchSize);
      query.setInt(1, value);
      ResultSet result = query.executeQuery();
      List<String> cells = new ArrayList<>();
      while (result.next()) {
        for (int i = 1; i <= result.getMetaData().getColumnCount(); i++) cells.add(result.getString(i));
      }
      return cells.toString();
    }
  }

  static void checkpoint(String name) throws InterruptedException {
    System.out.println("checkpoint: " + name);
    while (!Files.exists(Path.of(System.getenv("SHOP_FOLDER"), name))) Thread.sleep(20);
  }

  public static void main(String[] arguments) throws Exception {
    List<Client> clients = new ArrayList<>();
    for (int customer = 1; customer <= Integer.parseInt(System.getenv("SHOP_CLIENTS")); customer++)
      clients.add(new Client(customer));
    Connection first = clients.get(0).plain;
    System.out.println("version: JDBC driver " + first.getMetaData().getDriverVersion() + ", Java "
        + System.getProperty("java.version"));
    first.createStatement().execute("CREATE TABLE shop_orders (id serial PRIMARY KEY, customer int,"
        + " product_id int REFERENCES shop_products)");
    for (Read kind : Read.values()) clients.get(0).read(kind, 0);
    checkpoint("ready");
    for (Future<String> lines : Executors.newCachedThreadPool().invokeAll(clients))
      System.out.print(lines.get());
    checkpoint("idle");
    // This use also keeps the garbage collector from closing the connections earlier.
    for (Client client : clients) {
      client.plain.close();
      client.autosave.close();
    }
    System.exit(0);
  }
}
