// Serves JDBC connections to the matrix. The class Remote in drivers.py describes the protocol.
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.io.StringReader;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import org.postgresql.PGConnection;
import org.postgresql.PGNotification;
import org.postgresql.PGStatement;

public class MatrixDriver {
  private static final String LISTENER_LOST = "0";

  private Connection connection;
  private boolean lostListener;

  public static void main(String[] arguments) throws IOException {
    int port = Integer.parseInt(arguments[0]);
    try (ServerSocket listener = new ServerSocket(port, 100, InetAddress.getLoopbackAddress())) {
      while (true) {
        Socket socket = listener.accept();
        new Thread(() -> new MatrixDriver().serve(socket)).start();
      }
    }
  }

  private void serve(Socket socket) {
    try (socket) {
      BufferedReader in = new BufferedReader(new InputStreamReader(socket.getInputStream()));
      PrintWriter out = new PrintWriter(socket.getOutputStream(), true);
      for (String line = in.readLine(); line != null; line = in.readLine()) {
        out.println(reply(line.split("\t", -1)));
      }
      if (connection != null) connection.close();
    } catch (IOException | SQLException error) {
      error.printStackTrace();
    }
  }

  private String reply(String[] request) throws IOException {
    List<String> reply = new ArrayList<>(List.of("ok"));
    try {
      run(request, reply);
      return String.join("\t", reply);
    } catch (SQLException error) {
      String sqlstate = Objects.toString(error.getSQLState(), "");
      return "error\t" + sqlstate + "\t" + error.getMessage().replaceAll("\\s+", " ");
    }
  }

  private void run(String[] request, List<String> values) throws IOException, SQLException {
    switch (request[0]) {
      case "connect" -> connection = DriverManager.getConnection(
          "jdbc:postgresql://%s:%s/%s?ApplicationName=%s"
              .formatted(request[1], request[2], request[3], request[6]),
          request[4], request[5]);
      case "query", "prepared" -> query(request, values);
      case "pipeline" -> batch(request);
      case "copy" -> connection.unwrap(PGConnection.class).getCopyAPI().copyIn(
          request[1], new StringReader(String.join("\n", parameters(request)) + "\n"));
      case "notifications" -> {
        for (PGNotification one : connection.unwrap(PGConnection.class).getNotifications()) {
          values.add(one.getParameter());
        }
        noteWarnings(connection.getWarnings());
        connection.clearWarnings();
        if (lostListener) values.add(LISTENER_LOST);
      }
      case "begin" -> {
        connection.setReadOnly(request[1].equals("READ ONLY"));
        connection.setAutoCommit(false);
      }
      case "commit", "rollback" -> end(request[0].equals("commit"));
      case "closed" -> {
        if (connection.isClosed()) values.add("1");
      }
      default -> throw new IllegalArgumentException(request[0]);
    }
  }

  private static List<String> parameters(String[] request) {
    return Arrays.asList(request).subList(2, request.length);
  }

  private PreparedStatement prepare(String sql) throws SQLException {
    return connection.prepareStatement(sql.replaceAll("\\$\\d+", "?"));
  }

  private void query(String[] request, List<String> values) throws SQLException {
    try (PreparedStatement statement = prepare(request[1])) {
      // Other statements are prepared on the server at their fifth execution.
      if (request[0].equals("prepared")) statement.unwrap(PGStatement.class).setPrepareThreshold(1);
      int position = 0;
      for (String value : parameters(request)) statement.setLong(++position, Long.parseLong(value));
      if (statement.execute()) collect(statement, values);
      noteWarnings(statement.getWarnings());
    }
  }

  private void noteWarnings(SQLWarning first) {
    for (SQLWarning one = first; one != null; one = one.getNextWarning()) {
      lostListener |= "01000".equals(one.getSQLState());
    }
  }

  private static void collect(Statement statement, List<String> values) throws SQLException {
    try (ResultSet rows = statement.getResultSet()) {
      while (rows.next()) values.add(rows.getString(1));
    }
  }

  private void batch(String[] request) throws SQLException {
    try (PreparedStatement statement = prepare(request[1])) {
      for (String value : parameters(request)) {
        statement.setLong(1, Long.parseLong(value));
        statement.addBatch();
      }
      statement.executeBatch();
    }
  }

  private void end(boolean commits) throws SQLException {
    if (commits) {
      connection.commit();
    } else if (!connection.getAutoCommit()) {
      connection.rollback();
    }
    connection.setAutoCommit(true);
    connection.setReadOnly(false);
  }
}
