# SPDX-License-Identifier: GPL-2.0-or-later
# For promtool test rules: each example alert is silent at first, and then fires.
rule_files: [../../cli/monitor/prometheus-alerts.yml]
evaluation_interval: 1m
tests:
  - name: an exporter that is gone, and one that gets no status
    interval: 1m
    input_series:
      - series: 'up{job="cfs",instance="a"}'
        values: 1x4 0x30
      - series: 'cfs_up{job="cfs",instance="a"}'
        values: 1x4 stale
      - series: 'up{job="cfs",instance="b"}'
        values: 1x35
      - series: 'cfs_up{job="cfs",instance="b"}'
        values: 1x4 0x30
    alert_rule_test:
      - {alertname: CfsNoStatus, eval_time: 6m}
      - alertname: CfsNoStatus
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: cfs, instance: a}
            exp_annotations:
              summary: "a does not report the state of its cluster"
              description: Check that cfsd and cfs metrics --listen run there.
          - exp_labels: {severity: warning, job: cfs, instance: b}
            exp_annotations:
              summary: "b does not report the state of its cluster"
              description: Check that cfsd and cfs metrics --listen run there.
  - name: one node that is cut off is no loss of the quorum
    interval: 1m
    input_series:
      - series: 'cfs_quorum{cluster="c",instance="a"}'
        values: 0x35
      - series: 'cfs_quorum{cluster="c",instance="b"}'
        values: 1x4 0x30
    alert_rule_test:
      - {alertname: CfsNoQuorum, eval_time: 5m}
      - alertname: CfsNoQuorum
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c}
            exp_annotations:
              summary: "Cluster c has no quorum"
              description: File operations wait. cfs status names the nodes to start.
  - name: all exporters fall silent
    interval: 1m
    input_series:
      - series: 'cfs_quorum{cluster="c",instance="a"}'
        values: 1x4 stale
    alert_rule_test:
      - {alertname: CfsAllSilent, eval_time: 6m}
      - alertname: CfsAllSilent
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No node reports the state of a cluster
              description: The cluster may be down. Run cfs status as root on a node.
  - name: a failover is no outage; two exporters give one alert
    interval: 1m
    input_series:
      - series: 'cfs_filesystem_served{cluster="c",filesystem="root",instance="a"}'
        values: 1 0 1 1 1 0x30
      - series: 'cfs_filesystem_served{cluster="c",filesystem="root",instance="b"}'
        values: 1 0 1 1 1 0x30
    alert_rule_test:
      - {alertname: CfsFilesystemNotServed, eval_time: 2m}
      - alertname: CfsFilesystemNotServed
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, filesystem: root}
            exp_annotations:
              summary: "Filesystem root is not served"
              description: Programs that use it wait. cfs status gives the cause and the remedy.
  - name: a machine that only mounts is not down
    interval: 1m
    input_series:
      - series: 'cfs_node_up{cluster="c",node="n3"}'
        values: 1x4 0x30
      - series: 'cfs_node_expected{cluster="c",node="n3"}'
        values: 1x35
      - series: 'cfs_node_up{cluster="c",node="laptop"}'
        values: 0x35
      - series: 'cfs_node_expected{cluster="c",node="laptop"}'
        values: 0x35
    alert_rule_test:
      - {alertname: CfsNodeDown, eval_time: 9m}
      - alertname: CfsNodeDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, node: n3}
            exp_annotations:
              summary: "Node n3 is down"
              description: Start cfsd there, repair its network, or replace the node.
  - name: a replica stays away
    interval: 1m
    input_series:
      - series: 'cfs_filesystem_replicas_wanted{cluster="c",filesystem="root"}'
        values: 3x35
      - series: 'cfs_filesystem_replicas_in_sync{cluster="c",filesystem="root"}'
        values: 3x4 2x30
    alert_rule_test:
      - {alertname: CfsReplicasMissing, eval_time: 19m}
      - alertname: CfsReplicasMissing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, filesystem: root}
            exp_annotations:
              summary: "Filesystem root lacks replicas"
              description: cfs fs list shows what it waits for.
  - name: a full disk
    interval: 1m
    input_series:
      - series: 'cfs_node_disk_full{cluster="c",node="n1"}'
        values: 0x4 1x30
    alert_rule_test:
      - {alertname: CfsDiskFull, eval_time: 5m}
      - alertname: CfsDiskFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, node: n1}
            exp_annotations:
              summary: "The disk of n1 is full"
              description: Enlarge the disk, or delete files in /cluster.
  - name: a disk that fills
    interval: 1m
    input_series:
      - series: 'cfs_node_disk_used_bytes{cluster="c",node="n1"}'
        values: 90x4 91x30
      - series: 'cfs_node_disk_size_bytes{cluster="c",node="n1"}'
        values: 100x35
    alert_rule_test:
      - {alertname: CfsDiskFilling, eval_time: 19m}
      - alertname: CfsDiskFilling
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, node: n1}
            exp_annotations:
              summary: "The disk of n1 is over 90 % full"
              description: Enlarge the disk, delete files in /cluster, or run cfs fs balance.
  - name: an added disk that fills, and another that fails
    interval: 1m
    input_series:
      - series: 'cfs_disk_free_bytes{cluster="c",node="n1",disk="/a"}'
        values: 5x35
      - series: 'cfs_disk_size_bytes{cluster="c",node="n1",disk="/a"}'
        values: 100x35
      - series: 'cfs_disk_failed{cluster="c",node="n1",disk="/b"}'
        values: 0x4 1x30
    alert_rule_test:
      - {alertname: CfsDiskFailed, eval_time: 5m}
      - alertname: CfsDiskFailed
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, node: n1, disk: /b}
            exp_annotations:
              summary: "The disk /b of n1 has failed"
              description: Bring it back, or run cfs disk remove on that node.
      - alertname: CfsDiskFilling
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, node: n1}
            exp_annotations:
              summary: "The disk of n1 is over 90 % full"
              description: Enlarge the disk, delete files in /cluster, or run cfs fs balance.
  - name: a filesystem that fills
    interval: 1m
    input_series:
      - series: 'cfs_filesystem_space_used_bytes{cluster="c",filesystem="root"}'
        values: 90x4 91x30
      - series: 'cfs_filesystem_space_available_bytes{cluster="c",filesystem="root"}'
        values: 10x4 9x30
    alert_rule_test:
      - {alertname: CfsFilesystemFilling, eval_time: 19m}
      - alertname: CfsFilesystemFilling
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, filesystem: root}
            exp_annotations:
              summary: "The filesystem root is over 90 % full"
              description: Delete files or snapshots, or add a disk or a node.
  - name: a quota that fills
    interval: 1m
    input_series:
      - series: 'cfs_quota_used_files{cluster="c",filesystem="root",type="user",id="7"}'
        values: 90x4 91x30
      - series: 'cfs_quota_hard_limit_files{cluster="c",filesystem="root",type="user",id="7"}'
        values: 100x35
    alert_rule_test:
      - {alertname: CfsQuotaFilling, eval_time: 19m}
      - alertname: CfsQuotaFilling
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, filesystem: root, type: user, id: "7"}
            exp_annotations:
              summary: "The quota of user 7 is over 90 % used"
              description: Delete files, or raise the limit with cfs quota set.
  - name: a firewall in one direction
    interval: 1m
    input_series:
      - series: 'cfs_link_closed_ports{cluster="c",from="n1",to="n2"}'
        values: 0x4 1x30
      - series: 'cfs_link_closed_ports{cluster="c",from="n2",to="n1"}'
        values: 0x35
    alert_rule_test:
      - {alertname: CfsLinkBlocked, eval_time: 9m}
      - alertname: CfsLinkBlocked
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, from: n1, to: n2}
            exp_annotations:
              summary: "n1 cannot connect to n2"
              description: cfs doctor names the ports.
  - name: an external filesystem that is not mounted
    interval: 1m
    input_series:
      - series: 'cfs_external_drift{cluster="c",filesystem="nfs",node="n2"}'
        values: 0x4 1x30
    alert_rule_test:
      - {alertname: CfsExternalDrift, eval_time: 9m}
      - alertname: CfsExternalDrift
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, filesystem: nfs, node: n2}
            exp_annotations:
              summary: "nfs is missing or different on n2"
              description: cfs status, as root, says how.
  - name: damage that remains
    interval: 1m
    input_series:
      - series: 'cfs_filesystem_damaged{cluster="c",filesystem="root"}'
        values: 0 1 0 0 0 1x30
    alert_rule_test:
      - {alertname: CfsDataDamaged, eval_time: 6m}
      - alertname: CfsDataDamaged
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, filesystem: root}
            exp_annotations:
              summary: "Filesystem root has damage that is not repaired"
              description: cfs scrub --status names the files and the remedy.
  - name: a schedule that has stopped
    interval: 1m
    input_series:
      - series: 'cfs_snapshot_schedule_stopped{cluster="c",filesystem="root"}'
        values: 0 1x30
    alert_rule_test:
      - {alertname: CfsSnapshotsStopped, eval_time: 5m}
      - alertname: CfsSnapshotsStopped
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, filesystem: root}
            exp_annotations:
              summary: "The snapshot schedule of root has stopped"
              description: cfs status gives the cause and the remedy.
  - name: a loss, until it is acknowledged
    interval: 1m
    input_series:
      - series: 'cfs_filesystem_data_loss{cluster="c",filesystem="root"}'
        values: 0 1 1 0
    alert_rule_test:
      - {alertname: CfsDataLost, eval_time: 3m}
      - alertname: CfsDataLost
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, filesystem: root}
            exp_annotations:
              summary: "Filesystem root has lost data"
              description: cfs status says how, and cfs fs acknowledge-loss ends this alert.
  - name: a repair, and a replica that is made anew
    interval: 1m
    input_series:
      - series: 'cfs_replica_repaired_blocks_total{cluster="c",filesystem="root",node="n1"}'
        values: 0x4 3x30
      - series: 'cfs_replica_repaired_blocks_total{cluster="c",filesystem="root",node="n2"}'
        values: 7x4 0x30
    alert_rule_test:
      - {alertname: CfsDiskCorruptsData, eval_time: 4m}
      - alertname: CfsDiskCorruptsData
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, node: n1}
            exp_annotations:
              summary: "n1 had damaged blocks"
              description: CFS has repaired them. Check the disk and the memory of that node.
  - name: a job of root's that is down, a user's, and one that only restarts
    interval: 1m
    input_series:
      - series: 'cfs_job_down{cluster="c",name="web",uid="0"}'
        values: 0x4 1x30
      - series: 'cfs_job_down{cluster="c",name="web",uid="1000"}'
        values: 1x35
      - series: 'cfs_job_down{cluster="c",name="db",uid="0"}'
        values: 0x6 1 0x27
    alert_rule_test:
      - {alertname: CfsJobDown, eval_time: 6m}
      - alertname: CfsJobDown
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, name: web, uid: "0"}
            exp_annotations:
              summary: "Job web is down"
              description: cfs job list says why.
  - name: a job that fails every minute, and one that has lost its node once
    interval: 1m
    input_series:
      - series: 'cfs_job_restarts_total{cluster="c",name="web",uid="0",copy="1"}'
        values: 0x15 1+1x20
      - series: 'cfs_job_restarts_total{cluster="c",name="web",uid="1000",copy="1"}'
        values: 0+1x35
      - series: 'cfs_job_restarts_total{cluster="c",name="db",uid="0",copy="1"}'
        values: 9x15 10x20
    alert_rule_test:
      - {alertname: CfsJobRestarting, eval_time: 17m}
      - alertname: CfsJobRestarting
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c, name: web, uid: "0"}
            exp_annotations:
              summary: "Job web keeps failing"
              description: Read cfs job logs.
