# Input for `promtool test rules`. Each case lists exactly the alerts that must fire.
rule_files: [../../../../docs/operations/grafana/alerts.yml]
evaluation_interval: 15s
tests:
  - name: a healthy cluster, scraped every minute
    interval: 1m
    input_series:
      - { series: 'up{job="doozer",instance="a"}', values: 1x20 }
      - { series: 'doozer_info{job="doozer",instance="a",cluster="prod"}', values: 1x20 }
      - { series: 'doozer_leader_known{job="doozer",instance="a"}', values: 1x20 }
      - { series: 'doozer_ready{job="doozer",instance="a"}', values: 1x20 }
      - { series: 'doozer_disk_free_bytes{job="doozer",instance="a"}', values: 5e9x20 }
      - { series: 'doozer_clock_seconds{job="doozer",instance="a"}', values: 0.4+60x20 }
      - { series: 'doozer_leader_changes_total{job="doozer",instance="a"}', values: 1x20 }
      - { series: 'nodejs_eventloop_lag_max_seconds{job="doozer",instance="a"}', values: 0.02x20 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 20m, exp_samples: [] }

  - name: a cluster with every problem except a missing leader
    interval: 1m
    input_series:
      - { series: 'up{job="doozer",instance="a"}', values: 1x20 }
      - { series: 'up{job="doozer",instance="b"}', values: 0x20 }
      - { series: 'doozer_info{job="doozer",instance="a",cluster="prod"}', values: 1x20 }
      - { series: 'doozer_leader_known{job="doozer",instance="a"}', values: 1x20 }
      - { series: 'doozer_ready{job="doozer",instance="a"}', values: 0x20 }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="disk-full"}', values: 1x20 }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="no-commit"}', values: 1x20 }
      - { series: 'doozer_role{job="doozer",instance="a",role="leader"}', values: 1x20 }
      - { series: 'doozer_clock_seconds{job="doozer",instance="a"}', values: 42+60x20 }
      - { series: 'doozer_disk_free_bytes{job="doozer",instance="a"}', values: 5e9-1e8x20 }
      - { series: 'doozer_leader_changes_total{job="doozer",instance="a"}', values: 0+1x20 }
      - { series: 'nodejs_eventloop_lag_max_seconds{job="doozer",instance="a"}', values: 1.04x20 }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="DoozerNodeDown"}', value: 1 }
          - { labels: '{alertname="DoozerNotReady"}', value: 1 }
          - { labels: '{alertname="DoozerAlarm"}', value: 1 }
          - { labels: '{alertname="DoozerDiskFillsUp"}', value: 1 }
          - { labels: '{alertname="DoozerClockDiffers"}', value: 1 }
          - { labels: '{alertname="DoozerNoWrites"}', value: 2 }
          - { labels: '{alertname="DoozerLeaderChangesOften"}', value: 1 }
          - { labels: '{alertname="DoozerEventLoopStands"}', value: 1 }

  - name: one of two clusters in a job loses its leader and then all its nodes
    interval: 15s
    input_series:
      - { series: 'up{job="doozer",instance="a"}', values: 1x40 0x40 }
      - { series: 'doozer_info{job="doozer",instance="a",cluster="one"}', values: 1x40 stale }
      - { series: 'doozer_leader_known{job="doozer",instance="a"}', values: 1x20 0x19 stale }
      - { series: 'up{job="doozer",instance="b"}', values: 1x80 }
      - { series: 'doozer_info{job="doozer",instance="b",cluster="two"}', values: 1x80 }
      - { series: 'doozer_leader_known{job="doozer",instance="b"}', values: 1x80 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: [] }
      - expr: 'count by (cluster) (ALERTS{alertname="DoozerNoLeader",alertstate="firing"})'
        eval_time: 9m
        exp_samples: [{ labels: '{cluster="one"}', value: 1 }]
      - expr: 'count by (cluster) (ALERTS{alertname="DoozerNoLeader",alertstate="firing"})'
        eval_time: 20m
        exp_samples: [{ labels: '{cluster="one"}', value: 1 }]

  - name: every limit is almost reached, and then relieved
    interval: 1m
    input_series:
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="memory-low"}', values: 1x5 stale }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="disk-low"}', values: 1x5 stale }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="leases-low"}', values: 1x5 stale }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="sessions-low"}',
          values: 1x5 stale,
        }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="key-spaces-low"}',
          values: 1x5 stale,
        }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="members-low"}', values: 1x5 stale }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="slots-low"}', values: 1x5 stale }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="instances-low"}',
          values: 1x5 stale,
        }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="routes-low"}', values: 1x5 stale }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="watches-low"}', values: 1x5 stale }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="connections-low"}',
          values: 1x5 stale,
        }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="DoozerLimitNear",severity="warning"}', value: 11 }]
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 7m, exp_samples: [] }

  - name: every limit is reached, and then relieved
    interval: 1m
    input_series:
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="leases-full"}', values: 1x5 stale }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="sessions-full"}',
          values: 1x5 stale,
        }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="key-spaces-full"}',
          values: 1x5 stale,
        }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="members-full"}',
          values: 1x5 stale,
        }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="slots-full"}', values: 1x5 stale }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="instances-full"}',
          values: 1x5 stale,
        }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="watches-full"}',
          values: 1x5 stale,
        }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="connections-full"}',
          values: 1x5 stale,
        }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="DoozerLimitReached",severity="critical"}', value: 8 }]
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 7m, exp_samples: [] }

  - name: a directory is full on two nodes
    interval: 1m
    input_series:
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="directory-quota-full"}',
          values: 1x5,
        }
      - {
          series: 'doozer_alarm{job="doozer",instance="b",alarm="directory-quota-full"}',
          values: 1x5,
        }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="DoozerDirectoryQuota",severity="warning"}', value: 1 }]

  - name: a node cannot serve
    interval: 15s
    input_series:
      - { series: 'up{job="doozer",instance="a",cluster="prod"}', values: 1x20 }
      - { series: 'doozer_alarm{job="doozer",instance="a",alarm="superseded"}', values: 1x20 }
      - {
          series: 'doozer_alarm{job="doozer",instance="a",alarm="certificate-expired"}',
          values: 1x20,
        }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing",alarm!=""})'
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="DoozerCannotServe",severity="critical"}', value: 2 }]

  - name: all nodes have been down since before the first scrape
    interval: 15s
    input_series:
      - { series: 'up{job="doozer",instance="a",cluster="prod"}', values: 0x20 }
      - { series: 'up{job="doozer",instance="b",cluster="prod"}', values: 0x20 }
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertname="DoozerNoLeader",alertstate="firing"})'
        eval_time: 5m
        exp_samples: [{ labels: '{cluster="prod"}', value: 1 }]

  - name: etcd calls fail and are slow on one node, and only miss leases on another
    interval: 1m
    input_series:
      - series: 'grpc_server_handled_total{job="doozer",instance="a",grpc_method="Put",grpc_code="OK"}'
        values: 0+90x20
      - series: 'grpc_server_handled_total{job="doozer",instance="a",grpc_method="Put",grpc_code="Unavailable"}'
        values: 0+10x20
      - series: 'grpc_server_handled_total{job="doozer",instance="b",grpc_method="Put",grpc_code="NotFound"}'
        values: 0+10x20
      - series: 'grpc_server_handling_seconds_bucket{job="doozer",instance="a",grpc_method="Put",le="1"}'
        values: 0+90x20
      - series: 'grpc_server_handling_seconds_bucket{job="doozer",instance="a",grpc_method="Put",le="+Inf"}'
        values: 0+100x20
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname=~"DoozerEtcd.+",alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{ labels: '{instance="a"}', value: 2 }]

  - name: a program rejects its configuration, moves to another node, and gets a valid one
    interval: 15s
    input_series:
      - { series: 'doozer_info{job="doozer",instance="a",cluster="one"}', values: 1x40 }
      - { series: 'doozer_info{job="doozer",instance="b",cluster="one"}', values: 1x40 }
      - { series: 'doozer_info{job="doozer",instance="c",cluster="two"}', values: 1x40 }
      - { series: 'doozer_config_rejections{job="doozer",instance="a"}', values: 1x11 0x28 }
      - { series: 'doozer_config_rejections{job="doozer",instance="b"}', values: 0x11 1x11 0x16 }
      - { series: 'doozer_config_rejections{job="doozer",instance="c"}', values: 0x40 }
    promql_expr_test:
      - {
          expr: &rejected 'count by (cluster) (ALERTS{alertname="DoozerConfigRejected",alertstate="firing"})',
          eval_time: 30s,
          exp_samples: [],
        }
      - { expr: *rejected, eval_time: 2m, exp_samples: [{ labels: '{cluster="one"}', value: 1 }] }
      - {
          expr: *rejected,
          eval_time: 3m15s,
          exp_samples: [{ labels: '{cluster="one"}', value: 1 }],
        }
      - { expr: *rejected, eval_time: 7m, exp_samples: [] }

  - name: a job keeps failing, and the only worker of another is away for two minutes
    interval: 15s
    input_series:
      - { series: 'doozer_info{job="doozer",instance="a",cluster="one"}', values: 1x40 }
      - { series: 'doozer_ready{job="doozer",instance="a"}', values: 1x40 }
      - {
          series: 'doozer_jobs{job="doozer",instance="a",kind="schedule",state="failing"}',
          values: 1x40,
        }
      - {
          series: 'doozer_jobs{job="doozer",instance="a",kind="share",state="no process"}',
          values: 0x16 1x8 0x14,
        }
      # The tree of a node that is cut off is out of date.
      - { series: 'doozer_info{job="doozer",instance="b",cluster="one"}', values: 1x40 }
      - { series: 'doozer_ready{job="doozer",instance="b"}', values: 0x40 }
      - {
          series: 'doozer_jobs{job="doozer",instance="b",kind="schedule",state="overdue"}',
          values: 1x40,
        }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertname=~"DoozerJob.+",alertstate="firing"})'
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="DoozerJobFailing"}', value: 1 }]

  - name: a queue without workers or behind raises an alert, and a deployment beside a backlog does not
    interval: 15s
    input_series:
      - { series: 'doozer_info{job="doozer",instance="a",cluster="one"}', values: 1x120 }
      - { series: 'doozer_ready{job="doozer",instance="a"}', values: 1x120 }
      - {
          series: 'doozer_jobs{job="doozer",instance="a",kind="queue",state="no process"}',
          values: 0x4 1x12 0x20 1x30 0x50,
        }
      - {
          series: 'doozer_jobs{job="doozer",instance="a",kind="queue",state="behind"}',
          values: 0x70 1x50,
        }
    promql_expr_test:
      - expr: 'count by (alertname) (max_over_time(ALERTS{alertname=~"Doozer(Job|Queue).+",alertstate="firing"}[9m]))'
        eval_time: 9m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertname=~"Doozer(Job|Queue).+",alertstate="firing"})'
        eval_time: 16m
        exp_samples: [{ labels: '{alertname="DoozerQueueWithoutWorker"}', value: 1 }]
      - expr: 'count by (alertname) (ALERTS{alertname=~"Doozer(Job|Queue).+",alertstate="firing"})'
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="DoozerQueueBehind"}', value: 1 }]
