# Two peers and their database. `docker compose -f peers.yaml up --build --wait` in this folder.
name: fastify-seata-peers

# Without `image`, each service gets a tag of its own for the same layers. Builds that write one tag at once fail.
x-peer: &peer
  build:
    context: ../..
    dockerfile: examples/compose/Dockerfile
    target: without-etcd
  command: [start]
  restart: unless-stopped
  # A peer that stops serves for up to 13 s more, until Java clients have found the other one.
  stop_grace_period: 40s
  depends_on:
    database: { condition: service_healthy }
  healthcheck:
    test: [CMD-SHELL, "wget -q -O /dev/null http://127.0.0.1:$$SEATA_HTTP_PORT/health?probe=ready"]
    interval: 2s
    timeout: 3s
    retries: 30

x-peer-environment: &peer-environment
  SEATA_HOST: 0.0.0.0
  SEATA_KV: mysql://seata:seata@database/seata

services:
  database:
    image: mariadb:10.11
    restart: unless-stopped
    environment:
      MARIADB_DATABASE: seata
      MARIADB_USER: seata
      MARIADB_PASSWORD: seata
      MARIADB_RANDOM_ROOT_PASSWORD: "yes"
    volumes: [database:/var/lib/mysql]
    healthcheck:
      test: [CMD, healthcheck.sh, --connect, --innodb_initialized]
      interval: 2s
      timeout: 3s
      retries: 60

  # Each peer has its own ports, the same inside and outside, because clients are told them.
  peer1:
    <<: *peer
    environment:
      <<: *peer-environment
      SEATA_HTTP_PORT: "7091"
      SEATA_ADVERTISE: 127.0.0.1:8091
    ports: ["127.0.0.1:8091:8091", "127.0.0.1:7091:7091"]
  peer2:
    <<: *peer
    environment:
      <<: *peer-environment
      SEATA_HTTP_PORT: "7092"
      SEATA_ADVERTISE: 127.0.0.1:8092
    ports: ["127.0.0.1:8092:8092", "127.0.0.1:7092:7092"]

volumes:
  database:
