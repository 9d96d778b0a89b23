/**
 * A voter's memory. What is durable here is what two majorities share; what is volatile (leases) is replaced after a
 * restart by waiting: D_A of quarantine is at least as long as any grant that was forgotten (protocol, step 2).
 */

import { noBallot } from "../ballot.ts";
import type { HoldOrders } from "../hold/hold-orders.ts";
import type { LongGrants } from "../hold/long-grants.ts";
import type { SnapshotPage } from "../messages.ts";
import type { DurableRecord } from "../records.ts";
import type { Rules } from "../rules.ts";
import type { Deadline, Now } from "../time.ts";
import type { Ballot, Configuration, GuestId, HostId, KnownHost, Register, VoterId } from "../types.ts";

/** The register on which the old voters choose the next configuration (protocol, step 11). */
export interface NextRegister {
  readonly promised: Ballot;
  readonly acceptedBallot?: Ballot;
  readonly next?: Configuration;
}

/** What one voter remembers, durable and volatile. */
export interface VoterState {
  /** This disk; answers carry it. */
  readonly disk: VoterId;
  /** The host whose agent this voter lives in. */
  readonly self: HostId;
  /** Durable. */
  activeCfg: number | undefined;
  readonly hosts: Map<HostId, KnownHost>;
  readonly registers: Map<GuestId, Register>;
  readonly pages: Map<string, SnapshotPage>;
  sealed: Configuration | undefined;
  next: NextRegister;
  readonly holds: HoldOrders;
  readonly long: LongGrants;
  /** Volatile. */
  /** Which life of each host is known to have which version of the holds. */
  readonly told: Map<HostId, string>;
  readonly leases: Map<HostId, { readonly inc: number; readonly expires: Deadline }>;
  readonly heard: Map<HostId, Now>;
  quarantineUntil: Deadline;
  holdDownUntil: Deadline | undefined;
}

/**
 * Its promise stands in for that of every deleted register. Being a register itself, under a name that no guest can have, it is
 * stored and copied by every release.
 */
export const floorRegister: GuestId = "floor/";

/** The ballot that stands in the way of lower ones. */
export function promisedFor(
  { registers, activeCfg = 1, self }: VoterState,
  { ballotFloor }: Pick<Rules, "ballotFloor">,
  guest: GuestId,
): Ballot {
  const floor = ballotFloor(activeCfg);
  const promised = (registers.get(guest) ?? registers.get(floorRegister))?.promised ?? noBallot;
  return promised.n > floor || floor === 0 ? promised : { n: floor, host: self, life: 0 };
}

/** The state after a restart: everything durable, no lease, and a quarantine to make up for them. */
export function loadVoter(
  init: Pick<VoterState, "disk" | "self" | "holds" | "long">,
  durable: readonly DurableRecord[],
  quarantineUntil: Deadline,
): VoterState {
  const state: VoterState = {
    ...init,
    told: new Map(),
    activeCfg: undefined,
    hosts: new Map(),
    registers: new Map(),
    pages: new Map(),
    sealed: undefined,
    next: { promised: noBallot },
    leases: new Map(),
    heard: new Map(),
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

/** Where a page of a copy is kept until it is activated. */
export function pageKey(copy: string, pageNumber: number): string {
  return `${copy}/${pageNumber}`;
}
