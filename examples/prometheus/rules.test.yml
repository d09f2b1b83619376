# Unit tests of rules.yml. Each series has one value a minute.
rule_files: [rules.yml]

tests:
  - name: a failed transaction alerts until it is repaired
    interval: 1m
    input_series:
      - { series: 'seata_stuck_transactions{job="seata",node="n1",state="failed"}', values: 0 1x4 0x10 }
    alert_rule_test:
      - { eval_time: 0m, alertname: SeataTransactionsFailed }
      - eval_time: 1m
        alertname: SeataTransactionsFailed
        exp_alerts:
          - exp_labels: { job: seata, severity: critical }
            exp_annotations: { summary: "Transactions need manual action, and may hold rows. Run fastify-seata tx list --stage failed" }
      - { eval_time: 9m, alertname: SeataTransactionsFailed }

  - name: the alert lasts through a restart, and when another node takes over
    interval: 1m
    input_series:
      - { series: 'seata_stuck_transactions{job="seata",node="n1",state="failed"}', values: 1 1 stale 1 1 stale }
      - { series: 'seata_stuck_transactions{job="seata",node="n2",state="failed"}', values: 0x5 1x10 }
    alert_rule_test:
      - eval_time: 2m
        alertname: SeataTransactionsFailed
        exp_alerts:
          - exp_labels: { job: seata, severity: critical }
            exp_annotations: { summary: "Transactions need manual action, and may hold rows. Run fastify-seata tx list --stage failed" }
      - eval_time: 5m
        alertname: SeataTransactionsFailed
        exp_alerts:
          - exp_labels: { job: seata, severity: critical }
            exp_annotations: { summary: "Transactions need manual action, and may hold rows. Run fastify-seata tx list --stage failed" }
      - eval_time: 15m
        alertname: SeataTransactionsFailed
        exp_alerts:
          - exp_labels: { job: seata, severity: critical }
            exp_annotations: { summary: "Transactions need manual action, and may hold rows. Run fastify-seata tx list --stage failed" }

  - name: a short restart of an RM does not alert, but a long one does
    interval: 1m
    input_series:
      - { series: 'seata_stuck_transactions{job="seata",node="n1",state="retrying"}', values: 0 7 0 0 3x4 0x10 }
    alert_rule_test:
      - { eval_time: 1m, alertname: SeataTransactionsRetrying }
      - eval_time: 7m
        alertname: SeataTransactionsRetrying
        exp_alerts:
          - exp_labels: { job: seata, severity: warning }
            exp_annotations: { summary: "Phase two does not succeed. fastify-seata status names the service" }
      - { eval_time: 12m, alertname: SeataTransactionsRetrying }

  - name: a transaction becomes an hour old
    interval: 1m
    input_series:
      - { series: 'seata_oldest_transaction_age_seconds{job="seata",node="n1",state="live"}', values: 3500+60x5 }
    alert_rule_test:
      - { eval_time: 1m, alertname: SeataTransactionOld }
      - eval_time: 2m
        alertname: SeataTransactionOld
        exp_alerts:
          - exp_labels: { job: seata, severity: info }
            exp_annotations: { summary: "A transaction began more than an hour ago, and has not ended. Run fastify-seata tx list --older-than 1h" }

  - name: one process dies, then the last one disappears; other jobs are ignored
    interval: 1m
    input_series:
      - { series: 'up{job="seata",instance="n1"}', values: 1 0x10 }
      - { series: 'up{job="other",instance="x"}', values: 0x11 }
      - { series: 'seata_build_info{job="seata",instance="n1"}', values: 1 stale }
      - { series: 'seata_build_info{job="seata",instance="n2"}', values: 1x4 stale }
    alert_rule_test:
      - eval_time: 3m
        alertname: SeataProcessDown
        exp_alerts:
          - exp_labels: { job: seata, instance: n1, severity: warning }
            exp_annotations: { summary: "n1 does not answer. Run fastify-seata status" }
      - { eval_time: 3m, alertname: SeataClusterDown }
      - eval_time: 7m
        alertname: SeataClusterDown
        exp_alerts:
          - exp_labels: { job: seata, severity: critical }
            exp_annotations: { summary: "No process of seata answers" }

  - name: a cluster that was removed is forgotten after an hour
    interval: 1m
    input_series:
      - { series: 'up{job="seata",instance="n1"}', values: 1 stale }
      - { series: 'seata_build_info{job="seata",instance="n1"}', values: 1 stale }
    alert_rule_test:
      - eval_time: 55m
        alertname: SeataClusterDown
        exp_alerts:
          - exp_labels: { job: seata, severity: critical }
            exp_annotations: { summary: "No process of seata answers" }
      - { eval_time: 65m, alertname: SeataClusterDown }

  - name: each kind of problem has one alert, however many processes see it
    interval: 1m
    input_series:
      - { series: 'seata_open_problems{job="seata",instance="n1",kind="no-leader"}', values: 1x4 0 }
      - { series: 'seata_open_problems{job="seata",instance="n2",kind="no-leader"}', values: 1x4 0 }
      - { series: 'seata_open_problems{job="seata",instance="n1",kind="store-at-risk"}', values: 1x4 0 }
      - { series: 'seata_open_problems{job="seata",instance="n1",kind="transactions"}', values: 1x4 0 }
    alert_rule_test:
      - eval_time: 3m
        alertname: SeataUnavailable
        exp_alerts:
          - exp_labels: { job: seata, kind: no-leader, severity: critical }
            exp_annotations: { summary: "Transactions cannot begin or end: no-leader. Run fastify-seata status" }
      - eval_time: 3m
        alertname: SeataAtRisk
        exp_alerts:
          - exp_labels: { job: seata, kind: store-at-risk, severity: warning }
            exp_annotations: { summary: "The cluster works, but is at risk: store-at-risk. Run fastify-seata status" }
      - { eval_time: 5m, alertname: SeataUnavailable }
      - { eval_time: 5m, alertname: SeataAtRisk }

  - name: lost Java servers and split locks are critical
    interval: 1m
    input_series:
      - { series: 'seata_open_problems{job="seata",instance="g1",kind="upstream"}', values: 1x4 }
      - { series: 'seata_open_problems{job="seata",instance="g1",kind="split-locks"}', values: 1x4 }
    alert_rule_test:
      - eval_time: 3m
        alertname: SeataUnavailable
        exp_alerts:
          - exp_labels: { job: seata, kind: upstream, severity: critical }
            exp_annotations: { summary: "Transactions cannot begin or end: upstream. Run fastify-seata status" }
      - eval_time: 3m
        alertname: SeataLocksSplit
        exp_alerts:
          - exp_labels: { job: seata, severity: critical }
            exp_annotations: { summary: "A database has two resource ids, so a rollback can undo committed changes. Run fastify-seata status" }
      - { eval_time: 3m, alertname: SeataAtRisk }

  - name: a coordinator on hold is unavailable, although it has its leaders
    interval: 1m
    input_series:
      - { series: 'seata_open_problems{job="seata",kind="hold"}', values: 1x4 }
      - { series: 'seata_gateway_fragments_without_leader{job="seata"}', values: 0x4 }
    alert_rule_test:
      - eval_time: 3m
        alertname: SeataUnavailable
        exp_alerts:
          - exp_labels: { job: seata, kind: hold, severity: critical }
            exp_annotations: { summary: "Transactions cannot begin or end: hold. Run fastify-seata status" }
      - { eval_time: 3m, alertname: SeataAtRisk }

  - name: a problem that endangers data is critical, although no request fails
    interval: 1m
    input_series:
      - { series: 'seata_open_problems{job="seata",kind="upstream-missing"}', values: 1x4 0 }
      - { series: 'seata_open_problems{job="seata",kind="store-unshared"}', values: 1x4 0 }
      - { series: 'seata_open_problems{job="seata",kind="store-repaired"}', values: 1x4 0 }
    alert_rule_test:
      - eval_time: 0m
        alertname: SeataDataInDanger
        exp_alerts:
          - exp_labels: { job: seata, kind: upstream-missing, severity: critical }
            exp_annotations: { summary: "Your services' data may be wrong: upstream-missing. Run fastify-seata status" }
          - exp_labels: { job: seata, kind: store-unshared, severity: critical }
            exp_annotations: { summary: "Your services' data may be wrong: store-unshared. Run fastify-seata status" }
          - exp_labels: { job: seata, kind: store-repaired, severity: critical }
            exp_annotations: { summary: "Your services' data may be wrong: store-repaired. Run fastify-seata status" }
      - { eval_time: 3m, alertname: SeataAtRisk }
      - { eval_time: 5m, alertname: SeataDataInDanger }

  - name: lost Java servers are only a risk while requests arrive and all of them succeed
    interval: 15s
    input_series:
      - { series: 'seata_open_problems{job="seata",kind="upstream"}', values: 1x60 }
      - { series: 'seata_gateway_requests_total{job="seata",outcome="ok"}', values: 0+100x40 4000x19 }
      - { series: 'seata_gateway_requests_total{job="seata",outcome="failed"}', values: 0x20 1+1x19 20x19 }
    alert_rule_test:
      - { eval_time: 4m, alertname: SeataUnavailable }
      - eval_time: 4m
        alertname: SeataAtRisk
        exp_alerts:
          - exp_labels: { job: seata, kind: upstream, severity: warning }
            exp_annotations: { summary: "The cluster works, but is at risk: upstream. Run fastify-seata status" }
      - eval_time: 8m
        alertname: SeataUnavailable
        exp_alerts: &unavailable
          - exp_labels: { job: seata, kind: upstream, severity: critical }
            exp_annotations: { summary: "Transactions cannot begin or end: upstream. Run fastify-seata status" }
      - { eval_time: 14m, alertname: SeataUnavailable, exp_alerts: *unavailable }

  - name: failures count over all gateways
    interval: 1m
    input_series:
      - { series: 'seata_gateway_requests_total{job="seata",instance="g1",outcome="ok"}', values: 0+1000x30 }
      - { series: 'seata_gateway_requests_total{job="seata",instance="g2",outcome="failed"}', values: 0+10x10 200+100x19 }
    alert_rule_test:
      - { eval_time: 10m, alertname: SeataRequestsFailing }
      - eval_time: 25m
        alertname: SeataRequestsFailing
        exp_alerts:
          - exp_labels: { job: seata, severity: warning }
            exp_annotations: { summary: "More than 5 % of the requests fail. If rows are locked, fastify-seata locks --hot shows by whom" }

  - name: no alert begins minutes after its incident
    interval: 15s
    input_series:
      - { series: 'seata_gateway_requests_total{job="seata",outcome="ok"}', values: 0+10x80 }
      - { series: 'seata_gateway_requests_total{job="seata",outcome="failed"}', values: 0x19 300+300x10 3300x49 }
      - { series: 'seata_gateway_overloaded_total{job="seata"}', values: 0x19 300+300x6 2100x53 }
    promql_expr_test:
      - { expr: 'max_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m, exp_samples: [] }

  - name: one refusal is no overload
    interval: 1m
    input_series:
      - { series: 'seata_gateway_overloaded_total{job="seata",instance="g1"}', values: 0 1x9 10+10x10 }
    alert_rule_test:
      - { eval_time: 4m, alertname: SeataOverloaded }
      - eval_time: 16m
        alertname: SeataOverloaded
        exp_alerts:
          - exp_labels: { job: seata, severity: critical }
            exp_annotations: { summary: "New transactions are refused because of overload. Run fastify-seata status" }

  - name: memory fills up
    interval: 1m
    input_series:
      - { series: 'seata_memory_saturation{job="seata",instance="n1"}', values: 0.8x4 0.95x5 }
    alert_rule_test:
      - { eval_time: 4m, alertname: SeataMemoryNearlyFull }
      - eval_time: 8m
        alertname: SeataMemoryNearlyFull
        exp_alerts:
          - exp_labels: { job: seata, instance: n1, severity: warning }
            exp_annotations: { summary: "n1 will soon refuse new transactions, because its memory is full. Run fastify-seata tx list --older-than 10m" }

  - name: a replica fails, and falls behind
    interval: 1m
    input_series:
      - { series: 'seata_fragment_up{job="seata",node="n2",fragment="3"}', values: 1 0x15 }
      - { series: 'seata_fragment_index{job="seata",node="n1",fragment="3"}', values: 0+3000x15 }
      - { series: 'seata_fragment_index{job="seata",node="n2",fragment="3"}', values: 0x15 }
    alert_rule_test:
      - { eval_time: 1m, alertname: SeataReplicaFailing }
      - eval_time: 4m
        alertname: SeataReplicaFailing
        exp_alerts:
          - exp_labels: { job: seata, node: n2, severity: warning }
            exp_annotations: { summary: "Replicas on n2 fail. Its /health gives the reason" }
      - { eval_time: 6m, alertname: SeataFollowerBehind }
      - eval_time: 10m
        alertname: SeataFollowerBehind
        exp_alerts:
          - exp_labels: { job: seata, fragment: "3", severity: warning }
            exp_annotations: { summary: "A follower of fragment 3 is far behind its leader. Run fastify-seata cluster" }

  - name: an XA branch stays prepared
    interval: 1m
    input_series:
      - { series: 'seata_client_xa_oldest_prepared_age_seconds{job="stock",resource="stock#xa"}', values: 0+60x5 }
    alert_rule_test:
      - { eval_time: 2m, alertname: SeataXaBranchOld }
      - eval_time: 3m
        alertname: SeataXaBranchOld
        exp_alerts:
          - exp_labels: { resource: "stock#xa", severity: critical }
            exp_annotations: { summary: "A prepared XA branch keeps rows of stock#xa locked. The log of its service names it" }

  - name: a service is refused for its backlog
    interval: 1m
    input_series:
      - { series: 'seata_open_problems{job="seata",kind="backlog"}', values: 1x5 }
    alert_rule_test:
      - { eval_time: 5m, alertname: SeataAtRisk }
      - eval_time: 2m
        alertname: SeataCallersFailing
        exp_alerts:
          - exp_labels: { job: seata, kind: backlog, severity: critical }
            exp_annotations: { summary: "Many transactions fail or cannot finish: backlog. Run fastify-seata status" }
