/**
 * A voter's state. Its durable part is what two majorities share. Leases are kept only in memory, and a restart
 * compensates by waiting: the quarantine of D_A is at least as long as any forgotten grant (protocol, step 2).
 */

import { noBallot } from "../base/ballot.ts";
import type { AgentRunId } from "../base/job-types.ts";
import type { Deadline, Now } from "../base/time.ts";
import type { Ballot, Configuration, GuestId, HostId, KnownHost, Register, VoterId } from "../base/types.ts";
import type { SnapshotPage } from "../formats/messages.ts";
import type { DurableRecord } from "../formats/records.ts";
import type { HoldOrders } from "../hold/hold-orders.ts";
import type { LongGrants } from "../hold/long-grants.ts";
import type { RecentExtension } from "../lease-extender/recent-extension.ts";
import type { Rules } from "../rules/rules.ts";

/** The register on which the old voters choose the next configuration (protocol, step 11). */
export interface NextRegister {
  readonly promised: Ballot;
  readonly acceptedBallot?: Ballot;
  readonly next?: Configuration;
}

export interface VoterState {
  /** The id of this voter's disk, included in every reply. */
  readonly disk: VoterId;
  readonly self: HostId;
  /** This field and those up to `long` are durable. */
  activeCfg: number | undefined;
  readonly hosts: Map<HostId, KnownHost>;
  readonly registers: Map<GuestId, Register>;
  readonly pages: Map<string, SnapshotPage>;
  sealed: Configuration | undefined;
  next: NextRegister;
  readonly holds: HoldOrders;
  readonly long: LongGrants;
  /** By host: the agent run and version of the hold orders that it has. Fields from here on are kept only in memory. */
  readonly syncedOrders: Map<HostId, string>;
  readonly leases: Map<HostId, { readonly inc: number; readonly expires: Deadline }>;
  readonly extensions: Map<HostId, RecentExtension>;
  /** The last agent run that each host's standby has reported as ended. */
  readonly endedRuns: Map<HostId, AgentRunId>;
  /** The newer incarnation that waits for each host's lease to expire. */
  readonly waiting: Map<HostId, number>;
  /** The hosts that another installation has replaced since their last lease. */
  readonly replaced: Set<HostId>;
  /** Renewals that arrived although a newer incarnation was waiting. That one is a clone, not the host's next boot. */
  readonly contested: Map<HostId, RecentExtension>;
  readonly lastRenewalAt: Map<HostId, Now>;
  /** The hosts that have not returned from a general outage, each with the end of its grace. */
  readonly awaited: Map<HostId, Deadline>;
  quarantineUntil: Deadline;
  holdDownUntil: Deadline | undefined;
}

/**
 * The register whose promise applies to every deleted register. It is an ordinary register under a name that no guest
 * can have, so every release stores and copies it.
 */
export const floorRegister: GuestId = "floor/";

/** Returns the promise in force for a register, including the floors. Lower ballots are rejected. */
export function promisedFor(
  { registers, activeCfg = 1, self }: VoterState,
  { ballotFloor }: Pick<Rules, "ballotFloor">,
  guest: GuestId,
): Ballot {
  const floor = ballotFloor(activeCfg);
  const promised = (registers.get(guest) ?? registers.get(floorRegister))?.promised ?? noBallot;
  return promised.n > floor || floor === 0 ? promised : { n: floor, host: self, life: 0 };
}

/** After a restart there are no leases, and a quarantine covers the forgotten ones. */
export function loadVoter(
  init: Pick<VoterState, "disk" | "self" | "holds" | "long">,
  durable: readonly DurableRecord[],
  quarantineUntil: Deadline,
): VoterState {
  const state: VoterState = {
    ...init,
    syncedOrders: new Map(),
    activeCfg: undefined,
    hosts: new Map(),
    registers: new Map(),
    pages: new Map(),
    sealed: undefined,
    next: { promised: noBallot },
    leases: new Map(),
    extensions: new Map(),
    endedRuns: new Map(),
    waiting: new Map(),
    replaced: new Set(),
    contested: new Map(),
    lastRenewalAt: new Map(),
    awaited: new Map(),
    quarantineUntil,
    holdDownUntil: undefined,
  };
  for (const record of durable) if (record.value !== null) load(state, record);
  return state;
}

function load(state: VoterState, record: DurableRecord): void {
  if (record.value === null) return;
  if (record.kind === "voter-active") state.activeCfg = record.value.cfg;
  else if (record.kind === "voter-host") state.hosts.set(record.host, record.value);
  else if (record.kind === "voter-register") state.registers.set(record.guest, record.value);
  else if (record.kind === "voter-sealed") state.sealed = record.value;
  else if (record.kind === "voter-next") state.next = record.value;
  else if (record.kind === "voter-page") state.pages.set(pageKey(record.copy, record.pageNumber), record.value);
}

export function pageKey(copy: string, pageNumber: number): string {
  return `${copy}/${pageNumber}`;
}
