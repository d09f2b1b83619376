# Alert rules for fastify-seata, for Prometheus 2.42 or later. A cluster is one `job`, in one `namespace` if there is that label.
# Test them with: promtool test rules rules.test.yml
groups:
  - name: fastify-seata
    rules:
      - alert: SeataProcessDown
        expr: up == 0 and on (namespace, job) max_over_time(seata_build_info[1d])
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer. Run fastify-seata status"

      # Also if the targets have disappeared, as pods do. Then it ends after an hour, because that may be on purpose.
      - alert: SeataClusterDown
        expr: >-
          count by (namespace, job) (max_over_time(seata_build_info[1d]) and on (namespace, job) max_over_time(up[1h]))
          unless on (namespace, job) seata_build_info
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No process of {{ $labels.job }} answers

      # While some gateway reaches all leaders, only single processes have the problem, and SeataAtRisk reports it.
      # The same holds for lost Java servers while all requests succeed, because their groups have moved.
      - alert: SeataUnavailable
        expr: >-
          max by (namespace, job, kind) (
            seata_open_problems{kind="upstream"}
            unless on (namespace, job)
              sum by (namespace, job) (rate(seata_gateway_requests_total{outcome="failed"}[1m]))
              / sum by (namespace, job) (rate(seata_gateway_requests_total[1m])) == 0
            or seata_open_problems{kind=~"store-outage|no-leader|no-nodes"}
            unless on (namespace, job) seata_gateway_fragments_without_leader == 0
            or seata_open_problems{kind="hold"}
          ) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Transactions cannot begin or end: {{ $labels.kind }}. Run fastify-seata status"

      - alert: SeataCallersFailing
        expr: max by (namespace, job, kind) (seata_open_problems{kind=~"timeouts|lock-conflicts|refusals|backlog|limit-reached|store-not-durable"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Many transactions fail or cannot finish: {{ $labels.kind }}. Run fastify-seata status"

      - alert: SeataLocksSplit
        expr: max by (namespace, job) (seata_open_problems{kind="split-locks"}) > 0
        labels: { severity: critical }
        annotations:
          summary: A database has two resource ids, so a rollback can undo committed changes. Run fastify-seata status

      - alert: SeataDataInDanger
        expr: max by (namespace, job, kind) (seata_open_problems{kind=~"upstream-missing|store-unshared|store-repaired|store-replies"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "Your services' data may be wrong: {{ $labels.kind }}. Run fastify-seata status"

      # All other kinds, such as missing replicas and lost members of the store. Transactions have their own rules.
      - alert: SeataAtRisk
        expr: >-
          max by (namespace, job, kind) (
            seata_open_problems{kind!~"hold|store-outage|no-leader|no-nodes|upstream|split-locks|upstream-missing|store-unshared|store-repaired|store-replies|transactions|timeouts|lock-conflicts|refusals|backlog|limit-reached|store-not-durable"}
            or seata_open_problems{kind="upstream"}
            and on (namespace, job)
              sum by (namespace, job) (rate(seata_gateway_requests_total{outcome="failed"}[1m]))
              / sum by (namespace, job) (rate(seata_gateway_requests_total[1m])) == 0
            or seata_open_problems{kind=~"store-outage|no-leader|no-nodes"}
            and on (namespace, job) seata_gateway_fragments_without_leader == 0
          ) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The cluster works, but is at risk: {{ $labels.kind }}. Run fastify-seata status"

      # During a failover or a restart, no process reports the transactions of a fragment. `keep_firing_for` bridges that.
      - alert: SeataTransactionsFailed
        expr: sum by (namespace, job) (seata_stuck_transactions{state="failed"}) > 0
        keep_firing_for: 2m
        labels: { severity: critical }
        annotations:
          summary: Transactions need manual action, and may hold rows. Run fastify-seata tx list --stage failed

      - alert: SeataTransactionsRetrying
        expr: sum by (namespace, job) (seata_stuck_transactions{state="retrying"}) > 0
        for: 2m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: Phase two does not succeed. fastify-seata status names the service

      - alert: SeataTransactionOld
        expr: max by (namespace, job) (seata_oldest_transaction_age_seconds{state="live"}) > 3600
        keep_firing_for: 2m
        labels: { severity: info }
        annotations:
          summary: A transaction began more than an hour ago, and has not ended. Run fastify-seata tx list --older-than 1h

      # The short window keeps the alert from beginning long after the failures have ended.
      - alert: SeataRequestsFailing
        expr: >-
          sum by (namespace, job) (rate(seata_gateway_requests_total{outcome="failed"}[2m]))
          / sum by (namespace, job) (rate(seata_gateway_requests_total[2m])) > 0.05
          unless sum by (namespace, job) (rate(seata_gateway_requests_total{outcome="failed"}[1m])) == 0
        for: 4m
        labels: { severity: warning }
        annotations:
          summary: More than 5 % of the requests fail. If rows are locked, fastify-seata locks --hot shows by whom

      - alert: SeataOverloaded
        expr: >-
          sum by (namespace, job) (rate(seata_gateway_overloaded_total[2m])) > 0
          unless sum by (namespace, job) (rate(seata_gateway_overloaded_total[1m])) == 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: New transactions are refused because of overload. Run fastify-seata status

      - alert: SeataMemoryNearlyFull
        expr: seata_memory_saturation > 0.9
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} will soon refuse new transactions, because its memory is full. Run fastify-seata tx list --older-than 10m"

      - alert: SeataReplicaFailing
        expr: count by (namespace, job, node) (seata_fragment_up == 0)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Replicas on {{ $labels.node }} fail. Its /health gives the reason

      - alert: SeataFollowerBehind
        expr: max by (namespace, job, fragment) (seata_fragment_index) - min by (namespace, job, fragment) (seata_fragment_index) > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A follower of fragment {{ $labels.fragment }} is far behind its leader. Run fastify-seata cluster

      # From services in Node.js that serve seata.xaMetrics(). The age must exceed the timeout of your transactions.
      - alert: SeataXaBranchOld
        expr: max by (namespace, resource) (seata_client_xa_oldest_prepared_age_seconds) > 120
        keep_firing_for: 3m
        labels: { severity: critical }
        annotations:
          summary: A prepared XA branch keeps rows of {{ $labels.resource }} locked. The log of its service names it
