/**
 * The only place where the fleet's health is assessed: `berth status`, its exit code, metrics, alert rules and the
 * status page all use these rules.
 *
 * Each rule has a level, a title, a remedy and a function that detects the condition. A suggested remedy never risks
 * data loss: `confirm-dead`, `reset-quorum` and the like are left to an operator who has verified the situation.
 */

import type { FindingItem } from "../items/status-items.ts";
import { damagedBackups, exposedBackups, overdueBackups } from "./backup-findings.ts";
import { mayRunNowhere, runsNowhere } from "./failover-findings.ts";
import type { FindingInput, FindingRule } from "./finding.ts";
import * as guards from "./guard-findings.ts";
import * as guests from "./guest-findings.ts";
import * as holds from "./hold-findings.ts";
import * as hosts from "./host-findings.ts";
import { failedJobs, waitingJobs } from "./job-findings.ts";
import * as memory from "./memory-findings.ts";
import * as network from "./network-findings.ts";
import * as policy from "./policy-findings.ts";
import * as pools from "./pool-findings.ts";
import { blockedPorts } from "./port-findings.ts";
import * as replication from "./replication-findings.ts";
import * as site from "./site-findings.ts";
import { slowVoters } from "./voter-findings.ts";

export const findingRules = {
  GUEST_TWICE: {
    level: "now",
    alert: { of: "fleet", after: "30s" },
    title: "Split brain",
    whatToDo: "Both copies write to the same disks. Run `virsh suspend NAME` on the host that does not own the guest.",
    find: guests.runsTwice,
  },
  UUID_TWICE: {
    level: "now",
    alert: { of: "fleet", after: "5m" },
    title: "Duplicate guest UUID",
    whatToDo:
      "A definition was probably copied. Compare the disks with `virsh domblklist NAME`, and redefine the copy without its <uuid>.",
    find: guests.sharesUuid,
  },
  WRITES_HELD_BACK: {
    level: "now",
    alert: { of: "fleet", after: "1m" },
    title: "Writes held back",
    whatToDo:
      "Restore the host's network, and reboot the host if it was fenced. Never remove its routing rules: the writes could corrupt disks.",
    find: hosts.writesHeldBack,
  },
  NO_LEASE: {
    level: "now",
    alert: { of: "host", after: "1m" },
    title: "No lease",
    whatToDo: "Check the network between this host and the voters. Guests resume automatically when quorum returns.",
    find: hosts.noLease,
  },
  QUORUM_POWERED_OFF: {
    level: "now",
    alert: { of: "fleet", after: "1m" },
    title: "A voter has powered off with the quorum",
    whatToDo: "Power a voter on again. If the whole site is to go down, power this host off before its guests pause.",
    find: site.quorumPoweredOff,
  },
  FLEET_SHUTDOWN: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Fleet shutdown",
    whatToDo: "The guests start again when a host boots, or after `berth fleet shutdown --cancel`.",
    find: site.fleetShutdown,
  },
  GUEST_NOWHERE: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "Guests not running on any host",
    whatToDo: "Run `berth explain guest/NAME` to see why each host does not start the guest.",
    find: runsNowhere,
  },
  AGENT_DOWN: {
    level: "now",
    alert: { of: "fleet", after: "1m" },
    title: "Hosts without an agent",
    whatToDo:
      "Read why the agent fails, and start it again. Until then its guests cannot be restarted, stopped or moved.",
    find: hosts.missingAgents,
  },
  HOST_OUTDATED: {
    level: "now",
    alert: { of: "fleet", after: "1m" },
    title: "Hosts with an outdated release",
    whatToDo: "Install release 0.5.0 there, and then this one. A host without a lease pauses its guests.",
    find: hosts.outdatedHosts,
  },
  GUEST_UNSEEN: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "Guests in an unknown state",
    whatToDo:
      "Bring the unreachable host back, or check the guests on it. `berth explain guest/NAME` shows what failover is waiting for.",
    find: mayRunNowhere,
  },
  GUEST_STATE_UNKNOWN: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "Guest state cannot be read",
    whatToDo:
      "Fix what each line names. Until then the guest keeps its claim, and is neither started, stopped nor changed.",
    find: guests.hasUnknownState,
  },
  GUEST_CRASHING: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "Guests in a crash loop",
    whatToDo:
      "Check the guest's console and log. After the fix, `berth retry GUEST` starts it without the back-off delay.",
    find: guests.crashes,
  },
  GUEST_UNRESPONSIVE: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "Guests that may hang",
    whatToDo: "Look at the guest's console. `berth reboot GUEST --force` resets it.",
    find: guests.unresponsiveGuests,
  },
  REPLICA_SUSPENDED: {
    level: "now",
    alert: { of: "fleet", after: "1m" },
    title: "Guests whose DRBD I/O is suspended",
    whatToDo:
      "Bring the other replica or the quorum back. A guest that is no longer in policy needs `drbdadm resume-io RESOURCE`; first make sure that nothing will start it from the other replica.",
    find: replication.suspended,
  },
  GUEST_STORAGE_LOST: {
    level: "now",
    alert: { of: "fleet", after: "30s" },
    title: "Guests without their storage",
    whatToDo:
      "Restore the host's path to the storage. Each line says whether the guest fails over by itself, or why it stays.",
    find: guests.guestsWithoutStore,
  },
  GUEST_IO_ERROR: {
    level: "now",
    alert: { of: "fleet", after: "1m" },
    title: "Paused by an I/O error",
    whatToDo:
      "Free space on the guest's storage, or restore access to it. The guest keeps its memory and resumes automatically.",
    find: guests.lacksDisk,
  },
  GUEST_UPLINK_DOWN: {
    level: "now",
    alert: { of: "fleet", after: "1m" },
    title: "Guests without a network uplink",
    whatToDo: "Check the NIC, its cable and its switch port, or migrate the guest with `berth move GUEST`.",
    find: guests.lacksUplink,
  },
  HOLD_ENDS_UNHEARD: {
    level: "now",
    alert: { of: "fleet", after: "30s" },
    title: "Hold expiring while hosts are unreachable",
    whatToDo: "Restore the network before the hold expires: extending a hold requires quorum.",
    find: holds.endsWhileUnreachable,
  },
  HELD_HOST_AWAY: {
    level: "now",
    alert: { of: "fleet", after: "15m" },
    title: "Held host unavailable",
    whatToDo:
      "Wait if the host is only partitioned or rebooting. If you have verified that it crashed, `berth confirm-dead HOST` lets its guests fail over.",
    find: holds.waitsForHeldHost,
  },
  HYPERVISOR_SILENT: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "Hypervisor not responding",
    whatToDo:
      "Restart libvirt on that host (libvirtd, or virtqemud with modular daemons). Its guests keep running, but none can be started or stopped.",
    find: hosts.unresponsiveHypervisors,
  },
  DEAD_MAN: {
    level: "now",
    alert: { of: "host", after: "1m" },
    title: "Dead-man not ready",
    whatToDo:
      "Run `systemctl restart berth-dead-man`. Guests keep running, but none is started on this host until the dead-man responds.",
    find: hosts.deadMan,
  },
  NO_SPARE_VOTER: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Quorum at risk",
    whatToDo:
      "Bring the unreachable voter back. If it is permanently lost, `berth fleet remove HOST` gives its vote to another host.",
    find: hosts.noSpareVoter,
  },
  SLOW_VOTERS: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Slow voters",
    whatToDo:
      "Check the load of those hosts and of their state disks. Failovers, starts and migrations continue, but take longer.",
    find: slowVoters,
  },
  MAINTENANCE_FAILED: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Maintenance failed",
    whatToDo:
      "No other host begins its maintenance. Repair the host, and run `berth maintain --release` and `berth undrain HOST`.",
    find: site.maintenanceFailed,
  },
  STORE_NEARLY_FULL: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Storage is nearly full",
    whatToDo: "Free or add space, or use `berth set GUEST --pool NAME`. Guests pause when their storage is full.",
    find: pools.storesNearlyFull,
  },
  BACKUP_OVERDUE: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Guests without a current backup",
    whatToDo: "Fix what each line names. Berth tries again each hour, and `berth backup create GUEST` does so now.",
    find: overdueBackups,
  },
  BACKUP_DAMAGED: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Damaged backups",
    whatToDo:
      "Check the backup storage. `berth backup create GUEST` begins a new chain, and the damaged backups expire as usual.",
    find: damagedBackups,
  },
  BACKUP_EXPOSED: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Backups that other users can read",
    whatToDo:
      "Mount the backup storage so that only root can read it, or accept the risk with `berth backup setup DIRECTORY --allow-other-readers`.",
    find: exposedBackups,
  },
  POOL_FAILING: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Pools that cannot be used",
    whatToDo: "Repair the storage on that host. After replacing a DRBD disk, run `berth pool repair GUEST`.",
    find: pools.failingPools,
  },
  NOTIFY_FAILING: {
    level: "today",
    alert: { of: "host", after: "15m" },
    title: "Notifications are not delivered",
    whatToDo: "Repair the receiver, or correct `notify` in the configuration. The agent keeps trying.",
    find: site.failingReceivers,
  },
  STORE_UNREACHABLE: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Storage that a host cannot reach",
    whatToDo:
      "Restore the path, or provide the mount, pool or secret. Until then that host starts no guest on this storage.",
    find: guests.unreachedStores,
  },
  ONE_REPLICA: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Guests with only one current replica",
    whatToDo:
      "Bring the other host, its disk or the replication link back, and run `berth pool repair` if a disk of a pool is new. The resync starts by itself; until it ends, the guest cannot fail over.",
    find: replication.oneReplica,
  },
  REPLICA_UNMANAGED: {
    level: "today",
    alert: { of: "fleet", after: "1h" },
    title: "DRBD resources not managed by Berth",
    whatToDo: "Correct what each line names on both hosts, and run `drbdadm adjust RESOURCE`.",
    find: replication.unmanaged,
  },
  NO_FAILOVER: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Guests without a failover host",
    whatToDo:
      "Provide what each line names, and put local disks on shared storage. Or restrict the guest to its host with `environment_host`, or allow a fresh image with meta `data=disposable`.",
    find: guests.noFailover,
  },
  NO_SPARE_ROOM: {
    level: "today",
    alert: { of: "fleet", after: "1h" },
    title: "Not enough memory for failover",
    whatToDo: "Add memory or a host, or give expendable guests `priority=0`.",
    find: memory.noSpareCapacity,
  },
  MEMORY_PROMISED_TWICE: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Memory overcommitted",
    whatToDo: "Migrate guests away before they use the memory, or set `memory_overcommit` if this is intended.",
    find: memory.overcommitted,
  },
  PROMISE_NOT_KEPT: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Promises not kept",
    whatToDo: "Run `berth plan` to see the pending changes and their errors.",
    find: policy.notKept,
  },
  DISK_UNENCRYPTED: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Unencrypted overlay on an encrypted disk",
    whatToDo: "Delete the snapshot that began the overlay. That merges its data into the encrypted image.",
    find: guests.writesPlainText,
  },
  GUEST_MISPLACED: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Guests outside their host class",
    whatToDo: "Free memory on a host of the guest's class, or bring one back. Until then the guest has no failover.",
    find: guests.runsMisplaced,
  },
  HOST_TROUBLE: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Host problems",
    whatToDo: "Apply the remedy given in each line.",
    find: hosts.hostProblems,
  },
  FLEET_KEY_ALONE: {
    level: "today",
    alert: { of: "fleet", after: "1d" },
    title: "Fleet key not backed up",
    whatToDo: "Run `berth fleet key export FILE` on that host. Without the key, no host can join or leave.",
    find: hosts.fleetKeyAlone,
  },
  PORT_BLOCKED: {
    level: "today",
    title: "A firewall blocks a port",
    whatToDo: "Open the port on that host, and in any firewall between the hosts.",
    find: blockedPorts,
  },
  HOST_SILENT: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Unreachable hosts",
    whatToDo:
      "Check the host's power, network, firewall and agent (`systemctl status berth-agent`). It rejoins automatically.",
    find: hosts.unreachableHosts,
  },
  LINK_CUT: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Broken links between hosts",
    whatToDo: "Check the network and firewalls between the two hosts. Other hosts reach both, so no guest fails over.",
    find: hosts.cutLinks,
  },
  MTU_BLACK_HOLE: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Large packets are lost",
    whatToDo:
      "Set the same MTU on both hosts and on every switch and tunnel between them. Migrations and storage traffic can hang on this path.",
    find: network.mtuBlackHoles,
  },
  NETWORK_LOST: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "A redundant network is down",
    whatToDo:
      "Check the cable, switch, interface and firewall of that network. It is used again as soon as it returns.",
    find: network.lostNetworks,
  },
  LINK_FLAPPING: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "A link keeps failing",
    whatToDo: "Check the cable, switch port and interface for errors. A longer interruption can pause guests.",
    find: network.flappingLinks,
  },
  CLOCK_SKEW: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Clocks differ",
    whatToDo: "Synchronize the clocks with NTP. Leases do not depend on them; join tokens and event times do.",
    find: network.skewedClocks,
  },
  HOST_UNGUARDED: {
    level: "note",
    title: "Hosts without automatic failover",
    whatToDo: "Give each a watchdog device or a power fence. `watchdog: none` accepts that a guest may run twice.",
    find: guards.unguardedHosts,
  },
  GUARD_INCOMPLETE: {
    level: "note",
    title: "The guard is incomplete",
    whatToDo: "Upgrade the remaining hosts. Until then, a guest of a hung host may run twice.",
    find: guards.incompleteGuard,
  },
  PROMISE_WEAKENED: {
    level: "note",
    title: "Split-brain protection weakened",
    whatToDo: "See docs/troubleshooting.md for the remedy for each reason.",
    find: hosts.weakenedProtection,
  },
  POLICY_FINDINGS: {
    level: "today",
    title: "Policy warnings or errors",
    whatToDo:
      "`berth doctor` names the file, and `berth check FILE` shows them with their line numbers. A policy with errors is not applied.",
    find: policy.policyFindings,
  },
  FAILOVER_UNCHECKED: {
    level: "note",
    title: "Guests with needs that Berth cannot check",
    whatToDo:
      "Make sure that the other hosts provide what these elements need. `berth release GUEST` tries it, with a restart.",
    find: guests.uncheckedFailover,
  },
  GUEST_AGENT_SILENT: {
    level: "note",
    title: "Guests without their guest agent",
    whatToDo: "Start qemu-guest-agent in the guest. Until then, its backups cannot freeze its file systems.",
    find: guests.silentAgents,
  },
  JOB_FAILED: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Incomplete commands",
    whatToDo: "The data is kept. Run the command that the line names, or dismiss the job with `berth cancel JOB`.",
    find: failedJobs,
  },
  JOB_WAITS: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Commands that wait",
    whatToDo: "Each job continues by itself once the cause is gone. `berth cancel JOB` ends it if that is safe.",
    find: waitingJobs,
  },
  DISK_AWAITED: {
    level: "today",
    title: "Guests that wait for a disk",
    whatToDo:
      "Unless a line has its own remedy, the disk is attached as soon as it is free. Stop or restart its former guest if that does not release it. If that guest's host is off, run `berth confirm-dead HOST`.",
    find: policy.disksAwaited,
  },
  POLICY_DRIFTED: {
    level: "today",
    title: "Policy has drifted from the guests",
    whatToDo: "The guests stay as they are. Update the policy as each line says; no restart is needed.",
    find: policy.policyDrifted,
  },
  NO_POLICY: {
    level: "today",
    alert: { of: "host", after: "15m" },
    title: "No policy is in force",
    whatToDo:
      "Write or fix a policy (`berth import --all` generates one from existing guests), then run `berth policy push FILE`.",
    find: policy.noPolicy,
  },
  POLICIES_DIFFER: {
    level: "today",
    alert: { of: "fleet", after: "30m" },
    title: "Policies differ",
    whatToDo: "Distribute the newest policy to all hosts: each host follows its own copy.",
    find: policy.policiesDiffer,
  },
  DRAINING: {
    level: "itself",
    title: "Draining",
    whatToDo: "No action needed: an operator is draining the host. `berth undrain HOST` ends the drain.",
    find: hosts.draining,
  },
  MAINTENANCE: {
    level: "note",
    title: "Maintenance",
    whatToDo: "No action needed: the hosts take their turns, one at a time.",
    find: site.inMaintenance,
  },
  AFFINITY_BROKEN: {
    level: "note",
    title: "Placement rules not met",
    whatToDo: "`berth balance` migrates the guests if a better host is available.",
    find: site.brokenAffinity,
  },
  HOST_AVOIDED: {
    level: "note",
    title: "Avoided hosts",
    whatToDo: "Repair the host. Until then, the guest goes there only if no better host can take it.",
    find: site.avoidedHosts,
  },
  ORDER_STORED: {
    level: "note",
    title: "Stored commands",
    whatToDo: "No action needed: `berth undrain HOST` or `berth uncordon HOST` withdraws the command.",
    find: site.storedOrders,
  },
  CORDONED: {
    level: "note",
    title: "Cordoned",
    whatToDo: "No action needed: `berth uncordon HOST` ends the cordon.",
    find: hosts.cordoned,
  },
  HELD: {
    level: "note",
    title: "Held",
    whatToDo: "No action needed: the hold expires automatically.",
    find: holds.held,
  },
  GUEST_STOPPED: {
    level: "note",
    title: "Stopped",
    whatToDo: "No action needed: `berth start GUEST` lifts the stop.",
    find: holds.stoppedGuests,
  },
  LEASE_CHANNEL_BLOCKED: {
    level: "note",
    title: "The lease thread cannot reach the voters",
    whatToDo: "Allow UDP between all hosts on the agent's port (7946 unless configured otherwise), as for TCP.",
    find: network.leaseChannelBlocked,
  },
  RECENT_ALARMS: {
    level: "note",
    title: "Alarms in the last hour",
    whatToDo: "Run `berth events --since 1h` to see them in context.",
    find: policy.recentAlarms,
  },
} as const satisfies Readonly<Record<string, FindingRule>>;

export type FindingCode = keyof typeof findingRules;

export function manualSection(code: string): string {
  return `docs/troubleshooting.md#${code.toLowerCase()}`;
}

export function findingsOf(input: FindingInput): FindingItem[] {
  return Object.entries<FindingRule>(findingRules).flatMap(([code, { level, title, whatToDo, find }]) => {
    const found = find(input);
    if (found === undefined) return [];
    const { isQuiet = false, headline, lines, guests: about = [], ...own } = found;
    const row = { code, level, title, what_to_do: whatToDo, manual: manualSection(code) };
    return [{ ...row, ...own, headline, lines, guests: about, needs_look: !isQuiet }];
  });
}
