# Prometheus alert rules for doozer clusters; docs/operations/metrics.md explains the numbers, docs/operations/troubleshooting.md what to do.
groups:
  - name: doozer
    rules:
      # Of a node that is down counts the cluster it was in within the last day.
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
            summary: "Nobody leads cluster {{ $labels.cluster }}: nothing can be written. Next: doozer status",
          }
      - alert: DoozerNodeDown
        expr: up{job="doozer"} == 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} does not answer. Next: doozer status" }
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
          or doozer_alarm{job="doozer",alarm=~"disk-full|memory-full"} and on (job, instance) doozer_role{role="leader"} == 1
        labels: { severity: critical }
        annotations:
          {
            summary: "{{ $labels.instance }} leads, and writes have no effect. Next: doozer status",
          }
      - alert: DoozerAlarm
        expr: doozer_alarm{job="doozer",alarm!~"no-leader|no-commit"} == 1
        labels: { severity: warning }
        annotations:
          {
            summary: "{{ $labels.instance }} has the alarm {{ $labels.alarm }}. Next: doozer status",
          }
      - alert: DoozerDiskFillsUp
        expr: predict_linear(doozer_disk_free_bytes{job="doozer"}[6h], 86400) < 0 or doozer_disk_free_bytes{job="doozer"} < 1e9
        for: 10m
        labels: { severity: warning }
        annotations:
          { summary: "The disk of {{ $labels.instance }} is full within a day. Next: make room" }
      - alert: DoozerClockDiffers
        expr: abs(doozer_clock_seconds{job="doozer"} - timestamp(doozer_clock_seconds{job="doozer"})) > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          {
            summary: "The clock of {{ $labels.instance }} is {{ $value }} s off that of Prometheus. Next: timedatectl status",
          }
      - alert: DoozerLeaderChangesOften
        expr: increase(doozer_leader_changes_total{job="doozer"}[15m]) > 5
        labels: { severity: warning }
        annotations:
          {
            summary: "{{ $labels.instance }} saw more than 5 leaders in 15 minutes. Next: look at disks, network and event loop",
          }
      - alert: DoozerEventLoopStands
        expr: nodejs_eventloop_lag_max_seconds{job="doozer"} > 0.3
        for: 5m
        labels: { severity: warning }
        annotations:
          {
            summary: "{{ $labels.instance }} stands still for more than 0.3 s again and again. Next: look at CPU and memory",
          }
