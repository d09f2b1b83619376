# A server of Seata 2.4 in file mode
server:
  port: ${HTTP_PORT:7191}
spring:
  application:
    name: seata-server
logging:
  config: classpath:logback-spring.xml
  file:
    path: ${log.home:${user.home}/logs/seata}
  level:
    root: warn
  extend:
    kafka-appender:
      bootstrap-servers: 127.0.0.1:9092
console:
  user:
    username: operator
    password: secret
seata:
  config:
    type: file
  registry:
    type: file
    preferred-networks: 10.0.*
  server:
    max-commit-retry-timeout: 2h
    max-rollback-retry-timeout: 3600000
    rollback-retry-timeout-unlock-enable: true
    enable-check-auth: true
    retry-dead-threshold: 130000
    xaer-nota-retry-timeout: 90s
    recovery:
      committing-retry-period: 2000
      rollbacking-retry-period: 1500
    undo:
      log-save-days: 14
      log-delete-period: 43200000
  store:
    mode: file
    file:
      dir: /var/lib/seata/sessions
      flush-disk-mode: async
  transport:
    rpc-tc-request-timeout: 20000
    shutdown:
      wait: 3
  metrics:
    enabled: true
    exporter-prometheus-port: 9898
  security:
    secretKey: c2VjcmV0
