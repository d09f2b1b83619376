package shop;

import java.util.List;
import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.web.server.context.WebServerApplicationContext;
import org.springframework.http.HttpStatus;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;

/** Plain Spring code. With the beans of {@link Seata}, its local transaction becomes an AT branch of the caller's transaction. */
@SpringBootApplication
@RestController
public class Payment {
  public record Charge(String order, int customer, int amount) {}

  private final JdbcTemplate database;

  public Payment(JdbcTemplate database) {
    this.database = database;
  }

  @PostMapping("/payments")
  @Transactional
  public void pay(@RequestBody Charge charge) {
    String debit = "UPDATE accounts SET balance = balance - ? WHERE id = ? AND balance >= ?";
    if (database.update(debit, charge.amount(), charge.customer(), charge.amount()) == 0) {
      throw new ResponseStatusException(HttpStatus.PAYMENT_REQUIRED);
    }
    database.update("INSERT INTO payments (order_id, amount) VALUES (?, ?)", charge.order(), charge.amount());
  }

  @GetMapping("/books")
  public Map<String, List<Map<String, Object>>> books() {
    return Map.of(
        "accounts", database.queryForList("SELECT id, balance FROM accounts ORDER BY id"),
        "payments", database.queryForList("SELECT order_id AS `order`, amount FROM payments"));
  }

  public static void main(String[] args) {
    var context = (WebServerApplicationContext) SpringApplication.run(Payment.class, args);
    System.out.println("listening on " + context.getWebServer().getPort());
  }
}
