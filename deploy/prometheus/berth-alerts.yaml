# Berth's alert rules, generated from the findings of `berth status`. List this file under "rule_files" in Prometheus.
# A fleet-wide finding raises one alert, however many hosts report it.
groups:
  - name: berth
    rules:
      - alert: BerthGuestTwice
        expr: 'max by (fleet) (berth_finding{code="GUEST_TWICE",level!="itself"}) > 0'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Split brain (fleet {{ $labels.fleet }})"
          description: "Both copies write to the same disks. Run `virsh suspend NAME` on the host that does not own the guest. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_twice"
      - alert: BerthUuidTwice
        expr: 'max by (fleet) (berth_finding{code="UUID_TWICE",level!="itself"}) > 0'
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Duplicate guest UUID (fleet {{ $labels.fleet }})"
          description: "A definition was probably copied. Compare the disks with `virsh domblklist NAME`, and redefine the copy without its <uuid>. `berth status` has the details."
          runbook: "docs/troubleshooting.md#uuid_twice"
      - alert: BerthWritesHeldBack
        expr: 'max by (fleet) (berth_finding{code="WRITES_HELD_BACK",level!="itself"}) > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Writes held back (fleet {{ $labels.fleet }})"
          description: "Restore the host's network, and reboot the host if it was fenced. Never remove its routing rules: the writes could corrupt disks. `berth status` has the details."
          runbook: "docs/troubleshooting.md#writes_held_back"
      - alert: BerthNoLease
        expr: 'berth_finding{code="NO_LEASE",level!="itself"} > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No lease ({{ $labels.instance }})"
          description: "Check the network between this host and the voters. Guests resume automatically when quorum returns. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_lease"
      - alert: BerthQuorumPoweredOff
        expr: 'max by (fleet) (berth_finding{code="QUORUM_POWERED_OFF",level!="itself"}) > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A voter has powered off with the quorum (fleet {{ $labels.fleet }})"
          description: "Power a voter on again. If the whole site is to go down, power this host off before its guests pause. `berth status` has the details."
          runbook: "docs/troubleshooting.md#quorum_powered_off"
      - alert: BerthFleetShutdown
        expr: 'max by (fleet) (berth_finding{code="FLEET_SHUTDOWN",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Fleet shutdown (fleet {{ $labels.fleet }})"
          description: "The guests start again when a host boots, or after `berth fleet shutdown --cancel`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#fleet_shutdown"
      - alert: BerthGuestNowhere
        expr: 'max by (fleet) (berth_finding{code="GUEST_NOWHERE",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Guests not running on any host (fleet {{ $labels.fleet }})"
          description: "Run `berth explain guest/NAME` to see why each host does not start the guest. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_nowhere"
      - alert: BerthAgentDown
        expr: 'max by (fleet) (berth_finding{code="AGENT_DOWN",level!="itself"}) > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Hosts without an agent (fleet {{ $labels.fleet }})"
          description: "Read why the agent fails, and start it again. Until then its guests cannot be restarted, stopped or moved. `berth status` has the details."
          runbook: "docs/troubleshooting.md#agent_down"
      - alert: BerthHostOutdated
        expr: 'max by (fleet) (berth_finding{code="HOST_OUTDATED",level!="itself"}) > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Hosts with an outdated release (fleet {{ $labels.fleet }})"
          description: "Install release 0.5.0 there, and then this one. A host without a lease pauses its guests. `berth status` has the details."
          runbook: "docs/troubleshooting.md#host_outdated"
      - alert: BerthGuestUnseen
        expr: 'max by (fleet) (berth_finding{code="GUEST_UNSEEN",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Guests in an unknown state (fleet {{ $labels.fleet }})"
          description: "Bring the unreachable host back, or check the guests on it. `berth explain guest/NAME` shows what failover is waiting for. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_unseen"
      - alert: BerthGuestStateUnknown
        expr: 'max by (fleet) (berth_finding{code="GUEST_STATE_UNKNOWN",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Guest state cannot be read (fleet {{ $labels.fleet }})"
          description: "Fix what each line names. Until then the guest keeps its claim, and is neither started, stopped nor changed. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_state_unknown"
      - alert: BerthGuestCrashing
        expr: 'max by (fleet) (berth_finding{code="GUEST_CRASHING",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Guests in a crash loop (fleet {{ $labels.fleet }})"
          description: "Check the guest's console and log. After the fix, `berth retry GUEST` starts it without the back-off delay. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_crashing"
      - alert: BerthGuestUnresponsive
        expr: 'max by (fleet) (berth_finding{code="GUEST_UNRESPONSIVE",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Guests that may hang (fleet {{ $labels.fleet }})"
          description: "Look at the guest's console. `berth reboot GUEST --force` resets it. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_unresponsive"
      - alert: BerthReplicaSuspended
        expr: 'max by (fleet) (berth_finding{code="REPLICA_SUSPENDED",level!="itself"}) > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Guests whose DRBD I/O is suspended (fleet {{ $labels.fleet }})"
          description: "Bring the other replica or the quorum back. A guest that is no longer in policy needs `drbdadm resume-io RESOURCE`; first make sure that nothing will start it from the other replica. `berth status` has the details."
          runbook: "docs/troubleshooting.md#replica_suspended"
      - alert: BerthGuestStorageLost
        expr: 'max by (fleet) (berth_finding{code="GUEST_STORAGE_LOST",level!="itself"}) > 0'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Guests without their storage (fleet {{ $labels.fleet }})"
          description: "Restore the host's path to the storage. Each line says whether the guest fails over by itself, or why it stays. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_storage_lost"
      - alert: BerthGuestIoError
        expr: 'max by (fleet) (berth_finding{code="GUEST_IO_ERROR",level!="itself"}) > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Paused by an I/O error (fleet {{ $labels.fleet }})"
          description: "Free space on the guest's storage, or restore access to it. The guest keeps its memory and resumes automatically. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_io_error"
      - alert: BerthGuestUplinkDown
        expr: 'max by (fleet) (berth_finding{code="GUEST_UPLINK_DOWN",level!="itself"}) > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Guests without a network uplink (fleet {{ $labels.fleet }})"
          description: "Check the NIC, its cable and its switch port, or migrate the guest with `berth move GUEST`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_uplink_down"
      - alert: BerthHoldEndsUnheard
        expr: 'max by (fleet) (berth_finding{code="HOLD_ENDS_UNHEARD",level!="itself"}) > 0'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Hold expiring while hosts are unreachable (fleet {{ $labels.fleet }})"
          description: "Restore the network before the hold expires: extending a hold requires quorum. `berth status` has the details."
          runbook: "docs/troubleshooting.md#hold_ends_unheard"
      - alert: BerthHeldHostAway
        expr: 'max by (fleet) (berth_finding{code="HELD_HOST_AWAY",level!="itself"}) > 0'
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "Held host unavailable (fleet {{ $labels.fleet }})"
          description: "Wait if the host is only partitioned or rebooting. If you have verified that it crashed, `berth confirm-dead HOST` lets its guests fail over. `berth status` has the details."
          runbook: "docs/troubleshooting.md#held_host_away"
      - alert: BerthHypervisorSilent
        expr: 'max by (fleet) (berth_finding{code="HYPERVISOR_SILENT",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Hypervisor not responding (fleet {{ $labels.fleet }})"
          description: "Restart libvirt on that host (libvirtd, or virtqemud with modular daemons). Its guests keep running, but none can be started or stopped. `berth status` has the details."
          runbook: "docs/troubleshooting.md#hypervisor_silent"
      - alert: BerthDeadMan
        expr: 'berth_finding{code="DEAD_MAN",level!="itself"} > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Dead-man not ready ({{ $labels.instance }})"
          description: "Run `systemctl restart berth-dead-man`. Guests keep running, but none is started on this host until the dead-man responds. `berth status` has the details."
          runbook: "docs/troubleshooting.md#dead_man"
      - alert: BerthNoSpareVoter
        expr: 'max by (fleet) (berth_finding{code="NO_SPARE_VOTER",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Quorum at risk (fleet {{ $labels.fleet }})"
          description: "Bring the unreachable voter back. If it is permanently lost, `berth fleet remove HOST` gives its vote to another host. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_spare_voter"
      - alert: BerthSlowVoters
        expr: 'max by (fleet) (berth_finding{code="SLOW_VOTERS",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Slow voters (fleet {{ $labels.fleet }})"
          description: "Check the load of those hosts and of their state disks. Failovers, starts and migrations continue, but take longer. `berth status` has the details."
          runbook: "docs/troubleshooting.md#slow_voters"
      - alert: BerthMaintenanceFailed
        expr: 'max by (fleet) (berth_finding{code="MAINTENANCE_FAILED",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Maintenance failed (fleet {{ $labels.fleet }})"
          description: "No other host begins its maintenance. Repair the host, and run `berth maintain --release` and `berth undrain HOST`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#maintenance_failed"
      - alert: BerthStoreNearlyFull
        expr: 'max by (fleet) (berth_finding{code="STORE_NEARLY_FULL",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Storage is nearly full (fleet {{ $labels.fleet }})"
          description: "Free or add space, or use `berth set GUEST --pool NAME`. Guests pause when their storage is full. `berth status` has the details."
          runbook: "docs/troubleshooting.md#store_nearly_full"
      - alert: BerthBackupOverdue
        expr: 'max by (fleet) (berth_finding{code="BACKUP_OVERDUE",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Guests without a current backup (fleet {{ $labels.fleet }})"
          description: "Fix what each line names. Berth tries again each hour, and `berth backup create GUEST` does so now. `berth status` has the details."
          runbook: "docs/troubleshooting.md#backup_overdue"
      - alert: BerthBackupDamaged
        expr: 'max by (fleet) (berth_finding{code="BACKUP_DAMAGED",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Damaged backups (fleet {{ $labels.fleet }})"
          description: "Check the backup storage. `berth backup create GUEST` begins a new chain, and the damaged backups expire as usual. `berth status` has the details."
          runbook: "docs/troubleshooting.md#backup_damaged"
      - alert: BerthBackupExposed
        expr: 'max by (fleet) (berth_finding{code="BACKUP_EXPOSED",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Backups that other users can read (fleet {{ $labels.fleet }})"
          description: "Mount the backup storage so that only root can read it, or accept the risk with `berth backup setup DIRECTORY --allow-other-readers`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#backup_exposed"
      - alert: BerthPoolFailing
        expr: 'max by (fleet) (berth_finding{code="POOL_FAILING",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Pools that cannot be used (fleet {{ $labels.fleet }})"
          description: "Repair the storage on that host. After replacing a DRBD disk, run `berth pool repair GUEST`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#pool_failing"
      - alert: BerthNotifyFailing
        expr: 'berth_finding{code="NOTIFY_FAILING",level!="itself"} > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Notifications are not delivered ({{ $labels.instance }})"
          description: "Repair the receiver, or correct `notify` in the configuration. The agent keeps trying. `berth status` has the details."
          runbook: "docs/troubleshooting.md#notify_failing"
      - alert: BerthStoreUnreachable
        expr: 'max by (fleet) (berth_finding{code="STORE_UNREACHABLE",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Storage that a host cannot reach (fleet {{ $labels.fleet }})"
          description: "Restore the path, or provide the mount, pool or secret. Until then that host starts no guest on this storage. `berth status` has the details."
          runbook: "docs/troubleshooting.md#store_unreachable"
      - alert: BerthOneReplica
        expr: 'max by (fleet) (berth_finding{code="ONE_REPLICA",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Guests with only one current replica (fleet {{ $labels.fleet }})"
          description: "Bring the other host, its disk or the replication link back, and run `berth pool repair` if a disk of a pool is new. The resync starts by itself; until it ends, the guest cannot fail over. `berth status` has the details."
          runbook: "docs/troubleshooting.md#one_replica"
      - alert: BerthReplicaUnmanaged
        expr: 'max by (fleet) (berth_finding{code="REPLICA_UNMANAGED",level!="itself"}) > 0'
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "DRBD resources not managed by Berth (fleet {{ $labels.fleet }})"
          description: "Correct what each line names on both hosts, and run `drbdadm adjust RESOURCE`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#replica_unmanaged"
      - alert: BerthNoFailover
        expr: 'max by (fleet) (berth_finding{code="NO_FAILOVER",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Guests without a failover host (fleet {{ $labels.fleet }})"
          description: "Provide what each line names, and put local disks on shared storage. Or restrict the guest to its host with `environment_host`, or allow a fresh image with meta `data=disposable`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_failover"
      - alert: BerthNoSpareRoom
        expr: 'max by (fleet) (berth_finding{code="NO_SPARE_ROOM",level!="itself"}) > 0'
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Not enough memory for failover (fleet {{ $labels.fleet }})"
          description: "Add memory or a host, or give expendable guests `priority=0`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_spare_room"
      - alert: BerthMemoryPromisedTwice
        expr: 'max by (fleet) (berth_finding{code="MEMORY_PROMISED_TWICE",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Memory overcommitted (fleet {{ $labels.fleet }})"
          description: "Migrate guests away before they use the memory, or set `memory_overcommit` if this is intended. `berth status` has the details."
          runbook: "docs/troubleshooting.md#memory_promised_twice"
      - alert: BerthPromiseNotKept
        expr: 'max by (fleet) (berth_finding{code="PROMISE_NOT_KEPT",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Promises not kept (fleet {{ $labels.fleet }})"
          description: "Run `berth plan` to see the pending changes and their errors. `berth status` has the details."
          runbook: "docs/troubleshooting.md#promise_not_kept"
      - alert: BerthDiskUnencrypted
        expr: 'max by (fleet) (berth_finding{code="DISK_UNENCRYPTED",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Unencrypted overlay on an encrypted disk (fleet {{ $labels.fleet }})"
          description: "Delete the snapshot that began the overlay. That merges its data into the encrypted image. `berth status` has the details."
          runbook: "docs/troubleshooting.md#disk_unencrypted"
      - alert: BerthGuestMisplaced
        expr: 'max by (fleet) (berth_finding{code="GUEST_MISPLACED",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Guests outside their host class (fleet {{ $labels.fleet }})"
          description: "Free memory on a host of the guest's class, or bring one back. Until then the guest has no failover. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_misplaced"
      - alert: BerthHostTrouble
        expr: 'max by (fleet) (berth_finding{code="HOST_TROUBLE",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Host problems (fleet {{ $labels.fleet }})"
          description: "Apply the remedy given in each line. `berth status` has the details."
          runbook: "docs/troubleshooting.md#host_trouble"
      - alert: BerthFleetKeyAlone
        expr: 'max by (fleet) (berth_finding{code="FLEET_KEY_ALONE",level!="itself"}) > 0'
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "Fleet key not backed up (fleet {{ $labels.fleet }})"
          description: "Run `berth fleet key export FILE` on that host. Without the key, no host can join or leave. `berth status` has the details."
          runbook: "docs/troubleshooting.md#fleet_key_alone"
      - alert: BerthHostSilent
        expr: 'max by (fleet) (berth_finding{code="HOST_SILENT",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Unreachable hosts (fleet {{ $labels.fleet }})"
          description: "Check the host's power, network, firewall and agent (`systemctl status berth-agent`). It rejoins automatically. `berth status` has the details."
          runbook: "docs/troubleshooting.md#host_silent"
      - alert: BerthLinkCut
        expr: 'max by (fleet) (berth_finding{code="LINK_CUT",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Broken links between hosts (fleet {{ $labels.fleet }})"
          description: "Check the network and firewalls between the two hosts. Other hosts reach both, so no guest fails over. `berth status` has the details."
          runbook: "docs/troubleshooting.md#link_cut"
      - alert: BerthMtuBlackHole
        expr: 'max by (fleet) (berth_finding{code="MTU_BLACK_HOLE",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Large packets are lost (fleet {{ $labels.fleet }})"
          description: "Set the same MTU on both hosts and on every switch and tunnel between them. Migrations and storage traffic can hang on this path. `berth status` has the details."
          runbook: "docs/troubleshooting.md#mtu_black_hole"
      - alert: BerthNetworkLost
        expr: 'max by (fleet) (berth_finding{code="NETWORK_LOST",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A redundant network is down (fleet {{ $labels.fleet }})"
          description: "Check the cable, switch, interface and firewall of that network. It is used again as soon as it returns. `berth status` has the details."
          runbook: "docs/troubleshooting.md#network_lost"
      - alert: BerthLinkFlapping
        expr: 'max by (fleet) (berth_finding{code="LINK_FLAPPING",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A link keeps failing (fleet {{ $labels.fleet }})"
          description: "Check the cable, switch port and interface for errors. A longer interruption can pause guests. `berth status` has the details."
          runbook: "docs/troubleshooting.md#link_flapping"
      - alert: BerthClockSkew
        expr: 'max by (fleet) (berth_finding{code="CLOCK_SKEW",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Clocks differ (fleet {{ $labels.fleet }})"
          description: "Synchronize the clocks with NTP. Leases do not depend on them; join tokens and event times do. `berth status` has the details."
          runbook: "docs/troubleshooting.md#clock_skew"
      - alert: BerthJobFailed
        expr: 'max by (fleet) (berth_finding{code="JOB_FAILED",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Incomplete commands (fleet {{ $labels.fleet }})"
          description: "The data is kept. Run the command that the line names, or dismiss the job with `berth cancel JOB`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#job_failed"
      - alert: BerthJobWaits
        expr: 'max by (fleet) (berth_finding{code="JOB_WAITS",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Commands that wait (fleet {{ $labels.fleet }})"
          description: "Each job continues by itself once the cause is gone. `berth cancel JOB` ends it if that is safe. `berth status` has the details."
          runbook: "docs/troubleshooting.md#job_waits"
      - alert: BerthNoPolicy
        expr: 'berth_finding{code="NO_POLICY",level!="itself"} > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "No policy is in force ({{ $labels.instance }})"
          description: "Write or fix a policy (`berth import --all` generates one from existing guests), then run `berth policy push FILE`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_policy"
      - alert: BerthPoliciesDiffer
        expr: 'max by (fleet) (berth_finding{code="POLICIES_DIFFER",level!="itself"}) > 0'
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Policies differ (fleet {{ $labels.fleet }})"
          description: "Distribute the newest policy to all hosts: each host follows its own copy. `berth status` has the details."
          runbook: "docs/troubleshooting.md#policies_differ"
      - alert: BerthFailoverLost
        expr: "count by (job) (max by (job, uuid) (berth_guest_survives_host) == 0 and max by (job, uuid) (max_over_time(berth_guest_survives_host[7d])) == 1)"
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: "Guests that would no longer survive their host ({{ $value }} in job {{ $labels.job }})"
          description: "Run `berth plan --without HOST` for their hosts, which says what prevents each failover."
          runbook: "docs/troubleshooting.md#no_failover"
      - alert: BerthAgentGone
        expr: 'up{job="berth"} == 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Agent not responding ({{ $labels.instance }})"
          description: "Run `systemctl status berth-agent` on the host. If the host is down, its guests fail over."
          runbook: "docs/troubleshooting.md#host_silent"
