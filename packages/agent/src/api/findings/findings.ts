/**
 * The one place where the fleet's health is judged: `berth status`, its exit code, metrics, alert rules and the status page read these rows.
 *
 * A row says how pressing it is, what it is about and what to do; its rule says whether it is so. The order is that of attention. What to do
 * never loses anything: `confirm-dead`, `reset-quorum` and the like are for a person who knows why.
 */

import type { FindingItem } from "../answers.ts";
import { noFailover } from "./failover-findings.ts";
import type { FindingRule, FleetLook } from "./finding.ts";
import * as guests from "./guest-findings.ts";
import * as holds from "./hold-findings.ts";
import * as hosts from "./host-findings.ts";
import { leaseChannelBlocked } from "./lease-findings.ts";
import * as memory from "./memory-findings.ts";
import * as policy from "./policy-findings.ts";

/** All there are, the most pressing first. */
export const findingRules = {
  GUEST_TWICE: {
    level: "now",
    alert: { of: "fleet", after: "30s" },
    title: "Guests that run twice",
    whatToDo: "Pause the copy on the host that does not own it, `virsh suspend NAME`: both write to the same disks.",
    find: guests.runsTwice,
  },
  UUID_TWICE: {
    level: "now",
    alert: { of: "fleet", after: "5m" },
    title: "Guests with the same UUID",
    whatToDo:
      "A copied definition: see whether both use the same disks (`virsh domblklist NAME`), and define the copy anew without its <uuid>.",
    find: guests.sharesUuid,
  },
  NO_LEASE: {
    level: "now",
    alert: { of: "host", after: "1m" },
    title: "No lease",
    whatToDo:
      "Look at the network between this host and the voters; guests go on by themselves once a majority answers.",
    find: hosts.noLease,
  },
  GUEST_NOWHERE: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "Promised to run, and running nowhere",
    whatToDo: "`berth explain guest/NAME` says for each host what is in the way.",
    find: guests.runsNowhere,
  },
  GUEST_UNSEEN: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "Promised to run, and not seen running",
    whatToDo:
      "Bring the silent host back, or see on it whether they run: `berth explain guest/NAME` says what is waited for.",
    find: guests.mayRunNowhere,
  },
  GUEST_CRASHING: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "Guests that do not stay up",
    whatToDo: "Look at its console and its log. Once it is mended, `berth retry GUEST` starts it without the pause.",
    find: guests.crashes,
  },
  GUEST_IO_ERROR: {
    level: "now",
    alert: { of: "fleet", after: "1m" },
    title: "Paused by an I/O error",
    whatToDo: "Make room on its storage, or bring that back: the guest keeps its memory and goes on by itself.",
    find: guests.lacksDisk,
  },
  HOLD_ENDS_UNHEARD: {
    level: "now",
    alert: { of: "fleet", after: "30s" },
    title: "A hold ends while hosts are not heard",
    whatToDo: "Bring the network back before then: only a host that hears a majority can be held for longer.",
    find: holds.endsUnheard,
  },
  HELD_HOST_AWAY: {
    level: "now",
    alert: { of: "fleet", after: "15m" },
    title: "Guests of a held host that is away",
    whatToDo:
      "Nothing if it is only cut off, or reboots in order. If it has crashed, make sure of that: then `berth confirm-dead HOST` frees its guests.",
    find: holds.waitsForHeldHost,
  },
  HYPERVISOR_SILENT: {
    level: "now",
    alert: { of: "fleet", after: "2m" },
    title: "The hypervisor does not answer",
    whatToDo: "Start libvirt again on that host: guests run on meanwhile, and none is started or stopped there.",
    find: hosts.silentHypervisors,
  },
  DEAD_MAN: {
    level: "now",
    alert: { of: "host", after: "1m" },
    title: "The dead-man",
    whatToDo: "Guests run on, and none is started here until it answers: `systemctl restart berth-dead-man`.",
    find: hosts.deadMan,
  },
  NO_SPARE_VOTER: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "One more failure would stop the fleet",
    whatToDo:
      "Bring the silent voter back. Where it is gone for good, `berth fleet remove HOST` gives its vote to another host.",
    find: hosts.noSpareVoter,
  },
  NO_FAILOVER: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Guests that no other host can start",
    whatToDo:
      "Provide what each line names, and put local disks on shared storage. Or restrict the guest to its host with `environment_host`, or allow a fresh image with meta `data=disposable`.",
    find: noFailover,
  },
  NO_SPARE_ROOM: {
    level: "today",
    alert: { of: "fleet", after: "1h" },
    title: "One more failure cannot be borne",
    whatToDo: "Add memory or a host, or give guests that may be stopped for others `priority=0`.",
    find: memory.noSpareRoom,
  },
  MEMORY_PROMISED_TWICE: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Memory is promised twice",
    whatToDo: "Move guests away before they use it. Where it is meant, say so with `memory_overcommit`.",
    find: memory.promisedTwice,
  },
  PROMISE_NOT_KEPT: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Promises not kept",
    whatToDo: "`berth plan` shows what is to be changed and what fails.",
    find: policy.notKept,
  },
  GUEST_MISPLACED: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Runs only because no other host could take it",
    whatToDo: "Make room on a host of its class, or bring one back: if this host fails, the guest runs nowhere.",
    find: guests.runsForWantOfAnother,
  },
  HOST_TROUBLE: {
    level: "today",
    alert: { of: "fleet", after: "15m" },
    title: "Hosts in trouble",
    whatToDo: "Each line says what helps.",
    find: hosts.troubledHosts,
  },
  FLEET_KEY_ALONE: {
    level: "today",
    alert: { of: "fleet", after: "1d" },
    title: "The fleet key is on one disk only",
    whatToDo:
      "`berth fleet key export FILE` on that host makes a copy: without the key no host joins or leaves any more.",
    find: hosts.fleetKeyAlone,
  },
  HOST_SILENT: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Hosts that are not heard",
    whatToDo:
      "Power, network, or the agent alone (`systemctl status berth-agent`)? A host that is back joins by itself.",
    find: hosts.silentHosts,
  },
  LINK_CUT: {
    level: "today",
    alert: { of: "fleet", after: "5m" },
    title: "Hosts that do not hear each other",
    whatToDo: "Others can hear both, so no guest moves. Look at the network between the two.",
    find: hosts.cutLinks,
  },
  PROMISE_WEAKENED: {
    level: "note",
    title: 'The promise "on one host only" is weakened',
    whatToDo: "The manual names each reason with its remedy: docs/troubleshooting.md.",
    find: hosts.weakenedPromise,
  },
  POLICY_FINDINGS: {
    level: "today",
    title: "The policy has findings",
    whatToDo: "`berth check FILE` shows them with their lines. A policy with errors does not take effect.",
    find: policy.policyFindings,
  },
  POLICY_DRIFTED: {
    level: "today",
    title: "Policy has drifted from the disks in use",
    whatToDo: "The guests keep their current images. Update the policy as each line says; no restart is needed.",
    find: policy.policyDrifted,
  },
  NO_POLICY: {
    level: "today",
    alert: { of: "host", after: "15m" },
    title: "No policy is in force",
    whatToDo: "Write or mend one (`berth import --all` begins with what runs now), then `berth policy push FILE`.",
    find: policy.noPolicy,
  },
  POLICIES_DIFFER: {
    level: "today",
    alert: { of: "fleet", after: "30m" },
    title: "Policies differ",
    whatToDo: "Bring the newest policy to all hosts: each decides by its own.",
    find: policy.policiesDiffer,
  },
  DRAINING: {
    level: "itself",
    title: "Draining",
    whatToDo: "Nothing: an operator is draining it. `berth undrain HOST` ends it.",
    find: hosts.draining,
  },
  HELD: {
    level: "note",
    title: "Held",
    whatToDo: "Nothing: a hold ends by itself.",
    find: holds.held,
  },
  LEASE_CHANNEL_BLOCKED: {
    level: "note",
    title: "The lease thread cannot reach the voters",
    whatToDo: "Allow UDP between all hosts on the agent's port (7946 unless configured otherwise), as for TCP.",
    find: leaseChannelBlocked,
  },
  RECENT_ALARMS: {
    level: "note",
    title: "Alarms of the last hour",
    whatToDo: "`berth events --since 1h` tells what happened around them.",
    find: policy.recentAlarms,
  },
} as const satisfies Readonly<Record<string, FindingRule>>;

/** Code of a row. */
export type FindingCode = keyof typeof findingRules;

/** The section of the manual that explains a finding, relative to the installation. */
export function manualSection(code: string): string {
  return `docs/troubleshooting.md#${code.toLowerCase()}`;
}

/** Everything that is not as it should be, in the order of the table. */
export function findingsOf(look: FleetLook): FindingItem[] {
  return Object.entries<FindingRule>(findingRules).flatMap(([code, { level, title, whatToDo, find }]) => {
    const found = find(look);
    if (found === undefined) return [];
    const { isQuiet = false, headline, lines, guests: about = [], ...own } = found;
    const row = { code, level, title, what_to_do: whatToDo, manual: manualSection(code) };
    return [{ ...row, ...own, headline, lines, guests: about, needs_look: !isQuiet }];
  });
}
