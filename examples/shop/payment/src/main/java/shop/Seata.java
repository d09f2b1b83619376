package shop;

import com.zaxxer.hikari.HikariDataSource;
import javax.sql.DataSource;
import org.apache.seata.integration.http.JakartaSeataWebMvcConfigurer;
import org.apache.seata.rm.RMClient;
import org.apache.seata.rm.datasource.DataSourceProxy;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.io.ClassPathResource;
import org.springframework.jdbc.datasource.init.ResourceDatabasePopulator;
import org.springframework.web.servlet.config.annotation.WebMvcConfigurer;

/** Seata's own classes, unchanged. */
@Configuration
public class Seata {
  /** Joins the transaction in the header TX_XID. */
  @Bean
  WebMvcConfigurer joinTransactions() {
    return new JakartaSeataWebMvcConfigurer();
  }

  @Bean
  DataSource dataSource() {
    var pool = new HikariDataSource();
    pool.setJdbcUrl(System.getenv("DATABASE_URL"));
    new ResourceDatabasePopulator(new ClassPathResource("tables.sql")).execute(pool);
    RMClient.init("payment", "default_tx_group");
    return new DataSourceProxy(pool);
  }
}
