// The JDBC drivers of PostgreSQL and MariaDB. See ../drivers.ts for the protocol.
import java.sql.DriverManager;
import java.util.Objects;
import java.util.Properties;
import java.util.Scanner;
import java.util.logging.LogManager;
import java.util.stream.Stream;

class Jdbc {
  static Stream<Object> answer(String query, String url, String user, String password) throws Exception {
    var given = new Properties();
    if (!user.isEmpty()) given.put("user", user);
    if (!password.isEmpty()) given.put("password", password);
    if (!query.isEmpty()) {
      try (var connection = DriverManager.getConnection(url, given)) {
        var rows = connection.createStatement().executeQuery(query);
        rows.next();
        return Stream.of(rows.getString(1));
      }
    }
    if (url.startsWith("jdbc:postgresql:")) {
      var fields = org.postgresql.Driver.parseURL(url, given);
      return Stream.of("PGHOST", "PGPORT", "user", "password", "PGDBNAME").map(fields::getProperty);
    }
    var parsed = org.mariadb.jdbc.UrlParser.parse(url, given);
    var address = parsed.getHostAddresses().get(0);
    return Stream.of(address.host, address.port, parsed.getUsername(), parsed.getPassword(), parsed.getDatabase());
  }

  public static void main(String[] arguments) {
    LogManager.getLogManager().reset();
    for (var input = new Scanner(System.in); input.hasNextLine(); ) {
      var words = input.nextLine().split("\t", -1);
      try {
        var fields = answer(words[0], words[1], words[2], words[3]);
        System.out.println("ok\t" + String.join("\t", fields.map(each -> Objects.toString(each, "")).toList()));
      } catch (Exception error) {
        System.out.println(error.toString().replaceAll("\\s", " "));
      }
    }
  }
}
