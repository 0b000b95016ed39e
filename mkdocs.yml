# SPDX-License-Identifier: GPL-2.0-or-later
# The website. Build it with `make site`: docs/site/build.py adds the man pages and runs mkdocs.
site_name: CFS
site_description: Several Linux machines that work like one
docs_dir: !ENV [CFS_SITE_PAGES, docs]

# The pages open from the disk, and load no script and nothing from the network.
use_directory_urls: false
plugins: []
theme:
  name: null
  custom_dir: docs/site/theme

nav:
  - About:
      - Home: index.md
      - Use cases: use-cases.md
      - Comparison: comparison.md
      - Performance: performance.md
      - Support: support.md
  - Using:
      - Filesystems: filesystems.md
      - Quota: quota.md
      - Processes: processes.md
      - Batches: batches.md
      - Balancing: balancing.md
      - Networking: networking.md
      - Declared jobs: jobs.md
      - Containers: containers.md
      - A NAS: nas.md
      - Docker: docker.md
      - Kubernetes: kubernetes.md
      - Proxmox VE: proxmox.md
      - Jobs that restart: restarts.md
      - Slurm: slurm.md
      - Process pairs: pairs.md
      - Virtual machines: virtual-machines.md
      - Shared memory: shared-memory.md
      - Events and hooks: events.md
      - Cluster addresses: services.md
      - OpenSSI's commands: openssi.md
      - Guarantees: guarantees.md
      - Differences from a local disk: local-disk.md
      - Limits: limits.md
  - Administration:
      - Installation: install.md
      - Your first cluster: first-cluster.md
      - Operations: operations.md
      - Backups and recovery: backups.md
      - Emptying a node: draining.md
      - Large clusters: scaling.md
      - arm64: arm64.md
      - Corosync: corosync.md
      - Monitoring: monitoring.md
      - Notifications: notifications.md
      - Cockpit: cockpit.md
      - Snapshots: snapshots.md
      - Disks: disks.md
      - Spreading: spreading.md
      - Packing and erasure coding: coding.md
      - Tiers: tiers.md
      - Checksums and scrubs: scrub.md
      - InfiniBand and RoCE: rdma.md
      - Upgrading: upgrading.md
      - Troubleshooting: troubleshooting.md
      - Security: security.md
  - Reference:
      - Manual pages: man/index.md
      - Glossary: glossary.md
  - Development:
      - Hacking: hacking.md
      - Testing: testing.md
  - Design:
      - Overview: design/overview.md
      - Terms: design/terms.md
      - Cluster: design/cluster.md
      - Deltas and the tree: design/scaling.md
      - Server: design/server.md
      - Checksums: design/checksums.md
      - Mount: design/mount.md
      - Coherence: design/coherence.md
      - Quota: design/quota.md
      - Migration: design/migration.md
      - Warnings of a move: design/warnings.md
      - TCP and UDP sockets: design/sockets.md
      - Addresses of jobs: design/addresses.md
      - Declared jobs: design/declared-jobs.md
      - Containers: design/containers.md
      - Restarting jobs: design/restarts.md
      - Jobs that resume: design/resume.md
      - Process pairs: design/pairs.md
      - Undo logs: design/undo.md
      - Snapshots: design/snapshots.md
      - Backups: design/backups.md
      - Several disks: design/disks.md
      - Spreading and tiers: design/spreading.md
      - Classes, packing and coding: design/coding.md
      - Virtual machines: design/virtual-machines.md
      - Shared memory: design/shared-memory.md
      - Moving memory: design/memory.md
      - CPU times: design/clocks.md
      - Progress of a move: design/progress.md
      - Balancing: design/balancing.md
      - Libraries that travel: design/libraries.md
      - Unix socket relay: design/unix-sockets.md
      - Home's processes by pid: design/pids.md
      - Events and hooks: design/events.md
      - Notifications: design/notifications.md
      - Local files: design/local-files.md
      - Cluster addresses: design/services.md
      - Process list: design/procfs.md
      - Views of a large cluster: design/large-views.md
      - Wire protocol: design/wire.md
      - Disk format: design/disk.md
