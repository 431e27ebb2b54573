# Prometheus alert rules for doozer clusters.
# See docs/reference/metrics.md for the metrics and docs/operations/troubleshooting.md for the alarms.
groups:
  - name: doozer
    rules:
      # A node that is down counts towards the cluster that it reported within the last day.
      - alert: DoozerNoLeader
        expr: |
          count by (job, cluster) (
            doozer_info{job="doozer"}
              or last_over_time(doozer_info{job="doozer"}[1d]) and on (job, instance) up == 0
          ) unless count by (job, cluster) (
            doozer_info{job="doozer"} and on (job, instance) doozer_leader_known == 1
          )
          or sum by (job, cluster) (up{job="doozer"}) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          {
            summary: "Cluster {{ $labels.cluster }} has no leader and cannot accept writes. Next: doozer status",
          }
      - alert: DoozerNodeDown
        expr: up{job="doozer"} == 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is down. Next: doozer status" }
      - alert: DoozerNotReady
        expr: doozer_ready{job="doozer"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          {
            summary: "{{ $labels.instance }} is not ready. Next: curl http://{{ $labels.instance }}/readyz",
          }
      - alert: DoozerNoWrites
        expr: |
          doozer_alarm{job="doozer",alarm="no-commit"} == 1
          or doozer_alarm{job="doozer",alarm=~"disk-full|disk-quota-full|memory-full"} and on (job, instance) doozer_role{role="leader"} == 1
        labels: { severity: critical }
        annotations:
          {
            summary: "{{ $labels.instance }} is the leader but cannot complete writes. Next: doozer status",
          }
      - alert: DoozerCannotServe
        expr: doozer_alarm{job="doozer",alarm=~"certificate-expired|superseded"} == 1
        labels: { severity: critical }
        annotations:
          {
            summary: "{{ $labels.instance }} cannot serve clients ({{ $labels.alarm }}). Next: doozer status",
          }
      - alert: DoozerLimitNear
        expr: doozer_alarm{job="doozer",alarm=~".+-low",alarm!="directory-quota-low"} == 1
        labels: { severity: warning }
        annotations:
          {
            summary: "{{ $labels.instance }} is close to a limit ({{ $labels.alarm }}). Next: doozer status",
          }
      - alert: DoozerLimitReached
        expr: doozer_alarm{job="doozer",alarm=~"(leases|sessions|key-spaces|members|slots|instances|watches|connections)-full"} == 1
        labels: { severity: critical }
        annotations:
          {
            summary: "{{ $labels.instance }} has reached a limit ({{ $labels.alarm }}). Next: doozer status",
          }
      - alert: DoozerDirectoryQuota
        expr: max without (instance) (doozer_alarm{job="doozer",alarm=~"directory-quota-(low|full)"}) == 1
        labels: { severity: warning }
        annotations:
          {
            summary: "A directory is close to or at its quota ({{ $labels.alarm }}). Next: doozer quota",
          }
      - alert: DoozerAlarm
        expr: |
          doozer_alarm{job="doozer",alarm!~"no-leader|no-commit|certificate-expired|superseded|.+-low|directory-quota-full|(leases|sessions|key-spaces|members|slots|instances|watches|connections)-full"} == 1
        labels: { severity: warning }
        annotations:
          {
            summary: "{{ $labels.instance }} has raised the alarm {{ $labels.alarm }}. Next: doozer status",
          }
      - alert: DoozerDiskFillsUp
        expr: predict_linear(doozer_disk_free_bytes{job="doozer"}[6h], 86400) < 0 or doozer_disk_free_bytes{job="doozer"} < 1e9
        for: 10m
        labels: { severity: warning }
        annotations:
          {
            summary: "The disk of {{ $labels.instance }} is almost full or will fill up within a day. Next: free disk space",
          }
      - alert: DoozerClockDiffers
        expr: abs(doozer_clock_seconds{job="doozer"} - timestamp(doozer_clock_seconds{job="doozer"})) > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          {
            summary: "The clock of {{ $labels.instance }} differs from that of Prometheus by {{ $value }} s. Next: timedatectl status",
          }
      - alert: DoozerLeaderChangesOften
        expr: increase(doozer_leader_changes_total{job="doozer"}[15m]) > 5
        labels: { severity: warning }
        annotations:
          {
            summary: "{{ $labels.instance }} saw more than 5 leader changes in 15 minutes. Next: check disk, network and event loop latency",
          }
      - alert: DoozerEventLoopStands
        expr: nodejs_eventloop_lag_max_seconds{job="doozer"} > 0.3
        for: 5m
        labels: { severity: warning }
        annotations:
          {
            summary: "The event loop of {{ $labels.instance }} repeatedly stalls for more than 0.3 s. Next: check CPU and memory",
          }
      # The sum keeps the alert firing while a program moves to another node.
      - alert: DoozerConfigRejected
        expr: |
          sum by (job, cluster) (
            doozer_config_rejections{job="doozer"} * on (job, instance) group_left (cluster) doozer_info{job="doozer"}
          ) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          {
            summary: "Programs in cluster {{ $labels.cluster }} reject their stored configuration, and may fail at their next start. Next: doozer config status",
          }
      - alert: DoozerJobOverdue
        expr: |
          max by (job, cluster, kind, state) (
            doozer_jobs{job="doozer",state=~"overdue|stuck"} * on (job, instance) group_left (cluster) doozer_info{job="doozer"}
              and on (job, instance) doozer_ready == 1
          ) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          {
            summary: "A schedule in cluster {{ $labels.cluster }} is {{ $labels.state }}. Next: doozer jobs",
          }
      - alert: DoozerJobFailing
        expr: |
          max by (job, cluster, kind, state) (
            doozer_jobs{job="doozer",state=~"failing|interrupted|damaged"} * on (job, instance) group_left (cluster) doozer_info{job="doozer"}
              and on (job, instance) doozer_ready == 1
          ) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          {
            summary: "A job in cluster {{ $labels.cluster }} is {{ $labels.state }}. Next: doozer jobs",
          }
      - alert: DoozerJobWithoutProcess
        expr: |
          max by (job, cluster, kind, state) (
            doozer_jobs{job="doozer",kind="schedule",state="no process"} * on (job, instance) group_left (cluster) doozer_info{job="doozer"}
              and on (job, instance) doozer_ready == 1
          ) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          {
            summary: "A schedule in cluster {{ $labels.cluster }} has had no process for five minutes. Next: doozer jobs",
          }
      - alert: DoozerJobWithoutWorker
        expr: |
          max by (job, cluster, kind, state) (
            doozer_jobs{job="doozer",kind="share",state="no process"} * on (job, instance) group_left (cluster) doozer_info{job="doozer"}
              and on (job, instance) doozer_ready == 1
          ) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          {
            summary: "A shared job in cluster {{ $labels.cluster }} has had no worker for five minutes. Next: doozer jobs",
          }
      # The wait outlasts a deployment that stops all workers beside a backlog.
      - alert: DoozerQueueWithoutWorker
        expr: |
          max by (job, cluster, kind, state) (
            doozer_jobs{job="doozer",kind="queue",state="no process"} * on (job, instance) group_left (cluster) doozer_info{job="doozer"}
              and on (job, instance) doozer_ready == 1
          ) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          {
            summary: "A queue in cluster {{ $labels.cluster }} has due jobs, and has had no worker for five minutes. Next: doozer jobs",
          }
      - alert: DoozerQueueBehind
        expr: |
          max by (job, cluster, kind, state) (
            doozer_jobs{job="doozer",kind="queue",state="behind"} * on (job, instance) group_left (cluster) doozer_info{job="doozer"}
              and on (job, instance) doozer_ready == 1
          ) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          {
            summary: "A queue in cluster {{ $labels.cluster }} falls behind: a job has waited for over 15 minutes. Next: doozer jobs",
          }
      # These two need the job to scrape the etcd port, which also serves all other metrics.
      - alert: DoozerEtcdCallsFail
        expr: |
          sum without (grpc_code) (rate(grpc_server_handled_total{job="doozer",grpc_code=~"Unavailable|ResourceExhausted|DeadlineExceeded|Internal"}[5m]))
          > 0.05 * sum without (grpc_code) (rate(grpc_server_handled_total{job="doozer"}[5m]))
        for: 10m
        labels: { severity: warning }
        annotations:
          {
            summary: "More than 5% of the {{ $labels.grpc_method }} calls fail on {{ $labels.instance }}. Next: doozer status",
          }
      - alert: DoozerEtcdWritesSlow
        expr: histogram_quantile(0.99, rate(grpc_server_handling_seconds_bucket{job="doozer",grpc_method=~"Put|Txn"}[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          {
            summary: "More than 1% of the {{ $labels.grpc_method }} calls take over 0.5 s on {{ $labels.instance }}. Next: check disk and network latency",
          }
