# SPDX-License-Identifier: GPL-2.0-or-later
# Example alert rules for the metrics of cfs-metrics(1). Every node reports the whole cluster, so
# the rules aggregate over the nodes that are scraped, and one fault gives one alert.
groups:
  - name: cfs
    rules:
      - alert: CfsNoStatus
        expr: up{job="cfs"} == 0 or cfs_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not report the state of its cluster"
          description: Check that cfsd and cfs metrics --listen run there.

      - alert: CfsNoQuorum
        expr: max by (cluster) (cfs_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has no quorum"
          description: File operations wait. cfs status names the nodes to start.

      - alert: CfsAllSilent
        expr: absent(cfs_quorum)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No node reports the state of a cluster
          description: The cluster may be down. Run cfs status as root on a node.

      - alert: CfsFilesystemNotServed
        expr: max by (cluster, filesystem) (cfs_filesystem_served) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Filesystem {{ $labels.filesystem }} is not served"
          description: Programs that use it wait. cfs status gives the cause and the remedy.

      - alert: CfsNodeDown
        expr: max by (cluster, node) (cfs_node_up and cfs_node_expected == 1) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is down"
          description: Start cfsd there, repair its network, or replace the node.

      - alert: CfsReplicasMissing
        expr: >
          min by (cluster, filesystem)
          (cfs_filesystem_replicas_wanted - cfs_filesystem_replicas_in_sync) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Filesystem {{ $labels.filesystem }} lacks replicas"
          description: cfs fs list shows what it waits for.

      - alert: CfsDataDamaged
        expr: max by (cluster, filesystem) (cfs_filesystem_damaged) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Filesystem {{ $labels.filesystem }} has damage that is not repaired"
          description: cfs scrub --status names the files and the remedy.

      - alert: CfsDataLost
        expr: max by (cluster, filesystem) (cfs_filesystem_data_loss) == 1
        labels: {severity: critical}
        annotations:
          summary: "Filesystem {{ $labels.filesystem }} has lost data"
          description: cfs status says how, and cfs fs acknowledge-loss ends this alert.

      - alert: CfsSnapshotsStopped
        expr: max by (cluster, filesystem) (cfs_snapshot_schedule_stopped) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The snapshot schedule of {{ $labels.filesystem }} has stopped"
          description: cfs status gives the cause and the remedy.

      - alert: CfsDiskCorruptsData
        expr: max by (cluster, node) (increase(cfs_replica_repaired_blocks_total[1d])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} had damaged blocks"
          description: CFS has repaired them. Check the disk and the memory of that node.

      - alert: CfsDiskFailed
        expr: max by (cluster, node, disk) (cfs_disk_failed) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk {{ $labels.disk }} of {{ $labels.node }} has failed"
          description: Bring it back, or run cfs disk remove on that node.

      - alert: CfsDiskFull
        expr: max by (cluster, node) (cfs_node_disk_full) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.node }} is full"
          description: Enlarge the disk, or delete files in /cluster.

      - alert: CfsDiskFilling
        expr: >
          max by (cluster, node) (cfs_node_disk_used_bytes / cfs_node_disk_size_bytes
            or 1 - cfs_disk_free_bytes / cfs_disk_size_bytes) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.node }} is over 90 % full"
          description: Enlarge the disk, delete files in /cluster, or run cfs fs balance.

      - alert: CfsFilesystemFilling
        expr: >
          max by (cluster, filesystem) (cfs_filesystem_space_used_bytes
            / (cfs_filesystem_space_used_bytes + cfs_filesystem_space_available_bytes)) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The filesystem {{ $labels.filesystem }} is over 90 % full"
          description: Delete files or snapshots, or add a disk or a node.

      - alert: CfsQuotaFilling
        expr: >
          max by (cluster, filesystem, type, id)
          (cfs_quota_used_bytes / cfs_quota_hard_limit_bytes > 0.9
          or cfs_quota_used_files / cfs_quota_hard_limit_files > 0.9)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The quota of {{ $labels.type }} {{ $labels.id }} is over 90 % used"
          description: Delete files, or raise the limit with cfs quota set.

      - alert: CfsLinkBlocked
        expr: max by (cluster, from, to) (cfs_link_closed_ports) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.from }} cannot connect to {{ $labels.to }}"
          description: cfs doctor names the ports.

      - alert: CfsExternalDrift
        expr: min by (cluster, filesystem, node) (cfs_external_drift) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.filesystem }} is missing or different on {{ $labels.node }}"
          description: cfs status, as root, says how.

      # Only root's jobs. Remove uid="0" to watch those of all users.
      - alert: CfsJobDown
        expr: min by (cluster, name, uid) (cfs_job_down{uid="0"}) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Job {{ $labels.name }} is down"
          description: cfs job list says why.

      # A job that fails again and again may never be down for two minutes.
      - alert: CfsJobRestarting
        expr: max by (cluster, name, uid) (increase(cfs_job_restarts_total{uid="0"}[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "Job {{ $labels.name }} keeps failing"
          description: Read cfs job logs.
