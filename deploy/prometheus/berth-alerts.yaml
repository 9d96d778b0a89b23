# Alerts for a fleet of Berth, one for each finding that an operator should hear of. They are made from the table that `berth status` reads.
# Prometheus takes them by "rule_files". A fleet-wide finding is one alert, however many hosts tell it.
groups:
  - name: berth
    rules:
      - alert: BerthGuestTwice
        expr: 'max by (fleet) (berth_finding{code="GUEST_TWICE",level!="itself"}) > 0'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Guests that run twice (fleet {{ $labels.fleet }})"
          description: "Pause the copy on the host that does not own it, `virsh suspend NAME`: both write to the same disks. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_twice"
      - alert: BerthUuidTwice
        expr: 'max by (fleet) (berth_finding{code="UUID_TWICE",level!="itself"}) > 0'
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Guests with the same UUID (fleet {{ $labels.fleet }})"
          description: "A copied definition: see whether both use the same disks (`virsh domblklist NAME`), and define the copy anew without its <uuid>. `berth status` has the details."
          runbook: "docs/troubleshooting.md#uuid_twice"
      - alert: BerthNoLease
        expr: 'berth_finding{code="NO_LEASE",level!="itself"} > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No lease ({{ $labels.instance }})"
          description: "Look at the network between this host and the voters; guests go on by themselves once a majority answers. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_lease"
      - alert: BerthGuestNowhere
        expr: 'max by (fleet) (berth_finding{code="GUEST_NOWHERE",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Promised to run, and running nowhere (fleet {{ $labels.fleet }})"
          description: "`berth explain guest/NAME` says for each host what is in the way. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_nowhere"
      - alert: BerthGuestUnseen
        expr: 'max by (fleet) (berth_finding{code="GUEST_UNSEEN",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Promised to run, and not seen running (fleet {{ $labels.fleet }})"
          description: "Bring the silent host back, or see on it whether they run: `berth explain guest/NAME` says what is waited for. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_unseen"
      - alert: BerthGuestCrashing
        expr: 'max by (fleet) (berth_finding{code="GUEST_CRASHING",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Guests that do not stay up (fleet {{ $labels.fleet }})"
          description: "Look at its console and its log. Once it is mended, `berth retry GUEST` starts it without the pause. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_crashing"
      - alert: BerthGuestIoError
        expr: 'max by (fleet) (berth_finding{code="GUEST_IO_ERROR",level!="itself"}) > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Paused by an I/O error (fleet {{ $labels.fleet }})"
          description: "Make room on its storage, or bring that back: the guest keeps its memory and goes on by itself. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_io_error"
      - alert: BerthHoldEndsUnheard
        expr: 'max by (fleet) (berth_finding{code="HOLD_ENDS_UNHEARD",level!="itself"}) > 0'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "A hold ends while hosts are not heard (fleet {{ $labels.fleet }})"
          description: "Bring the network back before then: only a host that hears a majority can be held for longer. `berth status` has the details."
          runbook: "docs/troubleshooting.md#hold_ends_unheard"
      - alert: BerthHeldHostAway
        expr: 'max by (fleet) (berth_finding{code="HELD_HOST_AWAY",level!="itself"}) > 0'
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "Guests of a held host that is away (fleet {{ $labels.fleet }})"
          description: "Nothing if it is only cut off, or reboots in order. If it has crashed, make sure of that: then `berth confirm-dead HOST` frees its guests. `berth status` has the details."
          runbook: "docs/troubleshooting.md#held_host_away"
      - alert: BerthHypervisorSilent
        expr: 'max by (fleet) (berth_finding{code="HYPERVISOR_SILENT",level!="itself"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The hypervisor does not answer (fleet {{ $labels.fleet }})"
          description: "Start libvirt again on that host: guests run on meanwhile, and none is started or stopped there. `berth status` has the details."
          runbook: "docs/troubleshooting.md#hypervisor_silent"
      - alert: BerthDeadMan
        expr: 'berth_finding{code="DEAD_MAN",level!="itself"} > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The dead-man ({{ $labels.instance }})"
          description: "Guests run on, and none is started here until it answers: `systemctl restart berth-dead-man`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#dead_man"
      - alert: BerthNoSpareVoter
        expr: 'max by (fleet) (berth_finding{code="NO_SPARE_VOTER",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "One more failure would stop the fleet (fleet {{ $labels.fleet }})"
          description: "Bring the silent voter back. Where it is gone for good, `berth fleet remove HOST` gives its vote to another host. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_spare_voter"
      - alert: BerthNoFailover
        expr: 'max by (fleet) (berth_finding{code="NO_FAILOVER",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Guests that no other host can start (fleet {{ $labels.fleet }})"
          description: "Provide what each line names, and put local disks on shared storage. Or restrict the guest to its host with `environment_host`, or allow a fresh image with meta `data=disposable`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_failover"
      - alert: BerthNoSpareRoom
        expr: 'max by (fleet) (berth_finding{code="NO_SPARE_ROOM",level!="itself"}) > 0'
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "One more failure cannot be borne (fleet {{ $labels.fleet }})"
          description: "Add memory or a host, or give guests that may be stopped for others `priority=0`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_spare_room"
      - alert: BerthMemoryPromisedTwice
        expr: 'max by (fleet) (berth_finding{code="MEMORY_PROMISED_TWICE",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Memory is promised twice (fleet {{ $labels.fleet }})"
          description: "Move guests away before they use it. Where it is meant, say so with `memory_overcommit`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#memory_promised_twice"
      - alert: BerthPromiseNotKept
        expr: 'max by (fleet) (berth_finding{code="PROMISE_NOT_KEPT",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Promises not kept (fleet {{ $labels.fleet }})"
          description: "`berth plan` shows what is to be changed and what fails. `berth status` has the details."
          runbook: "docs/troubleshooting.md#promise_not_kept"
      - alert: BerthGuestMisplaced
        expr: 'max by (fleet) (berth_finding{code="GUEST_MISPLACED",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Runs only because no other host could take it (fleet {{ $labels.fleet }})"
          description: "Make room on a host of its class, or bring one back: if this host fails, the guest runs nowhere. `berth status` has the details."
          runbook: "docs/troubleshooting.md#guest_misplaced"
      - alert: BerthHostTrouble
        expr: 'max by (fleet) (berth_finding{code="HOST_TROUBLE",level!="itself"}) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Hosts in trouble (fleet {{ $labels.fleet }})"
          description: "Each line says what helps. `berth status` has the details."
          runbook: "docs/troubleshooting.md#host_trouble"
      - alert: BerthFleetKeyAlone
        expr: 'max by (fleet) (berth_finding{code="FLEET_KEY_ALONE",level!="itself"}) > 0'
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "The fleet key is on one disk only (fleet {{ $labels.fleet }})"
          description: "`berth fleet key export FILE` on that host makes a copy: without the key no host joins or leaves any more. `berth status` has the details."
          runbook: "docs/troubleshooting.md#fleet_key_alone"
      - alert: BerthHostSilent
        expr: 'max by (fleet) (berth_finding{code="HOST_SILENT",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Hosts that are not heard (fleet {{ $labels.fleet }})"
          description: "Power, network, or the agent alone (`systemctl status berth-agent`)? A host that is back joins by itself. `berth status` has the details."
          runbook: "docs/troubleshooting.md#host_silent"
      - alert: BerthLinkCut
        expr: 'max by (fleet) (berth_finding{code="LINK_CUT",level!="itself"}) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Hosts that do not hear each other (fleet {{ $labels.fleet }})"
          description: "Others can hear both, so no guest moves. Look at the network between the two. `berth status` has the details."
          runbook: "docs/troubleshooting.md#link_cut"
      - alert: BerthNoPolicy
        expr: 'berth_finding{code="NO_POLICY",level!="itself"} > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "No policy is in force ({{ $labels.instance }})"
          description: "Write or mend one (`berth import --all` begins with what runs now), then `berth policy push FILE`. `berth status` has the details."
          runbook: "docs/troubleshooting.md#no_policy"
      - alert: BerthPoliciesDiffer
        expr: 'max by (fleet) (berth_finding{code="POLICIES_DIFFER",level!="itself"}) > 0'
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Policies differ (fleet {{ $labels.fleet }})"
          description: "Bring the newest policy to all hosts: each decides by its own. `berth status` has the details."
          runbook: "docs/troubleshooting.md#policies_differ"
      - alert: BerthAgentGone
        expr: 'up{job="berth"} == 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The agent does not answer ({{ $labels.instance }})"
          description: "If its host is gone, others run its guests. `systemctl status berth-agent` on the host says more."
          runbook: "docs/troubleshooting.md#host_silent"
