# Three members of etcd, three nodes, two gateways. `docker compose up --build` in this folder.
name: fastify-seata

x-etcd: &etcd
  image: gcr.io/etcd-development/etcd:v3.6.18
  entrypoint: /usr/local/bin/etcd
  restart: unless-stopped
  networks: [store]
  healthcheck:
    test: [CMD, /usr/local/bin/etcdctl, endpoint, health]
    interval: 2s
    timeout: 3s
    retries: 30

x-etcd-environment: &etcd-environment
  ETCD_DATA_DIR: /data
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
  ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
  ETCD_INITIAL_CLUSTER_TOKEN: fastify-seata
  # Without these settings the database fills up: see docs/reference/stores.md.
  ETCD_AUTO_COMPACTION_MODE: periodic
  ETCD_AUTO_COMPACTION_RETENTION: 5m
  ETCD_QUOTA_BACKEND_BYTES: "8589934592"
  # Writes wait for each batch of a compaction.
  ETCD_EXPERIMENTAL_COMPACTION_BATCH_LIMIT: "250"

# Without `image`, each service gets a tag of its own for the same layers. Builds that write one tag at the same time fail.
x-seata: &seata
  build: &build
    context: ../..
    dockerfile: examples/compose/Dockerfile
    target: without-etcd
  restart: unless-stopped
  # All of them are in both networks, so it does not matter which of its addresses a process tells the others.
  networks: [default, store]
  volumes: ["secrets:/secrets:ro"]

x-node: &node
  <<: *seata
  command: [node]
  depends_on:
    secrets: { condition: service_completed_successfully }
    etcd1: { condition: service_healthy }
    etcd2: { condition: service_healthy }
    etcd3: { condition: service_healthy }
  healthcheck:
    test: [CMD-SHELL, "wget -q -O /dev/null http://127.0.0.1:7191/health"]
    interval: 2s
    timeout: 3s
    retries: 30

x-node-environment: &node-environment
  SEATA_CONFIG: /secrets/seata.yml
  SEATA_HOST: 0.0.0.0
  SEATA_LINK: 0.0.0.0:9091
  SEATA_KV: etcd://etcd1:2379,etcd2:2379,etcd3:2379

x-gateway: &gateway
  # It serves for up to 13 s more, until Java clients have found the other one.
  stop_grace_period: 40s
  <<: *seata
  command: [gateway]
  depends_on:
    node1: { condition: service_started }
    node2: { condition: service_started }
    node3: { condition: service_started }
  healthcheck:
    test: [CMD-SHELL, 'wget -q -O /dev/null "http://127.0.0.1:$$SEATA_HTTP_PORT/health"']
    interval: 2s
    timeout: 3s
    retries: 30

x-gateway-environment: &gateway-environment
  SEATA_CONFIG: /secrets/seata.yml
  SEATA_HOST: 0.0.0.0
  SEATA_NODES: node1:9091,node2:9091,node3:9091

services:
  # Makes the cluster key at the first start, and ends.
  secrets:
    build: *build
    user: "0"
    network_mode: none
    volumes: ["secrets:/secrets"]
    working_dir: /secrets
    entrypoint:
      - sh
      - -ec
      - |
        [ ! -s seata.yml ] || exit 0
        umask 077
        key=$$(node -p "crypto.randomBytes(32).toString('hex')")
        echo "clusterKey: '$$key'" > draft
        chown 1000 draft
        mv draft seata.yml

  etcd1:
    <<: *etcd
    environment:
      <<: *etcd-environment
      ETCD_NAME: etcd1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd1:2380
    volumes: [etcd1:/data]
  etcd2:
    <<: *etcd
    environment:
      <<: *etcd-environment
      ETCD_NAME: etcd2
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd2:2380
    volumes: [etcd2:/data]
  etcd3:
    <<: *etcd
    environment:
      <<: *etcd-environment
      ETCD_NAME: etcd3
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd3:2380
    volumes: [etcd3:/data]

  # A node only keeps its name. Its data is in etcd.
  node1:
    <<: *node
    environment:
      <<: *node-environment
      SEATA_NAME: node1
      SEATA_ADVERTISE: node1:9091
  node2:
    <<: *node
    environment:
      <<: *node-environment
      SEATA_NAME: node2
      SEATA_ADVERTISE: node2:9091
  node3:
    <<: *node
    environment:
      <<: *node-environment
      SEATA_NAME: node3
      SEATA_ADVERTISE: node3:9091

  # Each gateway has its own ports, the same inside and outside, because clients are told them. They are published on this machine only.
  gateway1:
    <<: *gateway
    environment:
      <<: *gateway-environment
      SEATA_PORT: "8091"
      SEATA_HTTP_PORT: "7091"
      SEATA_ADVERTISE: 127.0.0.1:8091
    ports: ["127.0.0.1:8091:8091", "127.0.0.1:7091:7091"]
  gateway2:
    <<: *gateway
    environment:
      <<: *gateway-environment
      SEATA_PORT: "8092"
      SEATA_HTTP_PORT: "7092"
      SEATA_ADVERTISE: 127.0.0.1:8092
    ports: ["127.0.0.1:8092:8092", "127.0.0.1:7092:7092"]

networks:
  # This etcd has no login, so services that you add must stay out of its network.
  store: { internal: true }

volumes:
  secrets:
  etcd1:
  etcd2:
  etcd3:
